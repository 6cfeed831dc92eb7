/* The access list: a cluster's gateway users, its revoked certificates, and the authority's record of what it has issued.
 *
 * The list is a map in which the last write wins. Each entry has the number of the list that last changed it, and no entry
 * is ever deleted: a removed user stays as an entry without data. The authority can therefore merge any two lists, and a
 * node can check the invariant on which access rests: a list is replaced only by one that covers it. A restored authority
 * thus cannot bring a user or a certificate back, even if it has missed the latest list.
 *
 * The authority signs this text (net/tls/signature.h), whose entries are sorted by kind and name:
 *
 *     gureum access list 1
 *     CLUSTER <tab> NUMBER
 *     KIND <tab> NAME <tab> NUMBER <tab> DATA
 *
 * Entries of an unknown kind are kept and passed on. */
#ifndef MODEL_ACCESS_LIST_H
#define MODEL_ACCESS_LIST_H

#include "base/buf.h"

#define ACCESS_LIST_MAX_BYTES \
    (1u << 20) /* With its signature. A frame of this size passes any --value-max. */
#define ACCESS_CLUSTER_BYTES 32u
#define ACCESS_NUMBER_MAX    (UINT64_C(1) << 62)

/* A serial number is written as OpenSSL does: whole bytes in upper-case hexadecimal. */
#define SERIAL_MAX_DIGITS 40u
/* The certificates of a machine have serial numbers in sequence: a prefix that follows from the name, and a counter. */
#define SERIAL_PREFIX_DIGITS  24u
#define SERIAL_COUNTER_DIGITS 8u
#define SERIAL_COUNTER_MAX    0xFFFFu

/* The kinds that nodes and gateways act on. */
#define ACCESS_USER "user" /* The data is the user's line (net/tls/user_line.h), or empty after a removal. */
#define ACCESS_REVOKED "revoked" /* The name is a serial number, and the data the time of the revocation. */
#define ACCESS_THROUGH "through" /* The same, and all earlier numbers of its sequence are revoked too. */
/* The user of a client file. The data is the end of its certificate in seconds since 1970, at which its password ends too. */
#define ACCESS_PAIRED "paired"
#define ACCESS_ISSUED "issued" /* The name is a serial number, and the data the name in the certificate. */
/* The data of the one entry is the time of the latest rebuild, as the beginning of a certificate that was issued then. A
 * certificate that begins earlier is revoked unless ACCESS_ISSUED records it, because the backup of the authority knows
 * neither who holds it nor whether it was revoked. */
#define ACCESS_REBUILT      "rebuilt"
#define ACCESS_REBUILT_NAME "cluster"

struct access_entry {
    char *kind; /* The start of one allocation for the three strings. */
    const char *name;
    const char *data;
    uint64_t number;
};

/* All zeros is an empty list. */
struct access_list {
    char cluster[ACCESS_CLUSTER_BYTES];
    uint64_t number;
    struct access_entry *entries;
    uint32_t count, cap;
};

void access_list_deinit(struct access_list *l);

/* KV_E_MALFORMED, KV_E_TOO_LARGE or KV_E_NO_MEMORY, after which `out` is empty. */
int access_list_parse(struct bytes text, struct access_list *out);
int access_list_format(const struct access_list *l, struct buf *out);

/* An entry stays valid until the list changes. NULL: there is none. */
const struct access_entry *access_list_find(const struct access_list *l, const char *kind, const char *name);

/* Returns the entry of this kind that follows `after`, or the first one if `after` is NULL. */
const struct access_entry *access_list_next(const struct access_list *l, const char *kind,
                                            const struct access_entry *after);

/* Stores the entry, unless the list has a later one of that kind and name. KV_E_INVALID: it does not fit into a line. */
int access_list_put(struct access_list *l, const char *kind, const char *name, uint64_t number,
                    const char *data);

int access_list_merge(struct access_list *into, const struct access_list *from);

/* Whether merging `older` into `l` would change no entry. */
bool access_list_covers(const struct access_list *l, const struct access_list *older);

bool access_list_revokes(const struct access_list *l, const char *serial);

/* Calls `visit` for each revoked serial number, with the data of its entry, until it returns false. */
typedef bool (*access_serial_fn)(const char *serial, const char *data, void *arg);
bool access_list_each_revoked(const struct access_list *l, access_serial_fn visit, void *arg);

#endif
