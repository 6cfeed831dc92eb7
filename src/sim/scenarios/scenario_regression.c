/* Scenarios of failures that the random runs hit once in thousands of seeds. A seed stops reproducing its failure when any
 * message changes, but a script does not. */
#include <stdio.h>

#include "server/node/internal.h"
#include "sim/run_internal.h"
#include "sim/scenarios/scenario_table.h"
#include "sim/scenarios/writer.h"
#include "sim/world/fault_state.h"
#include "sim/world/look.h"

#define CHANGE_MS 120000u
#define SECOND_US UINT64_C(1000000)

static void expect_exit(struct run *r, uint32_t node)
{
    expect(r, sim_run_until(r->sim, sim_has_exited, &node, 60 * SECOND_US), "the node exits");
}

static bool is_given_up(struct sim *s, void *member)
{
    const struct member *m = ring_value_find(&sim_ring(s)->value, *(const uint32_t *)member);
    return m && m->dead;
}

static bool keeps_hint(struct run *r, uint32_t node, uint32_t member)
{
    uint64_t bytes;
    return sim_store_hints(sim_store(r->sim, node), member, &bytes) > 0;
}

/* Crashes at[0], and leaves a hint for it on at[3]. A founder's member id is its node number. */
static void leave_hint(struct run *r, uint32_t at[PREFERENCE_MAX])
{
    places_of(r, "key", at);
    crash(r, at[0]);
    expect_dead(r, at[0], 30000);
    expect_put(r, "key", "value", false);
    rest(r, 1000);
    expect(r, keeps_hint(r, at[3], at[0]), "the fallback node has a hint");
}

static void given_up_with_hints(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    leave_hint(r, at);
    crash(r, at[3]);
    start(r, at[0]);
    join(r);
    expect(r, sim_run_until(r->sim, is_given_up, &at[3], 60 * SECOND_US), "the join goes on without it");
    start(r, at[3]);
    expect_exit(r, at[3]);
    run_verify_ring(r);
    rest(r, 10000);
    expect(r, !keeps_hint(r, at[3], at[0]), "the hint is delivered");
}

static void second_source_dies(struct run *r)
{
    load(r, 0);
    expect_put(r, "key", "before", true);
    uint32_t joiner = join(r);
    expect_phase(r, RING_PENDING, 30000);
    uint32_t excluded = displaced(r), dead = excluded % 5 + 1;
    crash(r, excluded);
    expect(r, sim_run_until(r->sim, is_given_up, &excluded, 60 * SECOND_US), "the join goes on without it");
    crash(r, dead);
    start(r, excluded);
    expect_exit(r, excluded); /* It learns of its exclusion, and kvd then restarts by itself. */
    start(r, excluded);
    expect_phase(r, RING_STABLE, 25000);
    crash(r, joiner);
    rest(r, 10000);
    expect_value(r, "key", "before", true);
    start(r, dead);
}

static void hints_for_expired_member(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    leave_hint(r, at);
    expect_aside(r, at[0], CHANGE_MS);
    expect(r, sim_run_until(r->sim, is_given_up, &at[0], 120 * SECOND_US), "the node may no longer return");
    rest(r, 10000);
    expect(r, !keeps_hint(r, at[3], at[0]), "the hint has gone to the new replicas");
}

static bool is_streaming(struct sim *s, void *node)
{
    const struct node *n = sim_node(s, *(const uint32_t *)node);
    return node_self(n) && node_ring(n)->value.phase == RING_PENDING;
}

static void undone_joiner_returns(struct run *r)
{
    uint32_t joiner = join(r);
    expect(r, sim_run_until(r->sim, is_streaming, &joiner, 30 * SECOND_US), "the node is a member");
    uint32_t member = sim_member(r->sim, joiner);
    crash(r, joiner);
    expect_members(r, r->founders, CHANGE_MS);
    start(r, joiner);
    expect_exit(r, joiner);
    expect_replaced(r, joiner, member, CHANGE_MS);
}

/* The liveness phase begins while the nodes are still stopping, and the join cannot end without them. */
static void stop_outlasts_faults(struct run *r)
{
    join(r);
    expect_phase(r, RING_PENDING, 30000);
    for (uint32_t node = 2; node <= r->founders; node++) {
        slow_disk(r, node, 200);
        sim_stop(r->sim, node);
    }
}

static void last_founder_wiped(struct run *r)
{
    for (uint32_t i = 0; i < 3; i++)
        join(r);
    expect_members(r, 5, CHANGE_MS);
    leave(r, 2);
    expect_members(r, 4, CHANGE_MS);
    expect_exit(r, 2);
    expect_put(r, "key", "value", true);
    wipe(r, 1);
    expect_replaced(r, 1, 1, CHANGE_MS);
    expect_value(r, "key", "value", true);
}

