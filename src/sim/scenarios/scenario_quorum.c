/* Scenarios that put one rule of quorums or of garbage collection to the test. In a random run, repair or a second round usually
 * hides a violation of these rules. */
#include <stdio.h>

#include "sim/run_internal.h"
#include "sim/scenarios/scenario_table.h"

#define COLLECTED_MS 150000u

static const struct sim_options STRICT = {.strict = true};

/* libkv coordinates a request itself only if it is connected to the replicas. */
static void connect_to_all(struct run *r)
{
    char key[16];
    rest(r, 5000);
    for (uint32_t i = 0; i < 10; i++) {
        (void)snprintf(key, sizeof key, "warm-%u", i);
        expect_put(r, key, "up", false);
    }
}

static int status_of(struct run *r, struct sim_call *call)
{
    return sim_wait(r->sim, call)->status;
}

static void stale_replica_is_read(struct run *r)
{
    uint32_t at[PREFERENCE_MAX], client = sim_client(r->sim);
    connect_to_all(r);
    places_of(r, "changed", at);
    uint32_t stale = at[seed_of(r) % REPLICAS_DEFAULT], writer = at[(seed_of(r) + 1) % REPLICAS_DEFAULT];
    expect(r,
           status_of(r, sim_put(r->sim, client, writer, "deleted", "old", NULL)) == KV_OK &&
               status_of(r, sim_put(r->sim, client, writer, "expired", "old", NULL)) == KV_OK,
           "two keys are written");
    expect_put(r, "changed", "old", true);
    rest(r, 100);
    link_of(r, writer, stale)->clogged = true;
    char via[16];
    (void)snprintf(via, sizeof via, "n%u", writer);
    workload_ask(r->workload,
                 &(struct workload_ask){.kind = HISTORY_PUT, .key = "changed", .value = "new", .via = via},
                 &r->answer);
    expect(r,
           status_of(r, sim_delete(r->sim, client, writer, "deleted", NULL)) == KV_OK &&
               status_of(r, sim_put(r->sim, client, writer, "expired", "new",
                                    &(struct sim_options){.ttl_ms = 10})) == KV_OK,
           "one replica misses a delete and a put with a TTL");
    while (!r->answer.done)
        rest(r, 1);
    rest(r, 50);
    expect_value(r, "changed", "new", false);
    expect(r, status_of(r, sim_get(r->sim, client, stale, "deleted", NULL)) == KV_E_NOT_FOUND,
           "the tombstone wins");
    expect(r, status_of(r, sim_get(r->sim, client, stale, "expired", NULL)) == KV_E_NOT_FOUND,
           "the expired row wins");
}

static void note_completeness(const struct kv_scan_page *page, void *complete)
{
    *(bool *)complete = page->status == KV_OK && page->complete;
}

static void expect_scan(struct run *r, bool is_complete)
{
    bool complete = !is_complete;
    struct sim_kv *kv = sim_kv_create(r->sim);
    struct client_order scan = {
        .op = CLIENT_SCAN, .limit = 100, .callback.scan = note_completeness, .arg = &complete};
    KV_ASSERT(sim_kv_submit(kv, &scan) == KV_OK);
    rest(r, 10000);
    expect(r, complete == is_complete, is_complete ? "a scan is complete" : "a scan is incomplete");
    sim_kv_destroy(kv);
}

static void one_replica_answers(struct run *r)
{
    connect_to_all(r);
    hold(r, 2);
    hold(r, 3);
    expect(r, put(r, "key", "value", false) != KV_OK, "a put that only one node has stored fails");
    crash(r, 2);
    crash(r, 3);
    expect_scan(r, false);
}

/* Finds a key with one moving slot, which becomes slots[0], and of which `bystander` is no replica. */
static bool find_moving_key(const struct ring *ring, uint32_t bystander, char key[16],
                            struct ring_slot *slots)
{
    for (uint32_t i = 0; i < 1000; i++) {
        (void)snprintf(key, 16, "key-%u", i);
        uint32_t partition = ring_partition(ring, key_token(bytes_str(key)));
        ring_slots(ring, partition, slots);
        for (uint32_t k = 1; k < REPLICAS_DEFAULT && slots[0].from == slots[0].to; k++) {
            struct ring_slot staying = slots[0];
            slots[0] = slots[k];
            slots[k] = staying;
        }
        if (slots[0].from != slots[0].to && slots[1].from == slots[1].to && slots[2].from == slots[2].to &&
            !ring_is_home(ring, partition, bystander))
            return true;
    }
    return false;
}

