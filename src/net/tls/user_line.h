/* A gateway user, as a line of the users file or of the access list:
 *
 *     NAME:ROLE:PREFIX:SALT:HASH        scrypt (RFC 7914) of the password; salt and hash are in hexadecimal */
#ifndef TLS_USER_LINE_H
#define TLS_USER_LINE_H

#include "base/buf.h"
#include "net/tls/identity.h"
#include "net/tls/password.h"

#define USERS_LINE_MAX 1024u /* Also bounds a password. */

struct user_line {
    struct identity who;
    uint8_t salt[PASSWORD_SALT_BYTES], hash[PASSWORD_HASH_BYTES];
};

bool user_line_parse(const char *line, struct user_line *out);

/* Appends the line without a newline. */
int user_line_make(const char *name, const char *role, const char *prefix, const char *password,
                   struct buf *out);

/* Reads one line from standard input. False: it is empty or too long. */
bool user_line_read_password(char password[USERS_LINE_MAX]);

#endif
