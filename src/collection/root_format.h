/* The stored form of a root. Only this folder uses it. Numbers are big-endian:
 *
 *     0        16           24             32            40          44      45
 *     | header | key expiry | first expiry | last expiry | page size | draft | key | main tree | index |
 *
 * The header is that of the whole collection (model/collection/collection.h), with COLLECTION_ROOT_BIT in its kind. The
 * expiries are those of model/collection/expiry.h. The key is a string, and each tree is its top node as a block (tree_page.c). */
#ifndef COLLECTION_ROOT_FORMAT_H
#define COLLECTION_ROOT_FORMAT_H

#include "collection/items.h"

struct root_header {
    uint64_t first_expiry_ms,
        last_expiry_ms; /* Of all fields; a field without a TTL counts as EXPIRY_NEVER. */
    uint32_t page_bytes;
    bool is_draft;
    struct bytes key;   /* The pages belong to this key. */
    struct bytes trees; /* The rest of the value. */
};

bool root_parse(struct bytes value, struct root_header *out);
int root_decode(struct items *items, struct bytes value);
int root_encode(struct items *items, struct buf *to);

/* Updates the expiries in the header of a paged hash from its index. */
void root_note_expiries(struct items *items);

/* Builds a tree of `items` from an array in any order, which it takes over. Repeated items are dropped. */
void items_build(struct items *items, enum tree_role role, struct collection_item *all, uint32_t count);
void items_build_index(struct items *items);

#endif
