/* Scenarios in which the writes of one key race with each other, or with a ring change. */
#include <stdio.h>

#include "sim/run_internal.h"
#include "sim/scenarios/scenario_table.h"
#include "sim/scenarios/writer.h"
#include "sim/world/look.h"

#define NODES 5u

static void put_outlasts_a_ring(struct run *r)
{
    uint32_t homes[PREFERENCE_MAX];
    struct writer w = {.kv = sim_kv_create(sim_of(r))}, rival = {.kv = sim_kv_create(sim_of(r))};
    places_of(r, "k", homes);
    writer_connect(r, &w, homes[4]);
    leave(r, homes[3]);
    expect_phase(r, RING_PENDING, 5000);
    link_of(r, 0, homes[4])->clogged = true;
    writer_begin_put(&w, homes[4], "k", "1");
    expect_phase(r, RING_STABLE, 5000);
    writer_begin_put(&rival, homes[0], "k", "2");
    expect(r, writer_await(r, &rival) == KV_OK && w.busy, "another put overtakes the delayed put");
    heal(r);
    expect(r, writer_await(r, &w) == KV_OK && !w.unordered, "the delayed put is ordered");
    sim_kv_destroy(rival.kv);
    sim_kv_destroy(w.kv);
}

SCENARIO(put_outlasts_a_ring, NODES, "a put is overtaken by a ring change and by another put");

/* The writers put one key at the same moment, each through its own node. Returns whether all puts were ordered. */
static bool race(struct run *r, struct writer *writers, uint32_t count, uint32_t flags, uint32_t key_number)
{
    char key[16];
    bool ordered = true;
    (void)snprintf(key, sizeof key, "race-%u", key_number);
    for (uint32_t i = 0; i < count; i++) {
        char value[32];
        (void)snprintf(value, sizeof value, "%u-%llu", i, (unsigned long long)sim_of(r)->now_us);
        writer_submit(
            &writers[i], 1 + i, flags,
            (struct client_order){.op = CLIENT_PUT, .key = bytes_str(key), .value = bytes_str(value)});
    }
    for (uint32_t i = 0; i < count; i++)
        ordered &= writer_await(r, &writers[i]) == KV_OK && !writers[i].unordered;
    return ordered;
}

static void races_without_a_verdict(struct run *r)
{
    struct writer writers[4];
    bool ordered = true;
    for (uint32_t i = 0; i < 4; i++)
        writers[i] = (struct writer){.kv = sim_kv_create(sim_of(r))};
    crash(r, 5);
    expect_dead(r, 5, 20000);
    for (uint32_t i = 0; i < 100; i++)
        ordered &= race(r, writers, 2, 0, i);
    expect(r, ordered, "two racing puts are ordered although a replica is dead");
    lose(r, 5);
    for (uint32_t i = 0; i < 300; i++)
        ordered &= race(r, writers, 4, KV_STRICT, 100 + i / 3);
    expect(r, ordered, "racing strict puts succeed while the ring changes");
    for (uint32_t i = 0; i < 4; i++)
        sim_kv_destroy(writers[i].kv);
}

SCENARIO(races_without_a_verdict, NODES, "puts race while a replica is dead, and while it is removed");

/* A round that begins between the two steps of the put hides it, and replicas forget their verdicts at the switch. */
static void strict_put_races_a_new_factor(struct run *r)
{
    struct writer w = {.kv = sim_kv_create(sim_of(r))}, rival = {.kv = sim_kv_create(sim_of(r))};
    uint32_t homes[PREFERENCE_MAX];
    bool succeeded = true;
    for (uint32_t change = 0; change < 6; change++) {
        uint64_t epoch = epoch_of(r, 1);
        set_factor(r, "", change % 2 ? 3 : 2);
        for (uint32_t i = 0; epoch_of(r, 1) < epoch + 3 && i < 1000; i++) {
            places_of(r, "k", homes);
            writer_submit(
                &w, homes[4], KV_STRICT,
                (struct client_order){.op = CLIENT_PUT, .key = bytes_str("k"), .value = bytes_str("1")});
            rest(r, i % 8);
            succeeded &=
                writer_update(r, &rival, homes[0], (struct kv_update){.what = KV_ADD, .number = 1}) == KV_OK;
            succeeded &= writer_await(r, &w) == KV_OK;
        }
        expect(r, epoch_of(r, 1) >= epoch + 3, "the replication factor changes");
        rest(r, 1500);
    }
    expect(r, succeeded, "every request succeeds");
    sim_kv_destroy(rival.kv);
    sim_kv_destroy(w.kv);
}

SCENARIO(strict_put_races_a_new_factor, NODES, "strict puts race with increments while the factor changes");

