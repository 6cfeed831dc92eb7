/* The collection that a command works on: its items in memory, decoded for this one command. Names and values lie in the
 * value that was read, or in the command's words. */
#ifndef GATE_TYPES_ITEMS_H
#define GATE_TYPES_ITEMS_H

#include "base/arena.h"
#include "collection/collection.h"

struct items {
    struct arena *arena;
    enum collection_kind kind;
    uint32_t count;  /* with those that have been removed: they have no name.data, until items_write */
    uint32_t live;   /* without them */
    uint32_t sorted; /* the first so many are in order */
    uint32_t room;
    struct collection_item *at;
    uint32_t *index; /* of names, by their hash: place + 1. NULL until there have been many searches */
    uint32_t index_mask, searches;
    uint64_t seed; /* of the hash: clients choose the names */
    bool failed;   /* no memory */
};

/* Reads a value of `items->kind`. KV_E_CORRUPT, KV_E_NO_MEMORY. */
int items_read(struct items *items, struct bytes value);

/* NULL: there is none of this name. Not for lists. */
struct collection_item *items_find(struct items *items, struct bytes name);

/* Adds one whose name is not there. */
void items_add(struct items *items, struct collection_item item);

void items_remove(struct items *items, struct collection_item *item);

/* Room for `more` items of a list, which become those from `place` on. NULL: no memory. */
struct collection_item *items_open(struct items *items, uint32_t place, uint32_t more);

/* Takes `count` items of a list out. */
void items_close(struct items *items, uint32_t place, uint32_t count);

/* Brings them into their order, without those that were removed. Not for lists. */
void items_sort(struct items *items);

/* Appends the value that they make. KV_E_TOO_LARGE, KV_E_NO_MEMORY. */
int items_write(struct items *items, struct buf *to);

#endif
