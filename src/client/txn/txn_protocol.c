/* The phases of a transaction; see txn.h. */
#include "base/assert.h"
#include "base/mutant.h"
#include "base/number.h"
#include "client/txn/txn.h"

#define READ_ROUNDS_MAX 3u

/* A key that is only read gets a lock after this many conflicts. */
#define CONFLICTS_BEFORE_LOCK 2u

/* After this many attempts, quiet keys are locked too, since a transaction could otherwise fail at one key after the other. */
#define SPARING_ATTEMPTS 3u

/* A small value is fetched in every round, so that a round which finds a change can serve as the first read. */
#define REFETCH_MAX_BYTES 4096u

/* A key without any version can be created, deleted and collected between two reads, which then look alike. That takes at
 * least the grace period of tombstones, so such reads count only if they are much closer together. */
#define UNVERSIONED_SPAN_US     UINT64_C(2000000)
#define UNVERSIONED_SPAN_MAX_US (ROW_AGE_MAX_MS * UINT64_C(1000) / 4) /* For the largest transactions. */

#define REPEATS_BEFORE_PUBLISH 2u

/* Beginning a round. */

static void enter(struct txn *t, enum txn_phase phase)
{
    txn_open_window(t, phase);
    t->repeats = t->phase == phase ? t->repeats + 1 : 0;
    t->phase = phase;
    for (struct txn_key *key = t->keys; key < t->keys + txn_step_count(t); key++)
        key->verb = TXN_NO_STEP;
}

static void ask(struct txn_key *key, enum txn_verb verb)
{
    bool locks = verb == TXN_STEP_LOCK || verb == TXN_STEP_TRY_LOCK;
    key->verb = verb;
    key->omits_value = !locks || !key->needs_value;
}

static void succeed(struct txn *t)
{
    txn_decide(t, KV_TXN_COMMITTED, KV_OK, "committed");
    enter(t, TXN_OVER);
}

static bool stops_after(struct txn *t, enum kv_txn_step step)
{
    if (t->stop_after != step)
        return false;
    txn_decide(t, KV_TXN_UNKNOWN, KV_E_TIMEOUT,
               "the transaction was abandoned on request, and its locks are left to the nodes");
    enter(t, TXN_OVER);
    return true;
}

static void discard_locks(struct txn *t)
{
    for (struct txn_key *key = t->keys; key < t->keys + txn_step_count(t); key++)
        if (key->hold != TXN_UNLOCKED)
            ask(key, TXN_STEP_DISCARD);
}

static void discard_all(struct txn *t)
{
    enter(t, TXN_DISCARD);
    discard_locks(t);
}

/* The first key from `from` on that still needs its lock, or NULL. */
static struct txn_key *next_to_lock(struct txn *t, struct txn_key *from)
{
    for (struct txn_key *key = from; key < t->keys + t->key_count; key++)
        if (key->needs_lock && key->hold != TXN_LOCKED)
            return key;
    return NULL;
}

static void lock_next(struct txn *t)
{
    enter(t, TXN_LOCK);
    ask(next_to_lock(t, t->keys), TXN_STEP_LOCK);
    MUTANT(txn_locks_in_parallel, for (struct txn_key *key = t->keys; (key = next_to_lock(t, key)); key++) ask(key, TXN_STEP_LOCK));
}

/* A transaction waits only while all its locks are on smaller keys, so no cycle of waiting transactions can form. */
static void lock_rest(struct txn *t, struct txn_key *first)
{
    bool last = !next_to_lock(t, first + 1);
    enter(t, last ? TXN_LOCK : TXN_TRY_LOCKS);
    for (struct txn_key *key = first; key; key = next_to_lock(t, key + 1))
        ask(key, last ? TXN_STEP_LOCK : TXN_STEP_TRY_LOCK);
}

/* Keys that share a TTL take its beginning from the answer to an earlier LOCK, and a session's reads would let the lock age. */
bool txn_suits_private_primary(const struct txn *t)
{
    if (t->role != TXN_STANDALONE || t->in_session || t->stop_after || t->key_count > KV_TXN_KEYS_MAX ||
        t->write_count < 2 || t->write_count > LOCK_SHORT_RECORD_MAX)
        return false;
    for (const struct txn_key *key = t->keys; key < t->keys + t->key_count; key++)
        if (key->ttl_leader)
            return false;
    return true;
}

