/* Records the results of the ordering workload, and compares each `unordered` mark with the simulated world. */
#include "base/number.h"
#include "model/clock.h"
#include "model/majority.h"
#include "sim/check/acks.h"
#include "sim/workloads/ordering_state.h"
#include "sim/world/rings.h"
#include "sim/check/settled.h"

#define RIVAL_US   UINT64_C(5000000) /* By then the nodes have resolved the lock of a client that crashed. */
#define POLLS_MEAN 6u

static struct sim *sim_of(const struct ordering_call *call)
{
    return call->client->bank->sim;
}

static uint32_t first_key(const struct ordering_call *call)
{
    return (uint32_t)__builtin_ctz(ordering_op_of(call)->keys);
}

static struct stamp stamp_of(struct kv_stamp stamp)
{
    return (struct stamp){stamp.hlc, stamp.origin};
}

static void violated(const struct ordering_call *call, const char *invariant, uint32_t key, const char *what)
{
    struct bank *b = call->client->bank;
    if (b->ordering->verdict.invariant || b->excused)
        return;
    b->ordering->verdict = (struct ordering_verdict){invariant, {what, call->op, key, 0, 0}};
    sim_say(b->sim, 0, "#%u %s", call->op, what);
}

void ordering_trace(const struct ordering_call *call, const char *message)
{
    struct buf text = {0};
    if (!sim_of(call)->config.log)
        return;
    ordering_describe(ordering_op_of(call), call->op, &text);
    sim_say(sim_of(call), 0, "%.*s %s", (int)text.len, (const char *)text.data, message);
    buf_deinit(&text);
}

/* A replica judges by the timestamp whether a put is older than its ring, and a client's clock lags by up to a message's delay and the rounding. */
static bool ring_has_changed(const struct ordering_call *call)
{
    const struct sim *s = sim_of(call);
    return sim_ring(s)->value.phase != RING_STABLE ||
           s->rings.changed_us + s->config.delay_max_us +
                   1000 * (uint64_t)(s->skew_max_ms - s->skew_min_ms + 2) >=
               ordering_op_of(call)->serial.start_us;
}

/* After a disk has lost a commit, results are not recorded, so the pending operations keep an unknown outcome. */
static void end_call(const struct ordering_call *call, const struct ordering_op *result, const char *message)
{
    struct bank_client *c = call->client;
    struct sim *s = sim_of(call);
    bool answered = result->outcome != ORDERING_UNKNOWN && result->outcome != ORDERING_NOT_APPLIED;
    if (!c->bank->excused)
        *ordering_op_of(call) = *result;
    ordering_op_of(call)->serial.end_us = s->now_us;
    sim_note(s, call->op, result->outcome);
    ordering_trace(call, message);
    /* A round may time out while the ring changes. served_judge still reports the timeout of a plain put. */
    if (s->served.watching && !answered && !(result->outcome == ORDERING_UNKNOWN && ring_has_changed(call)))
        violated(call, "served", first_key(call), "failed although there was no fault");
    if (--ordering_client_of(c)->pending == 0)
        bank_operation_ended(c, answered);
}

/* Values. */

/* Returns 0 unless the token names an operation on this key. */
static uint32_t parse_token(const struct ordering *o, uint32_t key, const char *text)
{
    uint32_t number = 0;
    for (uint32_t i = 0; i < ORDERING_TOKEN_BYTES; i++)
        number = 10 * number + (uint32_t)(text[i] - '0');
    number -= ORDERING_TOKEN_BASE;
    return number > 0 && number <= o->count && o->ops[number - 1].keys >> key & 1 ? number : 0;
}

static uint32_t parse_value(const struct ordering_call *call, uint32_t key, const char *text, size_t len)
{
    uint32_t writer = len % ORDERING_TOKEN_BYTES ? 0 : SERIAL_ABSENT;
    for (size_t at = 0; at < len && writer; at += ORDERING_TOKEN_BYTES) {
        writer = parse_token(call->client->bank->ordering, key, text + at);
        for (size_t earlier = 0; earlier < at; earlier += ORDERING_TOKEN_BYTES)
            if (memcmp(text + earlier, text + at, ORDERING_TOKEN_BYTES) == 0)
                violated(call, "serial", key, "saw an append that was applied twice");
    }
    if (!writer)
        violated(call, "isolated", key, "saw a value that no client has written");
    return writer;
}

