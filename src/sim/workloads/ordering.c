/* The schedule and the verdict of the ordering workload.
 *
 * Time is divided into beats. In each beat all clients use the same key at almost the same moment. Two keys are hot, and get every
 * kind of request. The other keys get only puts, deletes and gets, except for one mixed beat in each cycle. A cycle is so long that
 * the replicas have forgotten the key's last Paxos round, so the puts of a mixed beat try the path with one round trip. */
#include "sim/workloads/ordering.h"

#include <stdlib.h>

#include "client/session/session.h"
#include "sim/check/acks.h"
#include "sim/workloads/ordering_state.h"
#include "sim/run_internal.h"

#define HOT_KEYS        2u
#define COOL_KEYS       (ORDERING_KEYS - HOT_KEYS)
#define SESSION_CLIENTS 3u
#define CYCLE_MIN_US    UINT64_C(3500000)
#define CALM_SKEW_MS    UINT64_C(300)

enum beat_kind {
    BEAT_PLAIN,
    BEAT_MIXED,
    BEAT_HARMLESS, /* Puts meet transactions that write nothing. */
};

struct beat {
    enum beat_kind kind;
    uint32_t rank; /* Of the key; the hot keys come first. */
};

static uint32_t key_of_rank(const struct ordering *o, uint64_t rank)
{
    return (uint32_t)((o->salt % ORDERING_KEYS + rank) % ORDERING_KEYS);
}

static uint64_t beat_number(const struct ordering *o)
{
    return (o->bank->sim->now_us - o->start_us) / o->beat_us;
}

/* In the last cycle nothing follows a cool key's harmless beat, so the audit finds a put that was discarded there. */
static struct beat current_beat(const struct ordering *o)
{
    uint64_t number = beat_number(o), dice = hash64_mix(o->salt + number);
    uint64_t spacing = CYCLE_MIN_US / COOL_KEYS / o->beat_us + 1;
    bool closing = number + spacing * COOL_KEYS >= o->beats;
    if (number % spacing == 0)
        return (struct beat){closing || dice % 5 == 0 ? BEAT_HARMLESS : BEAT_MIXED,
                             HOT_KEYS + (uint32_t)(number / spacing % COOL_KEYS)};
    if (closing || dice % 3 == 0)
        return (struct beat){BEAT_MIXED, (uint32_t)(dice / 3 % HOT_KEYS)};
    return (struct beat){BEAT_PLAIN, HOT_KEYS + (uint32_t)(dice / 3 % COOL_KEYS)};
}

/* Some clients go on at once, so that one write begins just after another has ended. */
static uint64_t pause_us(struct bank_client *c)
{
    const struct ordering *o = c->bank->ordering;
    struct sim *s = c->bank->sim;
    if (ordering_client_of(c)->pursued || sim_between(s, 0, 2) == 0)
        return 1;
    uint64_t next = beat_number(o) + sim_between(s, 1, 2);
    uint64_t spread_us = (s->config.delay_max_us + s->config.disk_max_us) << hash64_mix(o->salt - next) % 4;
    return o->start_us + next * o->beat_us - s->now_us + sim_between(s, 0, spread_us) % o->beat_us;
}

static const char *next_key(const struct bank *b)
{
    return bank_keys[BANK_FIRST_ITEM + key_of_rank(b->ordering, current_beat(b->ordering).rank)];
}

enum operation_kind {
    PUT,
    GET,
    STRICT_GET,
    SCAN,
    UPDATE,
    PRELOCK,
    TXN,
    READING_TXN,
    ABORTING_TXN,
    OPERATION_COUNT
};

static const struct {
    uint32_t needs;     /* The features without which a run leaves the operation out. */
    uint8_t weights[3]; /* By enum beat_kind. */
} OPERATIONS[OPERATION_COUNT] = {
    [PUT] = {0, {7, 7, 7}},
    [GET] = {0, {3, 2, 2}},
    [STRICT_GET] = {FEATURE_BIT(STRICT), {2, 3, 3}},
    [SCAN] = {FEATURE_BIT(SCAN), {1, 1, 1}},
    [UPDATE] = {FEATURE_BIT(CONDITIONAL), {0, 4, 0}},
    [PRELOCK] = {FEATURE_BIT(TRANSACTION) | FEATURE_BIT(GATEWAY), {0, 3, 0}},
    [TXN] = {FEATURE_BIT(TRANSACTION), {0, 3, 0}},
    [READING_TXN] = {FEATURE_BIT(TRANSACTION), {0, 0, 3}},
    [ABORTING_TXN] = {FEATURE_BIT(TRANSACTION), {0, 0, 5}},
};

