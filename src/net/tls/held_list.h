/* The access list that a node or a gateway holds, and the rule by which it takes another (model/access/list.h). */
#ifndef TLS_HELD_LIST_H
#define TLS_HELD_LIST_H

#include "base/blob.h"
#include "model/access/list.h"

struct tls_keys;

/* All zeros holds no list. */
struct held_list {
    struct blob *text; /* With its signature, to be passed on. */
    struct access_list list;
    uint64_t signer; /* The id of the CA, as in struct tls_chain. */
};

enum list_verdict {
    LIST_TAKEN,
    LIST_NOT_NEWER,
    LIST_UNSIGNED, /* It is forged or damaged, or comes from a CA that is not trusted. */
    LIST_MALFORMED,
    LIST_FOREIGN, /* It belongs to another cluster. */
    LIST_FORKED,  /* It is newer, but lacks a change that the held list has. */
    LIST_NO_MEMORY,
};

/* Replaces the held list if the verdict is LIST_TAKEN, and then revokes its certificates in `keys`. Any other verdict leaves
 * the list as it is. `cluster` may be NULL if the sender has checked the name. */
enum list_verdict held_list_offer(struct held_list *h, struct tls_keys *keys, const char *cluster,
                                  struct blob *text);

/* Revokes the list's certificates in further credentials of the same process. False: memory ran out. */
bool held_list_apply(const struct held_list *h, struct tls_keys *keys);

/* After authority.pem has changed: forgets a list whose CA was removed, which could otherwise outrank every list of the new CA.
 * Returns whether it has done so. */
bool held_list_forget_untrusted(struct held_list *h, const struct tls_keys *keys);

void held_list_deinit(struct held_list *h);

/* A clause for the log, which follows "the access list". */
const char *list_verdict_text(enum list_verdict verdict);

#endif
