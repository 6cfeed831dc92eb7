/* Decides when the collector visits which key. Nothing here affects safety. A key is visited for three reasons:
 *
 *     schedule.c   This pager's writes may have turned a share of its pages into garbage. The candidates are then the pages that
 *                  the pager has written or seen, so the cost does not depend on the tombstones of earlier pages.
 *     reports.c    The nodes report that its root is gone or has shrunk, whoever has caused that.
 *     scan.c       The scan of the store has met its pages. This finds what dead writers have left, and what no node has reported.
 */
#ifndef COLLECTION_PAGER_SCHEDULE_H
#define COLLECTION_PAGER_SCHEDULE_H

#include "base/heap.h"
#include "collection/pager/collector.h"
#include "collection/pager/state.h"

/* A listing whose keys go to the schedule. It asks for more only when the visits of its earlier keys have begun. */
struct source {
    struct task task;
    struct kv_cursor cursor;
    struct buf cursor_key;
    uint64_t due_ms;
    uint64_t queued; /* The schedule's `queued` after the source's latest key. */
};

struct reports {
    struct source source;
    bool has_skipped; /* The cursor has jumped since the first token. */
};

/* The state of the scan that the gateways share. Its times are the cluster's. */
struct scan_record {
    uint64_t token;     /* The next turn begins at this partition. */
    uint64_t key_count; /* The collections that the current scan has met. */
    uint64_t changed_ms, due_ms;
    uint64_t completed_ms; /* The end of the last scan, or else the beginning of the first one. */
};

enum scan_mode {
    SCAN_ALONE,   /* The store seems to have no pages, so there is no record to share. */
    SCAN_JOINING, /* The scan has met a page, but no record yet. */
    SCAN_SHARED,
    SCAN_ON_DEMAND, /* See pager_collect_all. */
};

enum scan_stage { SCAN_RESTING, SCAN_LISTING, SCAN_VISITING, SCAN_ENDED };

struct store_scan {
    struct source source;
    enum scan_mode mode;
    enum scan_stage stage;
    struct scan_record record;
    struct map met;    /* The hashes of the current turn's keys. */
    uint64_t pause_us; /* The rest that the current turn has earned. */
};

struct schedule {
    struct pager *pager;
    uint64_t now_ms;
    struct map by_hash; /* Of two keys with the same hash, only one is tracked at a time. */
    struct list idle;   /* The key that was written longest ago comes first. */
    struct heap waiting;
    struct list ready;
    uint64_t queued, begun; /* How many keys have entered and left `ready`. */
    uint32_t running, starts_left;
    size_t known_bytes;

    struct reports reports;
    struct store_scan scan;
    struct pager_demand *demand; /* NULL in the background. */
};

/* Asks for a visit that lists the key's pages. Returns whether the key has joined the queue. */
bool schedule_add(struct schedule *s, struct source *from, struct bytes key);
bool schedule_wants_more(const struct schedule *s, const struct source *from);

void reports_tick(struct schedule *s);

void scan_init(struct schedule *s);
void scan_tick(struct schedule *s);

#endif