static enum operation_kind draw_operation(const struct ordering *o)
{
    enum beat_kind kind = current_beat(o).kind;
    uint32_t sum = 0, chosen = 0;
    for (uint32_t i = 0; i < OPERATION_COUNT; i++) {
        uint32_t weight = OPERATIONS[i].needs & ~o->features ? 0 : OPERATIONS[i].weights[kind];
        sum += weight;
        if (weight && prng_below(&o->bank->sim->prng, sum) < weight)
            chosen = i;
    }
    return (enum operation_kind)chosen;
}

static void begin_any(struct bank_client *c)
{
    const struct ordering *o = c->bank->ordering;
    struct sim *s = c->bank->sim;
    uint32_t key = (c->key - BANK_FIRST_ITEM) % ORDERING_KEYS, keys = 1u << key;
    for (uint64_t left = sim_between(s, 1, 2); left > 0; left--)
        keys |= 1u << key_of_rank(o, sim_between(s, 0, HOT_KEYS - 1));
    ordering_client_of(c)->pending = 0; /* A crash leaves requests unanswered. */
    uint32_t pursued = ordering_client_of(c)->pursued;
    ordering_client_of(c)->pursued = 0;
    if (pursued) {
        c->bank->left++; /* Polling must not displace the other operations. */
        ordering_get(c, (uint32_t)__builtin_ctz(pursued), false);
        return;
    }
    switch (draw_operation(o)) {
    case PUT: ordering_put(c, key); break;
    case GET: ordering_get(c, key, false); break;
    case STRICT_GET: ordering_get(c, key, true); break;
    case SCAN: ordering_scan(c); break;
    case UPDATE: ordering_update(c, key); break;
    case PRELOCK: ordering_prelock(c, keys); break;
    case READING_TXN: ordering_transact(c, keys, ORDERING_TXN_READS); break;
    case ABORTING_TXN: ordering_transact(c, keys, ORDERING_TXN_ABORTS); break;
    default: ordering_transact(c, keys, ORDERING_TXN_ANY); break;
    }
}

static void begin_get(struct bank_client *c)
{
    ordering_client_of(c)->pending = 0;
    ordering_get(c, c->key, false);
}

void ordering_verify_sessions(struct run *r)
{
    struct ordering *o = r->bank->ordering;
    o->features &= ~FEATURE_BIT(LOCAL); /* The client's site may have been retired. */
    for (uint32_t key = 0; key < ORDERING_KEYS && o->features & FEATURE_BIT(SESSION) && !run_failed(r);
         key++) {
        for (uint32_t i = 0; i < SESSION_CLIENTS; i++)
            r->bank->clients[i].key = key;
        if (o->losses[key] || !bank_count_failing(r, begin_get, SESSION_CLIENTS))
            continue;
        observe_violation(r->sim, "session", ordering_key(key), 0, 0);
        run_violated(r, "session", "after all faults have ended, a session cannot read item-%u", key);
    }
}

static void begin_audit(struct bank_client *c)
{
    struct ordering *o = c->bank->ordering;
    ordering_client_of(c)->pending = 0;
    ordering_transact(c, (1u << ORDERING_KEYS) - 1, ORDERING_TXN_READS);
    o->audit = o->count;
}

static void begin_hot_write(struct bank_client *c)
{
    ordering_client_of(c)->pending = 0;
    ordering_transact(c, (1u << HOT_KEYS) - 1, ORDERING_TXN_COMMITS);
}

