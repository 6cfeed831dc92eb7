/* A set that remembers at least the latest `limit` puts that were added to it. It has two generations, and drops the
 * older one as a whole. */
#ifndef ACCEPTOR_RECENT_H
#define ACCEPTOR_RECENT_H

#include "model/row.h"

#define RECENT_MAX 65536u

struct recent_generation {
    uint64_t *digests; /* An open-addressing table, in which 0 marks a free cell. */
    uint32_t cap, count;
    uint64_t newest_hlc;
};

struct recent {
    struct recent_generation young, old;
    uint64_t forgotten_hlc; /* No put with a later timestamp has been dropped. */
};

void recent_add(struct recent *set, uint32_t limit, uint64_t token, struct stamp put);
bool recent_has(const struct recent *set, uint64_t token, struct stamp put);
void recent_deinit(struct recent *set);

#endif
