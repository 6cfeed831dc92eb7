/* Which members every partition goes to. Inside ring/ only.
 *
 * The rules, the stronger first: 1. the homes of a partition are different members; 2. they are in different
 * zones; with fewer zones than homes, every zone has one; 3. a zone or member whose share is all partitions
 * has one home of each; 4. no member is a home of more partitions than its cap (cap.h); 5. of the members
 * left, those that come first on the clockwise walk are taken. Where 1 and 2 leave no member below its cap,
 * the cap gives way: the member least above its own is taken. Homes, and after them fallbacks, are listed in
 * the order of the walk. */
#ifndef RING_PLACE_H
#define RING_PLACE_H

#include "model/ring_value.h"

/* The preference lists of one set of members. The rings of a change have two sets between them: they share
 * the lists of each, which cost more than all the rest of a ring. */
struct ring_lists {
    uint32_t users;
    /* Owned. Only Q, the factors, and the members' ids, weights, zones and data centres count. */
    struct ring_value of;
    uint32_t homes;  /* per partition: min(N, members) */
    uint32_t width;  /* min(PREFERENCE_MAX, members) */
    uint16_t *table; /* partitions x width indexes into of.members: the homes, then the fallbacks */
    uint32_t *owned; /* by index: partitions it is a home of */
};

/* Takes `of` over, also when it fails. KV_E_NO_MEMORY. */
int ring_lists_create(struct ring_value *of, struct ring_lists **out);

/* The placement algorithm for one data centre: fills `table` and `owned`, which ring_lists_create has allocated and zeroed.
 * KV_E_NO_MEMORY. */
int ring_lists_fill(struct ring_lists *l);

/* Whether these are the lists that such a set of members would get. */
bool ring_lists_fit(const struct ring_lists *l, const struct ring_value *of);

struct ring_lists *ring_lists_share(struct ring_lists *l);
void ring_lists_release(struct ring_lists *l); /* NULL: nothing */

#endif
