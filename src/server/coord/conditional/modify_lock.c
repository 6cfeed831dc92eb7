#include "server/coord/conditional/modify_lock.h"

#include "base/mutant.h"
#include "kv_error.h"
#include "model/clock.h"
#include "model/guarded.h"
#include "model/verdict.h"

bool modify_has_lock(const struct modify_base *base, struct stamp id)
{
    MUTANT(txn_locks_in_parallel, if (stamp_cmp(base->lock.txn, id) == 0) id = base->lock.id);
    return base->lock.state != LOCK_NONE && stamp_cmp(base->lock.id, id) == 0;
}

/* A displaced lock no longer has the row that it was granted on, and it may never have had a majority. */
static bool is_repetition(const struct lock_request *request, const struct lock *lock)
{
    return lock->state != LOCK_NONE && !lock->displaced && stamp_cmp(lock->txn, request->txn) == 0 &&
           stamp_cmp(lock->primary_id, request->id) == 0;
}

static bool yields_to(const struct lock *lock, const struct lock_request *request)
{
    return lock->state == LOCK_HELD && lock_txn_yields(lock->txn, request->txn);
}

static bool is_claim(const struct modify *c, const struct modify_base *base)
{
    const struct lock *lock = &base->lock;
    return c->update.condition == UPDATE_IF_STAMP && modify_has_lock(base, c->update.stamp) &&
           stamp_cmp(lock->primary_id, c->lock.id) == 0 &&
           (yields_to(lock, &c->lock) || stamp_cmp(lock->txn, c->lock.txn) == 0);
}

bool modify_is_blocked(const struct modify *c, const struct modify_base *base)
{
    if (base->lock.state == LOCK_NONE || update_reads_stored(&c->update))
        return false;
    MUTANT(txn_reader_ignores_lock, if (c->update.what == UPDATE_READ) return false);
    if (c->update.what == UPDATE_PUT)
        return !modify_includes_put(base, c);
    if (c->update.what == UPDATE_LOCK)
        return !is_repetition(&c->lock, &base->lock) && !yields_to(&base->lock, &c->lock) &&
               !is_claim(c, base);
    return !update_ends_lock(c->update.what);
}

/* The value may have expired while it was locked. */
static void unlock(struct modify_base *base)
{
    if (base->lock.displaced && row_is_put(&base->row))
        base->absorbed = base->row.stamp;
    base->lock = (struct lock){0};
    base->there = base->there && !(base->row.expires_hlc && base->row.expires_hlc <= base->hlc);
    base->rewrites = true;
}

static void set_intent(const struct modify *c, struct modify_base *base)
{
    bool buries = c->lock.intent == LOCK_INTENT_DELETE && c->update.before;
    base->lock.intent = buries ? (uint8_t)LOCK_INTENT_BURY : c->lock.intent;
    if (c->lock.intent == LOCK_INTENT_PUT) {
        base->lock.compressed = c->row.flags & ROW_LZ4;
        base->lock.raw_size = c->row.raw_size;
        base->lock.expires_hlc = modify_expiry(base, c);
        base->lock.value = blob_bytes(c->row.payload);
    }
    base->rewrites = true;
}

/* The lock keeps its id and its time, so a put that has arrived beside it stays behind the transaction. */
static int claim(struct modify *c, struct modify_base *base)
{
    if (yields_to(&base->lock, &c->lock)) {
        base->lock.txn = c->lock.txn;
        set_intent(c, base);
    }
    c->reply = (struct lock_reply){base->lock.state, base->lock.id, base->lock.expires_hlc};
    return KV_OK;
}

static int acquire(struct modify *c, struct modify_base *base)
{
    if (yields_to(&base->lock, &c->lock))
        unlock(base);
    if (!is_repetition(&c->lock, &base->lock)) {
        if (base->there && row_is_mergeable(&base->row))
            return KV_E_WRONG_TYPE;
        if (base->there && modify_is_unreadable(c, &base->row))
            return KV_E_TOO_LARGE;
        if (!modify_condition_holds(base, &c->update))
            return KV_E_CONDITION;
        /* The ballot is unique, and no other ballot lies within STREAK_STEP above it. */
        base->lock = (struct lock){
            .id = {base->ballot.hlc, base->ballot.origin + ++base->acquisitions},
            .txn = c->lock.txn,
            .state = LOCK_HELD,
            .retries = c->lock.retries,
            .trusts_seal = c->lock.watches_prelock || !(c->lock.txn.hlc & LOCK_TXN_PRELOCKS),
            .acquired_hlc = base->hlc,
            .primary = c->lock.primary,
            .primary_id = c->lock.id,
        };
        MUTANT(txn_lock_id_reused, base->lock.id = c->row.stamp);
        set_intent(c, base);
    }
    c->reply = (struct lock_reply){base->lock.state, base->lock.id, base->lock.expires_hlc};
    return KV_OK;
}

/* Whether a removal without a seal, which only a minority has accepted, may have let a put past the lock. The reservation keeps
 * puts out at first. A put can arrive long after its timestamp, so the age of the lock counts. */
static bool put_may_have_passed(const struct modify_base *base)
{
    const struct lock *lock = &base->lock;
    return !lock->trusts_seal && lock->displaced &&
           hlc_is_older(lock->acquired_hlc, base->hlc, RESERVATION_USABLE_US / 1000);
}

/* Whether the lock is a primary lock that no longer proves what its transaction has read. */
static bool is_lost(const struct modify_base *base)
{
    const struct lock *lock = &base->lock;
    return lock->state == LOCK_HELD && lock_is_primary(lock) &&
           (lock_is_sealed(lock) || put_may_have_passed(base));
}

