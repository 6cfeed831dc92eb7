/* The users of a gateway: those of the cluster's access list, and those of a file with one line per user (user_line.h). The
 * list decides for every name that it has, also for one that it has removed. logins.h checks passwords against these entries. */
#ifndef GATE_USERS_H
#define GATE_USERS_H

#include "model/access/list.h"
#include "net/tls/user_line.h"

#define USERS_ERROR_MAX 320u

struct user {
    struct identity who;
    uint8_t salt[PASSWORD_SALT_BYTES], hash[PASSWORD_HASH_BYTES];
    /* A hash of the whole line, never 0. A session keeps it, and ends when no entry has it any more. */
    uint64_t credential;
    /* The password_tag of the right password, once scrypt has confirmed that password. */
    bool verified;
    uint8_t tag[PASSWORD_HASH_BYTES];
};

/* Whether the users in force are those of the file. The numbers are the values of a metric. */
enum users_file_state {
    USERS_FILE_OK = 0,
    USERS_FILE_REPEATED = 1,   /* A user has different lines, and only the first counts. */
    USERS_FILE_UNREADABLE = 2, /* The file is damaged or missing, so the previous users stay in force. */
};

struct users;

/* KV_E_INVALID: `error` names the line. After success, both functions leave a warning or "" in `error`. */
int users_load(const char *path, struct users **out, char error[USERS_ERROR_MAX]);
/* After a failure, the previous entries stay in force. */
int users_reload(struct users *u, char error[USERS_ERROR_MAX]);
void users_free(struct users *u);

/* Keeps the pointer. Call this again whenever the list has changed. After KV_E_NO_MEMORY, no user is in force. */
int users_use_list(struct users *u, const struct access_list *list);

/* Withdraws the users whose client files have expired. Returns whether there were any. */
bool users_expire(struct users *u);

bool users_are_none(const struct users *u);

/* Whether the file differs from the one that was read last. */
bool users_file_changed(const struct users *u);

enum users_file_state users_file_state(const struct users *u);

/* The entry stays valid until the next reload. NULL: there is none. */
struct user *users_find(const struct users *u, struct bytes name);

/* Whether the entry with which a session logged in is unchanged. */
bool users_still_valid(const struct users *u, const char *name, uint64_t credential);

/* The line for a new user, its password from standard input. Returns the exit status. */
int users_print_line(const char *name, const char *role, const char *prefix);

#endif