void txn_adopt_primary(struct txn *t, struct bytes key, struct stamp lock_id)
{
    KV_ASSERT(t->phase == TXN_NEW);
    t->primary = txn_private_entry(t);
    *t->primary = (struct txn_key){.key = key, .hold = TXN_LOCKED, .lock_id = lock_id};
}

/* The user does not know a private primary, so a message names the first locked key. */
static const struct txn_key *named_primary(const struct txn *t)
{
    const struct txn_key *key = t->keys;
    while (!key->needs_lock)
        key++;
    return key;
}

static void begin_attempt(struct txn *t, const struct txn_moment *moment)
{
    t->id = moment->unused_id;
    t->id.hlc |= t->role == TXN_PRELOCKS ? LOCK_TXN_PRELOCKS : 0;
    t->attempts++;
    t->outcome = 0;
    t->overtaken = false;
    t->lock_free_count = 0;
    for (struct txn_key *key = t->keys; key < t->keys + t->key_count; key++) {
        key->needs_lock |= t->role != TXN_STANDALONE;
        t->lock_free_count += !key->needs_lock;
        key->hold = t->role == TXN_CLAIMS ? TXN_MAYBE_LOCKED : TXN_UNLOCKED;
        key->lock_id = (struct stamp){0};
        key->has_value = false;
    }
    if (t->attempts > 1 || !txn_has_private_primary(t))
        t->primary = next_to_lock(t, t->keys);
}

static bool is_last_read(const struct txn *t)
{
    return t->repeats + 1 == READ_ROUNDS_MAX;
}

/* A transaction that holds locks must not wait for a read, since the key's holder may be waiting for those locks. */
static void read_lock_free(struct txn *t)
{
    enter(t, TXN_READ);
    for (struct txn_key *key = t->keys; key < t->keys + t->key_count; key++) {
        if (key->needs_lock)
            continue;
        MUTANT(txn_passes_overlap, if (t->repeats && key == t->keys) continue);
        ask(key, t->primary ? TXN_STEP_TRY_READ : TXN_STEP_READ);
        key->omits_value =
            !is_last_read(t) && key->has_value && blob_bytes(key->value).len > REFETCH_MAX_BYTES;
    }
}

static void begin(struct txn *t, const struct txn_moment *moment)
{
    begin_attempt(t, moment);
    MUTANT(txn_reads_before_locks, if (t->lock_free_count) { read_lock_free(t); return; });
    if (!t->primary) {
        read_lock_free(t);
    } else if (t->key_count == 1 && !t->keys->needs_value && !t->stop_after && t->role == TXN_STANDALONE) {
        enter(t, TXN_WRITE);
        ask(t->keys, TXN_STEP_WRITE);
    } else if (txn_has_private_primary(t)) {
        lock_rest(t, next_to_lock(t, t->keys));
    } else {
        lock_next(t);
    }
}

/* Answers. */

static void fail_step(struct txn *t, const struct txn_key *key)
{
    const struct txn_answer *a = &key->answer;
    txn_fail(t, key, a->mergeable ? KV_E_WRONG_TYPE : a->status,
             a->status == KV_E_BUSY ? "other transactions kept it locked until the timeout" : a->message);
}

static bool same_version(const struct txn_version *a, const struct txn_version *b)
{
    return a->found == b->found && stamp_cmp(a->stamp, b->stamp) == 0;
}

static void see(struct txn_key *key, bool with_value)
{
    blob_unref(key->value);
    key->seen = key->answer.version;
    key->has_value = with_value || !key->seen.found;
    key->value = key->answer.value ? blob_ref(key->answer.value) : NULL;
}

/* The node reports the version on which its check failed, so the fallback covers only a faulty answer. */
static void condition_failed(struct txn *t, struct txn_key *key)
{
    see(key, true);
    if (txn_conditions_hold(t, key))
        txn_fail(t, key, KV_E_MALFORMED, "a node refused a condition that holds");
}

static void count_replicas(struct txn *t, const struct txn_answer *a)
{
    t->acked = t->acked && t->acked < a->acked ? t->acked : a->acked;
}

static void after_settle(struct txn *t, const struct txn_moment *moment)
{
    for (struct txn_key *key = t->keys; key < t->keys + t->key_count; key++)
        if (!txn_answer_is_good(&key->answer))
            fail_step(t, key);
    if (t->outcome)
        enter(t, TXN_OVER);
    else
        begin(t, moment);
}

