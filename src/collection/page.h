/* How the tree of a large collection gets and emits its pages. The tree does no I/O, and does not interpret a page's id. */
#ifndef COLLECTION_PAGE_H
#define COLLECTION_PAGE_H

#include "base/arena.h"
#include "base/collection_magic.h"

#define PAGE_DEFAULT_BYTES (16U << 10)
#define PAGE_MIN_BYTES     64U /* Tests use pages of a few elements. */

struct page_id {
    uint8_t bytes[PAGE_ID_BYTES];
};

enum page_need {
    PAGE_REQUIRED,
    PAGE_OPTIONAL, /* The tree only wants to tidy up, so the page is not worth a request. */
    PAGE_ONCE, /* The page is required, but the source may forget it once a run has got it before any miss. */
};

/* A computation that misses a page goes on with placeholders and changes nothing more, so that one run finds all the pages
 * that it lacks at one level of the tree. Its result is void. The caller fetches the required pages, clears `status`, and
 * runs the computation again from a snapshot. */
struct page_source {
    /* Returns a page of the collection `key`, or nothing if the page is not at hand. The bytes must live as long as `arena`. */
    struct bytes (*find)(struct page_source *source, struct bytes key, const struct page_id *id,
                         enum page_need need, struct arena *arena);
    int status; /* The tree sets KV_E_AGAIN after a miss, and KV_E_CORRUPT. `find` may set another error, which then stays. */
    size_t missed_bytes; /* The tree adds the size of each required leaf that it misses. */
};

struct page_sink {
    /* Copies a new page, and chooses its id. Children come before their parent. */
    int (*put)(struct page_sink *sink, struct bytes page, struct page_id *id);
};

/* `id` points into the visited bytes, so whoever owns them can rename the child in place. An error ends the visit. */
typedef int (*page_child_fn)(const struct page_id *id, bool is_leaf, void *arg);

/* Visits the pages that a page refers to. Patches contain no references, so this is all that reachability depends on. */
int page_each_child(struct bytes page, page_child_fn visit, void *arg);

#endif
