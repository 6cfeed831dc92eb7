/* Fills a round's cells: from the values that the gateway knows, with a read of each key, with a snapshot, or with a prelock.
 *
 * A round retries without a pause. A conflict on one key returns the current value, so that retry needs no read. A round that
 * keeps losing conflicts prelocks its keys. */
#include <stdio.h>

#include "base/hash.h"
#include "base/number.h"
#include "round/state.h"

#define REQUEUES_PER_PRELOCK 4u

#define HOLD_FACTOR 2u /* An attempt may take this many times as long as the previous one. */

bool round_begin_requests(struct round *round)
{
    round->arrival_limit = round->all->arrivals;
    if (!rounds_are_closed(round->all))
        return true;
    round_fail(round, KV_E_CLOSED, false, ROUND_STOPPING);
    return false;
}

/* ---- cells ---- */

/* `r.ttl_ms` is the key's expiry time on the cluster's clock. Returns false if memory has run out. */
static bool fill_cell(struct round *round, struct round_key *key, struct kv_result r)
{
    struct step_state *step = &round->step;
    struct step_cell *cell = &key->state;
    struct bytes value = bytes_of(r.value, r.value_len);
    uint64_t present_ms = rounds_now_ms(round->all, ROUND_CLOCK_ESTIMATE);
    uint64_t now_ms = key_expiry_reading_time(&r, present_ms);
    round->cell_lag_ms = max_u64(round->cell_lag_ms, present_ms - now_ms);
    key->stable_ms = key_expiry_next(value, key_expiry_left_ms(r.ttl_ms, now_ms), now_ms);
    cell->stamp = r.stamp.hlc && r.status != KV_E_NOT_FOUND ? r.stamp : (struct kv_stamp){0};
    cell->absent_stamp = r.status == KV_E_NOT_FOUND ? r.stamp : (struct kv_stamp){0};
    cell->dependency = DEPENDS_UNUSED;
    key->was_root = collection_is_root(value);
    key->inline_bytes = key->was_root ? 0 : collection_counted_bytes(value);
    cell->mergeable = result_is_mergeable(&r);
    if (!round->all->port->charge(step, step_bytes(step) + value.len) ||
        cell_init(&cell->cell, cell->cell.key, &r, now_ms) != KV_OK)
        return false;
    step_count(cell);
    return true;
}

static void begin_if_filled(struct round *round, bool filled)
{
    if (filled)
        round_begin_attempt(round);
    else
        round_fail(round, KV_E_OVERLOADED, false, ROUND_NO_MEMORY);
}

/* ---- a read of each key ---- */

/* A command that can work key by key needs its reads, which show early that it has to fall back or fail. */
bool round_caches(const struct round *round)
{
    return round->first->combines && !member_has(round->first, TRAIT_SPLITS);
}

/* Fails the round, and the commands that were already waiting for these keys when the read was sent. Those commands would
 * otherwise repeat the read one after another, and each would hold its other keys' turns for a whole timeout. */
static void fail_read(struct round *round, const struct key_set *keys, int status, const char *message)
{
    bool unavailable =
        status == KV_E_UNAVAILABLE || status == KV_E_BUSY || status == KV_E_AGAIN || status == KV_E_TIMEOUT;
    struct list dependents, *link;
    list_init(&dependents);
    for (uint32_t i = 0; unavailable && i < round->first_count; i++)
        if (round->first_keys[i].line)
            line_take_dependents(round->first_keys[i].line, keys, round->arrival_limit, &dependents);
    while ((link = list_pop_front(&dependents)))
        round->all->port->fail(round_member_of(link), status, ROUND_NOT_APPLIED, message);
    round_fail(round, status, false, message);
}

void round_note_failure(struct round_reads *reads, struct bytes key, int status, const char *message)
{
    if (reads->status != KV_OK)
        return;
    reads->failed = (struct hashed_key){key, hash64(key)};
    reads->status = status;
    (void)snprintf(reads->message, sizeof reads->message, "%s", message);
}

static void continue_reads(struct round *round);

static void on_read(const struct kv_result *r, void *arg)
{
    struct round_key *key = arg;
    struct round *round = round_of(key->state.step);
    struct bytes name = key->state.cell.key;
    round->acked = r->status == KV_OK ? r->acked : 0;
    if (r->status != KV_OK && r->status != KV_E_NOT_FOUND)
        round_note_failure(&round->reads, name, r->status, r->message);
    else if (round->reads.status == KV_OK && !fill_cell(round, key, *r))
        round_note_failure(&round->reads, name, KV_E_OVERLOADED, ROUND_NO_MEMORY);
    else if (round->step.count > 1 && round_caches(round) && !result_is_mergeable(r))
        known_read(round->all, name, r);
    if (key->site)
        forecast_learn(&round->all->forecasts, key->site, r->status != KV_E_NOT_FOUND);
    round->reads.pending--;
    continue_reads(round);
}

