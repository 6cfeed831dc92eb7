/* A round's requests to the cluster. Only the keys that the commands have used need to be validated. One such key takes a
 * compare-and-set, and several take a transaction (kv_txn.h) with a condition on each. A round that keeps
 * losing conflicts prelocks its keys before it reads them.
 *
 * The condition is normally on the version. A key that is only deleted needs just its presence checked,
 * and a key that is only overwritten needs no condition, so MSET never conflicts. If nothing has changed
 * and one cell was used, the round is done, so polling an empty queue takes no locks.
 *
 * A round retries without a pause. A conflict on one key returns the current value, so that retry needs no
 * read. Older nodes cannot claim a prelock, so the gateway takes no prelocks during an upgrade. */
#include <stdio.h>

#include "base/failure.h"
#include "gate/redis/commands/crdt.h"
#include "gate/redis/atomic/round.h"
#include "kv_txn.h"

#define REQUEUES_PER_PRELOCK 4u

#define STOPPING "the gateway is stopping; nothing was done"

static struct bytes key_at(const struct round *round, uint32_t i)
{
    return round->keys[i].name;
}

static bool is_answer(int status)
{
    return status == KV_OK || status == KV_E_NOT_FOUND;
}

/* Returns false if the round has ended. */
static bool begin_requests(struct round *round)
{
    round->ticket_limit = round->redis->next_ticket;
    if (round->redis->gate->kv)
        return true;
    round_fail(round, KV_E_CLOSED, false, STOPPING);
    return false;
}

static struct kv_request request_of(const struct round *round, bool until)
{
    struct kv_request request = command_request(round->first);
    request.flags = (request.flags & ~(uint32_t)KV_UNTIL) | (until ? KV_UNTIL : 0);
    return request;
}

/* ---- reading ---- */

static void empty_cells(struct round *round)
{
    step_free_values(&round->step);
    round->step.count = round->first->place.keys.count;
    arena_deinit(&round->fetch.names);
    round->fetch = (struct round_fetch){0};
    arena_init(&round->fetch.names, COMMAND_ARENA_BYTES);
    buf_clear(&round->step.outbox);
    (void)charge_set(&round->step.charge, round->first->conn, 0);
}

/* Returns false if memory has run out. */
static bool fill_cell(struct round *round, uint32_t i, const struct kv_result *r, bool until, uint64_t now_ms)
{
    struct step *step = &round->step;
    struct step_cell *cell = &step->cells[i];
    uint64_t ttl_ms = r->ttl_ms;
    if (until && ttl_ms)
        ttl_ms = ttl_ms > now_ms ? ttl_ms - now_ms : 1;
    round->keys[i].stable_ms = key_expiry_next(bytes_of(r->value, r->value_len), ttl_ms, now_ms);
    cell->stamp = r->stamp.hlc && r->status != KV_E_NOT_FOUND ? r->stamp : (struct kv_stamp){0};
    cell->absent_stamp = r->status == KV_E_NOT_FOUND ? r->stamp : (struct kv_stamp){0};
    cell->dependency = DEPENDS_UNUSED;
    cell->mergeable = crdt_is_mergeable(r);
    return charge_set(&step->charge, round->first->conn, step->charge.bytes + r->value_len) &&
           cell_init(&cell->cell, key_at(round, i), r, until, now_ms) == KV_OK;
}

/* The TTL of a read is a time on the cluster's clock. */
static bool fill_from_read(struct round *round, uint32_t i, struct kv_result read)
{
    uint64_t until_ms = read.ttl_ms, now_ms = gate_now_ms(round->redis->gate);
    read.ttl_ms = until_ms > now_ms ? until_ms - now_ms : until_ms != 0;
    bool filled = fill_cell(round, i, &read, false, now_ms);
    struct cell *cell = &round->step.cells[i].cell;
    cell->stored_until_ms = cell->stored_expiry.row_is_short ? cell->stored_expiry.at_ms : until_ms;
    return filled;
}

static void begin_with_value(struct round *round, const struct kv_result *r, bool until,
                             enum round_source source)
{
    empty_cells(round);
    if (fill_cell(round, 0, r, until, gate_now_ms(round->redis->gate)))
        round_begin_attempt(round, source);
    else
        round_fail(round, KV_E_OVERLOADED, false, ROUND_NO_MEMORY);
}