static void idle_client_after_a_switch(struct run *r)
{
    struct writer w = {.kv = sim_kv_create(sim_of(r))}, rival = {.kv = sim_kv_create(sim_of(r))};
    shift_clock(r, 1, 300);
    for (uint32_t node = 2; node <= 4; node++) {
        writer_begin_put(&w, node, "other", "0");
        (void)writer_await(r, &w);
    }
    rest(r, 3000);
    set_factor(r, "", 4);
    expect_phase(r, RING_SWITCH, 10000);
    expect_phase(r, RING_STABLE, 10000);
    uint64_t switched_ms = hlc_to_ms(sim_look_hlc(sim_node(sim_of(r), 1)));
    rest(r, 50);
    expect(r, sim_kv_time_ms(w.kv) >= switched_ms, "the idle client's clock has passed the switch");
    writer_begin_put(&rival, 1, "k", "1");
    expect(r, writer_await(r, &rival) == KV_OK, "a put takes its timestamp from the fast clock");
    writer_begin_put(&w, 2, "k", "2");
    expect(r, writer_await(r, &w) == KV_OK && !w.unordered, "the idle client's put is ordered");
    expect(r, is_read_as(r, 3, KV_STRICT, "k", "2"), "the later put wins");
    sim_kv_destroy(rival.kv);
    sim_kv_destroy(w.kv);
}

SCENARIO(idle_client_after_a_switch, NODES,
         "an idle client puts just after a ring change, with a slower clock");

/* Two clients take turns until the change has ended. Their timestamps are often in the wrong order. */
static void take_turns(struct run *r, struct writer writers[2], const char *key, uint64_t epoch_before)
{
    for (uint32_t turn = 0; !run_failed(r); turn++) {
        const struct ring_value *ring = &sim_ring(sim_of(r))->value;
        if (ring->epoch >= epoch_before + 3 && ring->phase == RING_STABLE)
            return;
        struct writer *w = &writers[turn % 2];
        writer_begin_put(w, 1 + turn % 2, key, "1");
        expect(r, writer_await(r, w) == KV_OK && !w->unordered,
               "a put that races with no other write is ordered");
        expect(r, turn < 10000, "the ring change ends");
    }
}

static void puts_across_ring_changes(struct run *r)
{
    static const uint32_t FACTORS[] = {2, 1, 2, 3, 4, 5, 4, 3};
    struct writer writers[2] = {{.kv = sim_kv_create(sim_of(r))}, {.kv = sim_kv_create(sim_of(r))}};
    char key[16];
    (void)snprintf(key, sizeof key, "k%u", (unsigned)(seed_of(r) % 1000));
    shift_clock(r, 1, 300);
    rest(r, 3000);
    for (uint32_t i = 0; i < sizeof FACTORS / sizeof *FACTORS; i++) {
        uint64_t epoch = epoch_of(r, 1);
        set_factor(r, "", FACTORS[i]);
        take_turns(r, writers, key, epoch);
        rest(r, 1500);
    }
    uint64_t epoch = epoch_of(r, 1);
    leave(r, NODES);
    take_turns(r, writers, key, epoch);
    sim_kv_destroy(writers[0].kv);
    sim_kv_destroy(writers[1].kv);
}

SCENARIO(puts_across_ring_changes, NODES,
         "clients with different clocks put in turn while the factor and the members change");

/* One of two replicas is enough to rule out a read, but only if the key had no third replica at the time. */
static void read_put_outlasts_a_replica(struct run *r)
{
    uint32_t homes[PREFERENCE_MAX];
    struct writer w = {.kv = sim_kv_create(sim_of(r))};
    places_of(r, "k", homes);
    writer_connect(r, &w, homes[4]);
    say(r, "a put misses the first replica and is read and replaced, but its answer is lost");
    cut_one_way(r, homes[4], 0);
    cut_one_way(r, homes[4], homes[0]);
    cut(r, homes[1], homes[0]);
    writer_begin_put(&w, homes[4], "k", "1");
    rest(r, 10);
    expect(r, is_read_as(r, homes[1], KV_STRICT, "k", "1"), "the put is read");
    struct writer rival = {.kv = sim_kv_create(sim_of(r))};
    writer_begin_put(&rival, homes[2], "k", "2");
    expect(r, writer_await(r, &rival) == KV_OK && !rival.unordered, "the put is replaced");
    power_cut(r, homes[4]);
    heal(r);
    cut(r, 0, homes[4]);
    set_factor(r, "", 2);
    expect_phase(r, RING_PENDING, 15000);
    start(r, homes[4]);
    rest(r, 5000);
    expect(r, w.busy && sim_ring(sim_of(r))->homes == 2,
           "the factor has changed before the client offers the put again");
    heal(r);
    (void)writer_await(r, &w);
    expect(r, is_read_as(r, homes[1], KV_STRICT, "k", "2"), "the put does not take effect again");
    sim_kv_destroy(rival.kv);
    sim_kv_destroy(w.kv);
}

SCENARIO(read_put_outlasts_a_replica, NODES,
         "a put is read and replaced, and is offered again under a lower factor");

