/* Turns a value from items_write into the value to store, and first stores the pages that this value refers to. The caller then
 * writes the value itself, with KV_PAGED, and must obey these rules:
 *
 * 1. A root is written only by a conditional write or a transaction. A put could take effect after its guard has ended.
 *    KV_TXN_PUBLISH is safe, because its puts lie beneath a lock.
 * 2. If `version` is not zero, the write requires exactly this version, or claims the prelock that has read it. A root of the same
 *    key must derive from the value of that version. This also holds for a root that needs no commit. The version may come from any
 *    read or cache. It is zero for an absent or expired key.
 * 3. If there is a ticket, the same transaction requires the ticket's version and deletes the ticket.
 * 4. After a failed condition, the commit runs again, even if the key has the same bytes under a new version.
 * 5. The caller never deletes a page. */
#ifndef COLLECTION_PAGER_COMMIT_H
#define COLLECTION_PAGER_COMMIT_H

#include "collection/pager/pager.h"

struct page_commit;

struct page_change {
    struct bytes key, value;
    struct kv_stamp version;
    struct paging_policy policy;
};

struct page_ticket {
    struct bytes key; /* It is empty if the write needs no ticket. */
    struct kv_stamp version;
};

/* Returns false if a value of any type can be written as it is. Unlike root_needs_flush, it considers the version, and leaves a
 * collection of up to COLLECTION_MAX_BYTES inline if its key is too long for pages. */
bool page_commit_is_needed(const struct page_change *change);

struct page_commit *page_commit_create(struct pager *pager); /* NULL: no memory */
void page_commit_destroy(
    struct page_commit *commit); /* Cancels a run without its callback. `commit` may be NULL. */

/* Copies its arguments. The results are those of page_view_fetch; KV_E_TOO_LARGE refers to the key, an element or the collection.
 * No failure has changed the key, not even KV_E_TIMEOUT.
 *
 * A root of another key, or one without a version, has its pages copied under a ticket. Use one commit for all attempts to write a
 * key: while its ticket is valid, which each run checks, it copies only the pages that are new. */
int page_commit_run(struct page_commit *commit, const struct page_change *change, pager_done_fn done,
                    void *arg);

/* These are valid from a successful run until the next run. */
struct bytes page_commit_value(const struct page_commit *commit);
struct page_ticket page_commit_ticket(const struct page_commit *commit);

#endif