static void after_write(struct txn *t)
{
    struct txn_key *key = t->keys;
    const struct txn_answer *a = &key->answer;
    if (txn_answer_is_good(a)) {
        key->written = a->version.stamp;
        count_replicas(t, a);
        succeed(t);
        return;
    }
    if (a->status == KV_E_CONDITION)
        condition_failed(t, key);
    else if (a->unknown)
        txn_decide(t, KV_TXN_UNKNOWN, KV_E_TIMEOUT, "%s", a->message);
    else
        fail_step(t, key);
    discard_all(t);
}

static int write_commit_record(struct txn *t)
{
    struct buf list = {0};
    int rc = KV_OK;
    for (const struct txn_key *key = t->keys; rc == KV_OK && key < t->keys + t->key_count; key++)
        if (txn_records(t, key))
            rc = lock_secondary_append(&list, (struct lock_secondary){key->key, key->lock_id});
    blob_unref(t->commit_record);
    t->commit_record = rc == KV_OK ? blob_copy(buf_bytes(&list)) : NULL;
    rc = list.len && !t->commit_record ? KV_E_NO_MEMORY : rc;
    buf_deinit(&list);
    return rc;
}

static void commit(struct txn *t)
{
    MUTANT(txn_reads_before_locks, if (next_to_lock(t, t->keys)) { lock_next(t); return; });
    if (!t->primary || t->role == TXN_PRELOCKS) {
        succeed(t);
        return;
    }
    if (stops_after(t, KV_TXN_STEP_LOCKED))
        return;
    if (t->write_count == 0) {
        enter(t, TXN_VALIDATE);
        discard_locks(t);
        return;
    }
    if (write_commit_record(t) != KV_OK) {
        txn_fail(t, named_primary(t), KV_E_NO_MEMORY, kv_error_text(KV_E_NO_MEMORY));
        discard_all(t);
        return;
    }
    enter(t, TXN_COMMIT);
    ask(t->primary, TXN_STEP_COMMIT);
}

/* Whether the key's lock has found a value that was expired by `hlc`. A claim by id keeps what its prelock has found. */
static bool has_expired_under_lock(const struct txn *t, const struct txn_key *key, uint64_t hlc)
{
    bool claims_by_id = t->role == TXN_CLAIMS && stamp_cmp(key->lock_id, key->update.stamp) == 0;
    MUTANT(expiry_inside_txn, return false);
    return key->hold == TXN_LOCKED && !claims_by_id && key->seen.found && key->seen.expires_hlc &&
           key->seen.expires_hlc <= hlc;
}

/* The transaction has seen all its keys, and takes effect at `hlc`. Each lock has judged its value at an earlier time, so of two
 * keys with the same expiry, one could otherwise be present and the other absent.
 *
 * A value that is only read counts as absent, which the commit validates together with its lock. That needs no further attempt,
 * so a read of many expiring keys cannot starve. A node must judge a condition or an inherited TTL again. */
static void end_reading(struct txn *t, uint64_t hlc)
{
    for (struct txn_key *key = t->keys; key < t->keys + t->key_count; key++) {
        if (!has_expired_under_lock(t, key, hlc))
            continue;
        if (key->conditions || (key->needs_value && key->update.ttl_ms == KV_TTL_KEEP)) {
            txn_fail(t, key, KV_E_BUSY, "its value kept expiring during the transaction, until the timeout");
            discard_all(t);
            return;
        }
        blob_unref(key->value);
        key->value = NULL;
        key->seen = (struct txn_version){.stamp = key->seen.stamp};
    }
    commit(t);
}

/* A single read fixes the moment of the transaction only if no locked value expires while the read is under way. */
static bool needs_one_read(const struct txn *t, const struct txn_moment *moment)
{
    for (const struct txn_key *key = t->keys; t->lock_free_count == 1 && key < t->keys + t->key_count; key++)
        if (has_expired_under_lock(t, key, moment->heard_hlc))
            return false;
    return t->lock_free_count == 1;
}