static void take_entry(const struct ordering_call *call, const struct kv_txn_entry *e, struct ordering_op *op)
{
    uint32_t key = bank_key_number(bytes_of(e->key.data, e->key.len)) - BANK_FIRST_ITEM;
    KV_ASSERT(key < ORDERING_KEYS);
    uint32_t writer = parse_value(call, key, e->value, e->value_len);
    uint32_t ttl_writer =
        (uint32_t)((e->ttl_ms + ORDERING_TTL_UNIT_MS - ORDERING_TTL_UNIT_MS / 24) / ORDERING_TTL_UNIT_MS);
    if (op->serial.reads[key] && op->serial.reads[key] != writer)
        violated(call, "serial", key, "was applied to a value that its condition excludes");
    op->serial.reads[key] = writer;
    op->seen[key] = stamp_of(e->stamp);
    if (key != ORDERING_EXPIRING_KEY)
        op->serial.reads[ORDERING_TTL(key)] = ttl_writer ? ttl_writer : SERIAL_ABSENT;
    ordering_client_of(call->client)->sights[key] = (struct ordering_sight){writer, e->value_len, e->stamp};
}

static void take_value(const struct ordering_call *call, const struct kv_result *r, struct ordering_op *op)
{
    struct bytes key = ordering_key(first_key(call));
    take_entry(call,
               &(struct kv_txn_entry){.key = {key.data, key.len},
                                      .value = r->value,
                                      .value_len = r->value_len,
                                      .stamp = r->stamp,
                                      .ttl_ms = r->ttl_ms},
               op);
}

/* An operation whose condition has failed counts as a read. */
static void forget_intent(struct ordering_op *op)
{
    op->serial = (struct serial_op){.start_us = op->serial.start_us};
}

/* A delete that finds no key may report no version. While all clocks are right, the time of the request bounds its ballot. */
static void bound_deletes(const struct sim *s, struct ordering_op *op)
{
    uint64_t least = hlc_from_ms(SIM_WALL_MS + op->serial.start_us / 1000) - DEED_SPAN_HLC;
    for (uint32_t key = 0; key < ORDERING_KEYS && s->skew_min_ms == s->skew_max_ms; key++)
        if (op->serial.writes[key] == SERIAL_DELETE && op->written[key].hlc < least)
            op->written[key] = (struct stamp){least, 0};
}

/* Marks. */

void ordering_look(struct bank_client *c)
{
    struct ordering_client *own = ordering_client_of(c);
    reach_look(&own->reach, c->bank->sim, c->place);
    for (uint32_t key = 0; key < ORDERING_KEYS; key++)
        reach_look_key(&own->reach, c->bank->sim, ordering_key(key), &own->replicas[key]);
}

static enum reach_extent reach_of(const struct ordering_call *call, uint32_t key)
{
    const struct ordering_client *own = ordering_client_of(call->client);
    if (sim_of(call)->served.watching)
        return REACH_COMPLETE;
    ordering_look(call->client);
    return reach_since(&own->reach, &own->replicas[key], ordering_op_of(call)->serial.start_us);
}

/* A sleep of the client's machine during the call is a pause like any other, and also costs the client its connections. */
static bool is_hindered(const struct ordering_call *call)
{
    return call->hindered || sim_kv_clock(call->client->kv)->wakes_us > ordering_op_of(call)->serial.start_us;
}

/* A read whose time is up returns what it has, and that may include the answer of a fallback node for a dead replica. */
static uint32_t majority_keys(const struct ordering_call *call)
{
    uint32_t keys = 0;
    for (uint32_t key = 0; key < ORDERING_KEYS && call->quorum == ORDERING_DEFAULT; key++)
        if (reach_of(call, key) >= (call->hindered ? REACH_COMPLETE : REACH_MAJORITY))
            keys |= 1u << key;
    return keys;
}

/* A put needs more than a read: both replicas of a slot that moves, and a proposer that survives its confirmation. */
static enum reach_extent reach_of_put(const struct ordering_call *call)
{
    enum reach_extent reach = reach_of(call, first_key(call));
    bool stable =
        ordering_op_of(call)->serial.start_us >= ordering_client_of(call->client)->reach.stable_from_us;
    return sim_of(call)->served.watching || (stable && !is_hindered(call)) ? reach : REACH_UNCERTAIN;
}

