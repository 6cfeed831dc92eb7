/* A round's commit. Only the keys that the commands have used need to be validated. One such key takes a
 * compare-and-set, and several take a transaction (kv_txn.h) with a condition on each.
 *
 * The condition is normally on the version. A key that is only deleted needs just its presence checked,
 * and a key that is only overwritten needs no condition, so MSET never conflicts. */
#include "base/failure.h"
#include "round/state.h"

#define REQUEST_KEY_BYTES 1024u /* About what libkv needs for each key of a transaction, besides its name. */

#define LONG_TTL_MIN_MS 10000u
#define LONG_TTL_MAX_MS UINT32_MAX

/* ---- writing one key ---- */

static void on_written(const struct kv_result *r, void *arg)
{
    struct round *round = arg;
    known_written(round->written->writing, r);
    round->acked = r->status == KV_OK ? r->acked : 0;
    if (r->status == KV_E_CONDITION)
        known_contest(round->all, round->written->state.cell.key);
    if (r->status == KV_OK || r->status == KV_E_NOT_FOUND) /* KV_E_NOT_FOUND has written a tombstone. */
        round_succeed(round);
    else if (r->status != KV_E_CONDITION)
        round_fail(round, r->status, r->unknown, r->message);
    else
        round_retry(round, r);
}

/* A key that the round has created and deleted again gets a tombstone, so that WATCH notices the change. */
static void write_one(struct round *round, struct step_cell *cell)
{
    struct step_state *step = &round->step;
    struct bytes key = cell->cell.key;
    struct kv_update u;
    bool until;
    if (cell_result(&cell->cell, &u, &until, rounds_now_ms(round->all, ROUND_CLOCK_ESTIMATE)) != KV_OK ||
        !round->all->port->charge(step, u.value_len + step->outbox.len)) {
        round_fail(round, KV_E_OVERLOADED, false, ROUND_NO_MEMORY);
        return;
    }
    if (!round_begin_requests(round))
        return;
    u.condition = cell->stamp.hlc ? KV_IF_STAMP : KV_IF_ABSENT;
    u.stamp = cell->stamp;
    u.before = cell->cell.now.only_buried; /* The nodes then keep the absence_id of the key. */
    round->written = round_key_of(cell);
    round->written->writing = known_writing(round->all, key, &u);
    int rc = round->all->port->update(
        round->all, step, key, &u, ROUND_FLAGS | KV_RESULT_UNTIL | (until ? KV_UNTIL : 0), on_written, round);
    step_free_values(step); /* libkv has its own copy. */
    if (rc != KV_OK)
        round_fail(round, rc, false, round->all->port->reason());
}

/* ---- writing with a transaction ---- */

static void end_writes(struct round *round, const struct kv_txn_result *r)
{
    const struct kv_stamp *version = r->versions;
    for (uint32_t i = 0; i < round->step.count; i++) {
        struct round_key *key = round_key_at(round, i);
        if (r->status != KV_OK &&
            r->status != KV_E_CONDITION) /* A read shows soonest that a key is unavailable. */
            known_drop(round->all, key->state.cell.key);
        if (!key->state.cell.now.changed)
            continue;
        if (r->status == KV_OK)
            known_committed(key->writing, *version++);
        key->wants_lock = true;
    }
}

static void note_conflict(struct round *round, struct bytes key)
{
    struct step_cell *cell = step_find(&round->step, key);
    if (!cell) /* The collector has revoked a ticket. */
        return;
    round_key_of(cell)->wants_lock = true;
    known_contest(round->all, key);
}

/* A key that has become mergeable since it was read is a conflict, because the commands have not seen its type. */
static bool met_new_mergeable(const struct round *round, int status)
{
    for (uint32_t i = 0; i < round->step.count; i++)
        if (round->step.cells[i]->mergeable)
            return false;
    return status == KV_E_WRONG_TYPE;
}

static void on_committed(const struct kv_txn_result *r, void *arg)
{
    struct round *round = arg;
    end_writes(round, r);
    if (r->outcome == KV_TXN_ABORTED)
        note_conflict(round, bytes_of(r->actual.key.data, r->actual.key.len));
    round->acked = r->acked;
    if (r->outcome == KV_TXN_COMMITTED)
        round_succeed(round);
    else if (r->outcome == KV_TXN_ABORTED || met_new_mergeable(round, r->status))
        round_retry(round, NULL);
    else if (round->step.count > 1 || !round_retry_without_locks(round, r->status))
        round_fail(round, r->status, r->outcome == KV_TXN_UNKNOWN, r->message);
}

/* A claim by id names the locks of the prelock (KV_TXN_CLAIM), so it cannot add a key, which might need the primary lock.
 * With conditions on the versions, each lock of the
 * transaction replaces the prelock instead, and still passes the writers that wait. */
