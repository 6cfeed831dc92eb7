/* Scenarios in which rows expire while garbage collection cannot run, so that the nodes drop their payloads. */
#include <stdio.h>

#include "base/collection_magic.h"
#include "sim/scenarios/scenario_table.h"
#include "sim/scenarios/writer.h"
#include "sim/world/look.h"

#define NODES   5u
#define TTL_MS  2000u
#define HOUR_MS 3600000u
/* A node asks one peer for its clock each second, and passes over its store after a rest. */
#define DROPPED_MS (TTL_MS + SCENARIO_KEEP_EXPIRED_MS + 8000u)

static const struct row *row_at(struct run *r, uint32_t node, const char *key)
{
    return sim_store_row(sim_store(sim_of(r), node), bytes_str(key));
}

static bool has_payload(struct run *r, uint32_t node, const char *key)
{
    return row_at(r, node, key) && row_at(r, node, key)->payload;
}

static bool is_tombstone(struct run *r, uint32_t node, const char *key)
{
    return row_at(r, node, key) && row_at(r, node, key)->flags & ROW_TOMBSTONE && !has_payload(r, node, key);
}

static uint32_t count_running(struct run *r, bool (*test)(struct run *, uint32_t, const char *),
                              const char *key)
{
    uint32_t count = 0;
    for (uint32_t node = 1; node <= NODES; node++)
        count += sim_node(sim_of(r), node) && test(r, node, key);
    return count;
}

static void begin_put_for(struct writer *w, const char *key, struct bytes value, uint64_t ttl_ms)
{
    struct kv_request request = {
        .flags = KV_PAGED, .ttl_ms = ttl_ms, .timeout_ms = PATIENT_MS}; /* It may be a root. */
    struct client_order order = {.op = CLIENT_PUT,
                                 .key = bytes_str(key),
                                 .value = value,
                                 .request = &request,
                                 .callback.result = writer_on_result,
                                 .arg = w};
    w->busy = true;
    KV_ASSERT(sim_kv_submit(w->kv, &order) == KV_OK);
}

static void write_for(struct run *r, struct writer *w, const char *key, struct bytes value, uint64_t ttl_ms)
{
    begin_put_for(w, key, value, ttl_ms);
    expect(r, writer_await(r, w) == KV_OK, "a put with a TTL succeeds");
}

static void payloads_expire_in_outage(struct run *r)
{
    static const char ROOT[] = COLLECTION_MAGIC "\x81 and the rest of a root";
    struct writer w = {.kv = sim_kv_create(sim_of(r))};
    uint32_t homes[PREFERENCE_MAX];
    places_of(r, "put", homes);
    rest(r, 3000);
    struct kv_update add = {.what = KV_ADD, .number = 1}; /* A put after a round makes a wrapped row. */
    writer_submit(&w, homes[1], 0,
                  (struct client_order){.op = CLIENT_UPDATE, .key = bytes_str("wrapped"), .update = &add});
    expect(r, writer_await(r, &w) == KV_OK, "a conditional write succeeds");
    rest(r, RESERVATION_US / 1000 + 500);
    expect(r, put_for(r, "put", "value", TTL_MS) == KV_OK, "a put with a TTL succeeds");
    write_for(r, &w, "root", bytes_of(ROOT, sizeof ROOT - 1), TTL_MS);
    write_for(r, &w, "k", bytes_str("value"), HOUR_MS);
    expect(r,
           writer_update(r, &w, homes[1], (struct kv_update){.what = KV_EXPIRE, .ttl_ms = TTL_MS}) == KV_OK,
           "a conditional write shortens a TTL");
    write_for(r, &w, "wrapped", bytes_str("value"), TTL_MS);
    crash(r, homes[0]);
    rest(r, TTL_MS + SCENARIO_KEEP_EXPIRED_MS - 500);
    expect(r, count_running(r, is_tombstone, "put") == 0, "an expired value stays at first");
    rest(r, DROPPED_MS);
    expect(r, count_running(r, has_payload, "put") + count_running(r, has_payload, "k") == 0,
           "the running nodes have dropped the expired values");
    expect(r, count_running(r, is_tombstone, "put") >= 2, "their versions stay");
    expect(r, count_running(r, has_payload, "root") >= 2 && count_running(r, has_payload, "wrapped") >= 2,
           "a root and a wrapped row stay whole");
    expect_absent(r, "put");
    say(r, "n%u returns with the value, and with a clock that is behind its expiry", homes[0]);
    shift_clock(r, homes[0], -60000);
    start(r, homes[0]);
    rest(r, 3000);
    expect_absent(r, "put");
    shift_clock(r, homes[0], 0);
    expect_rows(r, "put", 0, 300000);
    sim_kv_destroy(w.kv);
}
SCENARIO(payloads_expire_in_outage, NODES,
         "values expire while a node is down, and only their versions stay");

