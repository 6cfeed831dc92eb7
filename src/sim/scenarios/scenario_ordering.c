/* Scenarios of ordered writes that need too many coincidences for the random workload. */
#include "sim/world/internal.h"
#include "sim/scenarios/scenario_table.h"
#include "sim/scenarios/writer.h"

/* Changes the key until it keeps a majority without the nodes `down`. Returns one of its live replicas. */
static uint32_t find_survivor(struct run *r, char key[3], const uint32_t down[2])
{
    for (;; key[1]++) {
        uint32_t homes[PREFERENCE_MAX], lost = 0, survivor = 0;
        places_of(r, key, homes);
        for (uint32_t i = 0; i < REPLICAS_DEFAULT; i++) {
            if (homes[i] == down[0] || homes[i] == down[1])
                lost++;
            else
                survivor = homes[i];
        }
        if (lost < 2)
            return survivor;
    }
}

/* Writes 1 to the primary key "a" and to the other key. */
static void commit_and_abandon(struct run *r, struct writer *w, const char *other)
{
    struct kv_txn_write writes[] = {{.key = {"a", 1}, .value = "1", .value_len = 1},
                                    {.key = {other, strlen(other)}, .value = "1", .value_len = 1}};
    sim_kv_stop_after(w->kv, KV_TXN_STEP_COMMITTED);
    writer_begin_txn(w, &(struct kv_txn){.writes = writes, .write_count = 2}, NULL);
    (void)writer_await(r, w);
}

static void on_causal(const struct kv_causal_result *result, void *writer)
{
    writer_on_result(&result->result, writer);
    ((struct writer *)writer)->siblings = result->value_count;
}

static int causal(struct run *r, struct writer *w, uint32_t timeout_ms, struct kv_causal_op op)
{
    struct client_order order = client_causal_order(
        bytes_str("a"), &op, &(struct kv_request){.timeout_ms = timeout_ms}, on_causal, w);
    w->busy = true;
    KV_ASSERT(sim_kv_submit(w->kv, &order) == KV_OK);
    return writer_await(r, w);
}

static void addition_after_unseen_put(struct run *r)
{
    uint32_t homes[PREFERENCE_MAX];
    struct writer w = {.kv = sim_kv_create(sim_of(r))};
    places_of(r, "a", homes);
    cut_one_way(r, homes[1], homes[0]);
    writer_begin_put(&w, homes[1], "a", "7");
    expect(r, writer_await(r, &w) == KV_OK && !w.unordered,
           "a put is ordered without the key's first replica");
    expect(r,
           causal(r, &w, 0, (struct kv_causal_op){.action = KV_COUNTER_ADD, .amount = 1}) == KV_E_WRONG_TYPE,
           "that replica refuses to replace the value by a counter");
    sim_kv_destroy(w.kv);
}

static void add(struct run *r, struct writer *w, int64_t amount)
{
    expect(r, causal(r, w, 0, (struct kv_causal_op){.action = KV_COUNTER_ADD, .amount = amount}) == KV_OK,
           "an addition succeeds");
}

static void delete_counter(struct run *r, struct writer *w)
{
    expect(r, causal(r, w, 0, (struct kv_causal_op){.action = KV_COUNTER_DEL}) == KV_OK,
           "the counter is deleted");
}

static void deleted_total_stays_deleted(struct run *r)
{
    uint32_t homes[PREFERENCE_MAX];
    struct writer w = {.kv = sim_kv_create(sim_of(r))};
    places_of(r, "a", homes);
    add(r, &w, 0); /* The handle learns the ring, and then uses the key's first replica. */
    add(r, &w, 100);
    delete_counter(r, &w);
    add(r, &w, 2);
    cut_one_way(r, homes[1], homes[0]);
    writer_submit(&w, homes[1], 0, (struct client_order){.op = CLIENT_DEL, .key = bytes_str("a")});
    expect(r, writer_await(r, &w) == KV_OK, "a plain delete succeeds without the first replica");
    rest(r, 5);
    add(r, &w, 5);
    heal(r);
    rest(r, 15000);
    expect(r, is_read_as(r, 1, KV_STRICT, "a", "7"),
           "that replica's additions survive, except for the one that was deleted");
    sim_kv_destroy(w.kv);
}
SCENARIO(deleted_total_stays_deleted, 5,
         "a plain delete races with an addition to a counter that was deleted before");

