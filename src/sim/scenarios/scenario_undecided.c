/* What clients can learn about a conditional write that only its proposer has accepted (docs/guarantees.md, "After a timeout"). */
#include "sim/scenarios/scenario_table.h"
#include "sim/scenarios/writer.h"

static const struct kv_txn_condition ABSENT = {.key = {"k", 1}, .test = KV_TXN_ABSENT};

static void begin_txn(struct run *r, struct writer *w, uint32_t node, uint32_t timeout_ms,
                      const struct kv_txn *txn)
{
    struct kv_request request = {.via = sim_setup(sim_of(r), node)->name, .timeout_ms = timeout_ms};
    writer_begin_txn(w, txn, &request);
}

/* A NULL value deletes the key. */
static void begin_write(struct run *r, struct writer *w, uint32_t node, uint32_t timeout_ms,
                        const struct kv_txn_condition *condition, const char *value)
{
    struct kv_txn_write write = {
        .key = {"k", 1}, .remove = !value, .value = value, .value_len = value ? strlen(value) : 0};
    begin_txn(r, w, node, timeout_ms,
              &(struct kv_txn){.conditions = condition,
                               .condition_count = condition != NULL,
                               .writes = &write,
                               .write_count = 1});
}

/* After a round of its own, the first replica skips the next prepare, and so accepts the next write alone. */
static void isolate_proposer(struct run *r, struct writer *w, const uint32_t *at)
{
    (void)writer_update(r, w, at[0], (struct kv_update){.what = KV_EXPIRE});
    rest(r, 5);
    cut_one_way(r, at[0], at[1]);
    cut_one_way(r, at[0], at[2]);
}

/* The read is strict with an odd seed. */
static void read_decides_write(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    struct writer first = {.kv = sim_kv_create(sim_of(r))}, second = {.kv = sim_kv_create(sim_of(r))};
    bool strict = seed_of(r) % 2;
    places_of(r, "k", at);
    writer_connect(r, &first, at[0]);
    writer_connect(r, &second, at[1]);
    isolate_proposer(r, &first, at);
    begin_write(r, &first, at[0], PATIENT_MS, &ABSENT, "first");
    rest(r, 5);
    cut_one_way(r, at[1], at[0]);
    (void)writer_update(r, &second, at[1], (struct kv_update){.what = KV_EXPIRE});
    cut_one_way(r, at[2], at[3]); /* The reader's majority must include the first replica. */
    bool seen = is_read_as(r, at[3], strict ? KV_STRICT : 0, "k", "first");
    begin_write(r, &second, at[1], PATIENT_MS, &ABSENT, "second");
    int rival = writer_await(r, &second);
    heal(r);
    int status = writer_await(r, &first);
    expect(r, seen, "the read returns the first write");
    expect(r, status != KV_E_CONDITION && rival == KV_E_CONDITION, "the read has decided the first write");
    expect(r, is_read_as(r, at[3], KV_STRICT, "k", "first"), "the key has the value of the winner");
    sim_kv_destroy(first.kv);
    sim_kv_destroy(second.kv);
}
SCENARIO(read_decides_write, 5,
         "a plain or strict read shows a conditional write, which can then no longer lose");

/* The key has a value with an odd seed, and is absent with an even seed. */
static void timeout_is_fenced(struct run *r)
{
    static const struct kv_txn_condition OLD = {
        .key = {"k", 1}, .test = KV_TXN_VALUE, .value = "old", .value_len = 3};
    uint32_t at[PREFERENCE_MAX];
    struct writer w = {.kv = sim_kv_create(sim_of(r))};
    const char *old = seed_of(r) % 2 ? "old" : NULL;
    places_of(r, "k", at);
    writer_connect(r, &w, at[0]);
    if (old)
        expect_put(r, "k", old, true);
    isolate_proposer(r, &w, at);
    begin_write(r, &w, at[0], 100, NULL, "new");
    expect(r, writer_await(r, &w) == KV_E_TIMEOUT && is_read_as(r, at[0], KV_LOCAL, "k", "new"),
           "the write times out, and one replica has it");
    power_cut(r, at[0]);
    rest(r, BROKEN_MS);
    heal(r);
    begin_write(r, &w, at[1], PATIENT_MS, old ? &OLD : &ABSENT, old);
    expect(r, writer_await(r, &w) == KV_OK, "the fence succeeds");
    crash(r, at[1]);
    start(r, at[0]);
    rest(r, 10000);
    if (old)
        expect_value(r, "k", old, true);
    else
        expect_absent(r, "k");
    sim_kv_destroy(w.kv);
}
SCENARIO(timeout_is_fenced, 5,
         "a client fences a write that timed out, and the only replica with that write returns");