static void fallback_drops_payload(struct run *r)
{
    struct writer w = {.kv = sim_kv_create(sim_of(r))};
    uint32_t at[PREFERENCE_MAX];
    places_of(r, "k", at);
    rest(r, 3000);
    crash(r, at[0]);
    expect(r, put_for(r, "k", "old", TTL_MS) == KV_OK, "a fallback node takes a lease");
    rest(r, 100);
    crash(r, at[1]);
    crash(r, at[2]);
    rest(r, DROPPED_MS);
    expect(r, is_tombstone(r, at[3], "k"), "the fallback node has dropped the expired value");
    writer_submit(&w, at[3], 0, (struct client_order){.op = CLIENT_GET, .key = bytes_str("k")});
    expect(r, writer_await(r, &w) == KV_E_UNAVAILABLE, "its tombstone does not rule out a renewal");
    sim_kv_destroy(w.kv);
}
SCENARIO(fallback_drops_payload, 7,
         "all replicas of a key die, and a fallback node's expired copy becomes a tombstone");

static void minority_runs_ahead(struct run *r)
{
    struct writer w = {.kv = sim_kv_create(sim_of(r))};
    uint32_t homes[PREFERENCE_MAX];
    places_of(r, "k", homes);
    write_for(r, &w, "k", bytes_str("value"), HOUR_MS);
    sim_kv_destroy(w.kv);
    rest(r, 1000);
    for (uint32_t node = 1; node <= NODES; node++)
        power_cut(r, node);
    say(r, "two replicas start with clocks that are a day ahead, and confirm each other");
    for (uint32_t i = 0; i < 2; i++) {
        shift_clock(r, homes[i], INT64_C(24) * HOUR_MS);
        start(r, homes[i]);
    }
    rest(r, DROPPED_MS);
    expect(r, count_running(r, has_payload, "k") == 2, "a minority keeps the value");
    for (uint32_t i = 2; i < NODES; i++)
        start(r, homes[i]);
    rest(r, DROPPED_MS);
    expect(r, count_running(r, has_payload, "k") == 0,
           "the value goes once the cluster has adopted that time");
}
SCENARIO(minority_runs_ahead, NODES, "two nodes whose clocks are a day ahead drop no value by themselves");

static void full_disk_stops_clock(struct run *r)
{
    uint32_t homes[PREFERENCE_MAX];
    places_of(r, "k", homes);
    expect(r, put_for(r, "k", "value", TTL_MS) == KV_OK, "a put with a TTL succeeds");
    rest(r, 100);
    fill_disk(r, homes[0], true);
    rest(r, DROPPED_MS);
    expect(r, has_payload(r, homes[0], "k") && !has_payload(r, homes[1], "k"),
           "only the node that cannot persist its clock keeps the value");
    fill_disk(r, homes[0], false);
    rest(r, DROPPED_MS);
    expect(r, !has_payload(r, homes[0], "k"), "that node drops the value when its disk has room");
}
SCENARIO(full_disk_stops_clock, NODES, "a node drops no value whose expiry it would forget in a restart");

static bool lists_expired(struct sim *s, void *node)
{
    return sim_look_lists_expired(sim_node(s, *(uint32_t *)node));
}

static void renewal_meets_drop(struct run *r)
{
    struct writer w = {.kv = sim_kv_create(sim_of(r))};
    uint32_t homes[PREFERENCE_MAX];
    places_of(r, "k", homes);
    write_for(r, &w, "k", bytes_str("old"), TTL_MS);
    rest(r, TTL_MS - 300);
    expect(r,
           writer_update(r, &w, homes[0], (struct kv_update){.what = KV_EXPIRE, .ttl_ms = 2 * DROPPED_MS}) ==
               KV_OK,
           "the key is renewed just before it expires");
    rest(r, DROPPED_MS);
    expect(r, is_read_as(r, homes[0], KV_STRICT, "k", "old"), "the renewed key keeps its value");
    for (char key[] = "r0"; key[1] < '4'; key[1]++) {
        places_of(r, key, homes);
        write_for(r, &w, key, bytes_str("old"), TTL_MS);
        slow_disk(r, homes[0], 100);
        expect(r, sim_run_until(sim_of(r), lists_expired, &homes[0], TIMEOUT_MAX_US),
               "a replica lists the expired value");
        write_for(r, &w, key, bytes_str("new"), HOUR_MS);
        rest(r, 2000);
        expect(r, has_payload(r, homes[0], key), "a value that is written meanwhile stays");
        slow_disk(r, homes[0], 0);
        rest(r, 20000); /* The replica rests after a pass in vain. */
    }
    sim_kv_destroy(w.kv);
}
SCENARIO(renewal_meets_drop, NODES,
         "a key is written again while a replica is about to drop its expired value");

