/* Scenarios of Paxos rounds and transactions between nodes that are far apart. */
#include <stdio.h>

#include "base/number.h"
#include "sim/run_internal.h"
#include "sim/scenarios/scenario_table.h"
#include "sim/scenarios/writer.h"
#include "sim/world/look.h"

#define ONE_WAY_MS    50u
#define ROUND_TRIP_US (2 * ONE_WAY_MS * UINT64_C(1000))
#define CHANGE_MS     120000u

static void spread_out(struct run *r)
{
    for (uint32_t from = 1; from <= r->nodes; from++)
        for (uint32_t to = 1; to <= r->nodes; to++)
            if (from != to)
                slow_link(r, from, to, ONE_WAY_MS);
    rest(r, 10000); /* The nodes measure their round trips. */
}

static int increment(struct run *r, struct writer *w, uint32_t node, const char *key)
{
    static const struct kv_update ADD = {.what = KV_ADD, .number = 1};
    writer_submit(w, node, 0,
                  (struct client_order){.op = CLIENT_UPDATE, .key = bytes_str(key), .update = &ADD});
    return writer_await(r, w);
}

/* What the network shows of the rounds of one proposer. */
struct round_log {
    struct sim *sim;
    uint32_t proposer, refusals;
    uint64_t sent_us, longest_silence_us;
};

static bool log_round(uint32_t from, uint32_t to, const struct message *m, void *round_log)
{
    struct round_log *log = round_log;
    uint64_t now_us = sim_now_us(log->sim);
    log->refusals += to == log->proposer && m->type == MSG_READ_REPLY && m->read_reply.status == KV_E_AGAIN;
    if (from == log->proposer && sim_round_key(m).len) {
        log->longest_silence_us = max_u64(log->longest_silence_us, now_us - log->sent_us);
        log->sent_us = now_us;
    }
    return false;
}

/* The node n1 decides the rings, so the other replicas adopt each ring later. They then raise their floors above the ballot that
 * n1 has sent meanwhile. */
static void new_ring_spoils_round(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    char key[] = "a";
    while (places_of(r, key, at) && at[0] != 1)
        key[0]++;
    struct writer w = {.kv = sim_kv_create(r->sim)};
    spread_out(r);
    writer_connect(r, &w, 1);
    struct round_log log = {.sim = r->sim, .proposer = 1, .sent_us = sim_now_us(r->sim)};
    sim_filter(r->sim, log_round, &log);
    for (uint32_t factor = 4; factor <= 5; factor++) {
        set_factor(r, DATACENTER_DEFAULT, factor);
        for (uint32_t i = 0; i < 50; i++)
            expect(r, increment(r, &w, 1, key) == KV_OK, "an increment succeeds");
    }
    sim_filter(r->sim, NULL, NULL);
    say(r, "the proposer was silent for up to %llu us", (unsigned long long)log.longest_silence_us);
    expect(r, log.refusals > 0, "replicas have refused a prepare");
    expect(r, log.longest_silence_us < 2 * ROUND_TRIP_US, "the proposer has never waited for a rival");
    sim_kv_destroy(w.kv);
}
SCENARIO(new_ring_spoils_round, 5,
         "distant replicas refuse a prepare because of a new ring, and the proposer retries at once");

/* The last founder learns no further ring, and the other nodes decide none after the switch. */
static bool freezes_rings(uint32_t from, uint32_t to, const struct message *m, void *run)
{
    const struct run *r = run;
    bool decides = m->type >= MSG_PREPARE && m->type <= MSG_PREEMPTED;
    (void)from;
    return to == r->founders ? decides || m->type == MSG_RING
                             : decides && sim_ring(r->sim)->value.phase == RING_SWITCH;
}

static bool is_pending_at(struct sim *s, void *node)
{
    return node_ring(sim_node(s, *(const uint32_t *)node))->value.phase == RING_PENDING;
}

