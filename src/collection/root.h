/* The value of a paged collection: a small root that refers to immutable pages.
 *
 * items_write returns a self-contained value, so a transaction or a script can keep, copy and decode it like any other. That value
 * may be an inline collection that has become too large, or a draft: a root that still contains its new nodes. root_flush turns
 * either into the value to store, and into the pages that must be stored before it. */
#ifndef COLLECTION_ROOT_H
#define COLLECTION_ROOT_H

#include "base/buf.h"
#include "collection/page.h"

struct paging_policy {
    size_t inline_max_bytes; /* A larger collection is paged. It becomes inline again at half this size. */
    uint32_t
        page_bytes; /* For a collection that is not paged yet. Only a page with a single item is much larger. */
};

/* Returns the key whose pages a root refers to, or nothing for any other value. */
struct bytes root_key(struct bytes value);

/* Whether root_flush returns the inline form, and so emits no page. */
bool root_belongs_inline(struct bytes value, struct paging_policy policy);

/* Returns false if a value of any type can be stored under `key` as it is. */
bool root_needs_flush(struct bytes value, struct bytes key, struct paging_policy policy);

/* Appends the value to store. A root must belong to `key`. After a miss, it returns KV_E_AGAIN and has emitted no page. */
int root_flush(struct bytes value, struct bytes key, struct paging_policy policy, struct page_source *pages,
               struct page_sink *sink, struct buf *to);

/* Works as page_each_child, on a root or a draft. */
int root_each_child(struct bytes value, page_child_fn visit, void *arg);

/* Appends a copy of a root that belongs to `key`. The caller copies the pages, and renames the children. */
int root_change_key(struct bytes value, struct bytes key, struct buf *to);

/* Appends the inline form of a paged collection, whatever its size. Returns KV_E_AGAIN after a miss. */
int root_assemble(struct bytes value, struct page_source *pages, struct buf *to);

/* The same without the items whose pages are corrupt or not at hand. It appends nothing if no item is left. */
int root_salvage(struct bytes value, struct page_source *pages, struct buf *to);

#endif
