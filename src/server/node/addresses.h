/* Where members may be found, wherever they moved (addresses.c). Part of internal.h. */
#ifndef NODE_ADDRESSES_H
#define NODE_ADDRESSES_H

#include "server/node/node.h"

struct peer;

/* Where a member was found, and its generation then. */
struct learned {
    uint32_t member;
    uint64_t generation;
    struct addr addr;
};

struct addresses {
    struct learned *items; /* of members that live elsewhere than their ring says */
    uint32_t count, cap;
    struct node_founder *founders; /* --initial */
    uint32_t founder_count;
    uint64_t alone_us; /* when it is looked whether any other node answers */
    uint64_t due_us;   /* to be written then; UINT64_MAX: nothing new */
};

int addresses_init(struct node *n, const struct node_config *config); /* KV_E_CORRUPT, KV_E_NO_MEMORY */
void addresses_learned(struct node *n, uint32_t member, const struct member_view *view);
/* Where a member is looked for first. */
const struct addr *addresses_of(const struct node *n, const struct member *m);
/* Where it may be, too, behind `place`, which moves; from the last it goes back to the first. False:
 * there is no other place. */
bool addresses_next(const struct node *n, const struct peer *p, uint32_t *place, struct addr *out);
/* The next ring tells where its members live now. */
void addresses_renew(const struct node *n, struct ring_value *next);
void addresses_ring_changed(struct node *n);
void addresses_written(struct node *n, int status);
void addresses_start(struct node *n);
void addresses_tick(struct node *n);
uint64_t addresses_deadline_us(const struct node *n);
void addresses_deinit(struct node *n);

#endif