/* Fails the round, and the commands that were already waiting for these keys when the read was sent. Those commands would
 * otherwise repeat the read one after another, and each would hold its other keys' turns for a whole timeout. */
static void fail_read(struct round *round, const struct key_set *keys, int status, const char *message)
{
    bool unavailable = status == KV_E_UNAVAILABLE || status == KV_E_BUSY || status == KV_E_TIMEOUT;
    struct list dependents, *link;
    list_init(&dependents);
    for (uint32_t i = 0; unavailable && i < round->step.count; i++)
        if (round->keys[i].line)
            line_take_dependents(round->keys[i].line, keys, round->ticket_limit, &dependents);
    while ((link = list_pop_front(&dependents))) {
        struct command *c = container_of(link, struct command, place.link);
        if (!atomicity_fall_back(c, status))
            command_fail_status(c, status, false, message);
    }
    round_fail(round, status, false, message);
}

static void note_failure(struct round_reads *reads, uint32_t key, int status, const char *message)
{
    if (reads->status != KV_OK)
        return;
    reads->key = key;
    reads->status = status;
    (void)snprintf(reads->message, sizeof reads->message, "%s", message);
}

static void end_reads(struct round *round)
{
    struct hashed_key *keys = round->first->place.keys.at;
    if (round->fetch.part)
        round_fetched(round);
    else if (round->reads.status == KV_OK)
        round_begin_attempt(round, ROUND_READ);
    else
        fail_read(round, &(struct key_set){.at = &keys[round->reads.key], .count = 1}, round->reads.status,
                  round->reads.message);
}

static void on_read(const struct kv_result *r, void *arg)
{
    const struct round_key *key = arg;
    struct round *round = key->round;
    uint32_t i = (uint32_t)(key - round->keys);
    round->acked = r->status == KV_OK ? r->acked : 0;
    if (!is_answer(r->status))
        note_failure(&round->reads, i, r->status, r->message);
    else if (round->reads.status == KV_OK && !fill_from_read(round, i, *r))
        note_failure(&round->reads, i, KV_E_OVERLOADED, ROUND_NO_MEMORY);
    if (--round->reads.pending == 0)
        end_reads(round);
}

void round_read_keys(struct round *round, uint32_t begin, uint32_t end)
{
    static const struct kv_update read = {.what = KV_READ};
    struct kv_request request = request_of(round, true);
    request.flags |= KV_ABSENT_VERSION;
    if (!round->redis->gate->kv)
        note_failure(&round->reads, begin, KV_E_CLOSED, STOPPING);
    for (uint32_t i = begin; i < end && round->reads.status == KV_OK; i++) {
        struct bytes key = key_at(round, i);
        int rc =
            kv_update(round->redis->gate->kv, key.data, key.len, &read, &request, on_read, &round->keys[i]);
        if (rc == KV_OK)
            round->reads.pending++;
        else
            note_failure(&round->reads, i, rc, kv_reason());
    }
    if (round->reads.pending == 0)
        end_reads(round);
}

/* These reads are cheaper than a snapshot, and a commit validates them anyway. */
static void read_each_key(struct round *round)
{
    if (!begin_requests(round))
        return;
    empty_cells(round);
    round_read_keys(round, 0, round->step.count);
}

static void begin_with_entries(struct round *round, const struct kv_txn_result *r, enum round_source source)
{
    if (r->status != KV_OK) {
        /* KV_E_TOO_LARGE would make the commands run one by one, which is meant only for large writes. */
        int status = r->status == KV_E_TOO_LARGE ? KV_E_OVERLOADED : r->status;
        fail_read(round, &round->first->place.keys, status, r->message);
        return;
    }
    for (uint32_t i = 0; i < round->step.count; i++) {
        const struct kv_txn_entry *entry = &r->reads[i];
        struct kv_result read = {.status = entry->found ? KV_OK : KV_E_NOT_FOUND,
                                 .value = entry->value,
                                 .value_len = entry->value_len,
                                 .stamp = entry->stamp,
                                 .ttl_ms = entry->expires_ms};
        if (source == ROUND_PRELOCKED)
            round->keys[i].prelock = r->versions[i];
        if (!fill_from_read(round, i, read)) {
            round_fail(round, KV_E_OVERLOADED, false, ROUND_NO_MEMORY);
            return;
        }
    }
    round_begin_attempt(round, source);
}

