/* Scenarios in which only one replica accepts the removal of a lock, so that a put passes a lock that survives.
 *
 * A transaction on "k" and "l" stalls when it has locked "k" on the first two replicas. The first replica removes the lock alone,
 * and chooses a put of "k" with the third. A put of "l" follows. The transaction then continues without the first replica. */
#include "sim/scenarios/gateway.h"
#include "sim/scenarios/scenario_table.h"
#include "sim/scenarios/writer.h"

#define STALL_MS 6500U /* The second replica sweeps the lock after 7 s. */

static const struct kv_key KEYS[] = {{"k", 1}, {"l", 1}};
static const struct kv_txn_write WRITES[] = {{.key = {"k", 1}, .value = "txn", .value_len = 3},
                                             {.key = {"l", 1}, .value = "txn", .value_len = 3}};

/* Which messages about "k" the first replica loses. */
enum loss { LOSES_REMOVALS, LOSES_ACCEPTS, LOSES_ROUNDS };

struct stage {
    struct run *run;
    uint32_t at[PREFERENCE_MAX];
    uint32_t deaf; /* This node misses all rounds on "k". */
    enum loss loss;
    struct writer holder, other;
    char seen[2]; /* The first letters of the values that the transaction has read. */
    struct kv_stamp lock_ids[2];
};

static bool drops(uint32_t from, uint32_t to, const struct message *m, void *stage)
{
    const struct stage *t = stage;
    if (!bytes_eq(sim_round_key(m), bytes_str("k")))
        return m->type == MSG_ROOTS; /* Anti-entropy would spread the rows. */
    bool is_lost = t->loss == LOSES_ROUNDS ||
                   (m->type == MSG_WRITE && (t->loss == LOSES_ACCEPTS || !row_is_locked(&m->write.row)));
    return to == t->deaf || (from == t->at[0] && is_lost);
}

static void on_txn(const struct kv_txn_result *result, void *stage)
{
    struct stage *t = stage;
    t->holder.busy = false;
    t->holder.status = result->status;
    for (uint32_t i = 0; i < result->read_count; i++)
        t->seen[i] = *(const char *)result->reads[i].value;
    for (uint32_t i = 0; i < result->version_count; i++)
        t->lock_ids[i] = result->versions[i];
    say(t->run, "the transaction ends in attempt %u: %s", result->attempts, result->message);
}

static const char *name_of(const struct stage *t, uint32_t place)
{
    return sim_setup(sim_of(t->run), t->at[place])->name;
}

static void begin(struct stage *t, struct kv_txn txn, uint32_t flags)
{
    struct kv_request request = {.via = name_of(t, 3), .flags = flags, .timeout_ms = PATIENT_MS};
    struct client_order order = {
        .op = CLIENT_TXN, .txn = &txn, .request = &request, .callback.txn = on_txn, .arg = t};
    t->holder.busy = true;
    KV_ASSERT(sim_kv_submit(t->holder.kv, &order) == KV_OK);
}

static void set_stage(struct stage *t)
{
    struct run *r = t->run;
    t->holder.kv = sim_kv_create(sim_of(r));
    places_of(r, "k", t->at);
    writer_connect(r, &t->holder, t->at[0]);
    writer_connect(r, &t->holder, t->at[3]);
    expect_put(r, "k", "old", true);
    expect_put(r, "l", "old", true);
    t->deaf = t->at[2];
    sim_filter(sim_of(r), drops, t);
}

static void stall(struct stage *t, uint32_t write_count, uint32_t flags)
{
    struct run *r = t->run;
    set_stage(t);
    begin(t, (struct kv_txn){.reads = KEYS, .read_count = 2, .writes = WRITES, .write_count = write_count},
          flags);
    sim_kv_pause(t->holder.kv, STALL_MS * UINT64_C(1000));
    rest(r, 600);
}

/* A transaction whose condition fails meets the lock at the first replica. The restart keeps that node from repeating its round. */
static void disturb(struct stage *t, struct sim_kv *client, enum loss loss)
{
    static const struct kv_txn_condition ABSENT = {.key = {"k", 1}, .test = KV_TXN_ABSENT};
    static const struct kv_txn TXN = {
        .conditions = &ABSENT, .condition_count = 1, .writes = WRITES, .write_count = 2};
    t->loss = loss;
    t->other.kv = client;
    writer_begin_txn(&t->other, &TXN, &(struct kv_request){.via = name_of(t, 0), .timeout_ms = 200});
    rest(t->run, 300);
    crash(t->run, t->at[0]);
    start(t->run, t->at[0]);
    rest(t->run, 1400); /* The node refuses all ballots that it may have promised. */
}

static void start_resolver(struct stage *t, enum loss loss)
{
    disturb(t, sim_kv_create(sim_of(t->run)), loss);
    sim_kv_destroy(t->other.kv);
}

