/* redis://[[USER]:PASSWORD@]HOST[:PORT][/DB], and rediss:// with ?cacert=FILE&cert=FILE&key=FILE. The schemes valkey:// and
 * valkeys:// mean the same. */
#ifndef CMD_KVCLI_IMPORT_URL_H
#define CMD_KVCLI_IMPORT_URL_H

#include "net/tls/client.h"

#define URL_ALL_DATABASES (-1)

struct redis_url {
    bool tls;
    const char *user, *password; /* NULL if absent. */
    const char *host;            /* Without brackets. */
    uint16_t port;
    int32_t database;
    struct tls_client_files files;
};

/* Splits and decodes `text` in place, and the result points into it. Returns NULL, or what is wrong with the URL. The
 * message never quotes the URL, because a mistyped one may have the password in any position. `default_password` may be NULL. */
const char *redis_url_parse(char *text, const char *default_password, struct redis_url *out);

bool is_redis_url(const char *text);

/* Whether a line contains such a URL with a login, and so must stay out of the history. */
bool may_hold_redis_password(const char *line);

#endif
