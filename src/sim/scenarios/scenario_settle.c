/* Scenarios in which a client coordinates its own puts, and only that client knows whether the last replica has them. */
#include <stdio.h>

#include "sim/scenarios/scenario_table.h"
#include "sim/scenarios/writer.h"

#define NODES       5U
#define GRACE_MS    5000U /* Health covers the writes that are older than this. */
#define RECOVER_MS  30000U
#define STEP_MS     100U
#define KEY_BYTES   16U
#define VALUE_BYTES 8000U

static void begin_put(struct writer *w, const char *key, struct bytes value)
{
    struct client_order order = {.op = CLIENT_PUT,
                                 .key = bytes_str(key),
                                 .value = value,
                                 .callback.result = writer_on_result,
                                 .arg = w};
    w->busy = true;
    KV_ASSERT(sim_kv_submit(w->kv, &order) == KV_OK);
}

static void write_key(struct run *r, struct writer *w, const char *key)
{
    begin_put(w, key, bytes_str("value"));
    expect(r, writer_await(r, w) == KV_OK, "the put is acknowledged");
}

/* libkv coordinates its puts once it has connected to all replicas. */
static void connect_to_all(struct run *r, struct writer *w)
{
    *w = (struct writer){.kv = sim_kv_create(sim_of(r))};
    for (uint32_t i = 0; i < 40; i++) {
        char key[KEY_BYTES];
        (void)snprintf(key, sizeof key, "warm-%u", i);
        write_key(r, w, key);
    }
}

static uint32_t count_healthy_reports(struct sim *s)
{
    uint32_t count = 0;
    for (uint32_t node = 1; node <= NODES; node++)
        count += sim_look_least_copies(sim_node(s, node)) == 3;
    return count;
}

static bool all_report_healthy(struct sim *s, void *unused)
{
    (void)unused;
    return count_healthy_reports(s) == NODES;
}

static void expect_all_healthy(struct run *r)
{
    expect(r, sim_run_until(sim_of(r), all_report_healthy, NULL, RECOVER_MS * UINT64_C(1000)),
           "all nodes report three replicas");
}

static void start_quietly(struct run *r, struct writer *w)
{
    connect_to_all(r, w);
    rest(r, 2 * (uint64_t)GRACE_MS);
    expect_all_healthy(r);
}

static bool holds(struct run *r, uint32_t node, const char *key)
{
    return sim_store_row(sim_store(sim_of(r), node), bytes_str(key)) != NULL;
}

static void expect_true_reports(struct run *r, uint32_t node, const char *key)
{
    expect(r, holds(r, node, key) || count_healthy_reports(sim_of(r)) == 0,
           "no node reports three replicas while one of them lacks the put");
}

/* Makes a put whose message to the last replica never arrives, and returns that replica. */
static uint32_t put_past_a_replica(struct run *r, struct writer *w)
{
    uint32_t at[PREFERENCE_MAX];
    start_quietly(r, w);
    places_of(r, "key", at);
    link_of(r, 0, at[2])->clogged = true;
    write_key(r, w, "key");
    expect(r, !holds(r, at[2], "key"), "one replica lacks the put");
    return at[2];
}

static void expect_audit_repairs(struct run *r, uint32_t node)
{
    rest(r, GRACE_MS);
    for (uint32_t ms = 0; ms < RECOVER_MS && !holds(r, node, "key"); ms += STEP_MS) {
        expect_true_reports(r, node, "key");
        rest(r, STEP_MS);
    }
    expect(r, holds(r, node, "key"), "the audit repairs the replica");
    expect_all_healthy(r);
}

static void client_dies_during_put(struct run *r)
{
    struct writer w;
    uint32_t lacking = put_past_a_replica(r, &w);
    sim_kv_destroy(w.kv);
    expect_audit_repairs(r, lacking);
}
SCENARIO(client_dies_during_put, NODES,
         "a client dies before the last replica has its put, and an audit follows");

/* The nodes cannot tell a paused client from a dead machine: neither closes its connections. The pause begins just before the
 * client would hand the put to a node. */
static void client_pauses_during_put(struct run *r)
{
    struct writer w;
    uint32_t lacking = put_past_a_replica(r, &w);
    rest(r, 270);
    sim_kv_pause(w.kv, 3 * UINT64_C(1000) * RECOVER_MS);
    expect_audit_repairs(r, lacking);
    sim_kv_destroy(w.kv);
}
SCENARIO(client_pauses_during_put, NODES,
         "a client is paused before the last replica has its put, and an audit follows");

/* Finds the next key that has `node` as a replica, or the next one that does not. */
static void next_key(struct run *r, uint32_t *serial, uint32_t node, bool is_replica, char key[KEY_BYTES])
{
    uint32_t at[PREFERENCE_MAX];
    do {
        (void)snprintf(key, KEY_BYTES, "key-%u", (*serial)++);
        places_of(r, key, at);
    } while ((at[0] == node || at[1] == node || at[2] == node) != is_replica);
}

/* The client waits for a replica that keeps answering, and its other puts keep all connections from falling silent. */
static void client_cannot_settle(struct run *r)
{
    const uint32_t slow = 3;
    struct writer w;
    uint8_t value[VALUE_BYTES];
    char last[KEY_BYTES];
    char other[KEY_BYTES];
    uint32_t serial = 0;
    start_quietly(r, &w);
    for (uint32_t i = 0; i < VALUE_BYTES; i++)
        value[i] = (uint8_t)prng_u64(sim_prng(sim_of(r)));
    link_of(r, 0, slow)->bytes_per_s = 10 * (uint64_t)VALUE_BYTES;
    for (uint32_t i = 0; i < 100; i++) {
        next_key(r, &serial, slow, true, last);
        begin_put(&w, last, bytes_of(value, sizeof value));
    }
    rest(r, 500);
    expect(r, sim_kv_pending(w.kv) == 0 && !holds(r, slow, last),
           "the slow replica lacks an acknowledged put");
    for (uint32_t ms = 0; ms < 2 * GRACE_MS; ms += STEP_MS) {
        next_key(r, &serial, slow, false, other);
        write_key(r, &w, other);
        rest(r, STEP_MS);
        if (ms >= GRACE_MS)
            expect_true_reports(r, slow, last);
    }
    expect_all_healthy(r);
    sim_kv_destroy(w.kv);
}
SCENARIO(client_cannot_settle, NODES,
         "a busy client's puts take ten seconds to reach a replica, and health shows it");

static void expect_no_audit(struct run *r, uint32_t for_ms)
{
    for (uint32_t ms = 0; ms < for_ms; ms += STEP_MS) {
        rest(r, STEP_MS);
        expect(r, all_report_healthy(sim_of(r), NULL), "no node starts an audit");
    }
}

static void clients_start_no_audit(struct run *r)
{
    struct writer idle;
    start_quietly(r, &idle);
    for (uint32_t i = 0; i < 3; i++) {
        struct writer brief;
        connect_to_all(r, &brief);
        expect_no_audit(r, STEP_MS); /* The real shell also waits for the last replica before it closes. */
        sim_kv_destroy(brief.kv);
        write_key(r, &idle, "key");
        expect_no_audit(r, GRACE_MS);
    }
    sim_kv_destroy(idle.kv);
    expect_no_audit(r, GRACE_MS);
}
SCENARIO(clients_start_no_audit, NODES, "neither short-lived nor idle clients start audits");