static void on_snapshot(const struct kv_txn_result *r, void *arg)
{
    begin_with_entries(arg, r, ROUND_SNAPSHOT);
}

/* Locks are refused for mergeable keys and by old members, but the round may get by with a compare-and-set. */
static bool retry_without_locks(struct round *round, int status)
{
    if (round->lock_free || (status != KV_E_UNSUPPORTED && status != KV_E_WRONG_TYPE))
        return false;
    round->lock_free = true;
    read_each_key(round);
    return true;
}

static void on_prelocked(const struct kv_txn_result *r, void *arg)
{
    if (!retry_without_locks(arg, r->status))
        begin_with_entries(arg, r, ROUND_PRELOCKED);
}

/* `source` is ROUND_SNAPSHOT or ROUND_PRELOCKED. */
static void read_together(struct round *round, enum round_source source)
{
    struct kv_key keys[KV_TXN_KEYS_MAX];
    struct kv_txn txn = {.reads = keys, .read_count = round->first->place.keys.count};
    struct kv_request request = {.flags = KV_PATIENT | (source == ROUND_PRELOCKED ? KV_TXN_PRELOCK : 0)};
    if (!begin_requests(round))
        return;
    empty_cells(round);
    for (uint32_t i = 0; i < round->step.count; i++) {
        keys[i] = (struct kv_key){key_at(round, i).data, key_at(round, i).len};
        if (source == ROUND_PRELOCKED && round->keys[i].line)
            line_mark_prelocked(round->keys[i].line);
    }
    int rc = kv_txn(round->redis->gate->kv, &txn, &request,
                    source == ROUND_PRELOCKED ? on_prelocked : on_snapshot, round);
    if (rc != KV_OK)
        round_fail(round, rc, false, kv_reason());
}

static bool can_prelock(const struct round *round)
{
    return !round->lock_free && !round->redis->gate->upgrading;
}

/* A command that keeps fetching new keys may find one locked by a transaction that waits for its prelock. Both then wait until the
 * nodes remove a lock, so this is the last resort against starvation. */
static bool should_begin_prelocked(const struct round *round)
{
    return can_prelock(round) && round->conflicts >= STEP_CONFLICTS_ONE_KEY &&
           round->conflicts % REQUEUES_PER_PRELOCK == 0;
}

/* A round that is too slow to keep a prelock only delays others with it, so it prelocks ever more rarely. */
static bool should_prelock(const struct round *round)
{
    uint32_t least = round->step.count == 1 ? STEP_CONFLICTS_ONE_KEY : STEP_CONFLICTS_SEVERAL_KEYS;
    return can_prelock(round) && round->conflicts >= least && __builtin_popcount(round->conflicts) == 1;
}

/* `current` is the result of a failed compare-and-set, or NULL. */
static void retry_after_conflict(struct round *round, const struct kv_result *current)
{
    if (!round_may_retry(round))
        return;
    if (should_prelock(round))
        read_together(round, ROUND_PRELOCKED);
    else if (current && round->step.count == 1)
        begin_with_value(round, current, round->until, ROUND_READ);
    else
        read_each_key(round);
}

void round_load(struct round *round)
{
    struct command *first = round->first;
    struct kv_result known = {.status = KV_E_NOT_FOUND};
    bool several = round->step.count > 1;
    if (!key_at(round, 0).data)
        begin_with_value(round, &known, false, ROUND_SNAPSHOT);
    else if (should_begin_prelocked(round))
        read_together(round, ROUND_PRELOCKED);
    else if (several && command_only_reads(first))
        read_together(round, ROUND_SNAPSHOT);
    else if (!several && first->place.combines &&
             known_value(round->redis, key_at(round, 0), false, &first->arena, &known))
        begin_with_value(round, &known, false, ROUND_CACHED);
    else
        read_each_key(round);
}

/* ---- writing one key ---- */

/* NOLOOP suppresses a client's own changes, so it cannot apply to a write that has other clients' changes too. */
static struct own *begin_own_change(struct round *round, struct bytes key, bool removes, kv_result_fn *done,
                                    void **arg)
{
    if (!round->first->conn->track.own)
        return NULL;
    list_each (it, &round->members)
        if (container_of(it, struct command, place.link)->conn != round->first->conn)
            return NULL;
    return own_begins(round->first, key, removes, done, arg);
}