static void put_after_newer_state(struct run *r)
{
    uint32_t homes[PREFERENCE_MAX];
    struct writer w = {.kv = sim_kv_create(sim_of(r))}, other = {.kv = sim_kv_create(sim_of(r))};
    places_of(r, "a", homes);
    add(r, &w, 1);
    writer_begin_put(&other, homes[1], "b", "1");
    expect(r, writer_await(r, &other) == KV_OK, "a client learns the time");
    shift_clock(r, homes[0], 200);
    add(r, &w, 1);
    if (seed_of(r) % 2)
        delete_counter(r, &w);
    else
        add(r, &w, 1);
    writer_begin_put(&other, homes[1], "a", "v");
    expect(r, writer_await(r, &other) == KV_OK && !other.unordered,
           "a put with an earlier timestamp is ordered");
    expect(r, is_read_as(r, 1, 0, "a", "v"), "the put has replaced the counter");
    sim_kv_destroy(other.kv);
    sim_kv_destroy(w.kv);
}
SCENARIO(put_after_newer_state, 5, "a put follows a counter's write whose clock was ahead");

static void put_beside_full_disks(struct run *r)
{
    uint32_t homes[PREFERENCE_MAX];
    struct writer w = {.kv = sim_kv_create(sim_of(r))};
    places_of(r, "k", homes);
    expect(r, writer_update(r, &w, homes[0], (struct kv_update){.what = KV_ADD, .number = 1}) == KV_OK,
           "the key is created");
    rest(r, 10);
    fill_disk(r, homes[0], true);
    fill_disk(r, homes[1], true);
    slow_disk(r, homes[2], 5);
    writer_begin_put(&w, homes[0], "k", "50");
    expect(r, writer_await(r, &w) == KV_OK && w.unordered,
           "a put succeeds on one replica and a fallback node");
    for (uint32_t node = 1; node <= 5; node++)
        expect(r, is_read_as(r, node, 0, "k", "50"), "a plain read sees the put");
    expect(r,
           writer_update(r, &w, homes[2], (struct kv_update){.what = KV_ADD, .number = 1}) == KV_E_OVERLOADED,
           "an addition is refused");
    fill_disk(r, homes[0], false);
    fill_disk(r, homes[1], false);
    sim_kv_destroy(w.kv);
}
SCENARIO(put_beside_full_disks, 5, "two of a key's three replicas have full disks");

static void state_beside_lock(struct run *r)
{
    struct writer w = {.kv = sim_kv_create(sim_of(r))};
    commit_and_abandon(r, &w, "b");
    rest(r, 10);
    expect(r,
           causal(r, &w, 0, (struct kv_causal_op){.action = KV_COUNTER_ADD, .amount = 1}) == KV_E_WRONG_TYPE,
           "an addition waits for the lock, and then finds the transaction's value");
    commit_and_abandon(r, &w, "c");
    rest(r, 10);
    struct kv_causal_op put_two = {.action = KV_CAUSAL_PUT, .value = {"2", 1}};
    expect(r, causal(r, &w, 100, put_two) == KV_OK,
           "a causal put that cannot wait is stored beside the commit record");
    rest(r, 15000);
    expect(r, is_read_as(r, 1, KV_STRICT, "c", "1"), "the transaction is applied");
    expect(r, causal(r, &w, 0, (struct kv_causal_op){.action = KV_CAUSAL_GET}) == KV_OK && w.siblings == 2,
           "the transaction's value and the put are siblings");
    sim_kv_destroy(w.kv);
}