/* Whether another request that makes at least such a `change` to the put's key was under way during the put. */
static bool has_rival(const struct ordering_call *call, enum ordering_change change)
{
    const struct ordering *o = call->client->bank->ordering;
    const struct ordering_op *put = ordering_op_of(call);
    for (const struct ordering_op *op = o->ops; op < o->ops + o->count; op++) {
        bool unfinished = op->outcome == ORDERING_UNKNOWN || op->outcome == ORDERING_NOT_APPLIED;
        uint64_t end_us = op->serial.end_us ? op->serial.end_us : op->serial.start_us;
        bool overlaps = end_us + (unfinished ? RIVAL_US : 0) >= put->serial.start_us;
        if (op != put && op->keys & put->keys && op->change >= change && overlaps)
            return true;
    }
    return false;
}

/* A node refuses a request that waits for a lock shortly before the request's deadline. */
static bool is_locked_out(const struct ordering_call *call)
{
    struct sim *s = sim_of(call);
    if (s->now_us < ordering_op_of(call)->serial.start_us + TIMEOUT_DEFAULT_US / 2)
        return false;
    for (uint32_t i = 1; i <= s->config.nodes; i++) {
        const struct row *row = sim_store_row(sim_store(s, i), ordering_key(first_key(call)));
        if (row && row_is_locked(row))
            return true;
    }
    return has_rival(call, ORDERING_LOCKS);
}

/* The put's clock was so far behind that the nodes refuse its confirmation as too old. */
static bool is_outdated(const struct ordering_call *call, const struct kv_result *r)
{
    struct sim *s = sim_of(call);
    uint64_t latest_hlc = 0;
    uint32_t limit_ms = s->config.row_age_max_ms;
    uint64_t took_ms = (s->now_us - ordering_op_of(call)->serial.start_us) / 1000;
    for (uint32_t i = 1; i <= s->config.nodes; i++)
        latest_hlc = hlc_merge(latest_hlc, s->processes[i].said_hlc);
    return took_ms < limit_ms / 2 && hlc_is_older(r->stamp.hlc, latest_hlc, limit_ms);
}

/* With a quorum of one, the coordinator's own store may be the only party, and no message shows the write. */
static void verify_acknowledgements(const struct ordering_call *call, const struct kv_result *r)
{
    struct sim *s = sim_of(call);
    uint32_t key = first_key(call), homes = sim_least_homes(s);
    uint32_t quorum = majority_of(homes < call->least_homes ? homes : call->least_homes);
    struct acks_evidence acks =
        acks_of_put(s->acks, ordering_key(key), stamp_of(r->stamp), ordering_op_of(call)->serial.start_us);
    if (!r->unordered && acks.agreed < quorum && quorum > 1)
        violated(call, "marked", key, "is reported as ordered, but no majority has acknowledged it as such");
    if (!r->unordered || call->quorum != ORDERING_DEFAULT)
        return;
    if (acks.nodes < quorum && quorum > 1)
        violated(call, "marked", key, "is unordered, and fewer than W nodes have acknowledged it");
    if (acks.chosen_at && reach_of_put(call) != REACH_UNCERTAIN)
        violated(call, "marked", key, "is unordered although a majority has acknowledged it as in order");
}

static void verify_mark(const struct ordering_call *call, const struct kv_result *r)
{
    struct sim *s = sim_of(call);
    uint32_t key = first_key(call);
    struct settled settled;
    if (!r->unordered) {
        if (settled_broken(s, ordering_key(key), stamp_of(r->stamp), &settled))
            violated(call, "marked", key, "is reported as ordered, but a majority of the replicas lacks it");
    } else if (call->quorum == ORDERING_STRICT) {
        violated(call, "marked", key, "is strict, but is reported as unordered");
    } else if (call->quorum == ORDERING_DEFAULT) {
        enum reach_extent reach = reach_of_put(call);
        bool races = has_rival(call, ORDERING_WRITES);
        if (s->served.watching && !(races && ring_has_changed(call)))
            violated(call, "marked", key, "is unordered although there was no fault");
        else if (!s->served.watching && reach != REACH_UNCERTAIN &&
                 !(races && (reach == REACH_MAJORITY || s->config.table_max)) && !is_locked_out(call) &&
                 !is_outdated(call, r))
            violated(call, "marked", key, "is unordered although a majority of the replicas was reachable");
    }
}

