/* One contender for a lock (kv_lock.h), as a pure state machine. Its driver, libkv's shell or the simulator, sends its conditional
 * writes and runs its watch.
 *
 *     WAITING <--> TAKING --> HOLDING --> RELEASING --> OVER
 *
 * A lock is one key, whose value (lease.h) remembers the latest token. The rules are:
 *
 *   1. Every write is a compare-and-set on the version that the contender has judged. Each grant raises the token, so tokens grow
 *      whatever the clocks say. A token is also at least the time of that version and the cluster's time, in ms.
 *   2. A contender holds the lock only if such a write has succeeded, and only for nine tenths of the TTL from the *sending* of that
 *      write. The rest allows for clocks that run at different rates.
 *   3. Anybody may replace a version `lease_ms` after first seeing it, because it was sent before that. A newcomer may count
 *      from the version's time instead, with a margin, but it still watches a held version for the holder's TTL. Wrong clocks can
 *      therefore end a hold, but not a lease.
 *   4. A write whose outcome is unknown is repeated with the same condition until an answer decides it. The id in the value then
 *      shows whether an earlier attempt was applied.
 *   5. Only a released lock expires, and only after its hold, and after the nodes' time has passed its token. A contender that
 *      creates the key may have chosen its token before all that, so it raises the token to the time of the new version.
 *
 * The queue (queue.h) and the watch only tell a waiter when to try. The watch may show a write that is then refused, which the compare-and-set reveals. */
#ifndef CLIENT_CONTENDER_H
#define CLIENT_CONTENDER_H

#include "client/lock/lease.h"
#include "client/lock/queue.h"
#include "kv_follow.h"
#include "kv_update.h"

struct contender_time {
    uint64_t us;         /* A monotonic clock that includes sleep. */
    uint64_t cluster_ms; /* As kv_time_ms. */
};

enum contender_state {
    CONTENDER_WAITING, /* No write of this contender can be the key's value, now or later. */
    CONTENDER_TAKING, /* Such a write is on its way, or its outcome is unknown, or its answer came too late. */
    CONTENDER_HOLDING,
    CONTENDER_RELEASING, /* This also supersedes the writes of a contender that has stopped taking. */
    CONTENDER_OVER,
};

enum contender_action {
    CONTENDER_SLEEP, /* Nothing happens before `wake_us`, or before the next input. */
    CONTENDER_SEND,  /* Submit `update`, and pass its result or its refusal to contender_answered. */
    CONTENDER_QUEUE, /* Submit `queue.update`, and pass its result or its refusal to queue_answered. */
    CONTENDER_WATCH, /* Watch the key that `watch.suffix` selects, and pass the events to contender_observed. If that fails, the contender polls. */
    CONTENDER_UNWATCH,
    CONTENDER_TELL, /* Deliver `event`. */
};

/* The key as a waiter knows it. */
struct contender_view {
    enum { VIEW_UNKNOWN, VIEW_ABSENT, VIEW_LEASE } kind;
    struct kv_stamp version;
    struct lease lease; /* Its token is the highest that the contender has seen. */
    uint64_t free_us;   /* When the version may be replaced. */
    uint64_t
        overdue_us; /* When it has ended, if its time and the margin are believed. It is at most `free_us`. */
    uint64_t idle_us; /* Since when it is free, as well as its time can tell. It is at most `free_us`. */
    uint64_t round_trip_us; /* Of the latest answer. */
    uint64_t poll_us;       /* When the key is read again, unless the watch is working. */
};

/* The latest request. At most one is in flight. */
struct contender_attempt {
    enum { ATTEMPT_NONE, ATTEMPT_READ, ATTEMPT_HOLD, ATTEMPT_RELEASE } kind;
    uint64_t sent_us;
    struct kv_stamp viewed; /* The version of the view at that time. */
    uint64_t next_us;       /* No request is sent before then. */
    uint32_t failures;      /* In a row. */
};

struct contender_watch {
    enum {
        WATCH_NONE,
        WATCH_MARK,
        WATCH_BEHIND,
        WATCH_CURRENT
    } state;                         /* The last two are watches of the lock. */
    uint64_t predecessor;            /* Whose mark is watched. */
    char suffix[QUEUE_SUFFIX_BYTES]; /* What follows the lock's name in the watched key. */
};

struct contender {
    enum contender_state state;
    uint64_t ttl_ms, hold_ms, wait_until_us;
    uint64_t expire_ms; /* As for kv_lock_expire. The driver sets it. */
    struct lease own;
    struct kv_stamp base; /* The condition of its writes; zero stands for an absent key. */
    struct contender_view view;
    struct contender_attempt attempt;
    struct contender_watch watch;
    struct queue queue;
    uint64_t leave_until_us; /* The final event waits for the mark until then. It is 0 before that wait. */
    uint64_t
        doubt_us; /* Since when a write of the current state may have been applied; UINT64_MAX if none. */
    uint64_t valid_until_us; /* Rule 2. It is 0 before the grant, as is `hold_until_us`. */
    uint64_t hold_until_us;
    int obstacle; /* Why the contender makes no progress, or KV_OK. `why` explains it. */
    char why[320];
    enum kv_lock_event_kind news; /* The event that is due, or 0. */
    /* For the driver. */
    uint64_t wake_us;
    struct kv_update update;
    char value[LEASE_MAX_BYTES];
    struct kv_lock_event event;
};

/* Returns why the options are invalid, or NULL. `holder` must be set. */
const char *contender_check_options(const struct kv_lock_options *options);

/* `id` must be random. */
void contender_init(struct contender *c, uint64_t now_us, const struct kv_lock_options *options, uint64_t id);

/* After any input, and at `wake_us`, the driver performs the actions until it gets CONTENDER_SLEEP or a final event. */
enum contender_action contender_next(struct contender *c, struct contender_time now);

void contender_answered(struct contender *c, struct contender_time now, const struct kv_result *result);
void contender_observed(struct contender *c, struct contender_time now, const struct kv_event *event);
void contender_release(struct contender *c, uint64_t now_us);
/* The driver can send nothing more. */
void contender_close(struct contender *c);

uint64_t contender_left_ms(const struct contender *c, uint64_t now_us);

#endif