static bool claims_by_id(const struct round *round)
{
    return round->prelock_count == round->step.count + round->ticket_count;
}

/* Locks on the keys that a large command only reads would cost more than the prelock has saved. However, without a claim, the
 * check of a prelocked key that is not written would wait for the round's own prelock. */
static bool is_worth_locking(const struct round *round, const struct kv_txn *txn)
{
    for (uint32_t i = 0; i < round->first_count; i++)
        if (round->first_keys[i].prelock.hlc && !round->first_keys[i].state.cell.now.changed)
            return true;
    return txn->condition_count <= txn->write_count + round->prelock_count + KV_TXN_KEYS_MAX &&
           txn->write_count > KV_TXN_KEYS_MAX;
}

/* A claim locks every key that it names. Only the nodes check its conditions, and they do not know KV_TXN_STILL_ABSENT. */
static bool can_claim(const struct round *round, const struct kv_txn *txn)
{
    for (uint32_t i = 0; i < txn->condition_count; i++)
        if (txn->conditions[i].test == KV_TXN_STILL_ABSENT)
            return false;
    return round->source == ROUND_PRELOCKED &&
           (claims_by_id(round) || txn->condition_count <= KV_TXN_KEYS_MAX || is_worth_locking(round, txn));
}

static struct kv_txn_condition condition_of(const struct round *round, uint32_t i)
{
    const struct step_cell *cell = round->step.cells[i];
    struct kv_key key = {cell->cell.key.data, cell->cell.key.len};
    if (claims_by_id(round))
        return (struct kv_txn_condition){
            .key = key, .test = KV_TXN_VERSION, .stamp = round_key_at(round, i)->prelock};
    bool needs_version = cell->dependency > DEPENDS_ON_PRESENCE;
    MUTANT(round_version, needs_version = cell_is_paged(&cell->cell));
    if (cell->stamp.hlc && !needs_version)
        return (struct kv_txn_condition){.key = key, .test = KV_TXN_PRESENT};
    if (cell->stamp.hlc)
        return (struct kv_txn_condition){.key = key, .test = KV_TXN_VERSION, .stamp = cell->stamp};
    return (struct kv_txn_condition){.key = key,
                                     .test = cell->dependency == DEPENDS_ON_HISTORY ? KV_TXN_STILL_ABSENT
                                                                                    : KV_TXN_ABSENT,
                                     .stamp = cell->absent_stamp};
}

static bool write_of(const struct round *round, struct cell *cell, struct kv_txn_write *out)
{
    struct kv_update u;
    *out = (struct kv_txn_write){.key = {cell->key.data, cell->key.len}, .remove = !cell->now.there};
    if (out->remove) {
        out->ttl_ms = cell->now.only_buried ? KV_KEEP_ABSENCE : 0;
        return true;
    }
    int rc = cell_result(cell, &u, &out->until, rounds_now_ms(round->all, ROUND_CLOCK_ESTIMATE));
    out->value = u.value;
    out->value_len = u.value_len;
    out->ttl_ms = u.ttl_ms;
    /* The node would keep the TTL of a put that has arrived beside the prelock. */
    if (round->source == ROUND_PRELOCKED && u.ttl_ms == KV_TTL_KEEP) {
        out->ttl_ms = cell->stored_until_ms;
        out->until = true;
    }
    return rc == KV_OK;
}

/* The nodes turn a relative TTL into an expiry time that they do not return, so the next round would have to read the key. Where
 * the latency is a negligible part of the TTL, a shared round chooses that time itself. */
static void fix_expiry_time(const struct round *round, struct kv_txn_write *w, uint64_t now_ms)
{
    if (!round->uses_cache || !round_is_shared(round) || w->until || w->ttl_ms < LONG_TTL_MIN_MS ||
        w->ttl_ms > LONG_TTL_MAX_MS)
        return;
    w->ttl_ms += now_ms;
    w->until = now_ms != 0;
}

static struct writing cache_write(struct round *round, const struct cell *cell, const struct kv_txn_write *w)
{
    struct kv_result state = {
        .status = w->remove ? KV_E_NOT_FOUND : KV_OK, .value = w->value, .value_len = w->value_len};
    if (w->ttl_ms == KV_TTL_KEEP)
        state.ttl_ms = cell->stored_until_ms;
    else if (w->until)
        state.ttl_ms = w->ttl_ms;
    bool expires = !w->remove && (w->ttl_ms == KV_TTL_KEEP ? cell->now.ttl_ms : w->ttl_ms);
    MUTANT(round_expiry, expires = false);
    if (round_caches(round) && (state.ttl_ms || !expires))
        return known_committing(round->all, cell->key, &state);
    known_drop(round->all, cell->key);
    return (struct writing){0};
}