static bool assume_value(const struct round *round, const struct round_key *key, struct kv_result *out)
{
    struct bytes name = key->state.cell.key;
    if (!round->uses_cache || round->step.count == 1 || known_is_contested(round->all, name))
        return false;
    if (known_value(round->all, name, out))
        return true;
    *out = (struct kv_result){.status = KV_E_NOT_FOUND};
    /* Without the cluster's time, the round needs a read, which brings it. */
    return key->site && forecast_is_absent(&round->all->forecasts, key->site) &&
           rounds_now_ms(round->all, ROUND_CLOCK_CLUSTER);
}

static void read_key(struct round *round, struct round_key *key)
{
    static const struct kv_update read = {.what = KV_READ};
    struct bytes name = key->state.cell.key;
    struct kv_result known = {.status = KV_E_NOT_FOUND};
    if (rounds_are_closed(round->all)) {
        round_note_failure(&round->reads, name, KV_E_CLOSED, ROUND_STOPPING);
    } else if (!name.data || assume_value(round, key, &known)) {
        /* A script without declared keys begins every attempt with a cell that has no key. */
        round->source = name.data ? ROUND_CACHED : round->source;
        if (!fill_cell(round, key, known))
            round_note_failure(&round->reads, name, KV_E_OVERLOADED, ROUND_NO_MEMORY);
    } else {
        int rc = round->all->port->update(round->all, &round->step, name, &read,
                                          ROUND_FLAGS | KV_UNTIL | KV_ABSENT_VERSION, on_read, key);
        if (rc == KV_OK)
            round->reads.pending++;
        else
            round_note_failure(&round->reads, name, rc, round->all->port->reason());
    }
}

/* Whether the snapshot or the prelock brings the value of one of the first member's keys. */
static bool is_read_together(const struct round *round, uint32_t i)
{
    return i < round->first_count && (round->source == ROUND_SNAPSHOT ||
                                      (round->source == ROUND_PRELOCKED && round->first_keys[i].wants_lock));
}

static void continue_reads(struct round *round)
{
    struct round_reads *reads = &round->reads;
    for (; reads->next < round->step.count && reads->status == KV_OK && reads->pending < STEP_READS_MAX;
         reads->next++)
        if (!is_read_together(round, reads->next))
            read_key(round, round_key_at(round, reads->next));
    if (reads->pending == 0)
        reads->then(round);
}

void round_read_keys(struct round *round, uint32_t begin, void (*then)(struct round *round))
{
    round->reads.next = begin;
    round->reads.status = KV_OK;
    round->reads.then = then;
    continue_reads(round);
}

static void read_together(struct round *round);

static void on_first_keys_read(struct round *round)
{
    struct round_reads *reads = &round->reads;
    if (reads->status != KV_OK)
        fail_read(round, &(struct key_set){.at = &reads->failed, .count = 1}, reads->status, reads->message);
    else if (round->source == ROUND_SNAPSHOT || round->source == ROUND_PRELOCKED)
        read_together(round);
    else
        round_begin_attempt(round);
}

static void read_first_keys(struct round *round, enum round_source source)
{
    round->source = source;
    if (round_begin_requests(round))
        round_read_keys(round, 0, on_first_keys_read);
}

/* These reads are cheaper than a snapshot, and a commit validates them anyway. */
void round_read_each_key(struct round *round)
{
    round_reset(round);
    read_first_keys(round, ROUND_READ);
}

/* ---- snapshots and prelocks ---- */

void round_read_snapshot(struct round *round)
{
    round_reset(round);
    read_first_keys(round, ROUND_SNAPSHOT);
}

/* Whether the command needs a longer grace period than usual to keep a prelock, and can get one that is long enough. */
static bool is_slow(const struct round *round)
{
    uint64_t attempt_ms = round->first->attempt_ms;
    return HOLD_FACTOR * attempt_ms > KV_PRELOCK_MIN_MS && attempt_ms < KV_PRELOCK_MAX_MS;
}

/* Locks are refused for mergeable keys, but the round may get by with a compare-and-set. */
bool round_retry_without_locks(struct round *round, int status)
{
    if (round->lock_free || status != KV_E_WRONG_TYPE)
        return false;
    round->lock_free = true;
    round_read_each_key(round);
    return true;
}

static void on_read_together(const struct kv_txn_result *r, void *arg)
{
    struct round *round = arg;
    bool filled = true;
    if (round->source == ROUND_PRELOCKED && round_retry_without_locks(round, r->status))
        return;
    if (r->status != KV_OK) {
        /* KV_E_TOO_LARGE would make the commands run one by one, which is meant only for large writes. */
        int status = r->status == KV_E_TOO_LARGE ? KV_E_OVERLOADED : r->status;
        fail_read(round, &round->first->keys, status, r->message);
        return;
    }
    for (uint32_t i = 0; filled && i < r->read_count; i++) {
        const struct kv_txn_entry *entry = &r->reads[i];
        struct round_key *key =
            round_key_of(step_find(&round->step, bytes_of(entry->key.data, entry->key.len)));
        if (round->source == ROUND_PRELOCKED)
            key->prelock = r->versions[round->prelock_count++];
        filled = fill_cell(round, key,
                           (struct kv_result){.status = entry->found ? KV_OK : KV_E_NOT_FOUND,
                                              .value = entry->value,
                                              .value_len = entry->value_len,
                                              .stamp = entry->stamp,
                                              .ttl_ms = entry->expires_ms,
                                              .asked_mark = r->asked_mark});
    }
    begin_if_filled(round, filled);
}

