/* The working representation of a collection, small or large. It is decoded once, changed in place by any number of commands,
 * and encoded once.
 *
 * The items are in a counted B+tree (tree.h). An inline collection is one value, and is decoded whole. A paged collection loads
 * only the pages that are used, so every function here can miss a page; page.h says what happens then.
 *
 * Lists are in their own order, streams in that of their IDs, and sorted sets in that of their scores. Hashes and sets are
 * ordered by name while they are inline, and by the hash of the name when they are paged, which makes a number a cursor.
 *
 * All memory comes from one arena. Names and values lie in that arena or in the encoded value, so they stay valid after a
 * change. A pointer to an item is valid only until the next change. */
#ifndef COLLECTION_ITEMS_H
#define COLLECTION_ITEMS_H

#include "collection/page.h"
#include "model/collection/collection.h"

enum tree_role {
    TREE_MAIN,
    TREE_INDEX, /* A sorted set's members by name, or a paged hash's expiring fields by expiry. */
    TREE_ROLES,
};

/* The items of one leaf. */
struct items_span {
    const struct collection_item *at; /* NULL: their page is missing. */
    uint32_t first, count;
};

/* An empty collection needs only `arena` and `kind`. */
struct items {
    struct arena *arena;
    struct page_source *pages;
    uint64_t now_ms; /* The fields that have expired by this time are absent. */
    size_t
        limit_bytes; /* With the header, and at least COLLECTION_MAX_BYTES. items_read raises it to the stored size. */
    size_t bytes;   /* The size of the inline encoding, without the header. */
    uint32_t count; /* In a paged hash, this includes expired fields until items_expire removes them. */
    enum collection_kind kind;
    bool
        failed; /* A change was dropped, because memory ran out or the collection grew far beyond its limit. */
    bool is_view; /* The items are never stored, so they have no size limit and their bytes are not copied. */

    uint8_t linear_searches; /* An inline sorted set builds its index only when that pays. */
    uint32_t generation;     /* Nodes of an earlier generation belong to a snapshot. */
    struct tree_node *trees[TREE_ROLES];
    struct items_span cursor;       /* The leaf of the last access by place. */
    const struct root_header *root; /* NULL: the collection is inline. */
    size_t resident_bytes;          /* The memory of the loaded pages and the added items. */
    struct sieve *sieve; /* The progress of a large removal that has missed a page. See items_carry_over. */
};

/* Decodes an inline value or a root of `items->kind` into an empty collection. It needs no page. Returns KV_OK, KV_E_CORRUPT or
 * KV_E_NO_MEMORY. */
int items_read(struct items *items, struct bytes value);

/* Appends a value that items_read can decode, without needing a page. The value may have to go through root_flush before it is
 * stored. Returns KV_OK or the error of items_status. */
int items_write(const struct items *items, struct buf *to);

/* Returns the status of the page source, KV_E_TOO_LARGE or KV_E_NO_MEMORY if the items are void, and otherwise KV_OK. */
int items_status(const struct items *items);

static inline bool items_lack_pages(const struct items *items)
{
    return items->pages && items->pages->status != 0;
}

/* Returns a copy that later changes to `items` do not affect, in constant time. Only one of the two may be changed. */
struct items items_snapshot(struct items *items);

/* Prepares the snapshot from which a command runs again, in the arena of the run that has missed a page. A large removal then
 * continues its search, so a command may make only one such removal, and must change nothing before it. */
void items_carry_over(struct items *snapshot, const struct items *missed);

/* Returns an empty view with the kind, the arena and the page source of `items`. */
struct items items_view(const struct items *items);

/* Estimates the memory that the collection needs, without the garbage in its arena. */
size_t items_footprint(const struct items *items);

/* ---- by place ---- */

/* The placeholder for an item of a missing page has 16 zero bytes as its name and its value. */
const struct collection_item *items_at(struct items *items, uint32_t place);
void items_insert(struct items *items, uint32_t place, struct collection_item item); /* Keep the order. */
void items_delete(struct items *items, uint32_t place, uint32_t count);

/* Removes the first or the last `count_max` occurrences of an element from a list, and returns their number. */
uint32_t items_remove_equal(struct items *items, struct bytes element, uint32_t count_max, bool backward);

/* ---- by name: not for lists ---- */

const struct collection_item *items_find(struct items *items, struct bytes name); /* NULL: no such item */
uint32_t items_place(struct items *items,
                     const struct collection_item *item); /* The number of items that precede it. */
bool items_put(struct items *items,
               struct collection_item item); /* False: it has replaced an item of the same name. */
bool items_remove(struct items *items, struct bytes name); /* False: no such item */

/* Adds an item whose name is known to be absent, which spares a sorted set its index. */
void items_put_new(struct items *items, struct collection_item item);

/* Appends about `count` items of a hash, a set or a sorted set to the list `found`, and returns the next cursor. A scan begins and
 * ends with the cursor 0, and finds every item that exists throughout. A small collection is returned at once. */
uint64_t items_scan(struct items *items, uint64_t cursor, uint64_t count, struct items *found);

/* ---- expired fields: a paged hash keeps them for a while, but only access by place shows them ---- */

uint32_t items_count_expired(struct items *items);
uint64_t items_next_expiry_ms(struct items *items); /* Of a paged hash's live fields, or EXPIRY_NEVER. */
void items_expire(struct items *items, uint32_t count_max);

#endif