static bool needs_condition(const struct round *round, const struct round_key *key)
{
    bool overwritten = key->state.cell.now.changed && key->state.dependency == DEPENDS_ON_NOTHING;
    MUTANT(round_used_keys, overwritten |= round->step.size.writes && !key->state.cell.now.changed);
    return key->prelock.hlc ||
           (key->state.dependency != DEPENDS_UNUSED && (!overwritten || round->source == ROUND_PRELOCKED));
}

/* Returns false if memory has run out. */
static bool describe_transaction(struct round *round, struct kv_txn *txn)
{
    struct step_state *step = &round->step;
    size_t count = step->count + round->ticket_count;
    struct kv_txn_condition *conditions = arena_alloc(&round->arena, count * sizeof *conditions);
    struct kv_txn_write *writes = arena_alloc(&round->arena, count * sizeof *writes);
    size_t bytes = step->outbox.len;
    uint64_t now_ms = rounds_now_ms(round->all, ROUND_CLOCK_CLUSTER); /* Equal TTLs must end together. */
    if (!conditions || !writes)
        return false;
    *txn = (struct kv_txn){.conditions = conditions, .writes = writes};
    for (uint32_t i = 0; i < step->count; i++) {
        struct round_key *key = round_key_at(round, i);
        struct cell *cell = &key->state.cell;
        bytes += sizeof *key + REQUEST_KEY_BYTES + cell->key.len;
        if (needs_condition(round, key))
            conditions[txn->condition_count++] = condition_of(round, i);
        if (!cell->now.changed)
            continue;
        struct kv_txn_write *write = &writes[txn->write_count++];
        if (!write_of(round, cell, write))
            return false;
        fix_expiry_time(round, write, now_ms);
        key->writing = cache_write(round, cell, write);
        bytes += write->value_len;
    }
    round_describe_tickets(round, conditions + txn->condition_count, writes + txn->write_count);
    txn->condition_count += round->ticket_count;
    txn->write_count += round->ticket_count;
    return round->all->port->charge(step, bytes);
}

static bool has_strict_member(const struct round *round)
{
    list_each (it, &round->members)
        if (member_has(round_member_of(it), TRAIT_STRICT))
            return true;
    return false;
}

static void write_transaction(struct round *round)
{
    struct step_state *step = &round->step;
    struct kv_txn txn;
    if (!describe_transaction(round, &txn)) {
        round_fail(round, KV_E_OVERLOADED, false, ROUND_NO_MEMORY);
        return;
    }
    if (!round_begin_requests(round))
        return;
    uint32_t flags = ROUND_FLAGS | (can_claim(round, &txn) ? KV_TXN_CLAIM : 0);
    if (!has_strict_member(round))
        flags |= KV_TXN_PUBLISH;
    int rc = round->all->port->txn(step, &txn, (struct kv_request){.flags = flags}, on_committed, round);
    if (rc != KV_OK) {
        round_fail(round, rc, false, round->all->port->reason());
        return;
    }
    step_free_values(step);
}

static void commit_keys(struct round *round)
{
    struct step_cell *changed = NULL;
    struct attempt_facts facts = {.source = round->source,
                                  .keys = round->step.count,
                                  .added_keys = round->step.count - round->first_count,
                                  .tickets = round->ticket_count,
                                  .builds_on_mergeable = step_builds_on_mergeable(&round->step)};
    round_enter(round, ROUND_COMMITTING);
    round->computed_ms = rounds_now_ms(round->all, ROUND_CLOCK_MONOTONIC);
    for (uint32_t i = 0; i < round->step.count; i++) {
        struct step_cell *cell = round->step.cells[i];
        bool used = cell->dependency != DEPENDS_UNUSED;
        KV_ASSERT(used || !cell->cell.now.changed);
        facts.used += used;
        facts.changed += cell->cell.now.changed;
        facts.uses_mergeable |= used && cell->mergeable;
        changed = cell->cell.now.changed ? cell : changed;
    }
    KV_ASSERT(facts.tickets <= facts.changed);
    facts.guards_absence =
        changed && changed->dependency == DEPENDS_ON_HISTORY && !changed->stamp.hlc && !round->lock_free;
    switch (round_choose_ending(facts)) {
    case ENDING_REPLY: round_succeed(round); break;
    case ENDING_COMPARE_AND_SET:
        KV_ASSERT(changed && facts.changed == 1);
        write_one(round, changed);
        break;
    case ENDING_TRANSACTION: write_transaction(round); break;
    case ENDING_READ: round_read_each_key(round); break;
    case ENDING_SNAPSHOT: round_read_snapshot(round); break;
    case ENDING_WRONG_TYPE: round_fail(round, KV_E_WRONG_TYPE, false, FAILURE_MERGEABLE); break;
    }
}

void round_commit(struct round *round)
{
    round_store_pages(round, commit_keys);
}