static int commit(struct modify *c, struct modify_base *base)
{
    if (!modify_has_lock(base, c->lock.id)) {
        MUTANT(txn_commit_ignores_id, c->reply.state = LOCK_COMMITTED; return KV_OK);
        return KV_E_CONDITION;
    }
    if (!lock_is_primary(&base->lock))
        return KV_E_INVALID;
    MUTANT(txn_commit_ignores_seal, base->lock.txn = c->lock.txn);
    if (is_lost(base)) {
        unlock(base);
        c->reply.state = LOCK_ABORTED;
        return KV_E_CONDITION;
    }
    if (base->lock.state == LOCK_HELD) {
        base->lock.state = LOCK_COMMITTED;
        base->lock.secondaries = blob_bytes(c->row.payload);
        base->rewrites = true;
    }
    c->reply.state = LOCK_COMMITTED;
    return KV_OK;
}

static int abort_unless_committed(struct modify *c, struct modify_base *base)
{
    if (!modify_has_lock(base, c->lock.id))
        return KV_OK;
    if (!lock_is_primary(&base->lock))
        return KV_E_INVALID;
    if (base->lock.state == LOCK_HELD && c->lock.applies) {
        base->rewrites |= !lock_is_sealed(&base->lock);
        base->lock.txn.hlc = LOCK_TXN_SEALED;
        c->reply.state = LOCK_HELD;
        return KV_OK;
    }
    if (base->lock.state == LOCK_HELD) {
        unlock(base);
        c->reply.state = LOCK_ABORTED;
        return KV_OK;
    }
    struct bytes record = base->lock.secondaries;
    struct blob *payload = blob_copy(record);
    if (record.len && !payload)
        return KV_E_OVERLOADED;
    c->answer = (struct row){.kind = ROW_REGISTER, .raw_size = (uint32_t)record.len, .payload = payload};
    c->reply.state = LOCK_COMMITTED;
    return KV_OK;
}

/* A put that has arrived since the lock replaces the transaction's write. A state meets it like a concurrent put. */
static int apply_beneath(struct modify_base *base, struct row intent)
{
    intent.stamp = base->lock.id;
    int status = row_merge(&base->row, &intent, NULL);
    row_release(&intent);
    base->there = !row_is_dead(&base->row, base->hlc);
    return status == KV_OK ? KV_OK : KV_E_OVERLOADED;
}

static int apply_intent(struct modify_base *base)
{
    const struct lock *lock = &base->lock;
    bool superseded = lock_is_superseded(lock, &base->row);
    struct row intent;
    MUTANT(order_release_discards_put, superseded = false);
    if (lock->intent == LOCK_INTENT_READ)
        return KV_OK;
    if (lock->intent == LOCK_INTENT_BURY && !base->there && !lock->displaced) {
        modify_renew_tombstone(base);
        return KV_OK;
    }
    if (lock_intended_row(lock, &intent) != KV_OK)
        return KV_E_OVERLOADED;
    if (superseded)
        return apply_beneath(base, intent);
    row_release(&base->row);
    base->row = intent;
    base->there = lock->intent == LOCK_INTENT_PUT;
    base->lock.displaced = false;
    base->version++;
    return KV_OK;
}

static int release(struct modify *c, struct modify_base *base)
{
    const struct lock *lock = &base->lock;
    bool by_txn = stamp_is_zero(c->lock.id);
    if (by_txn && yields_to(lock, &c->lock))
        unlock(base);
    if (lock->state == LOCK_NONE ||
        (by_txn ? stamp_cmp(lock->txn, c->lock.txn) : stamp_cmp(lock->id, c->lock.id)) != 0)
        return KV_OK;
    c->reply = (struct lock_reply){.state = lock->state, .id = lock->id};
    if (lock_is_primary(lock) && c->lock.applies != (lock->state == LOCK_COMMITTED))
        return KV_E_CONDITION;
    MUTANT(txn_read_ignores_seal, base->lock.txn = c->lock.txn);
    if (is_lost(base))
        c->reply.state = LOCK_ABORTED;
    int status = c->lock.applies ? apply_intent(base) : KV_OK;
    if (status == KV_OK)
        unlock(base);
    return status;
}

int modify_lock_verb(struct modify *c, struct modify_base *base)
{
    c->reply = (struct lock_reply){.state = LOCK_NONE};
    switch ((enum update_what)c->update.what) {
    case UPDATE_LOCK: return is_claim(c, base) ? claim(c, base) : acquire(c, base);
    case UPDATE_COMMIT: return commit(c, base);
    case UPDATE_ABORT: return abort_unless_committed(c, base);
    case UPDATE_RELEASE: return release(c, base);
    case UPDATE_SWEEP: base->rewrites |= !c->waited; return KV_OK;
    default: return KV_E_INVALID;
    }
}

bool modify_outcome_deed(const struct modify *c, struct deed *out)
{
    bool committed = c->update.what == UPDATE_COMMIT && c->reply.state == LOCK_COMMITTED;
    if (!committed && c->reply.state != LOCK_ABORTED)
        return false;
    *out = (struct deed){.id = c->lock.id, .fate = DEED_DONE, .status = committed ? KV_OK : KV_E_CONDITION};
    return true;
}

void modify_outcome_recall(struct modify *c, const struct deed *deed)
{
    row_release(&c->answer);
    c->found_dead = false;
    c->status = deed->status == KV_OK ? KV_OK : KV_E_CONDITION;
    c->reply = (struct lock_reply){.state = deed->status == KV_OK ? LOCK_COMMITTED : LOCK_ABORTED};
}