static void all_moved_before_return(struct run *r)
{
    uint32_t late = r->founders;
    for (uint32_t node = 1; node < late; node++) {
        stop(r, node);
        move(r, node);
        start(r, node);
        expect_alive(r, node, 20000);
        tell_clients(r, node);
    }
    rest(r, 2000);
    crash(r, late);
    expect_aside(r, late, CHANGE_MS);
    expect(r, sim_run_until(r->sim, is_given_up, &late, 120 * SECOND_US), "the node may no longer return");
    expect_replaced(r, late, late, 30000);
}

static void append(struct run *r, uint32_t client, const char *key)
{
    expect(r, sim_wait(r->sim, sim_append(r->sim, client, 1, key, ".", NULL))->status == KV_OK,
           "an append succeeds");
}

/* A restarted replica has forgotten its exact promises, so the rows of all earlier rounds are late. */
static void repair_meets_promise(struct run *r)
{
    uint32_t at[PREFERENCE_MAX], client = sim_client(r->sim), number = 0;
    const struct ring *ring = sim_ring(r->sim);
    char neighbour[16];
    do
        (void)snprintf(neighbour, sizeof neighbour, "key-%u", number++);
    while (ring_partition(ring, key_token(bytes_str(neighbour))) !=
           ring_partition(ring, key_token(bytes_str("list"))));
    places_of(r, "list", at);
    uint32_t restarted = at[seed_of(r) % REPLICAS_DEFAULT], other = at[(seed_of(r) + 1) % REPLICAS_DEFAULT];
    rest(r, 3000);
    expect_put(r, neighbour, "value", true);
    append(r, client, "list");
    rest(r, 1000);
    crash(r, restarted);
    start(r, restarted);
    rest(r, 20000);
    append(r, client, "other");
    damage(r, restarted, "list");
    damage(r, restarted, neighbour);
    expect(r, sim_wait(r->sim, sim_repair(r->sim, client, other))->status == KV_OK, "a repair begins");
    expect_rows(r, neighbour, 3, 1500);
    expect_rows(r, "list", 3, 1500);
}

/* A strict put reads and writes under one id, and a slow replica answers both late, possibly under another ring. */
static void slow_replica_in_change(struct run *r)
{
    load(r, 0);
    slow_disk(r, 2, 200);
    join(r);
    expect_members(r, r->founders + 1, CHANGE_MS);
}

/* Two replicas that lack the put form a majority of the old ring. The guarantees exclude the answers of a rolled-back node. */
static void rollback_to_old_ring(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    places_of(r, "key", at);
    struct sim_store *backup = sim_store_copy(sim_store(r->sim, at[1]));
    expect_put(r, "key", "old", true);
    split(r, 1u << at[0]);
    expect_aside(r, at[0], CHANGE_MS);
    rest(r, 2000);
    split(r, 1u << at[1]);
    crash(r, at[1]);
    sim_put_back(r->sim, at[1], backup);
    start(r, at[1]);
    rest(r, 10000);
    expect_put(r, "key", "value", true);
    heal(r);
    expect_replaced(r, at[1], at[1], CHANGE_MS);
    expect_value(r, "key", "value", true);
}

/* A node that wakes up asks its peers for the time. Their answers wait in its sockets during the second pause. */
static void paused_twice(struct run *r)
{
    rest(r, 3000);
    hold(r, 1);
    rest(r, 3000);
    resume(r, 1);
    sim_run(r->sim, 100);
    hold(r, 1);
    rest(r, 3000);
    resume(r, 1);
    sim_run(r->sim, 100);
    expect(r, lead_of(r, 1) < 1000, "the node does not conclude that its clock is ahead");
}

static bool has_finished_repair(struct sim *s, void *node)
{
    return entropy_counters(sim_node(s, *(const uint32_t *)node)->entropy).repair_left == 0;
}

/* The scenario holds the partition as garbage collection does, but for several attempts of the repair. */
static void repair_is_postponed(struct run *r)
{
    uint32_t holder = 1, partition = ring_partition(sim_ring(r->sim), key_token(bytes_str("key")));
    struct entropy *entropy = sim_node(r->sim, holder)->entropy;
    expect_put(r, "key", "value", true);
    rest(r, 10000);
    entropy_hold(entropy, partition);
    damage(r, 2, "key");
    damage(r, 3, "key");
    expect(r, sim_wait(r->sim, sim_repair(r->sim, sim_client(r->sim), holder))->status == KV_OK,
           "a repair begins");
    expect(r, !sim_run_until(r->sim, has_finished_repair, &holder, 5 * ENTROPY_AGAIN_US),
           "the repair does not end while it cannot compare the partition");
    entropy_release(entropy, partition);
    expect(r, sim_run_until(r->sim, has_finished_repair, &holder, 5 * ENTROPY_AGAIN_US), "the repair ends");
    expect_rows(r, "key", 3, 1);
}

