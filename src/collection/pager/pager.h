/* The pager stores, fetches and collects the pages of large collections (collection/root.h). It is pure, and reaches the store
 * through port.h. A callback is never called from inside the call that began its operation, and not at all if that call fails.
 *
 *     view.h        the pages for one command
 *     commit.h      stores the pages that a value needs before the value is written
 *     whole.h       reads, writes and repairs a whole collection
 *     collector.h   deletes garbage
 *
 * A page's id contains its guard: a version of the collection's key, or a ticket, which is a hidden row. The page can enter a root
 * only through a write that requires the guard and ends it. So a page whose guard has ended, and which a later root does not reach,
 * is garbage for ever. No clock takes part in this argument. It rests on 14 rules, and the planted bug page_RULE breaks each:
 *
 *     majority      A page is on a majority of its replicas before a root refers to it.
 *     fresh         An id is never used for a second page.
 *     one_attempt   Pages are never offered under another version than their guard.
 *     ticket        A write that does not require a version of the key consumes a ticket. Absence is not a version.
 *     owner         A root refers only to pages of its own key.
 *     unknown       A write whose outcome is unknown justifies no deletion.
 *     guard         The collector spares a page while its guard holds, at any age. It may end the guard by a fence.
 *     order         The collector chooses its candidates, then reads their tickets, and then the root.
 *     strict        These reads are linearizable.
 *     locks         They also wait for locks, because a lock can hide the next root.
 *     bury          Only a tombstone proves that a root is gone, because clocks disagree about expiry.
 *     whole_walk    The collector gives up if it cannot read an inner page.
 *     missing       A missing page is never empty. It is lost if a later root still reaches it, and otherwise was collected.
 *     closure       A copy of a collection consists of the pages that one root reaches.
 *
 * A fence is a conditional write with the least version that exceeds the stored version and the abandoned guards, so it spares
 * later unordered puts. The planted bugs page_fence_* break that rule.
 *
 * A version has ended only when the key has a higher one. A different version is not enough, because a plain read can show a write
 * that is decided later. A put of a page that arrives after the page's deletion only creates garbage again. */
#ifndef COLLECTION_PAGER_PAGER_H
#define COLLECTION_PAGER_PAGER_H

#include "collection/root.h"
#include "kv.h"

#define PAGER_KEY_MAX_BYTES        (KV_KEY_MAX_BYTES - PAGE_SUFFIX_BYTES)
#define PAGER_COLLECTION_MAX_BYTES (1U << 30) /* In the inline form. */

struct pager;
struct pager_port;

struct pager_config {
    size_t cache_bytes;
    uint32_t patience_ms; /* A request is repeated for this long while nodes are overloaded or down. */
    uint32_t grace_ms;    /* Garbage stays for this long, which spares readers a restart. */
    uint32_t abandon_ms;  /* The collector ends a guard under which no page was written for this long. */
    uint32_t scan_ms;     /* The shortest pause between two scans of the store for pages. */
    uint32_t partitions;  /* Those of the ring, or a multiple. */
    const char
        *prefix; /* The collector covers only the keys that begin with it. It is borrowed, and may be NULL. */

    /* These protect the cache if views are searched on other threads. They may be NULL. */
    void (*lock)(void *arg), (*unlock)(void *arg);
    void *lock_arg;

    /* Runs `work` on another thread, and then `done` on the pager's, with KV_E_CLOSED if the port has closed meanwhile. It may be
     * NULL. Otherwise neither a running commit nor its pager may be destroyed before `done`. */
    int (*offload)(void *context, void (*work)(void *arg), void (*done)(int status, void *arg), void *arg);
    void *offload_context;
};

struct pager_stats {
    uint64_t cache_bytes, cache_hits;
    uint64_t pages_read, pages_written, pages_deleted;
    uint64_t pages_lost;  /* How often an operation has met a lost page. */
    uint64_t restarts;    /* How often an operation has met a collected page. */
    uint64_t scan_age_ms; /* Since any collector last completed a scan of the store. */
};

/* `message` is a sentence for the user, and never NULL. The callback may destroy the object that it belongs to. */
typedef void (*pager_done_fn)(int status, const char *message, void *arg);

struct pager_config pager_defaults(void); /* They include no cache. */

/* Copies `port`. `seed` must be random. Returns NULL without memory. For a handle of libkv, see client/shell/uv_pager.h. */
struct pager *pager_create(const struct pager_port *port, const struct pager_config *config, uint64_t seed);

/* Running operations end with KV_E_CLOSED. Afterwards, views and commits can only be destroyed. `pager` may be NULL. */
void pager_destroy(struct pager *pager);

struct pager_stats pager_stats(struct pager *pager);

#endif