static enum txn_stability compare_reads(const struct txn *t, const struct txn_key *key,
                                        const struct txn_moment *moment)
{
    const struct txn_version *now = &key->answer.version;
    bool versioned = !stamp_is_zero(now->stamp);
    MUTANT(txn_single_read, return TXN_STABLE);
    if (t->repeats == 0)
        return needs_one_read(t, moment) ? TXN_STABLE : TXN_UNCONFIRMED;
    if (stamp_cmp(key->seen.stamp, now->stamp) != 0)
        return TXN_CHANGED;
    uint64_t span_us = min_u64(UNVERSIONED_SPAN_US << txn_scale(t), UNVERSIONED_SPAN_MAX_US);
    bool too_slow = !versioned && moment->now_us - t->previous_round_began_us >= span_us;
    return too_slow || key->seen.found != now->found ? TXN_CHANGED : TXN_STABLE;
}

static void take_read(struct txn *t, struct txn_key *key, const struct txn_moment *moment)
{
    const struct txn_answer *a = &key->answer;
    key->stability = TXN_BUSY;
    if (a->status == KV_E_BUSY && key->verb == TXN_STEP_TRY_READ) {
        key->conflicts = CONFLICTS_BEFORE_LOCK;
        return;
    }
    if (!txn_answer_is_good(a) || a->mergeable) {
        fail_step(t, key);
        return;
    }
    key->stability = compare_reads(t, key, moment);
    if (key->stability == TXN_CHANGED)
        key->conflicts++;
    if (!key->has_value || !same_version(&key->seen, &a->version))
        see(key, !key->omits_value);
    if (key->has_value)
        (void)txn_conditions_hold(t, key);
}

/* A lock costs two writes and delays the key's other writers, so as few keys as possible get one. */
static void restart_with_locks(struct txn *t, const struct txn_key *contended)
{
    for (struct txn_key *key = t->keys; key < t->keys + t->key_count; key++)
        key->needs_lock |= key->conflicts >= CONFLICTS_BEFORE_LOCK || t->attempts >= SPARING_ATTEMPTS;
    txn_fail(t, contended, KV_E_BUSY, "other transactions kept changing it until the timeout");
    discard_all(t);
}

/* If no key changed between two rounds, all keys had these versions at a moment between the rounds, and the locks were held
 * at that moment. */
static void after_read(struct txn *t, const struct txn_moment *moment)
{
    const struct txn_key *worst = t->keys;
    for (struct txn_key *key = t->keys; key < t->keys + t->key_count; key++) {
        key->stability = TXN_STABLE;
        if (key->verb)
            take_read(t, key, moment);
        worst = key->stability > worst->stability ? key : worst;
    }
    if (t->outcome)
        discard_all(t);
    else if (worst->stability == TXN_STABLE)
        end_reading(t, t->round_began_hlc);
    else if (worst->stability == TXN_BUSY || is_last_read(t))
        restart_with_locks(t, worst);
    else
        read_lock_free(t);
}

static void take_lock(struct txn *t, struct txn_key *key, const struct txn_moment *moment)
{
    const struct txn_answer *a = &key->answer;
    if (a->status == KV_OK) {
        key->hold = TXN_LOCKED;
        key->lock_id = a->lock.id;
        txn_ttl_locked(key, moment->heard_hlc);
        see(key, !key->omits_value);
        if (t->role != TXN_CLAIMS) /* The node has compared the id of the lock. */
            (void)txn_conditions_hold(t, key);
    } else if (a->status == KV_E_CONDITION) {
        condition_failed(t, key);
    } else if (a->status != KV_E_BUSY || key->verb != TXN_STEP_TRY_LOCK) {
        key->hold = a->unknown ? TXN_MAYBE_LOCKED : TXN_UNLOCKED;
        fail_step(t, key);
    }
}

/* The nodes would remove a private primary's lock during a long wait, so the next attempt waits without it. */
static void back_off(struct txn *t, struct txn_key *busy)
{
    if (txn_has_private_primary(t)) {
        txn_fail(t, busy, KV_E_BUSY, "other transactions kept it locked until the timeout");
        discard_all(t);
        return;
    }
    enter(t, TXN_BACK_OFF);
    for (struct txn_key *key = busy; key < t->keys + t->key_count; key++)
        if (key->hold == TXN_LOCKED)
            ask(key, TXN_STEP_DISCARD);
}