static void put_beside_lock(struct run *r)
{
    uint32_t homes[PREFERENCE_MAX];
    char key[] = "b0";
    places_of(r, "a", homes);
    uint32_t survivor = find_survivor(r, key, homes);
    struct writer w = {.kv = sim_kv_create(sim_of(r))};
    say(r, "a transaction commits and is abandoned, and its primary key loses its majority");
    commit_and_abandon(r, &w, key);
    crash(r, homes[0]);
    crash(r, homes[1]);
    rest(r, RESERVATION_US / 1000 + 500);
    writer_begin_put(&w, survivor, key, "2");
    expect(r, writer_await(r, &w) == KV_OK && w.unordered,
           "a put of its other key succeeds, but is unordered");
    expect(r, is_read_as(r, survivor, 0, key, "2"), "a plain read sees the put");
    start(r, homes[0]);
    start(r, homes[1]);
    rest(r, 15000);
    expect(r, is_read_as(r, survivor, KV_STRICT, "a", "1"), "the transaction is applied");
    expect(r, is_read_as(r, survivor, KV_STRICT, key, "2"), "the put follows the transaction");
    sim_kv_destroy(w.kv);
}

static void delete_of_unseen_put(struct run *r)
{
    uint32_t homes[PREFERENCE_MAX];
    struct writer w = {.kv = sim_kv_create(sim_of(r))};
    places_of(r, "k", homes);
    split(r, 1u << homes[2] | 1u << homes[3]);
    clients_reach(r, UINT32_MAX);
    writer_begin_put(&w, homes[2], "k", "1");
    expect(r, writer_await(r, &w) == KV_OK && w.unordered, "a put on the minority's side is unordered");
    expect(r, writer_update(r, &w, homes[0], (struct kv_update){.what = KV_REMOVE}) == KV_E_NOT_FOUND,
           "a later delete on the majority's side finds no key");
    heal(r);
    rest(r, 15000);
    expect_absent(r, "k");
    sim_kv_destroy(w.kv);
}

static void forgotten_verdicts(struct run *r)
{
    uint32_t homes[PREFERENCE_MAX];
    struct writer w = {.kv = sim_kv_create(sim_of(r))};
    uint32_t count = places_of(r, "k", homes);
    writer_connect(r, &w, homes[4]);
    say(r, "a put is chosen, read and replaced, but its answer is lost");
    cut_one_way(r, homes[4], 0);
    writer_begin_put(&w, homes[4], "k", "1");
    rest(r, 200);
    expect(r, is_read_as(r, homes[0], KV_STRICT, "k", "1"), "the put is read");
    expect_put(r, "k", "2", true);
    say(r, "all nodes restart, and the client offers the put again");
    for (uint32_t i = 0; i < count; i++)
        power_cut(r, homes[i]);
    rest(r, 12000);
    heal(r);
    for (uint32_t i = 0; i < count; i++)
        start(r, homes[i]);
    (void)writer_await(r, &w);
    rest(r, 3000);
    expect_value(r, "k", "2", true);
    sim_kv_destroy(w.kv);
}

static void put_behind_proposer(struct run *r)
{
    uint32_t homes[PREFERENCE_MAX];
    struct writer w = {.kv = sim_kv_create(sim_of(r))};
    const struct kv_update increment = {.what = KV_ADD, .number = 1};
    places_of(r, "k", homes);
    expect(r, writer_update(r, &w, homes[0], increment) == KV_OK, "the first replica increments the key");
    rest(r, 50);
    say(r, "a put misses that replica, which could skip its next prepare");
    cut_one_way(r, homes[1], homes[0]);
    writer_begin_put(&w, homes[1], "k", "100");
    expect(r, writer_await(r, &w) == KV_OK && !w.unordered, "the put is ordered");
    expect(r, writer_update(r, &w, homes[0], increment) == KV_OK,
           "the first replica increments the key again");
    heal(r);
    expect(r, is_read_as(r, homes[0], KV_STRICT, "k", "101"), "the increment follows the put");
    sim_kv_destroy(w.kv);
}