static void judge(struct run *r, uint64_t expiry_error_us)
{
    const struct ordering *o = r->bank->ordering;
    uint32_t count = r->bank->judged_count;
    struct ordering_history history = {o->ops, count, r->bank->excused ? 0 : o->audit, expiry_error_us, {0}};
    memcpy(history.losses, o->losses, sizeof history.losses);
    struct ordering_verdict v = o->verdict.invariant ? o->verdict : ordering_check(&history);
    static const enum tally_item TALLIES[] = {
        [ORDERING_UNKNOWN] = TALLY_OP_UNKNOWN,          [ORDERING_ORDERED] = TALLY_OP_ORDERED,
        [ORDERING_UNORDERED] = TALLY_OP_UNORDERED,      [ORDERING_NOT_APPLIED] = TALLY_OP_FAILED,
        [ORDERING_MAJORITY_READ] = TALLY_MAJORITY_READ, [ORDERING_SLOPPY_READ] = TALLY_SLOPPY_READ};
    for (uint32_t i = 0; i < count; i++)
        r->sim->tally.counts[TALLIES[o->ops[i].outcome]]++;
    r->sim->tally.counts[TALLY_OP] += o->count;
    r->sim->tally.counts[TALLY_OP_JUDGED] += v.detail.judged;
    r->result->judged += v.detail.judged;
    r->result->ops_judged += v.detail.judged;
    if (!v.invariant)
        v = ordering_check_versions(&history);
    if (!v.invariant)
        return;
    struct buf text = {0};
    ordering_report(&history, &v.detail, &text);
    observe_violation(r->sim, v.invariant, ordering_key(v.detail.key % ORDERING_KEYS), 0, 0);
    for (uint32_t n = 1; n <= count; n++)
        if (n == v.detail.op || n == v.detail.other ||
            n == o->ops[v.detail.op - 1].serial.reads[v.detail.key])
            observe_offender(r->sim, o->ops[n - 1].party - SIM_PARTY_CLIENT, o->ops[n - 1].serial.start_us);
    run_violated(r, v.invariant, "%.*s", (int)text.len, (const char *)text.data);
    buf_deinit(&text);
}

void ordering_report_violation(struct run *r)
{
    if (r->bank && r->bank->ordering && r->bank->ordering->verdict.invariant)
        judge(r, 0);
}

static void fire_look(struct sim *s, struct sim_timer *t)
{
    struct ordering *o = container_of(t, struct ordering, look);
    for (uint32_t i = 0; i < BANK_CLIENTS; i++)
        ordering_look(&o->bank->clients[i]);
    if (o->bank->faulty)
        sim_schedule(s, t, s->now_us + REACH_LOOK_US);
}

struct bank *ordering_create(struct sim *s, uint32_t ops, uint64_t us, bool calm, uint32_t features)
{
    static const struct bank_mix MIX = {begin_any, begin_audit, begin_hot_write, pause_us, judge, next_key};
    struct bank *b = bank_create_clients(s, &MIX, ops, calm);
    struct ordering *o = sim_must(calloc(1, sizeof *o));
    *o = (struct ordering){.bank = b,
                           .look = {.fire = fire_look, .embedded = true},
                           .salt = prng_u64(&s->prng),
                           .start_us = s->now_us,
                           .beats = ops / BANK_CLIENTS + 1};
    o->beat_us = us / o->beats + 1;
    o->features = features;
    s->acks = acks_create();
    for (uint32_t i = 0; i < SESSION_CLIENTS && features & FEATURE_BIT(SESSION); i++)
        KV_ASSERT(session_open(bytes_str(KV_SESSION_NEW), &o->clients[i].session) == KV_OK);
    b->ordering = o;
    for (uint32_t i = 1; i < BANK_CLIENTS; i++) {
        b->clients[i].place = (uint32_t)sim_between(s, 1, s->config.founders);
        sim_kv_place(b->clients[i].kv, b->clients[i].place);
        sim_say(s, 0, "bank client %u shares the links of n%u", i + 1, b->clients[i].place);
    }
    bool skewed = calm && sim_between(s, 0, 1);
    for (uint32_t i = 1; skewed && i <= s->config.founders; i++) {
        int64_t ms = (int64_t)sim_between(s, 0, CALM_SKEW_MS);
        sim_setup(s, i)->skew_ms = ms;
        s->skew_max_ms = ms > s->skew_max_ms ? ms : s->skew_max_ms;
        sim_say(s, i, "the clock is %lld ms ahead", (long long)ms);
    }
    sim_say(s, 0, "the replication factor is %u; item-%u and item-%u are hot", s->config.replicas,
            key_of_rank(o, 0), key_of_rank(o, 1));
    fire_look(s, &o->look);
    return b;
}

void ordering_destroy(struct ordering *o)
{
    if (!o)
        return;
    sim_cancel(o->bank->sim, &o->look);
    for (uint32_t i = 0; i < BANK_CLIENTS && o->clients[i].session; i++)
        session_unref(o->clients[i].session);
    acks_destroy(o->bank->sim->acks);
    o->bank->sim->acks = NULL;
    free(o->ops);
    free(o);
}

void ordering_lost(struct bank *b, struct bytes key)
{
    for (uint32_t i = 0; b && b->ordering && i < ORDERING_KEYS; i++)
        b->ordering->losses[i] += bytes_eq(key, ordering_key(i));
}