static void put_past_lock(struct stage *t)
{
    struct run *r = t->run;
    t->loss = LOSES_ROUNDS;
    rest(r, RESERVATION_US / 1000 - 1000);
    expect_put(r, "k", "new", true);
    expect_put(r, "l", "new", true);
    const struct row *row = sim_store_row(sim_store(sim_of(r), t->at[1]), bytes_str("k"));
    expect(r, row && row_is_locked(row), "the second replica still has the lock");
    t->deaf = t->at[0];
}

static void expect_order(struct stage *t)
{
    expect(t->run, writer_await(t->run, &t->holder) != KV_OK || t->seen[0] == t->seen[1],
           "a transaction that sees the second put also sees the first");
    sim_filter(sim_of(t->run), NULL, NULL);
    expect_put(t->run, "k", "last", true); /* The final checks know only the values of puts. */
    expect_put(t->run, "l", "last", true);
    sim_kv_destroy(t->holder.kv);
}

/* With an odd seed the transaction only reads. KV_TXN_CLAIM makes it lock its keys, as it would under contention. */
static void abort_on_minority(struct run *r)
{
    struct stage t = {.run = r};
    stall(&t, seed_of(r) % 2 ? 0 : 2, seed_of(r) % 2 ? KV_TXN_CLAIM : 0);
    start_resolver(&t, LOSES_REMOVALS);
    put_past_lock(&t);
    expect(r, writer_await(r, &t.holder) == KV_OK, "the transaction succeeds");
    expect_order(&t);
}
SCENARIO(abort_on_minority, 5,
         "one replica accepts the abort of a stalled transaction, and a put passes the lock");

static void seal_on_minority(struct run *r)
{
    struct stage t = {.run = r};
    stall(&t, 2, 0);
    start_resolver(&t, LOSES_ACCEPTS);
    start_resolver(&t, LOSES_REMOVALS);
    put_past_lock(&t);
    expect_order(&t);
}
SCENARIO(seal_on_minority, 5, "a second resolver finds a seal that only one replica has accepted");

static void prelock_is_overtaken(struct run *r)
{
    struct stage t = {.run = r};
    stall(&t, 0, KV_TXN_PRELOCK);
    disturb(&t, t.holder.kv, LOSES_REMOVALS);
    put_past_lock(&t);
    expect(r, writer_await(r, &t.holder) == KV_OK, "the prelock succeeds");
    const struct kv_txn_condition ids[] = {{.key = KEYS[0], .test = KV_TXN_VERSION, .stamp = t.lock_ids[0]},
                                           {.key = KEYS[1], .test = KV_TXN_VERSION, .stamp = t.lock_ids[1]}};
    begin(&t, (struct kv_txn){.conditions = ids, .condition_count = 2, .writes = WRITES, .write_count = 2},
          KV_TXN_CLAIM);
    expect_order(&t);
}
SCENARIO(prelock_is_overtaken, 5,
         "one replica accepts the removal of a prelock by another transaction of its client");

/* The prelock has all its keys before its removal is sent, so its claim succeeds, and takes effect before the put. */
static void command_joins_prelock(struct run *r)
{
    struct stage t = {.run = r};
    struct gateway g;
    struct gateway_command script, late;
    set_stage(&t);
    gateway_init(&g, r, t.holder.kv, true);
    g.via = name_of(&t, 3);
    gateway_send(&g, &script, GATEWAY_REWRITES_SLOWLY, "k");
    rest(r, 600);
    disturb(&t, t.holder.kv, LOSES_REMOVALS);
    put_past_lock(&t);
    gateway_send(&g, &late, GATEWAY_READS, "k");
    gateway_resume(&script);
    expect(r, gateway_await(&g, &script) == KV_OK && script.letter == 'o',
           "the script commits with the old value");
    expect(r, gateway_await(&g, &late) == KV_OK && late.letter == 'n',
           "a command that began after the put sees it");
    gateway_deinit(&g);
    expect_order(&t);
}
SCENARIO(command_joins_prelock, 5,
         "a command reaches a gateway when a put has passed the prelock of its key's round");

/* A put with a quorum of one does not wait for the lock, so it starts no resolver. */
static void slow_txn_beside_put(struct run *r)
{
    struct stage t = {.run = r, .holder.kv = sim_kv_create(sim_of(r))};
    places_of(r, "k", t.at);
    writer_connect(r, &t.holder, t.at[3]);
    expect_put(r, "k", "old", true);
    begin(&t, (struct kv_txn){.reads = KEYS, .read_count = 2, .writes = WRITES, .write_count = 2}, 0);
    sim_kv_pause(t.holder.kv, 4000000);
    rest(r, 3500);
    expect(r, put_once(r, "k", "new") == KV_OK, "a put arrives beside the lock");
    expect(r, writer_await(r, &t.holder) == KV_OK && t.seen[0] == 'o', "the first attempt commits");
    expect_value(r, "k", "new", true);
    expect(r, is_read_as(r, t.at[3], KV_STRICT, "l", "txn"), "the other write is applied");
    sim_kv_destroy(t.holder.kv);
}
SCENARIO(slow_txn_beside_put, 5,
         "a transaction commits after 4 s, although a put has overwritten its primary key");