/* A successor streams the rows of its predecessor, but not the verdicts. */
static void rejected_put_outlasts_a_move(struct run *r)
{
    uint32_t homes[PREFERENCE_MAX];
    struct writer w = {.kv = sim_kv_create(sim_of(r))}, rival = {.kv = sim_kv_create(sim_of(r))};
    places_of(r, "k", homes);
    writer_connect(r, &w, homes[4]);
    say(r, "a round reserves the key on two replicas, which then reject a put");
    cut(r, homes[1], homes[0]);
    expect(r, writer_update(r, &rival, homes[1], (struct kv_update){.what = KV_ADD, .number = 7}) == KV_OK,
           "the round succeeds");
    writer_begin_put(&w, homes[4], "k", "1");
    rest(r, 1);
    link_of(r, 0, homes[4])->clogged = true;
    rest(r, 100);
    expect(r, w.busy, "the put's confirmation is delayed");
    link_of(r, homes[1], homes[0])->cut = link_of(r, homes[0], homes[1])->cut = false;
    leave(r, homes[2]);
    expect_members(r, NODES - 1, 15000);
    say(r, "the put is read without the other replica that has rejected it");
    cut(r, homes[1], homes[0]);
    expect(r, is_read_as(r, homes[0], KV_STRICT, "k", "1"), "the put is read");
    writer_begin_put(&rival, homes[0], "k", "2");
    expect(r, writer_await(r, &rival) == KV_OK && !rival.unordered && w.busy, "the put is replaced");
    heal(r);
    (void)writer_await(r, &w);
    expect(r, is_read_as(r, homes[0], KV_STRICT, "k", "2"), "the put does not take effect again");
    sim_kv_destroy(rival.kv);
    sim_kv_destroy(w.kv);
}

SCENARIO(rejected_put_outlasts_a_move, NODES,
         "a rejected put is read and replaced after a move, before its confirmation arrives");

enum rival_request {
    RIVAL_ADD,
    RIVAL_APPEND,
    RIVAL_REMOVE,
    RIVAL_PUT,
    RIVAL_STRICT_PUT,
    RIVAL_STRICT_GET,
    RIVAL_REQUESTS
};

/* A few appends make the value, and thus the answers, too large for the replicas to recall. */
static void submit_rival(struct writer *w, uint32_t node, const char *key, enum rival_request request)
{
    static const struct kv_update CHANGES[] = {[RIVAL_ADD] = {.what = KV_ADD, .number = 1},
                                               [RIVAL_APPEND] = {.what = KV_APPEND},
                                               [RIVAL_REMOVE] = {.what = KV_REMOVE, .before = true}};
    struct client_order order = {.op = CLIENT_GET, .key = bytes_str(key)};
    if (request <= RIVAL_REMOVE) {
        order.op = CLIENT_UPDATE;
        order.update = &CHANGES[request];
        order.value = bytes_str(request == RIVAL_APPEND ? "0000000000" : "");
    } else if (request != RIVAL_STRICT_GET) {
        order.op = CLIENT_PUT;
        order.value = bytes_str("1");
    }
    writer_submit(w, node, request >= RIVAL_STRICT_PUT ? KV_STRICT : 0, order);
}

static void expect_rival_served(struct run *r, const struct writer *w)
{
    expect(r,
           !w->busy && w->status != KV_E_TIMEOUT && w->status != KV_E_UNAVAILABLE &&
               w->status != KV_E_OVERLOADED && !w->unordered,
           "no request fails, is unordered or ends with an unknown outcome");
}

/* On a fast network no node forwards a request, so all five propose. The seed chooses how many kinds of request take part,
 * and whether the rivals keep moving on to a new key. */
static void nearby_rivals(struct run *r)
{
    struct writer writers[NODES];
    struct prng *dice = sim_prng(sim_of(r));
    uint64_t kinds = 1 + seed_of(r) % RIVAL_REQUESTS;
    for (uint32_t i = 0; i < NODES; i++)
        writers[i] = (struct writer){.kv = sim_kv_create(sim_of(r))};
    rest(r, 1000);
    for (uint32_t ms = 0; ms < 2000 && !run_failed(r); ms++) {
        char key[16];
        (void)snprintf(key, sizeof key, "k%u", seed_of(r) % 2 ? ms / 50 : 0);
        for (uint32_t i = 0; i < NODES; i++) {
            if (writers[i].busy)
                continue;
            expect_rival_served(r, &writers[i]);
            submit_rival(&writers[i], 1 + i, key, (enum rival_request)prng_below(dice, kinds));
        }
        rest(r, 1);
    }
    for (uint32_t i = 0; i < NODES; i++) {
        (void)writer_await(r, &writers[i]);
        expect_rival_served(r, &writers[i]);
        sim_kv_destroy(writers[i].kv);
    }
}

SCENARIO(nearby_rivals, NODES, "five clients use one key through five different nodes, on a fast network");
