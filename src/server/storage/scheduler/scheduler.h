/* The background scheduler decides how much of a node's time its background work may use.
 *
 * The shell reports the requests that are in flight and that have completed, which gives their mean latency in each window
 * (Little's law). The scheduler compares that latency with a baseline, and adjusts the *share* of background work by
 * additive increase and multiplicative decrease. It measures the baseline in a *probe*: one window per second in which
 * background work pauses.
 *
 * Work runs in slices. The shell charges the duration of each slice to its class, and starts the next slice when the class is
 * ready again. The active classes divide the share equally, and each class has a minimum. While the node is idle, and before
 * the first report, every class is always ready.
 *
 * The scheduler is a pure state machine: time is an argument, and never decreases.
 * docs/internals/cluster.md explains why thread priorities would not suffice.
 *
 * While a cluster heals, requests wait mostly for a processor and for the storage thread. A slice is
 * therefore small: a page of rows or hints, one Merkle tree, or a fraction of a millisecond of a thread
 * that loads or compacts. Little's law needs no timestamp for each request, and it counts a stall while
 * the stall lasts. Since the baseline is measured, a slow disk or a heavy load does not starve repair.
 *
 * server/storage/thread/background.h and server/storage/engine/compaction.c describe how work pauses. A
 * hinted write arrives as an ordinary write, so only its sender is paced. The repair protocols keep their own
 * upper bounds, such as --transfer-rate. The scenario repair_under_overload checks that repair finishes at
 * the minimum share. */
#ifndef SCHEDULER_SCHEDULER_H
#define SCHEDULER_SCHEDULER_H

#include "server/storage/scheduler/work.h"

#define SCHEDULER_WINDOW_US     UINT64_C(50000)
#define SCHEDULER_PROBE_WINDOWS 20u              /* Every 20th window is a probe. */
#define SCHEDULER_IDLE_US       UINT64_C(200000) /* After this time without a request, the node is idle. */
#define SCHEDULER_STALL_US UINT64_C(500000) /* Requests that wait this long may be waiting for the engine. */
#define SCHEDULER_PAUSE_MAX_US \
    UINT64_C(100000) /* This bound keeps repair within the timeouts of its peers. */

/* Shares are percentages of wall time. The full share means no limit, even for work on several threads. */
#define SHARE_MIN   10u
#define SHARE_START 30u
#define SHARE_FULL  100u

/* What has happened to foreground requests since the previous report. */
struct foreground_report {
    uint32_t in_flight; /* The number that is in flight from now on. */
    uint32_t completed;
    uint64_t waited_us; /* Time that requests waited before they were counted as in flight. */
};

struct work_account {
    uint64_t ready_us;
    uint64_t active_until_us;
    uint64_t busy_us; /* The sum of all charges. */
};

struct latency_window {
    uint64_t index; /* The time divided by SCHEDULER_WINDOW_US. */
    uint64_t latency_sum_us;
    uint64_t completed;
    uint64_t charged_us;
    bool is_probe;
};

/* A scheduler of all zeros is ready for use. */
struct scheduler {
    uint64_t now_us;
    uint64_t busy_until_us; /* The node is idle from then on, unless requests are in flight. */
    uint64_t progress_us;   /* When a request last completed, or none was in flight. */
    uint32_t in_flight;
    uint32_t reduction; /* SHARE_FULL minus the share. */
    uint32_t backlog;
    uint64_t backlog_us;  /* When the backlog was reported. */
    uint64_t latency_us;  /* The mean in the latest window that had requests. */
    uint64_t baseline_us; /* 0: not measured yet. */
    uint64_t backoffs;
    struct latency_window window;
    struct work_account accounts[WORK_CLASSES];
};

void scheduler_report(struct scheduler *s, uint64_t now_us, struct foreground_report report);

/* Reports how close the storage engine is to stalling writes, from 0 to SHARE_FULL. Compaction gets at least this share, and
 * work that adds rows loses the same percentage of its own share for the next second. */
void scheduler_set_backlog(struct scheduler *s, uint64_t now_us, uint32_t percent);

/* Records that a slice of `cost_us` has just ended. */
void scheduler_charge(struct scheduler *s, uint64_t now_us, enum work_class work, uint64_t cost_us);

/* Returns how long the class must wait before its next slice: 0 to SCHEDULER_PAUSE_MAX_US. */
uint64_t scheduler_pause_us(struct scheduler *s, uint64_t now_us, enum work_class work);

/* Returns the share of all background work together. */
uint32_t scheduler_share(struct scheduler *s, uint64_t now_us);

#endif
