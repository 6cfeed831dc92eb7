/* How a command on many keys, such as FLUSHDB, a restore or a load, treats the locks (lease.h) among them. The rules are:
 *
 *   1. A held lock is spared, however old its version is, because timestamps may end a hold but never a lease. A released lock is
 *      spared while its hold runs.
 *   2. A free lock is changed only by a compare-and-set on the version that was judged, because it may be taken at any moment.
 *   3. Tokens do not go down. A saved lock replaces only a lock with a lower token. Other writes lose the token, so they spare a lock
 *      whose token is ahead of the cluster's time, from which the next token would come.
 *   4. A saved lock is stored as released, because its holder cannot renew another version. It keeps others out until the saved
 *      version would have become free, and no longer.
 *
 * A key that holds no lock is left to the command's own unconditional write, so ordinary keys cost at most one read more. A lock that
 * is created between that read and that write is not noticed, but its name then belongs to an ordinary key as well. */
#ifndef CLIENT_SPARE_H
#define CLIENT_SPARE_H

#include "client/lock/lease.h"
#include "kv_update.h"

/* Whether a key that a scan has listed must be read before it is changed. */
bool spare_may_be_lock(const struct kv_scan_entry *entry);

/* ---- Saved locks ---- */

/* Returns the value that a backup or a dump keeps for a key. That is `value` itself, unless it is a lock. Files have no versions,
 * so a lock's `id`, which a copy must not share with its holder anyway, becomes the time from which `lease_ms` counts. */
struct bytes spare_save(struct bytes value, struct kv_stamp version, char room[LEASE_MAX_BYTES]);

/* Whether both values are locks with one token. Saving and restoring a lock changes its other fields. */
bool spare_is_same_grant(struct bytes a, struct bytes b);

/* ---- The change of one key, as a pure state machine ---- */

enum spare_intent {
    SPARE_DELETE,
    SPARE_REPLACE, /* By `value`, which may be a saved lock. */
    SPARE_CREATE,  /* `value` is a saved lock, which is stored only if the key is absent. */
    /* By something that no compare-and-set can write, such as a counter. A free lock first becomes an empty value, which no
     * contender replaces. */
    SPARE_REPLACE_LATER,
    SPARE_RENEW, /* A new TTL. It would restart the hold of a free lock, so every lock is spared. */
};

enum spare_step {
    SPARE_READ,    /* Submit a get with `request`, and pass its result to spare_answered. */
    SPARE_UPDATE,  /* The same for `update`. */
    SPARE_NO_LOCK, /* The caller makes its own write. */
    SPARE_DONE,    /* The key is as the caller wants it. */
    SPARE_ABSENT,  /* There is nothing to delete or to renew. */
    SPARE_PRESENT, /* SPARE_CREATE has found the key. */
    SPARE_SPARED,  /* `why` has the reason. */
    SPARE_FAILED,  /* The last result says why. */
};

struct spare_order {
    enum spare_intent intent;
    struct bytes key, value;   /* They are borrowed until the last step. */
    struct kv_request request; /* As for the caller's own write, including its TTL. */
};

struct spare {
    struct spare_order order;
    enum spare_step step;
    uint32_t writes;
    struct kv_request request;
    struct kv_update update;
    union {
        char value[LEASE_MAX_BYTES];
        char why[LEASE_MAX_BYTES]; /* A clause, such as "it is held by web1 pid 4242". */
    };
};

/* The first step is SPARE_READ. */
void spare_init(struct spare *s, const struct spare_order *order);

/* Moves `step` on. `now_ms` is as kv_time_ms. */
void spare_answered(struct spare *s, uint64_t now_ms, const struct kv_result *result);

#endif
