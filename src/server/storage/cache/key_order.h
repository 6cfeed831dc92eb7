/* A set of keys in byte order, which gives the row cache the order that it lacks. It holds no rows, and so stays small enough for a
 * store whose rows, or even whose plain keys, do not fit in memory.
 *
 * The set is a sorted array of small blocks, like a B-tree of two levels. In a block, each key omits the bytes that it shares
 * with the key before it:
 *
 *     | shared 2 | length of the rest 2 | rest | ... */
#ifndef ROWS_KEY_ORDER_H
#define ROWS_KEY_ORDER_H

#include "model/range/key_range.h"

/* {0} is empty. */
struct key_order {
    struct buf blocks; /* Pointers to blocks, none of which is empty. */
    size_t bytes;      /* Of memory. */
};

void key_order_deinit(struct key_order *o);

/* Both accept a key that is already present, or absent. KV_E_NO_MEMORY leaves the keys as they were. */
int key_order_add(struct key_order *o, struct bytes key);
void key_order_remove(struct key_order *o, struct bytes key);

/* A copy of some adjacent keys. {0} is empty. */
struct key_batch {
    struct buf text, ends;
    bool reverse;
};

void key_batch_deinit(struct key_batch *b);
size_t key_batch_count(const struct key_batch *b);

/* The keys are numbered in the direction of their range. */
struct bytes key_batch_at(const struct key_batch *b, size_t i);

/* Replaces the batch by the first keys of the range. It is empty only if the range has none. KV_E_NO_MEMORY. */
int key_order_first(const struct key_order *o, const struct key_range *range, struct key_batch *out);

#endif