static void after_locks(struct txn *t, const struct txn_moment *moment)
{
    for (struct txn_key *key = t->keys; key < t->keys + t->key_count; key++)
        if (key->verb)
            take_lock(t, key, moment);
    struct txn_key *next = next_to_lock(t, t->keys);
    bool reads = t->lock_free_count > 0;
    MUTANT(txn_reads_before_locks, reads = false);
    if (t->outcome)
        discard_all(t);
    else if (stops_after(t, KV_TXN_STEP_PRIMARY_LOCKED))
        return;
    else if (!next && reads)
        read_lock_free(t);
    else if (!next)
        end_reading(t, moment->heard_hlc);
    else if (t->phase == TXN_LOCK)
        lock_rest(t, next);
    else
        back_off(t, next);
}

/* An unanswered discard could arrive after the key was locked again, so it ends the attempt. */
static void after_back_off(struct txn *t)
{
    for (struct txn_key *key = t->keys; key < t->keys + t->key_count; key++) {
        if (key->verb && key->answer.status == KV_OK) {
            key->hold = TXN_UNLOCKED;
            key->lock_id = (struct stamp){0};
        } else if (key->verb) {
            fail_step(t, key);
        }
    }
    if (t->outcome)
        discard_all(t);
    else
        lock_next(t);
}

/* The primary lock is the commit record, so it must outlive all secondary locks. */
static void apply_rest(struct txn *t)
{
    bool secondaries = false;
    for (const struct txn_key *key = t->keys; key < t->keys + t->key_count; key++)
        secondaries |= key != t->primary && key->hold == TXN_LOCKED;
    if (!secondaries && txn_has_private_primary(t)) {
        t->primary->hold = TXN_UNLOCKED; /* Its owner releases it. */
        succeed(t);
        return;
    }
    if (!secondaries && stops_after(t, KV_TXN_STEP_APPLIED))
        return;
    enter(t, secondaries ? TXN_APPLY_SECONDARIES : TXN_APPLY_PRIMARY);
    for (struct txn_key *key = t->keys; key < t->keys + t->key_count; key++) {
        MUTANT(txn_primary_released_early, if (key->hold == TXN_LOCKED) ask(key, TXN_STEP_APPLY));
        if (key->hold == TXN_LOCKED && (key != t->primary) == secondaries)
            ask(key, TXN_STEP_APPLY);
    }
}

static void lose_track(struct txn *t, const char *why)
{
    txn_decide(t, KV_TXN_UNKNOWN, KV_E_TIMEOUT,
               "the outcome is unknown, because the commit was not confirmed: %.*s; either all writes take "
               "effect or "
               "none does",
               txn_cause_len(why), why);
}

static void lose_lock(struct txn *t)
{
    if (t->lost_locks < UINT8_MAX)
        t->lost_locks++;
    txn_fail(t, named_primary(t), KV_E_BUSY,
             "its lock was held for too long, so a node aborted the transaction");
}

static void after_commit(struct txn *t, const struct txn_moment *moment)
{
    const struct txn_answer *a = &t->primary->answer;
    if (a->status == KV_OK) {
        MUTANT(txn_replies_at_commit, t->primary->hold = TXN_UNLOCKED; succeed(t); return);
        if (!stops_after(t, KV_TXN_STEP_COMMITTED))
            apply_rest(t);
    } else if (a->status == KV_E_CONDITION) {
        t->primary->hold = TXN_UNLOCKED;
        if (a->lock.state == LOCK_ABORTED)
            lose_lock(t);
        else
            lose_track(t, "its commit record is gone, because the nodes have resolved its locks");
        discard_all(t);
    } else if (t->phase == TXN_COMMIT && !a->unknown) {
        txn_fail(t, named_primary(t), a->status, a->message);
        t->retriable |= txn_has_private_primary(t); /* The transaction's own keys may be available. */
        discard_all(t);
    } else if (t->phase == TXN_COMMIT || moment->may_repeat) {
        enter(t, TXN_COMMIT_AGAIN);
        ask(t->primary, TXN_STEP_COMMIT);
    } else {
        lose_track(t, a->message);
        enter(t, TXN_OVER); /* The commit may still arrive, so no lock may be discarded. */
        MUTANT(txn_discards_after_commit, discard_all(t));
    }
}

/* Nodes remove a secondary lock only after the primary lock. If that was still there, all locks were held at once. */
static void after_validate(struct txn *t)
{
    const struct txn_answer *a = &t->primary->answer;
    bool held = a->lock.state == LOCK_HELD;
    MUTANT(txn_read_unvalidated, held = true);
    if (a->status == KV_OK && held) {
        succeed(t);
        return;
    }
    if (a->status == KV_OK)
        lose_lock(t);
    else
        fail_step(t, t->primary);
    enter(t, TXN_DISCARD); /* An empty round, since each lock has had its discard. */
}