static void on_written(const struct kv_result *r, void *arg)
{
    struct round *round = arg;
    known_written(round->redis->gate, round->writing, r, round->until);
    round->acked = r->status == KV_OK ? r->acked : 0;
    if (is_answer(r->status)) /* KV_E_NOT_FOUND has written a tombstone. */
        round_succeed(round);
    else if (r->status != KV_E_CONDITION)
        round_fail(round, r->status, r->unknown, r->message);
    else
        retry_after_conflict(round, r);
}

/* A key that the round has created and deleted again gets a tombstone, so that WATCH notices the change. */
static void write_one(struct round *round, struct step_cell *cell)
{
    struct step *step = &round->step;
    struct bytes key = cell->cell.key;
    struct kv_update u;
    if (cell_result(&cell->cell, &u, &round->until, gate_now_ms(round->redis->gate)) != KV_OK ||
        !charge_set(&step->charge, round->first->conn, u.value_len + step->outbox.len)) {
        round_fail(round, KV_E_OVERLOADED, false, ROUND_NO_MEMORY);
        return;
    }
    if (!begin_requests(round))
        return;
    u.condition = cell->stamp.hlc ? KV_IF_STAMP : KV_IF_ABSENT;
    u.stamp = cell->stamp;
    u.before = cell->cell.now.only_buried; /* The nodes then keep the absence_id of the key. */
    round->writing = known_writing(round->redis, key, &u);
    struct kv_request request = request_of(round, round->until);
    kv_result_fn done = on_written;
    void *arg = round;
    struct own *own = begin_own_change(round, key, u.what == KV_REMOVE, &done, &arg);
    int rc = cell->mergeable && u.what == KV_REMOVE
                 ? crdt_delete_by_majority(round->first, key, done, arg)
                 : kv_update(round->redis->gate->kv, key.data, key.len, &u, &request, done, arg);
    rc = own_sent(own, rc);
    step_free_values(step); /* libkv has its own copy. */
    if (rc != KV_OK)
        round_fail(round, rc, false, kv_reason());
}

/* ---- writing with a transaction ---- */

static void ignore_result(const struct kv_result *r, void *arg)
{
    (void)r;
    (void)arg;
}

static void begin_own_changes(struct round *round)
{
    for (uint32_t i = 0; i < round->step.count; i++) {
        const struct cell *cell = &round->step.cells[i].cell;
        struct round_key *key = &round->keys[i];
        key->own_done = cell->now.changed ? ignore_result : NULL;
        if (key->own_done)
            (void)begin_own_change(round, cell->key, !cell->now.there, &key->own_done, &key->own_arg);
    }
}

static void end_own_changes(struct round *round, const struct kv_txn_result *r)
{
    const struct kv_stamp *version = r->versions;
    for (uint32_t i = 0; i < round->step.count; i++) {
        const struct round_key *key = &round->keys[i];
        if (!key->own_done)
            continue;
        struct kv_result written = {.status = r->status};
        if (r->status == KV_OK)
            written.stamp = *version++;
        key->own_done(&written, key->own_arg);
    }
}

/* A key that has become mergeable since it was read is a conflict, because the commands have not seen its type. */
static bool met_new_mergeable(const struct round *round, int status)
{
    for (uint32_t i = 0; i < round->step.count; i++)
        if (round->step.cells[i].mergeable)
            return false;
    return status == KV_E_WRONG_TYPE;
}

static void on_committed(const struct kv_txn_result *r, void *arg)
{
    struct round *round = arg;
    end_own_changes(round, r);
    round->acked = r->acked;
    round->redis->gate->metrics.unordered_writes += r->unordered;
    if (r->outcome == KV_TXN_COMMITTED)
        round_succeed(round);
    else if (r->outcome == KV_TXN_ABORTED || met_new_mergeable(round, r->status))
        retry_after_conflict(round, NULL);
    else if (round->step.count > 1 || !retry_without_locks(round, r->status))
        round_fail(round, r->status, r->outcome == KV_TXN_UNKNOWN, r->message);
}