/* The first attempt stops at a moment that the seed chooses, and continues after the key has been written again. */
static void timeout_is_repeated(struct run *r)
{
    static const struct kv_txn_condition NO_RECEIPT = {.key = {"done", 4}, .test = KV_TXN_ABSENT};
    static const struct kv_txn_write WRITES[] = {{.key = {"done", 4}, .value = "1", .value_len = 1},
                                                 {.key = {"k", 1}, .value = "new", .value_len = 3}};
    static const struct kv_txn TXN = {
        .conditions = &NO_RECEIPT, .condition_count = 1, .writes = WRITES, .write_count = 2};
    struct writer w = {.kv = sim_kv_create(sim_of(r))};
    writer_connect(r, &w, 1);
    begin_txn(r, &w, 1, 100, &TXN);
    rest(r, seed_of(r) % 10);
    hold(r, 1);
    say(r, "the first attempt ends as %s", kv_error_word(writer_await(r, &w)));
    begin_txn(r, &w, 2, PATIENT_MS, &TXN);
    int status = writer_await(r, &w);
    expect(r, status == KV_OK || status == KV_E_CONDITION, "the second attempt has a definite outcome");
    expect(r, is_read_as(r, 2, KV_STRICT, "k", "new"), "one of the attempts is applied");
    expect_put(r, "k", "later", true);
    resume(r, 1);
    rest(r, 10000);
    expect_value(r, "k", "later", true);
    sim_kv_destroy(w.kv);
}
SCENARIO(timeout_is_repeated, 3,
         "a transaction with a receipt is repeated while its first coordinator is paused");

static void refused_write_comes_late(struct run *r)
{
    static const struct kv_update IF_PRESENT = {.what = KV_SET, .condition = KV_IF_PRESENT};
    uint32_t at[PREFERENCE_MAX];
    struct writer w = {.kv = sim_kv_create(sim_of(r))};
    struct client_order order = {.op = CLIENT_UPDATE,
                                 .key = bytes_str("k"),
                                 .value = bytes_str("late"),
                                 .update = &IF_PRESENT,
                                 .callback.result = writer_on_result,
                                 .arg = &w};
    places_of(r, "k", at);
    writer_connect(r, &w, at[0]);
    hold(r, at[0]);
    w.busy = true;
    KV_ASSERT(sim_kv_submit(w.kv, &order) == KV_OK);
    expect(r, writer_await(r, &w) == KV_E_CONDITION, "a second coordinator refuses the write");
    expect_put(r, "k", "new", true);
    resume(r, at[0]);
    rest(r, 1000);
    expect_value(r, "k", "new", true);
    sim_kv_destroy(w.kv);
}
SCENARIO(refused_write_comes_late, 3, "the first copy of a refused write arrives when its condition holds");

static void read_joins_old_prepare(struct run *r)
{
    static const struct kv_update READ = {.what = KV_READ}, INCREMENT = {.what = KV_ADD, .number = 1};
    uint32_t at[PREFERENCE_MAX];
    struct writer early = {.kv = sim_kv_create(sim_of(r))}, late = {.kv = early.kv};
    places_of(r, "k", at);
    writer_connect(r, &early, at[3]);
    expect(r, writer_update(r, &late, at[0], INCREMENT) == KV_OK, "the key is 1");
    for (uint32_t i = 0; i < REPLICAS_DEFAULT; i++)
        slow_link(r, at[i], at[3], 100);
    rest(r, 10);
    writer_submit(&early, at[3], 0,
                  (struct client_order){.op = CLIENT_UPDATE, .key = bytes_str("k"), .update = &READ});
    rest(r, 10);
    expect(r, writer_update(r, &late, at[0], INCREMENT) == KV_OK && early.busy,
           "the key becomes 2 while the promises travel");
    expect(r, writer_update(r, &late, at[3], READ) == KV_OK && late.value[0] == '2',
           "a later read returns 2");
    sim_kv_destroy(early.kv);
}
SCENARIO(read_joins_old_prepare, 5,
         "a read reaches a coordinator whose prepare is older than the latest write");