/* The strict read, which at[4] coordinates, reaches only the first replica. */
static bool confines_read(uint32_t from, uint32_t to, const struct message *m, void *places)
{
    const uint32_t *at = places;
    return from == at[4] && to != at[0] && (m->type == MSG_READ || m->type == MSG_WRITE);
}

/* The three replicas find the put in order, reject it, and cannot store it, so the put needs a confirmation. The first replica has
 * shown the put to a read, so the confirmation may apply it anew only if both other replicas withdraw it. */
static void withdrawal_comes_late(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    struct writer w = {.kv = sim_kv_create(r->sim)}, rival = {.kv = sim_kv_create(r->sim)};
    rest(r, 5000);
    places_of(r, "k", at);
    writer_connect(r, &w, at[3]);
    writer_connect(r, &rival, at[1]);
    sim_filter(r->sim, confines_read, at);
    slow_link(r, at[3], at[1], 100);
    fill_disk(r, at[2], true);
    writer_begin_put(&w, at[3], "k", "1");
    rest(r, 10);
    fill_disk(r, at[2], false);
    struct sim_options hasty = {.strict = true, .timeout_ms = 20};
    expect(r, sim_wait(r->sim, sim_get(r->sim, sim_client(r->sim), at[4], "k", &hasty))->status != KV_OK,
           "a strict read reaches only the replica that has the put");
    writer_begin_put(&rival, at[1], "k", "2");
    expect(r, writer_await(r, &rival) == KV_OK && !rival.unordered && w.busy,
           "a newer put overtakes the put");
    slow_link(r, at[3], at[1], 0);
    for (uint32_t node = 1; node <= r->founders; node++)
        slow_link(r, at[2], node, 100);
    expect(r, writer_await(r, &w) == KV_OK && !w.unordered, "the overtaken put is ordered");
    sim_filter(r->sim, NULL, NULL);
    heal(r);
    expect(r, is_read_as(r, at[1], KV_STRICT, "k", "1"),
           "its confirmation has applied it after the newer put");
    sim_kv_destroy(rival.kv);
    sim_kv_destroy(w.kv);
}

static bool first_node_sees_alive(struct sim *s, void *member)
{
    return sim_look_sees(sim_node(s, 1), *(const uint32_t *)member) == MEMBER_ALIVE;
}

static bool first_node_counts_two(struct sim *s, void *unused)
{
    (void)unused;
    return sim_look_least_copies(sim_node(s, 1)) >= 2;
}

/* Datagrams pass again before connections do, so gossip announces a member that cannot report its write yet. */
static void member_returns_unheard(struct run *r)
{
    uint32_t returning = 3;
    rest(r, 15000);
    split(r, 1u | 1u << returning);
    rest(r, 3 * BROKEN_MS);
    struct sim_call *call =
        sim_put(r->sim, sim_client(r->sim), returning, "key", "value", &(struct sim_options){.w = 1});
    expect(r, sim_wait(r->sim, call)->status == KV_OK, "the isolated member takes a write alone");
    rest(r, 6000);
    expect(r, sim_look_least_copies(sim_node(r->sim, 1)) == 2, "health counts the two other replicas");
    heal(r);
    for (uint32_t node = 1; node < returning; node++)
        link_of(r, node, returning)->clogged = link_of(r, returning, node)->clogged = true;
    expect(r, sim_run_until(r->sim, first_node_sees_alive, &returning, 60 * SECOND_US),
           "gossip announces the member's return");
    expect(r, !sim_run_until(r->sim, first_node_counts_two, NULL, 5 * SECOND_US),
           "health never counts two replicas while only one has the write");
    expect_rows(r, "key", 1, 1);
}

/* Two of each key's three replicas are lost, so the retirement of their data centre reads every member, even one without replicas. */
static void salvage_source_dies(struct run *r)
{
    uint32_t bystander = r->founders + 3;
    for (uint32_t node = r->founders + 1; node <= bystander; node++) {
        (void)snprintf(sim_setup(r->sim, node)->datacenter, NAME_MAX_BYTES + 1,
                       node < bystander ? "us" : "ap");
        (void)join(r);
        expect_members(r, node, CHANGE_MS);
    }
    struct ring_change factors = {.kind = RING_REPLICATION};
    KV_ASSERT(replication_set(&factors.replication, DATACENTER_DEFAULT, 1) &&
              replication_set(&factors.replication, "us", 2) &&
              operator_ask_for(faults_operator(r->faults), &factors));
    expect_phase(r, RING_PENDING, CHANGE_MS);
    run_verify_ring(r);
    for (uint32_t node = r->founders + 1; node < bystander; node++) {
        crash(r, node);
        r->faults->lost[node] = true;
    }
    rest(r, 15000);
    KV_ASSERT(operator_ask_for(faults_operator(r->faults),
                               &(struct ring_change){.kind = RING_RETIRE, .datacenter = "us", .dead = true}));
    expect_phase(r, RING_PENDING, CHANGE_MS);
    crash(r, bystander);
    expect_phase(r, RING_STABLE, CHANGE_MS);
    uint64_t epoch = sim_ring(r->sim)->value.epoch;
    rest(r, 20000);
    expect(r, sim_ring(r->sim)->value.epoch == epoch && sim_ring(r->sim)->value.queue_count == 1,
           "the retirement is undone, and waits in the queue");
    start(r, bystander);
    expect_members(r, r->founders + 1, CHANGE_MS);
}