/* A fetched key may become the primary key, which a claim by id cannot change. With conditions on the versions, each lock of the
 * transaction replaces the prelock instead, and still passes the writers that wait. */
static bool claims_by_id(const struct round *round)
{
    return round->source == ROUND_PRELOCKED && round->fetch.count == 0;
}

/* In a claim, only the nodes check the conditions, and they do not know KV_TXN_STILL_ABSENT. */
static bool can_claim(const struct round *round, const struct kv_txn *txn)
{
    for (uint32_t i = 0; i < txn->condition_count; i++)
        if (txn->conditions[i].test == KV_TXN_STILL_ABSENT)
            return false;
    return round->source == ROUND_PRELOCKED;
}

static struct kv_txn_condition condition_of(const struct round *round, uint32_t i)
{
    const struct step_cell *cell = &round->step.cells[i];
    struct kv_key key = {cell->cell.key.data, cell->cell.key.len};
    if (claims_by_id(round))
        return (struct kv_txn_condition){.key = key, .test = KV_TXN_VERSION, .stamp = round->keys[i].prelock};
    if (cell->stamp.hlc && cell->dependency <= DEPENDS_ON_PRESENCE)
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
    int rc = cell_result(cell, &u, &out->until, gate_now_ms(round->redis->gate));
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

static void write_transaction(struct round *round)
{
    struct step *step = &round->step;
    struct kv_txn_condition conditions[KV_TXN_KEYS_MAX];
    struct kv_txn_write writes[KV_TXN_KEYS_MAX];
    struct kv_txn txn = {.conditions = conditions, .writes = writes};
    size_t bytes = step->outbox.len;
    bool encoded = true;
    for (uint32_t i = 0; i < step->count; i++) {
        struct step_cell *cell = &step->cells[i];
        bool overwritten = cell->cell.now.changed && cell->dependency == DEPENDS_ON_NOTHING;
        if (round->source == ROUND_PRELOCKED || (cell->dependency != DEPENDS_UNUSED && !overwritten))
            conditions[txn.condition_count++] = condition_of(round, i);
        if (cell->cell.now.changed) {
            encoded &= write_of(round, &cell->cell, &writes[txn.write_count]);
            bytes += writes[txn.write_count++].value_len;
        }
    }
    if (!encoded || !charge_set(&step->charge, round->first->conn, bytes)) {
        round_fail(round, KV_E_OVERLOADED, false, ROUND_NO_MEMORY);
        return;
    }
    if (!begin_requests(round))
        return;
    struct kv_request request = {.flags = KV_PATIENT | (can_claim(round, &txn) ? KV_TXN_CLAIM : 0)};
    if (!round->first->conn->strict && !round->redis->gate->upgrading)
        request.flags |= KV_TXN_PUBLISH;
    int rc = kv_txn(round->redis->gate->kv, &txn, &request, on_committed, round);
    if (rc != KV_OK) {
        round_fail(round, rc, false, kv_reason());
        return;
    }
    begin_own_changes(round);
    step_free_values(step);
}

void round_commit(struct round *round)
{
    struct step_cell *changed = NULL;
    uint32_t used = 0;
    for (uint32_t i = 0; i < round->step.count; i++) {
        struct step_cell *cell = &round->step.cells[i];
        used += cell->dependency != DEPENDS_UNUSED;
        changed = cell->cell.now.changed ? cell : changed;
    }
    /* A compare-and-set cannot require the version of a tombstone. */
    bool guards_absence =
        changed && changed->dependency == DEPENDS_ON_HISTORY && !changed->stamp.hlc && !round->lock_free;
    /* On a snapshot, the commands might compute other keys again, so fetched keys are validated by conditions. */
    bool needs_conditions = used > 1 && (changed || round->fetch.count);
    if (step_builds_on_mergeable(&round->step))
        round_fail(round, KV_E_WRONG_TYPE, false, FAILURE_MERGEABLE);
    else if (round->source == ROUND_PRELOCKED || guards_absence || needs_conditions)
        write_transaction(round);
    else if (changed)
        write_one(round, changed);
    else if (round->source == ROUND_CACHED)
        read_each_key(round);
    else if (round->source == ROUND_READ && used > 1)
        read_together(round, ROUND_SNAPSHOT);
    else
        round_succeed(round);
}