/* Finds a key whose first replica the pending change replaces, and of which `bystander` is no replica. Returns that first slot. */
static struct ring_slot find_moving_key(struct run *r, uint32_t bystander, char key[16])
{
    const struct ring *ring = sim_ring(r->sim);
    for (uint32_t number = 0; number < 1000; number++) {
        struct ring_slot slots[REPLICAS_MAX];
        (void)snprintf(key, 16, "key-%u", number);
        uint32_t count = ring_slots(ring, ring_partition(ring, key_token(bytes_str(key))), slots);
        bool fits = slots[0].from != slots[0].to;
        for (uint32_t i = 0; i < count; i++)
            fits = fits && slots[i].from != bystander && slots[i].to != bystander;
        if (fits)
            return slots[0];
    }
    expect(r, false, "the change replaces the first replica of some key");
    return (struct ring_slot){.from = 1, .to = 1};
}

static bool has_proposed(struct run *r, uint32_t node)
{
    return sim_node(r->sim, node) && sim_look_rounds(sim_node(r->sim, node)) > 0;
}

/* If the former proposer ran the round itself, it could lose every attempt to its successor. A founder's member id is its node
 * number. */
static void old_ring_routes_request(struct run *r)
{
    uint32_t lagging = r->founders;
    char key[16];
    struct writer w = {.kv = sim_kv_create(r->sim)};
    spread_out(r);
    writer_connect(r, &w, lagging);
    leave(r, 2);
    expect(r, sim_run_until(r->sim, is_pending_at, &lagging, CHANGE_MS * UINT64_C(1000)),
           "the change begins");
    struct ring_slot first = find_moving_key(r, lagging, key);
    uint32_t former = sim_process_of(r->sim, first.from), successor = sim_process_of(r->sim, first.to);
    sim_filter(r->sim, freezes_rings, r);
    expect_phase(r, RING_SWITCH, CHANGE_MS);
    rest(r, 500);
    expect(r, epoch_of(r, lagging) < epoch_of(r, former), "the coordinator has an older ring");
    expect(r, increment(r, &w, lagging, key) == KV_OK, "an increment succeeds");
    expect(r, !has_proposed(r, former) && has_proposed(r, successor),
           "only the new first replica has proposed the increment");
    sim_filter(r->sim, NULL, NULL);
    sim_kv_destroy(w.kv);
}
SCENARIO(old_ring_routes_request, 5,
         "a coordinator with an older ring forwards a conditional write to the key's former proposer");

#define NARROW_KEYS 200u

/* With tiny tables, a transaction works on two keys at a time, so its two passes take 200 round trips. */
static void distant_narrow_txn(struct run *r)
{
    char names[NARROW_KEYS][8];
    struct kv_key keys[NARROW_KEYS];
    for (uint32_t i = 0; i < NARROW_KEYS; i++) {
        keys[i] = (struct kv_key){names[i], (size_t)snprintf(names[i], sizeof *names, "t%03u", i)};
        expect_put(r, names[i], "value", false);
    }
    for (uint32_t node = 1; node <= r->founders; node++) {
        slow_link(r, 0, node, ONE_WAY_MS);
        slow_link(r, node, 0, ONE_WAY_MS);
    }
    struct writer w = {.kv = sim_kv_create(r->sim)};
    writer_connect(r, &w, 1);
    uint64_t began_us = sim_now_us(r->sim);
    writer_begin_txn(&w, &(struct kv_txn){.reads = keys, .read_count = NARROW_KEYS}, NULL);
    expect(r, writer_await(r, &w) == KV_OK, "the transaction ends within its default timeout");
    expect(r, sim_now_us(r->sim) - began_us >= NARROW_KEYS * ROUND_TRIP_US, "its window was narrow");
    sim_kv_destroy(w.kv);
}
SCENARIO(distant_narrow_txn, 3, "a distant transaction with a narrow window has time for all its steps");