/* Changes the key until exactly one of its replicas is among the two nodes `down`. `up` gets the other two. */
static void find_key_with_one_down(struct run *r, char key[3], const uint32_t down[2],
                                   uint32_t up[REPLICAS_DEFAULT])
{
    for (;; key[1]++) {
        uint32_t homes[PREFERENCE_MAX], count = 0;
        places_of(r, key, homes);
        for (uint32_t i = 0; i < REPLICAS_DEFAULT; i++)
            if (homes[i] != down[0] && homes[i] != down[1])
                up[count++] = homes[i];
        if (count == 2)
            return;
    }
}

/* One node receives only plain puts. Anti-entropy would bring it the lock. */
static bool hides_lock(uint32_t from, uint32_t to, const struct message *m, void *deaf)
{
    (void)from;
    return m->type == MSG_ROOTS ||
           (to == *(uint32_t *)deaf && (sim_round_key(m).len || m->type == MSG_MERGE));
}

static void expired_put_beside_lock(struct run *r)
{
    struct writer w = {.kv = sim_kv_create(sim_of(r))};
    uint32_t homes[PREFERENCE_MAX];
    char key[] = "b0";
    places_of(r, "a", homes);
    uint32_t up[REPLICAS_DEFAULT];
    find_key_with_one_down(r, key, homes, up);
    uint32_t survivor = up[0], deaf = up[1];
    sim_filter(sim_of(r), hides_lock, &deaf);
    struct kv_txn_write writes[] = {{.key = {"a", 1}, .value = "1", .value_len = 1},
                                    {.key = {key, 2}, .value = "1", .value_len = 1}};
    say(r, "a transaction commits and is abandoned, and its primary key loses its majority");
    sim_kv_stop_after(w.kv, KV_TXN_STEP_COMMITTED);
    writer_begin_txn(&w, &(struct kv_txn){.writes = writes, .write_count = 2}, NULL);
    (void)writer_await(r, &w);
    crash(r, homes[0]);
    crash(r, homes[1]);
    rest(r, RESERVATION_US / 1000 + 500);
    write_for(r, &w, key, bytes_str("2"), TTL_MS);
    for (char other[] = "t0"; other[1] <= '9'; other[1]++) /* These make every node pass over its store. */
        write_for(r, &w, other, bytes_str("value"), TTL_MS);
    rest(r, DROPPED_MS);
    expect(r, row_at(r, survivor, key) && row_is_locked(row_at(r, survivor, key)),
           "the displaced lock stays");
    expect(r, is_tombstone(r, deaf, key), "the replica without the lock has dropped the put's value");
    say(r, "the lock now meets the put both as a value and as a tombstone");
    sim_filter(sim_of(r), NULL, NULL);
    start(r, homes[0]);
    start(r, homes[1]);
    rest(r, 20000);
    expect(r, is_read_as(r, survivor, KV_STRICT, "a", "1"), "the transaction is applied");
    expect_absent(r, key);
    sim_kv_destroy(w.kv);
}
SCENARIO(expired_put_beside_lock, NODES, "a put displaces a lock that cannot be resolved, and then expires");

static void expect_sum(struct run *r, struct writer *w, uint32_t node, const char *sum, const char *claim)
{
    struct kv_update add = {.what = KV_ADD_WITH_TTL, .number = 1, .ttl_ms = 10 * TTL_MS};
    expect(r, writer_update(r, w, node, add) == KV_OK && strcmp(w->value, sum) == 0, claim);
}

static void increment_starts_ttl(struct run *r)
{
    struct writer w = {.kv = sim_kv_create(sim_of(r))};
    uint32_t homes[PREFERENCE_MAX];
    places_of(r, "k", homes);
    rest(r, 3000);
    expect_sum(r, &w, homes[1], "1", "an increment creates the key");
    crash(r, homes[0]);
    rest(r, 6 * TTL_MS);
    expect_sum(r, &w, homes[2], "2", "another proposer continues the count");
    start(r, homes[0]);
    rest(r, 5 * TTL_MS);
    expect_sum(r, &w, homes[0], "1",
               "the second increment has not extended the TTL, and an expired key counts as absent");
    rest(r, 11 * TTL_MS);
    expect(r, writer_update(r, &w, homes[1], (struct kv_update){.what = KV_READ}) == KV_E_NOT_FOUND,
           "the new key expires too");
    expect(r,
           writer_update(r, &w, homes[1],
                         (struct kv_update){.what = KV_ADD, .number = 1, .ttl_ms = TTL_MS}) == KV_OK,
           "a plain addition creates the key");
    expect_sum(r, &w, homes[1], "2", "an increment finds the permanent key");
    rest(r, 11 * TTL_MS);
    expect_sum(r, &w, homes[2], "3", "neither addition has given the key a TTL");
    sim_kv_destroy(w.kv);
}
SCENARIO(increment_starts_ttl, NODES,
         "only the increment that creates a key sets its TTL, also when proposers change");