/* The join stays undecided, until the other nodes' clocks have passed the last time that the joining node has reported. */
static bool delays_decision(uint32_t from, uint32_t to, const struct message *m, void *was_accepted)
{
    *(bool *)was_accepted |= m->type == MSG_ACCEPTED;
    return m->type == MSG_ACCEPTED && from != to;
}

/* Sets `*node` to a node that has written the ring of four members, and adopts it in a later tick. */
static bool awaits_adoption(struct sim *s, void *node)
{
    for (uint32_t i = 1; i <= 2; i++) {
        *(uint32_t *)node = i;
        if (sim_node(s, i)->adopt.written && sim_node(s, i)->adopt.next->value.member_count == 4)
            return true;
    }
    return false;
}

/* Two nodes are a majority of the old ring, but not of the new one. The scenario sets the timer of expiry, because it has to fire
 * in the very tick that adopts the ring. */
static void ring_grows_before_drop(struct run *r)
{
    uint32_t adopter;
    bool was_accepted = false;
    expect(r, put_for(r, "key", "value", 2000) == KV_OK, "a put with a TTL succeeds");
    crash(r, 3);
    for (uint32_t node = 1; node <= 2; node++)
        sim_node(r->sim, node)->expiry.due_us = UINT64_MAX;
    rest(r, 10000);
    sim_filter(r->sim, delays_decision, &was_accepted);
    uint32_t joiner = join(r);
    expect(r, sim_run_until(r->sim, sim_is_true, &was_accepted, 30 * SECOND_US), "the join is proposed");
    crash(r, joiner);
    rest(r, 4000);
    sim_filter(r->sim, NULL, NULL);
    expect(r, sim_run_until(r->sim, awaits_adoption, &adopter, 30 * SECOND_US), "the join is decided");
    struct node *n = sim_node(r->sim, adopter);
    n->expiry.due_us = adopt_deadline_us(n);
    rest(r, 1000);
    expect(r, sim_look_unevicted(n) == 4 && n->expiry.dropped == 0, "two of four members drop no payload");
    sim_node(r->sim, 3 - adopter)->expiry.due_us = 0;
    start(r, 3);
    start(r, joiner);
    rest(r, 10000);
    expect(r, n->expiry.dropped == 1, "the payload is dropped when a majority is back");
}

SCENARIO(given_up_with_hints, 5, "a node with hints restarts while a ring change has given it up");
SCENARIO(second_source_dies, 5, "a join has excluded one old replica, and is undone when a second one dies");
SCENARIO(hints_for_expired_member, 5, "hints wait for an evicted node that may no longer return");
SCENARIO(undone_joiner_returns, 3, "a node whose join was undone is refused, and joins with an empty store");
SCENARIO(stop_outlasts_faults, 3,
         "a ring change waits for nodes that are still stopping when the faults end");
SCENARIO(last_founder_wiped, 2, "a founder loses its disk after all other founders have left");
SCENARIO(all_moved_before_return, 4, "a node returns too late, and no member has its original address");
SCENARIO(repair_meets_promise, 3, "a Paxos promise does not delay the repair of a row");
SCENARIO(slow_replica_in_change, 3, "a replica answers reads and writes late while the ring changes");
SCENARIO(rollback_to_old_ring, 5,
         "a partitioned node is rolled back to the ring that an evicted node still has");
SCENARIO(paused_twice, 3, "a node is paused between asking its peers for the time and reading their answers");
SCENARIO(repair_is_postponed, 3, "an operator's repair finds a partition busy again and again");
SCENARIO(withdrawal_comes_late, 5, "the confirmation of an overtaken put needs the slowest replica");
SCENARIO(member_returns_unheard, 3, "a member with the only copy of a write is back, but not yet connected");
SCENARIO(salvage_source_dies, 5, "a member without replicas dies while a dead data centre is retired");
SCENARIO(ring_grows_before_drop, 3, "a node adopts a larger ring just when it would drop expired payloads");
