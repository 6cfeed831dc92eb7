/* Decides when `kvcli follow --exec` may pass the watch's listing to its command, as a pure state machine.
 *
 * The events of different keys have no order, so the watch's listing can hold part of a transaction. It is a true state once it
 * equals a consistent listing (kv_prefix.h). The command gets the watch's listing rather than the consistent one, because only
 * the watch knows which expired keys to keep during an outage.
 *
 *     PAUSING --> LISTING --> COMPARING --> SETTLED
 *        ^-----------+------------+------------+
 *
 * If the keys keep changing, or at once if the listing fails for another reason, the verifier settles for the unverified listing.
 * It then tries again at growing intervals, with one listing each time.
 *
 * All times are milliseconds of one monotonic clock. */
#ifndef CMD_KVCLI_FOLLOW_VERIFIER_H
#define CMD_KVCLI_FOLLOW_VERIFIER_H

#include "cmd/kvcli/data/follow_listing.h"
#include "kv_prefix.h"

/* Of one listing, plus one millisecond per key. It outlasts the 8 s for which the nodes leave a dead client's largest transaction locked. */
#define VERIFIER_TIMEOUT_MS 10000U

#define VERIFIER_PATIENCE_MS  3000U /* For this long, a run waits for keys that keep changing. */
#define VERIFIER_COMPARE_MS   300U  /* The time in which the watch should catch up with a listing. */
#define VERIFIER_PAUSE_MS     100U  /* Between two listings while a run waits. */
#define VERIFIER_RETRY_MIN_MS 1000U /* Between two listings after an unverified run. */
#define VERIFIER_RETRY_MAX_MS 30000U

enum verifier_state {
    VERIFIER_NEW,
    VERIFIER_PAUSING,   /* A listing begins at `until_ms`. */
    VERIFIER_LISTING,   /* A listing is in flight. */
    VERIFIER_FAILED,    /* The listing has failed with `status`. */
    VERIFIER_COMPARING, /* The watch has until `until_ms` to equal `result`. */
    VERIFIER_SETTLED,   /* `status` is the verdict. Unless it is KV_OK, a listing begins at `until_ms`. */
};

enum verifier_action {
    VERIFIER_WAIT,
    VERIFIER_LIST, /* Call kv_list_consistent with KV_LISTING_WATCHER, and pass its result to verifier_listed. */
    VERIFIER_RUN,       /* `status` is a new verdict on the watch's listing. */
    VERIFIER_UNCHANGED, /* The last verdict still holds. */
};

/* {0} is a new verifier. */
struct verifier {
    enum verifier_state state;
    int status; /* KV_OK, or why the watch's listing may not be a true state. */
    char why[400];
    /* Private. */
    uint64_t until_ms;
    uint64_t patient_ms;      /* Until then, a listing is repeated if the keys have changed. */
    uint32_t listings;        /* Since the last verdict. */
    uint32_t retry_ms;        /* The back-off; 0 before the first verdict and after a verdict of KV_OK. */
    uint64_t settled_changes; /* The watch's `changes` at the last verdict. */
    uint64_t listed_changes;  /* The same when the last listing began. */
    struct buf result;        /* As listing_equals takes it. */
    bool has_renewals;
};

void verifier_deinit(struct verifier *v);

uint32_t verifier_timeout_ms(const struct listing *watched);

/* Call this periodically while the watch is up to date and the command may start. */
enum verifier_action verifier_step(struct verifier *v, const struct listing *watched, uint64_t now_ms);

void verifier_listed(struct verifier *v, const struct kv_listing *result, uint64_t now_ms);

#endif