/* The part of a plain read's version that its write is sure to keep. A plain read can show a round that is then lost: a conditional
 * write, or the confirmation of a put. A put that is unordered or has failed still reports the version of its offer. */
static uint64_t lasting_hlc(const struct ordering_call *call, const struct ordering_sight *sight)
{
    if (!sight->writer || sight->writer == SERIAL_ABSENT)
        return sight->stamp.hlc;
    const struct ordering_op *op = &call->client->bank->ordering->ops[sight->writer - 1];
    return op->outcome == ORDERING_ORDERED ? sight->stamp.hlc
                                           : min_u64(sight->stamp.hlc, op->written[first_key(call)].hlc);
}

/* A batch of conditional writes reports origins that no row has, so only the clock part of a version counts. */
static void verify_session(const struct ordering_call *call, const struct kv_result *r, uint32_t plainly_read)
{
    struct ordering_client *own = ordering_client_of(call->client);
    uint32_t key = first_key(call);
    if (!own->session || r->status != KV_OK || !r->stamp.hlc || call->client->bank->ordering->losses[key])
        return;
    struct ordering_sight *last = &own->session_sights[key];
    own->session_hlc[key] = max_u64(own->session_hlc[key], lasting_hlc(call, last));
    if (r->stamp.hlc < own->session_hlc[key])
        violated(call, "session", key, "has an older version than its session had seen");
    *last = (struct ordering_sight){.writer = plainly_read, .stamp = r->stamp};
}

/* Callbacks. */

void ordering_on_put(const struct kv_result *r, void *arg)
{
    const struct ordering_call *call = arg;
    struct ordering_op op = *ordering_op_of(call);
    uint32_t key = first_key(call);
    op.outcome = r->unknown ? ORDERING_UNKNOWN : ORDERING_NOT_APPLIED;
    op.written[key] = stamp_of(r->stamp);
    if (r->status == KV_OK) {
        op.outcome = r->unordered ? ORDERING_UNORDERED : ORDERING_ORDERED;
        op.spare_copies = r->needed ? r->needed - 1U : 0;
        verify_mark(call, r);
        verify_acknowledgements(call, r);
        verify_session(call, r, 0);
        health_judge_acknowledged(sim_of(call)->health, ordering_key(key), op.written[key]);
    }
    end_call(call, &op, r->message);
}

/* An undecided write, or a transaction that is releasing its locks, is visible only for a moment. A client therefore polls the
 * last key of such an operation. Once it sees the write, it turns to the first key, whose lock is released last. */
static uint32_t key_to_pursue(const struct ordering_call *call, uint32_t seen)
{
    const struct ordering *o = call->client->bank->ordering;
    struct sim *s = sim_of(call);
    for (uint32_t n = o->count; n > 0 && o->ops[n - 1].serial.start_us + RIVAL_US > s->now_us; n--) {
        const struct ordering_op *op = &o->ops[n - 1];
        if (op->outcome != ORDERING_UNKNOWN || !op->is_conditional || !(op->keys >> first_key(call) & 1))
            continue;
        uint32_t first = op->keys & -op->keys, last = 1u << (31 - __builtin_clz(op->keys));
        if (n == seen)
            return first & ~ordering_op_of(call)->keys;
        return prng_below(&s->prng, POLLS_MEAN) ? last : 0;
    }
    return 0;
}

void ordering_on_get(const struct kv_result *r, void *arg)
{
    const struct ordering_call *call = arg;
    struct ordering_op op = *ordering_op_of(call);
    op.outcome = ORDERING_NOT_APPLIED;
    if (r->status == KV_OK || r->status == KV_E_NOT_FOUND) {
        take_value(call, r, &op);
        verify_session(call, r, call->quorum == ORDERING_STRICT ? 0 : op.serial.reads[first_key(call)]);
        op.majority_keys = majority_keys(call);
        if (call->quorum == ORDERING_STRICT)
            op.outcome = ORDERING_ORDERED;
        else
            op.outcome = op.majority_keys & op.keys ? ORDERING_MAJORITY_READ : ORDERING_SLOPPY_READ;
        ordering_client_of(call->client)->pursued = key_to_pursue(call, op.serial.reads[first_key(call)]);
    }
    end_call(call, &op, r->message);
}