static void read_put_loses_a_verdict(struct run *r)
{
    uint32_t homes[PREFERENCE_MAX];
    struct writer w = {.kv = sim_kv_create(sim_of(r))};
    places_of(r, "k", homes);
    writer_connect(r, &w, homes[4]);
    say(r, "two replicas choose a put, which is read and replaced before it reaches the third");
    cut_one_way(r, homes[0], homes[4]);
    cut_one_way(r, homes[1], homes[4]);
    cut_one_way(r, homes[4], homes[2]);
    cut_one_way(r, homes[4], homes[3]);
    cut(r, homes[0], homes[2]);
    writer_begin_put(&w, homes[4], "k", "1");
    rest(r, 10);
    expect(r, is_read_as(r, homes[0], KV_STRICT, "k", "1"), "the put is read");
    struct writer rival = {.kv = sim_kv_create(sim_of(r))};
    writer_begin_put(&rival, homes[1], "k", "2");
    expect(r, writer_await(r, &rival) == KV_OK && !rival.unordered, "the put is replaced");
    rest(r, 10);
    power_cut(r, homes[0]);
    power_cut(r, homes[4]);
    heal(r);
    cut(r, 0, homes[4]);
    start(r, homes[4]);
    rest(r, 2000);
    heal(r);
    (void)writer_await(r, &w);
    expect(r, is_read_as(r, homes[1], KV_STRICT, "k", "2"), "the put does not take effect again");
    sim_kv_destroy(rival.kv);
    sim_kv_destroy(w.kv);
}

static bool is_stored(struct sim *s, void *key)
{
    for (uint32_t i = 1; i <= s->config.nodes; i++)
        if (sim_store_row(sim_store(s, i), bytes_str(key)))
            return true;
    return false;
}

static void strict_put_is_superseded(struct run *r)
{
    uint32_t homes[PREFERENCE_MAX];
    struct writer w = {.kv = sim_kv_create(sim_of(r))}, rival = {.kv = sim_kv_create(sim_of(r))};
    rest(r, 1000);
    places_of(r, "k", homes);
    writer_submit(&w, homes[4], KV_STRICT,
                  (struct client_order){.op = CLIENT_PUT, .key = bytes_str("k"), .value = bytes_str("1")});
    expect(r, sim_run_until(sim_of(r), is_stored, "k", TIMEOUT_MAX_US), "a strict put is stored");
    say(r, "its answer is lost, and a conditional write builds on a newer put");
    cut_one_way(r, homes[4], 0);
    rest(r, 200);
    writer_begin_put(&rival, homes[1], "k", "2");
    expect(r, writer_await(r, &rival) == KV_OK && !rival.unordered, "the put is replaced");
    expect(r, writer_update(r, &rival, homes[1], (struct kv_update){.what = KV_ADD, .number = 1}) == KV_OK,
           "the key is incremented");
    say(r, "two replicas forget their verdicts, and the client offers the put again");
    const uint32_t restarted[] = {homes[0], homes[2], homes[4]};
    for (uint32_t i = 0; i < 3; i++)
        power_cut(r, restarted[i]);
    for (uint32_t i = 0; i < 3; i++)
        start(r, restarted[i]);
    rest(r, 12000); /* The connection that holds the answer breaks. */
    heal(r);
    expect(r, writer_await(r, &w) == KV_OK, "the strict put succeeds");
    expect(r, is_read_as(r, homes[1], KV_STRICT, "k", "3"), "the put does not take effect again");
    sim_kv_destroy(rival.kv);
    sim_kv_destroy(w.kv);
}

SCENARIO(strict_put_is_superseded, 5, "a strict put is confirmed after a round has absorbed a newer put");