/* Member ids equal node numbers here. The paused node keeps the change in its first phase. */
static void moving_slot_counts_once(struct run *r)
{
    struct ring_slot slots[REPLICAS_MAX];
    uint32_t client = sim_client(r->sim);
    char key[16];
    hold(r, r->founders);
    join(r);
    expect_phase(r, RING_PENDING, 30000);
    rest(r, 2000);
    expect(r, find_moving_key(sim_ring(r->sim), r->founders, key, slots),
           "a replica of some key is being replaced");
    if (run_failed(r))
        return;
    fill_disk(r, slots[1].from, true);
    fill_disk(r, slots[2].from, true);
    expect(r, status_of(r, sim_put(r->sim, client, slots[0].from, key, "one", &STRICT)) != KV_OK,
           "the old and the new replica are no majority");
    fill_disk(r, slots[1].from, false);
    fill_disk(r, slots[0].to, true);
    expect(r, status_of(r, sim_put(r->sim, client, slots[0].from, key, "two", &STRICT)) != KV_OK,
           "the old replica does not count without the new one");
}

static void factor_falls_and_rises(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    places_of(r, "key", at);
    expect(r, put_once(r, "key", "value") == KV_OK, "a put with W = 1 succeeds");
    rest(r, 15000);
    for (uint32_t i = 0; i < REPLICAS_DEFAULT && !run_failed(r); i++)
        if (i != seed_of(r) % REPLICAS_DEFAULT)
            damage(r, at[i], "key");
    set_factor(r, "", 2);
    expect_phase(r, RING_PENDING, 30000);
    run_verify_ring(r);
    expect_value(r, "key", "value", true);
    crash(r, 1);
    expect_scan(r, true);
    start(r, 1);
    set_factor(r, "", 4);
    expect_phase(r, RING_SWITCH, 60000);
    expect(r, sim_ring(r->sim)->homes == 3, "the next factor is 3, whose majorities overlap those of 2");
}

static void hint_outlives_delete(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    places_of(r, "key", at);
    crash(r, at[2]);
    expect_dead(r, at[2], 30000);
    expect_put(r, "key", "value", false);
    expect_rows(r, "key", 3, 1000);
    cut(r, at[2], at[3]);
    start(r, at[2]);
    rest(r, 10000);
    expect(r, del(r, "key", true) == KV_OK, "the key is deleted while a hint for its value waits");
    rest(r, COLLECTED_MS);
    heal(r);
    rest(r, 30000);
    expect_absent(r, "key");
}

static void evicted_outlives_delete(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    places_of(r, "key", at);
    expect_put(r, "key", "value", true);
    expect_rows(r, "key", 3, 1000);
    crash(r, at[0]);
    expect_aside(r, at[0], 120000);
    expect(r, del(r, "key", true) == KV_OK, "the key is deleted while an evicted node has its value");
    rest(r, COLLECTED_MS);
    start(r, at[0]);
    expect_home(r, at[0], 120000);
    expect_absent(r, "key");
}

SCENARIO(stale_replica_is_read, 3, "reads include a replica that has missed a put, a delete and an expiry");
SCENARIO(one_replica_answers, 3, "one node of three is enough for neither a put nor a complete scan");
SCENARIO(moving_slot_counts_once, 5, "an old replica and its successor count only together, and only once");
SCENARIO(hint_outlives_delete, 4, "a hint for a deleted value is stuck until garbage collection is due");
SCENARIO(evicted_outlives_delete, 4,
         "an evicted node returns with a deleted value after garbage collection is due");
SCENARIO(factor_falls_and_rises, 4,
         "a removed replica hands over its rows, and the factor moves in steps of one");
