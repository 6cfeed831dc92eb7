/* A counted B+tree whose nodes are stored as immutable pages. Only this folder uses it.
 *
 * A change does not rewrite the pages on its path. Each reference has a patch instead: the edits that its page has not
 * received. Loading an inner page hands its patch down to the references in it, and loading a leaf applies the edits. So the
 * rest of the code sees a plain B+tree, with two invariants:
 *
 *     A loaded node equals its page with the patch applied, or it is dirty and has neither.
 *     The parent of a dirty node is dirty. The top node is part of the root, so it is always dirty.
 *
 * An edit stays within one leaf. Splitting, merging or dropping a node makes its path dirty. tree_flush writes the dirty nodes,
 * and those with the longest patches, so one new page takes many edits one level down. An inline collection is all dirty.
 *
 *     tree.c          searches
 *     tree_change.c   edits, splits and merges
 *     tree_page.c     the format of pages; loading and flushing
 */
#ifndef COLLECTION_TREE_H
#define COLLECTION_TREE_H

#include "collection/items.h"

enum tree_order { ORDER_PLACE, ORDER_NAME, ORDER_HASH, ORDER_SCORE, ORDER_EXPIRY };

/* Items are ordered by a rank that depends on the tree's order, and then by name. */
struct tree_key {
    uint64_t rank;
    struct bytes name;
};

struct tree_size {
    uint32_t items;
    size_t bytes;
};

struct tree_ref {
    struct tree_size size;
    struct tree_key low; /* It separates the child from the previous one, so the first child's is ignored. */
    struct tree_node *node;   /* NULL: the child is not loaded. */
    const struct page_id *id; /* NULL: the child is dirty. */
    struct bytes patch;       /* For a dirty child that is not loaded, this is its encoding. */
    uint8_t *patch_end;       /* The patch may grow in place from here, by `patch_room` bytes. */
    size_t patch_room;
    bool was_missed;
    bool is_marked; /* A sieve has to search the child. A mark that is left over only costs a read. */
};

/* A node is never empty. */
struct tree_node {
    struct tree_size size;
    uint32_t height; /* A leaf has the height 0. */
    uint32_t count, room, generation;
    union {
        uint8_t *entries;
        struct collection_item *items;
        struct tree_ref *refs;
    };
};

/* Removes items from `place` on, or inserts one there, or replaces one. */
struct tree_edit {
    uint32_t place;
    struct tree_size removed; /* The bytes are 0 until they are known. */
    const struct collection_item *item;
};

/* A handle for one tree of a collection. */
struct tree {
    struct items *owner;
    struct tree_node **top;
    enum tree_order order;
    enum collection_kind kind; /* The layout of the items. */
    uint32_t page_bytes;
};

static inline uint32_t tree_count(const struct tree *t)
{
    return *t->top ? (*t->top)->size.items : 0;
}

static inline bool tree_is_void(const struct tree *t)
{
    return t->owner->failed || items_lack_pages(t->owner);
}

/* ---- tree.c ---- */

struct tree tree_of(struct items *items, enum tree_role role);
struct tree_key tree_key_of(const struct tree *t, const struct collection_item *item);
int tree_key_cmp(struct tree_key a, struct tree_key b);
void tree_sort(const struct tree *t, struct collection_item *items, uint32_t count);

/* After a miss, the span covers all items below the missing page. */
struct items_span tree_span(const struct tree *t, uint32_t place);
const struct collection_item *tree_at(const struct tree *t, uint32_t place); /* NULL after a miss. */

/* Returns the item with this key or NULL, and sets `place` to the number of smaller items. */
const struct collection_item *tree_search(const struct tree *t, struct tree_key key, uint32_t *place);

/* Marks the references on the way to a key, without loading its leaf. */
void tree_mark_path(const struct tree *t, struct tree_key key);

size_t tree_bytes_before(const struct tree *t, uint32_t place); /* The item at `place` must be loaded. */

/* Copies the items of all pages that are at hand, and returns their number. */
uint32_t tree_gather(const struct tree *t, struct collection_item *out);

/* ---- tree_change.c ---- */

void *tree_allocate(const struct tree *t,
                    size_t size); /* Marks the collection as failed if it returns NULL. */
struct tree_node *tree_new_node(const struct tree *t, uint32_t height, uint32_t room);

/* Makes the top node the only child of a new one. Returns false without memory. */
bool tree_add_level(const struct tree *t);

/* Builds an empty tree from items that are in order. It takes over the array. */
void tree_fill(const struct tree *t, struct collection_item *items, struct tree_size size);

void tree_put(const struct tree *t, uint32_t place, bool replaces, const struct collection_item *item);
void tree_delete(const struct tree *t, uint32_t place, uint32_t count);

/* Deletes items of one leaf. Their size is known, so the leaf need not be loaded, and then only its patch grows. */
void tree_delete_unread(const struct tree *t, uint32_t place, struct tree_size size);

/* Applies an edit of a patch to a node that is being loaded. Returns false if the edit does not fit the node. */
bool tree_replay(const struct tree *t, struct tree_node *node, struct tree_edit edit);

/* ---- tree_page.c ---- */

/* Returns child `i`, or NULL after a miss or an error. */
struct tree_node *tree_child(const struct tree *t, struct tree_node *parent, uint32_t i, enum page_need need);

/* The same, but a child that is not loaded is decoded into `scratch`, and does not become part of the tree. */
struct tree_node *tree_peek(const struct tree *t, const struct tree_node *parent, uint32_t i,
                            struct arena *scratch);

void tree_report(struct items *items, int status); /* Makes the items void. An error overrides a miss. */
void tree_extend_patch(const struct tree *t, struct tree_ref *ref, const struct tree_edit *edit);
void tree_mark_dirty(struct tree_ref *ref);

/* The encoding of the top node contains the dirty nodes below it. */
bool tree_decode(const struct tree *t, struct bytes *in);
int tree_encode(const struct tree *t, struct buf *to);
int tree_each_child(struct bytes *in, page_child_fn visit, void *arg);

/* A flush has two steps, because only the first can miss a page. Neither leaves a snapshot intact. */
bool tree_needs_flush(const struct tree *t);
void tree_plan_flush(const struct tree *t);
int tree_flush(const struct tree *t, struct page_sink *sink);

#endif
