/* kvcerts, the program behind `gureum certs`: what its files share.
 *
 * A command is one short run, so any failure ends the process, and strings live until then. */
#ifndef CMD_KVCERTS_H
#define CMD_KVCERTS_H

#include <sys/types.h>

#include "base/buf.h"

#define DAY_S INT64_C(86400)

struct options {
    const char *dir, *role, *prefix, *serial, *out;
    const char *nodes, *cluster, *ports;
    const char *crl; /* The revocation list of the machine that has the authority. */
    uint32_t days;   /* 0: as long as the authority. */
    uint32_t timeout_s;
    bool remove, force, rebuild, offline, local, admin;
    int word_count; /* The command's arguments. */
    char **words;
};

/* certificates.c */
int cmd_init(const struct options *o);
int cmd_node(const struct options *o);
int cmd_client(const struct options *o);
int cmd_list(const struct options *o);
/* changes.c */
int cmd_user(const struct options *o);
int cmd_revoke(const struct options *o);
int cmd_crl(const struct options *o);
int cmd_sync(const struct options *o);
/* client_file.c */
int cmd_grant(const struct options *o);
/* invite.c */
int cmd_invite(const struct options *o);
int cmd_serve(const struct options *o);
/* invitation_file.c */
int cmd_pack(const struct options *o);
int cmd_unpack(const struct options *o);
/* enrol.c */
int cmd_enrol(const struct options *o);

/* ---- support.c ---- */

/* The program as the user has typed it, such as "gureum certs". */
const char *me(void);

[[noreturn]] void die(const char *format, ...) __attribute__((format(printf, 1, 2)));
[[noreturn]] void wrong(const char *format, ...) __attribute__((format(printf, 1, 2))); /* A usage error. */
void warn(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* Ends the process unless `rc` is KV_OK. */
void must(int rc);

char *text(const char *format, ...) __attribute__((format(printf, 1, 2), returns_nonnull));
char *text_of(struct bytes bytes) __attribute__((returns_nonnull));
/* Returns the content of the buffer, and frees it. */
char *text_from(struct buf *b) __attribute__((returns_nonnull));
const char *date_text(const char *format, int64_t time_s);

bool exists(const char *path);
char *read_file(const char *path) __attribute__((returns_nonnull));
char *read_file_if_any(const char *path); /* NULL: the file does not exist. */
/* Does nothing if the file has this content already. */
void write_file(const char *path, const char *content, mode_t mode);
void make_directory(const char *path); /* With its parents. */

/* Lists whose items are separated by single spaces. */
bool words_have(const char *words, const char *word);
const char *words_add(const char *words, const char *word); /* Unless the list has it. */
const char *words_first(const char *words);
const char *words_rest(const char *words);

/* These end the process with a usage error. */
void check_certificate_name(const char *name);
void check_role(const struct options *o);
const char *check_hosts(char *const *hosts, int count); /* Returns them as one list. */

#endif
