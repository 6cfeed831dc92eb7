/* The page source of one command or transaction, for any number of keys. It finds pages in the cache, and notes those that are
 * missing. It keeps the pages that it has fetched, so every rerun gets further, however small the cache is. A page that is
 * needed only once is kept until its use, and does not count towards the limit.
 *
 * While no fetch runs, one other thread may use the source. Everything else belongs to the pager's thread. */
#ifndef COLLECTION_PAGER_VIEW_H
#define COLLECTION_PAGER_VIEW_H

#include "collection/pager/pager.h"

struct page_view;

struct page_view *page_view_create(struct pager *pager, size_t limit_bytes); /* NULL: no memory */
void page_view_destroy(
    struct page_view *view); /* Cancels a fetch without its callback. `view` may be NULL. */

struct page_source *page_view_source(struct page_view *view);
size_t page_view_bytes(const struct page_view *view); /* The size of the pages that it keeps. */

/* Fetches the pages that the source has missed, and clears its status. The result is an error of the store, or:
 *
 *     KV_OK            Run the computation again.
 *     KV_E_STALE       A page has been collected. Start again from a linearizable read of the root, with this view or another.
 *     KV_E_CORRUPT     A page is lost.
 *     KV_E_TOO_LARGE   The pages exceed the view's limit. */
int page_view_fetch(struct page_view *view, pager_done_fn done, void *arg);

#endif