static void leave_to_nodes(struct txn *t, const struct txn_key *late)
{
    char text[TXN_KEY_TEXT_BYTES];
    txn_decide(t, KV_TXN_UNKNOWN, KV_E_TIMEOUT,
               "the commit is recorded, but the key '%s' is still locked: %.*s; the nodes will finish the "
               "transaction",
               txn_key_text(late->key, text), txn_cause_len(late->answer.message), late->answer.message);
    enter(t, TXN_OVER);
}

static void publish(struct txn *t)
{
    enter(t, TXN_PUBLISH);
    for (struct txn_key *key = t->keys; key < t->keys + t->key_count; key++)
        if (key->hold == TXN_LOCKED && key->intent != LOCK_INTENT_READ)
            ask(key, TXN_STEP_PUBLISH);
}

static void after_publish(struct txn *t)
{
    for (const struct txn_key *key = t->keys; key < t->keys + t->key_count; key++) {
        if (!key->verb)
            continue;
        if (key->answer.status != KV_OK) {
            leave_to_nodes(t, key);
            return;
        }
        count_replicas(t, &key->answer);
    }
    succeed(t);
}

static void after_apply(struct txn *t, const struct txn_moment *moment)
{
    const struct txn_key *late = NULL;
    for (struct txn_key *key = t->keys; key < t->keys + t->key_count; key++) {
        const struct txn_answer *a = &key->answer;
        if (key->verb && a->status == KV_OK) {
            key->hold = TXN_UNLOCKED;
            /* If the lock was already gone, the key may have the version of a later write. */
            key->written = a->lock.state == LOCK_NONE ? (struct stamp){0} : a->version.stamp;
            count_replicas(t, a);
        } else if (key->verb) {
            late = key;
        }
    }
    if (!late && t->phase == TXN_APPLY_PRIMARY) {
        succeed(t);
    } else if (late && t->publishes && (!moment->may_repeat || t->repeats >= REPEATS_BEFORE_PUBLISH)) {
        publish(t);
    } else if (!late || moment->may_repeat) {
        apply_rest(t);
    } else {
        leave_to_nodes(t, late);
    }
}

static void settle_session(struct txn *t)
{
    enter(t, TXN_SETTLE);
    for (struct txn_key *key = t->keys; key < t->keys + t->key_count; key++)
        ask(key, TXN_STEP_SETTLE);
}

static void after_discard(struct txn *t, const struct txn_moment *moment)
{
    if (t->retriable && moment->may_restart)
        begin(t, moment);
    else
        enter(t, TXN_OVER);
}

bool txn_advance(struct txn *t, const struct txn_moment *moment)
{
    MUTANT(txn_publishes_uncommitted, if (t->phase == TXN_COMMIT && t->publishes && t->primary->answer.unknown) { publish(t); return true; });
    switch (t->phase) {
    case TXN_NEW:
        if (t->in_session)
            settle_session(t);
        else
            begin(t, moment);
        break;
    case TXN_SETTLE: after_settle(t, moment); break;
    case TXN_READ: after_read(t, moment); break;
    case TXN_WRITE: after_write(t); break;
    case TXN_LOCK:
    case TXN_TRY_LOCKS: after_locks(t, moment); break;
    case TXN_BACK_OFF: after_back_off(t); break;
    case TXN_COMMIT:
    case TXN_COMMIT_AGAIN: after_commit(t, moment); break;
    case TXN_VALIDATE: after_validate(t); break;
    case TXN_APPLY_SECONDARIES:
    case TXN_APPLY_PRIMARY: after_apply(t, moment); break;
    case TXN_PUBLISH: after_publish(t); break;
    case TXN_DISCARD: after_discard(t, moment); break;
    case TXN_OVER: break;
    }
    for (struct txn_key *key = t->keys; key < t->keys + t->key_count; key++)
        txn_ttl_prepare(key, moment->heard_hlc);
    t->previous_round_began_us = t->round_began_us;
    t->round_began_us = moment->now_us;
    t->round_began_hlc = moment->heard_hlc;
    return t->phase != TXN_OVER;
}