static void strict_put_keeps_version(struct run *r)
{
    uint32_t homes[PREFERENCE_MAX];
    struct writer w = {.kv = sim_kv_create(sim_of(r))}, rival = {.kv = sim_kv_create(sim_of(r))};
    (void)join(r);
    expect_members(r, 6, 30000);
    places_of(r, "k", homes);
    say(r, "the ring is new, so a strict put goes through a Paxos round");
    writer_submit(&w, homes[4], KV_STRICT,
                  (struct client_order){.op = CLIENT_PUT, .key = bytes_str("k"), .value = bytes_str("1")});
    expect(r, sim_run_until(sim_of(r), is_stored, "k", TIMEOUT_MAX_US), "a replica accepts the put");
    say(r, "the proposer hears no acknowledgement, while the put is read and then replaced");
    for (uint32_t i = 0; i < REPLICAS_DEFAULT; i++)
        cut_one_way(r, homes[i], homes[4]);
    rest(r, 200);
    writer_submit(&rival, homes[0], KV_STRICT,
                  (struct client_order){.op = CLIENT_GET, .key = bytes_str("k")});
    expect(r, writer_await(r, &rival) == KV_OK, "a strict read returns the put");
    struct kv_stamp seen = rival.version;
    writer_begin_put(&rival, homes[0], "k", "2");
    expect(r, writer_await(r, &rival) == KV_OK && !rival.unordered, "the put is replaced");
    power_cut(r, homes[4]);
    heal(r);
    cut(r, 0, homes[4]);
    start(r, homes[4]);
    rest(r, 2000);
    heal(r);
    expect(r, writer_await(r, &w) == KV_OK, "the strict put succeeds");
    expect(r, w.version.hlc == seen.hlc && w.version.origin == seen.origin,
           "it reports the version that was read");
    expect(r, is_read_as(r, homes[1], KV_STRICT, "k", "2"), "the put does not take effect again");
    sim_kv_destroy(rival.kv);
    sim_kv_destroy(w.kv);
}

SCENARIO(strict_put_keeps_version, 5, "a strict put is proposed again after a newer put has replaced it");

static void addition_as_its_actor_leaves(struct run *r)
{
    uint32_t homes[PREFERENCE_MAX];
    struct writer w = {.kv = sim_kv_create(sim_of(r))};
    rest(r, 3000);
    places_of(r, "a", homes);
    for (uint32_t i = 0; i < 20; i++)
        add(r, &w, 1);
    leave(r, homes[0]);
    expect(r, sim_run_until(sim_of(r), sim_has_exited, &homes[0], TIMEOUT_MAX_US), "the first replica exits");
    add(r, &w, 1);
    sim_kv_destroy(w.kv);
}

SCENARIO(addition_as_its_actor_leaves, 5, "an idle client adds to a counter just as its first replica exits");

static void rejected_put_is_read(struct run *r)
{
    uint32_t homes[PREFERENCE_MAX];
    struct writer w = {.kv = sim_kv_create(sim_of(r))};
    rest(r, 3000);
    places_of(r, "k", homes);
    expect(r, writer_update(r, &w, homes[0], (struct kv_update){.what = KV_ADD, .number = 7}) == KV_OK,
           "a round reserves the key");
    rest(r, 50);
    writer_begin_put(&w, homes[0], "k", "1");
    sim_kv_pause(w.kv, 1000000);
    rest(r, 50);
    bool was_read = is_read_as(r, homes[1], KV_STRICT, "k", "1");
    expect_put(r, "k", "2", true);
    expect(r, writer_await(r, &w) == KV_OK, "the paused client's put succeeds");
    expect(r, !was_read || is_read_as(r, homes[1], KV_STRICT, "k", "2"),
           "the put does not take effect a second time");
    expect_put(r, "k", "3", true); /* The history checkers do not know the paused client's put. */
    sim_kv_destroy(w.kv);
}

SCENARIO(put_beside_lock, 5, "a put meets a committed lock that cannot be resolved");
SCENARIO(delete_of_unseen_put, 5, "a delete finds no key, because the put is beyond a network partition");
SCENARIO(forgotten_verdicts, 5, "a put that was chosen and replaced is offered again after a restart");
SCENARIO(put_behind_proposer, 5, "a put misses the proposer between two conditional writes");
SCENARIO(read_put_loses_a_verdict, 5, "a put is read and replaced, and a replica dies with its verdict");
SCENARIO(state_beside_lock, 5, "a causal put meets the commit record of a transaction");
SCENARIO(rejected_put_is_read, 5,
         "a strict read meets a put that the replicas have rejected, before its confirmation");
SCENARIO(addition_after_unseen_put, 5, "a counter is created at a replica that has missed a put");