/* A complete scan overlaps every majority, so it is judged as a plain read that could reach one. */
void ordering_on_page(const struct kv_scan_page *page, void *arg)
{
    struct ordering_op op = *ordering_op_of(arg);
    op.outcome = page->status != KV_OK ? ORDERING_NOT_APPLIED
                 : page->complete      ? ORDERING_MAJORITY_READ
                                       : ORDERING_SLOPPY_READ;
    for (uint32_t key = 0; key < ORDERING_KEYS && page->status == KV_OK && page->done; key++)
        op.serial.reads[key] = SERIAL_ABSENT;
    for (const struct kv_scan_entry *e = page->entries; page->count && e < page->entries + page->count; e++) {
        uint32_t key = bank_key_number(bytes_of(e->key, e->key_len)) - BANK_FIRST_ITEM;
        KV_ASSERT(key < ORDERING_KEYS);
        op.serial.reads[key] = 0;
        op.seen[key] = stamp_of(e->stamp);
        if (e->value_len == 0 || e->value_len % ORDERING_TOKEN_BYTES)
            violated(arg, "isolated", key, "saw a size that no client has written");
    }
    end_call(arg, &op, page->message);
}

void ordering_on_update(const struct kv_result *r, void *arg)
{
    const struct ordering_call *call = arg;
    struct ordering_op op = *ordering_op_of(call);
    op.outcome = r->unknown ? ORDERING_UNKNOWN : ORDERING_NOT_APPLIED;
    if (r->status == KV_OK || r->status == KV_E_NOT_FOUND || r->status == KV_E_CONDITION) {
        op.outcome = ORDERING_ORDERED;
        if (r->status != KV_OK && !op.deletes)
            forget_intent(&op);
        if (call->before || r->status != KV_OK)
            take_value(call, r, &op);
        if (!call->before)
            op.written[first_key(call)] = stamp_of(r->stamp);
        bound_deletes(sim_of(call), &op);
    }
    end_call(call, &op, r->message);
}

void ordering_on_txn(const struct kv_txn_result *r, void *arg)
{
    const struct ordering_call *call = arg;
    struct ordering_op op = *ordering_op_of(call);
    op.outcome = ORDERING_ORDERED;
    if (r->outcome == KV_TXN_COMMITTED) {
        op.published = r->unordered;
        op.manner = op.published ? ", published" : "";
        for (uint32_t i = 0; i < r->read_count; i++)
            take_entry(call, &r->reads[i], &op);
        for (uint32_t key = 0, i = 0; key < ORDERING_KEYS && i < r->version_count; key++)
            if (op.serial.writes[key])
                op.written[key] = stamp_of(r->versions[i++]);
        bound_deletes(sim_of(call), &op);
        sim_of(call)->tally.counts[TALLY_TXN_COMMIT]++;
    } else if (r->outcome == KV_TXN_ABORTED) {
        forget_intent(&op);
        op.manner = ", aborted";
        take_entry(call, &r->actual, &op);
    } else {
        op.outcome = r->outcome == KV_TXN_UNKNOWN ? ORDERING_UNKNOWN : ORDERING_NOT_APPLIED;
    }
    end_call(call, &op, r->message);
}

/* The reads become the operation's conditions, which must hold if the claim commits. */
void ordering_on_prelock(const struct kv_txn_result *r, void *arg)
{
    struct ordering_call *call = arg;
    if (r->outcome != KV_TXN_COMMITTED) {
        ordering_on_txn(r, call);
        return;
    }
    for (uint32_t i = 0; i < r->read_count && !call->client->bank->excused; i++)
        take_entry(call, &r->reads[i], ordering_op_of(call));
    ordering_claim(call, r->versions);
}

/* A claim that has lost a lock has neither validated its reads nor written anything. */
void ordering_on_claim(const struct kv_txn_result *r, void *arg)
{
    if (r->outcome == KV_TXN_ABORTED)
        memset(ordering_op_of(arg)->seen, 0, sizeof ordering_op_of(arg)->seen);
    ordering_on_txn(r, arg);
}
