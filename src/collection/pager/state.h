/* What the files of the pager share. */
#ifndef COLLECTION_PAGER_STATE_H
#define COLLECTION_PAGER_STATE_H

#include "collection/pager/commit.h"
#include "collection/pager/page_id.h"
#include "collection/pager/walk.h"

/* ---- pager.c ---- */

struct pager {
    struct pager_port port;
    struct pager_config config;
    struct prng prng;
    struct pager_stats stats;
    struct page_set cache; /* The lock protects it and `stats.cache_hits`. */
    struct page_set fetches;
    struct list tasks;
    struct schedule *schedule; /* NULL until the first tick. */
    bool is_closing;
};

static inline uint64_t pager_time_ms(const struct pager *pager)
{
    return pager->port.time_ms(pager->port.context);
}

static inline struct bytes pager_prefix(const struct pager *pager)
{
    return bytes_str(pager->config.prefix ? pager->config.prefix : "");
}

/* Copies the page into `arena`. Returns nothing if the page is not cached, or the arena is full. */
struct bytes cache_find(struct pager *pager, struct bytes key, const struct page_id *id, struct arena *arena);
void cache_add(struct pager *pager, struct bytes key, const struct page_id *id, struct bytes page);
void cache_remove(struct pager *pager, struct bytes key, const struct page_id *id);

static inline bool version_eq(struct kv_stamp a, struct kv_stamp b)
{
    return a.hlc == b.hlc && a.origin == b.origin;
}

/* ---- view.c ---- */

struct page_view {
    struct task task;
    struct page_source source;
    struct page_set pages;
    struct list wanted;
    struct arena keys;
    struct bytes last_key;
    size_t counted_bytes, limit_bytes;
};

void page_view_init(struct page_view *view, struct pager *pager, size_t limit_bytes);
void page_view_deinit(struct page_view *view);
bool page_view_advance(
    struct page_view *view); /* Fetches the wanted pages in the view's task. True: all have arrived. */

/* ---- commit.c ---- */

struct page_commit {
    struct page_view view; /* Its task is that of the commit. */
    task_step_fn then;     /* The task goes on with this step when all pages are stored. */
    struct page_change change;
    struct buf key, input; /* The bytes of `change`, if the commit owns them. */
    struct buf renamed, output;
    struct page_id guard; /* GUARD_NONE: this run needs no new page. */
    struct page_set unwritten;
    struct prng thread_prng; /* Another thread must not use the pager's. */
    int flush_status;

    /* The rest outlasts a run. */
    struct page_id ticket;
    struct kv_stamp ticket_version; /* It is zero unless the ticket is known to have been created. */
    struct buf ticket_key;
    struct page_set originals;
    struct walk walk;
    uint32_t unfinished_walks; /* After a walk that has failed, a copied page may lack its children. */
};

void commit_init(struct page_commit *c, struct pager *pager);
void commit_deinit(struct page_commit *c);
void commit_first_step(struct task *task); /* For a task that has set `change` and `then`. */

/* ---- collector.c ---- */

struct candidate {
    struct page_id id;
    enum { GUARD_HOLDS, GUARD_ABANDONED, GUARD_ENDED } guard;
    uint64_t written_ms; /* UINT64_MAX unless a listing has just reported it. */
};

/* One pass of the collector over one key. */
struct sweep {
    struct task task;
    struct buf key;
    struct buf candidates; /* An array of struct candidate. Marking leaves those that are not garbage. */
    struct buf garbage;    /* An array of struct page_id. */
    size_t next;           /* The current step's place in its array. */
    struct buf cursor_key;
    struct kv_cursor cursor;
    struct kv_stamp version;
    enum {
        FENCE_FORBIDDEN, /* The pass has not listed the pages. */
        FENCE_ALLOWED,
        FENCE_BURIED, /* In this state and the next, the pass has written its only fence. */
        FENCE_TOUCHED,
    } fence;
    struct page_set reached;
    struct walk walk;
    size_t root_bytes;  /* The size of the collection if it is paged, or 0. */
    pager_done_fn done; /* Of pager_collect. */
    void *arg;
};

struct sweep *sweep_create(struct pager *pager, struct bytes key);
void sweep_destroy(struct sweep *s);

/* Finds the garbage among the candidates. If there are no candidates, it lists the key's pages. */
int sweep_mark(struct sweep *s, pager_done_fn done, void *arg);
int sweep_delete(struct sweep *s, pager_done_fn done, void *arg);

/* Moves `cursor` behind a page of a scan, and keeps the cursor's key in `key`. */
int cursor_advance(struct kv_cursor *cursor, struct buf *key, const struct kv_scan_page *page);

/* ---- schedule.c ---- */

void schedule_note_page(struct pager *pager, const struct page_change *change, const struct page_id *id,
                        size_t bytes);
void schedule_destroy(struct schedule *s);

#endif