static void read_together(struct round *round)
{
    bool prelocks = round->source == ROUND_PRELOCKED;
    struct kv_key *keys = arena_alloc(&round->arena, round->first_count * sizeof *keys);
    struct kv_txn txn = {.reads = keys};
    if (!keys) {
        round_fail(round, KV_E_OVERLOADED, false, ROUND_NO_MEMORY);
        return;
    }
    if (!round_begin_requests(round))
        return;
    for (uint32_t i = 0; i < round->first_count; i++) {
        const struct round_key *key = &round->first_keys[i];
        if (!is_read_together(round, i))
            continue;
        keys[txn.read_count++] = (struct kv_key){key->state.cell.key.data, key->state.cell.key.len};
        if (prelocks && key->line)
            line_mark_prelocked(key->line);
    }
    struct kv_request request = {.flags = ROUND_FLAGS | (prelocks ? KV_TXN_PRELOCK : 0)};
    if (prelocks && is_slow(round))
        request.ttl_ms = HOLD_FACTOR * round->first->attempt_ms;
    int rc = round->all->port->txn(&round->step, &txn, request, on_read_together, round);
    if (rc != KV_OK)
        round_fail(round, rc, false, round->all->port->reason());
}

/* A small command locks all its keys. A large one locks the written and the contended keys, as far as they fit. */
static void prelock(struct round *round)
{
    size_t count = 0, name_bytes = 0;
    round_reset(round);
    for (struct round_key *key = round->first_keys; key < round->first_keys + round->first_count; key++) {
        struct bytes name = key->state.cell.key;
        bool wanted =
            round->first_count <= KV_TXN_KEYS_MAX || key->wants_lock || known_is_contested(round->all, name);
        key->wants_lock = wanted && kv_txn_writes_fit(count + 1, name_bytes + name.len);
        count += key->wants_lock;
        name_bytes += key->wants_lock ? name.len : 0;
    }
    round->first->prelocks++;
    read_first_keys(round, count ? ROUND_PRELOCKED : ROUND_READ);
}

/* ---- the choice ---- */

/* A command that keeps fetching new keys may find one locked by a transaction that waits for its prelock. Both then wait until the
 * nodes remove a lock, so this is the last resort against starvation. A slow command may have left a long prelock behind, for which
 * a read would wait, whereas a new prelock replaces it. */
static bool should_begin_prelocked(const struct round *round)
{
    if (!round->lock_free && is_slow(round) && round->first->prelocks)
        return true;
    return !round->lock_free && round->conflicts >= round->all->conflicts_one_key &&
           round->conflicts % REQUEUES_PER_PRELOCK == 0;
}

/* A slow attempt would probably lose again, and costs more than a prelock. For other rounds, a prelock that has failed only
 * delays the other writers, so they prelock ever more rarely. */
static bool should_prelock(const struct round *round)
{
    uint32_t least = round->first_count == 1 ? round->all->conflicts_one_key : STEP_CONFLICTS_SEVERAL_KEYS;
    return !round->lock_free &&
           (is_slow(round) || (round->conflicts >= least && __builtin_popcount(round->conflicts) == 1));
}

void round_retry(struct round *round, const struct kv_result *current)
{
    if (!round_may_retry(round))
        return;
    if (should_prelock(round)) {
        prelock(round);
    } else if (current && round->step.count == 1) {
        round_reset(round);
        round->source = ROUND_READ;
        begin_if_filled(round, fill_cell(round, round->first_keys, *current));
    } else {
        round_read_each_key(round);
    }
}

/* A failed transaction costs much more than the reads, and a client that writes one of the keys probably writes others too. */
static bool should_use_cache(const struct round *round)
{
    for (uint32_t i = 0; i < round->first_count; i++)
        if (known_is_contested(round->all, round->first_keys[i].state.cell.key))
            return false;
    return round->conflicts == 0 && round_caches(round);
}

/* A failed compare-and-set costs no more than a read, so a round on one key tries any value that the gateway knows. */
static bool begin_with_known_value(struct round *round)
{
    struct round_key *key = round->first_keys;
    struct kv_result value;
    if (!known_value(round->all, key->state.cell.key, &value))
        return false;
    round->source = ROUND_CACHED;
    begin_if_filled(round, fill_cell(round, key, value));
    return true;
}

void round_load(struct round *round)
{
    struct round_member *first = round->first;
    bool several = round->first_count > 1;
    round->uses_cache = should_use_cache(round);
    if (!round->first_keys[0].state.cell.key.data) {
        read_first_keys(round, ROUND_READ);
        return;
    }
    if (should_begin_prelocked(round)) {
        prelock(round);
    } else if (several && member_has(first, TRAIT_ONLY_READS)) {
        round_read_snapshot(round);
    } else if (several || !first->combines || !begin_with_known_value(round)) {
        read_first_keys(round, ROUND_READ);
    }
}
