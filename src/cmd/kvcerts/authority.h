/* The authority's directory, while a command has it locked.
 *
 *     authority.pem, authority.key   the CA                      NAME/       the latest certificate of a name
 *     users                          the gateway users           crl.pem     the revocations, signed
 *     authority.issued               "SERIAL NAME" for each certificate
 *     authority.revoked              the revocations, as OpenSSL's CA database
 *
 * An authority that is connected to a cluster also has:
 *
 *     authority.list                 the signed access list      authority.machines   "NAME HOST" for each invited machine
 *     authority.cluster              the cluster's name, addresses and ports
 *
 * Commands work on one access list in memory. Opening reads all files into it, so that an edit of `users` counts as a change,
 * and saving writes them again. */
#ifndef CMD_KVCERTS_AUTHORITY_H
#define CMD_KVCERTS_AUTHORITY_H

#include "cmd/kvcerts/kvcerts.h"
#include "net/ca/ca.h"

/* The kinds of entry that only the authority reads, with their names and data. Empty data marks a removal. */
#define ACCESS_MACHINE "machine" /* A machine; the hosts of its gateway, of which the first is its address. */
/* A serial number; its end in seconds since 1970, the machine's --days, and the hosts that its gateway will get. */
#define ACCESS_INVITATION "invitation"

struct authority {
    const struct options *o;
    int lock;
    struct ca *ca;         /* NULL in a directory that has only a users file. */
    const char *pem, *key; /* The texts of the CA's files. */
    struct access_list list;
    const char *signed_list; /* As of the last authority_save; NULL unless the authority is connected. */
    const char *nodes;       /* Separated by commas; empty if none is known. */
    const char *ports;       /* NODE,REDIS,HTTP */
    bool has_read_users;
};

enum authority_need { NEED_CA, NEED_USERS };

void authority_open(struct authority *a, const struct options *o, enum authority_need need);
void authority_save(struct authority *a);
void authority_close(struct authority *a);

const char *authority_path(const struct authority *a, const char *file);

/* Whether changes are for a cluster, rather than for files that the operator copies. */
bool authority_is_connected(const struct authority *a);

/* Returns "" if there is no such entry. */
const char *authority_get(const struct authority *a, const char *kind, const char *name);
void authority_set(struct authority *a, const char *kind, const char *name, const char *data);

/* Refuses to add to a list that would soon leave no room for revocations. */
void authority_require_room(const struct authority *a);

void authority_name_cluster(struct authority *a, const char *cluster);

/* Takes in a list that a member holds. The result covers both, and outranks both unless it equals one. */
void authority_merge(struct authority *a, const char *signed_list, uint64_t number);

const char *authority_crl(const struct authority *a);
/* Writes crl.pem, also into the directories of the certificates. */
void authority_write_crl(const struct authority *a);

/* Calls `visit` for each directory NAME with a readable cert.pem, in the order of the names. Returns their number. */
typedef void (*certificate_fn)(const char *name, const char *pem, const struct certificate *c, void *arg);
uint32_t authority_each_certificate(const struct authority *a, certificate_fn visit, void *arg);

/* ---- users_file.c ---- */

/* Reads the users in force of the file into `out`. Returns false if there is no file. */
bool users_file_read(const char *path, struct access_list *out);
/* Makes the file's users equal to the list's, and keeps its comments and its order. */
void users_file_write(const char *path, const struct access_list *list);

#endif
