/* What depends on the size of a transaction: its time limits, its commit record, and its window of steps. */
#include "client/txn/txn.h"
#include "kv_gateway.h"

/* The keys for which one doubling suffices. A lock then has at least 0.8 ms of grace for each key of its transaction. */
#define FIRST_SCALE_KEYS 1000u
#define SCALE_MAX        4u

#define LOST_LOCK_DOUBLINGS 3u
#define NARROW_WINDOW       8u

static_assert(KV_PRELOCK_MIN_MS == LOCK_GRACE_US / 1000 && KV_PRELOCK_MAX_MS == KV_PRELOCK_MIN_MS
                                                                                    << LOCK_GRACE_DOUBLINGS,
              "the bounds of a prelock are those of the grace period");

static bool is_small(const struct txn *t)
{
    return t->key_count <= KV_TXN_KEYS_MAX;
}

uint32_t txn_scale(const struct txn *t)
{
    if (is_small(t))
        return 0;
    uint32_t scale = 1;
    for (uint32_t keys = FIRST_SCALE_KEYS; keys < t->key_count && scale < SCALE_MAX; keys *= 2)
        scale++;
    return scale;
}

uint8_t txn_grace_doublings(const struct txn *t)
{
    uint32_t doublings = txn_scale(t);
    while (doublings < LOCK_GRACE_DOUBLINGS && (LOCK_GRACE_US << doublings) / 1000 < t->hold_ms)
        doublings++;
    return (uint8_t)(doublings + (t->lost_locks < LOST_LOCK_DOUBLINGS ? t->lost_locks : LOST_LOCK_DOUBLINGS));
}

/* A resolver discards a lock that the record omits, and for a read lock that is the same as applying it. A large transaction
 * can therefore lock all its keys, although its record has room only for the written ones. */
bool txn_records(const struct txn *t, const struct txn_key *key)
{
    return key != t->primary && key->hold == TXN_LOCKED && (key->intent != LOCK_INTENT_READ || is_small(t));
}

/* A busy key costs the locks that were sent behind it. The window then starts narrow and grows with each success, so that a
 * transaction with many busy keys wastes no more steps than it makes progress. */
void txn_open_window(struct txn *t, enum txn_phase phase)
{
    t->prospect = TXN_ON_COURSE;
    if (t->phase == TXN_BACK_OFF && phase == TXN_LOCK && !is_small(t) && t->window_max > NARROW_WINDOW)
        t->window = NARROW_WINDOW;
    else if (phase != TXN_TRY_LOCKS || t->phase == TXN_NEW)
        t->window = t->window_max;
}

/* Reads go on after a busy key, so that the next attempt knows all the keys that it must lock. */
static enum txn_prospect prospect_after_failure(const struct txn *t, int status)
{
    if (t->phase == TXN_TRY_LOCKS)
        return status == KV_E_BUSY ? TXN_BLOCKED : TXN_DOOMED;
    bool reads = t->phase == TXN_SETTLE || t->phase == TXN_READ;
    return reads && status != KV_E_BUSY ? TXN_DOOMED : TXN_ON_COURSE;
}

void txn_step_ended(struct txn *t, const struct txn_key *key)
{
    if (txn_answer_is_good(&key->answer)) {
        t->window += t->window < t->window_max;
        return;
    }
    enum txn_prospect prospect = prospect_after_failure(t, key->answer.status);
    t->prospect = prospect > t->prospect ? prospect : t->prospect;
}

/* A claim must take over its prelocks even behind a busy key, in order to give them up before it waits. */
bool txn_step_is_futile(const struct txn *t, const struct txn_key *key)
{
    return t->prospect == TXN_DOOMED || (t->prospect == TXN_BLOCKED && key->hold == TXN_UNLOCKED);
}
