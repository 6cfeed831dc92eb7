/* The checks of "quorum". In a simulated cluster, the student's code coordinates the strict requests. */
#include "course/quorum/checks.h"

#include <stdio.h>

#include "course/harness/check.h"
#include "kv_error.h"
#include "model/limits.h"
#include "sim/run_internal.h"

#define NODES        5u
#define KEY          "key"
#define ROUNDS       12u
#define BUDGET_READS 100u
#define QUORUM_MS    100u

/* The nodes that store KEY. */
struct replicas {
    uint32_t a, b, c;
};

static struct replicas replicas_of_key(struct run *r)
{
    uint32_t places[PREFERENCE_MAX];
    places_of(r, KEY, places);
    say(r, "the replicas of the key are n%u, n%u and n%u", places[0], places[1], places[2]);
    return (struct replicas){places[0], places[1], places[2]};
}

/* A scenario's own hint would mislead if even this write fails. */
static void first_write(struct run *r, const char *value)
{
    bool written = put(r, KEY, value, true) == KV_OK;
    if (!written)
        check_hint("A client's write first reads the newest version, to choose a higher timestamp. It "
                   "therefore needs both coordinate_read() and coordinate_write().");
    expect(r, written, "a write succeeds while all replicas are up");
}

/* Expects a value that a client has already written or read. To fail is safe, but to return another value is not. */
static void expect_no_older_value(struct run *r, const char *value)
{
    bool had_failed = run_failed(r);
    expect_value(r, KEY, value, true);
    if (!had_failed && run_failed(r) && r->answer.status == KV_OK)
        check_unsafe("linearizability");
}

static void play_write_then_read(struct run *r)
{
    first_write(r, "one");
    expect_absent(r, "unwritten");
    expect_put(r, KEY, "two", true);
    expect_value(r, KEY, "two", true);
    expect(r, del(r, KEY, true) == KV_OK, "a delete succeeds");
    expect_absent(r, KEY);
}

static void play_slow_replica(struct run *r)
{
    struct replicas nodes = replicas_of_key(r);
    first_write(r, "one");
    clients_reach(r, 1u << nodes.a);
    hold(r, nodes.b);
    rest(r, 100);
    uint64_t began_us = sim_now_us(sim_of(r));
    expect_put(r, KEY, "two", true);
    expect_value(r, KEY, "two", true);
    /* A request that waits for the paused replica succeeds too, once the coordinator has given up on that replica. */
    expect_elapsed(r, "a write and a read", began_us, 0, QUORUM_MS);
    resume(r, nodes.b);
}

/* Makes the node the only coordinator that clients can reach, and pauses one replica. */
static void choose_quorum(struct run *r, uint32_t coordinator, uint32_t paused)
{
    clients_reach(r, 1u << coordinator);
    hold(r, paused);
}

/* A write that reaches only one replica: the other two refuse it, and no node can keep a hint. */
static void write_to_one_replica(struct run *r, uint32_t replica, const char *value)
{
    for (uint32_t node = 1; node <= NODES; node++)
        if (node != replica)
            fill_disk(r, node, true);
    /* The short timeout keeps the client's retries from filling the diagram. */
    struct workload_ask write = {
        .kind = HISTORY_PUT, .key = KEY, .value = value, .strict = true, .timeout_ms = 15};
    workload_ask(r->workload, &write, &r->answer);
    rest(r, 100);
    expect(r, r->answer.status != KV_OK, "a write fails if only one replica can store it");
    for (uint32_t node = 1; node <= NODES; node++)
        if (node != replica)
            fill_disk(r, node, false);
}

static void play_quorum_lost(struct run *r)
{
    struct replicas nodes = replicas_of_key(r);
    first_write(r, "one");
    write_to_one_replica(r, nodes.a, "lost"); /* Without replies, a write would already fail at its read. */
    hold(r, nodes.b);
    hold(r, nodes.c);
    expect(r, put(r, KEY, "two", true) != KV_OK, "a write fails while only one of three replicas replies");
    expect(r, get(r, KEY, true, NULL) != KV_OK, "a read fails while only one of three replicas replies");
    resume(r, nodes.b);
    resume(r, nodes.c);
    expect_put(r, KEY, "three", true); /* A final read of "lost" would need the read repair of milestone 3. */
}

static void play_new_then_old(struct run *r)
{
    struct replicas nodes = replicas_of_key(r);
    first_write(r, "old");
    rest(r, 100);
    write_to_one_replica(r, nodes.a, "new");
    choose_quorum(r, nodes.b, nodes.c);
    expect_value(r, KEY, "new", true);
    resume(r, nodes.c);
    choose_quorum(r, nodes.b, nodes.a);
    expect_no_older_value(r, "new");
    resume(r, nodes.a);

    /* This time the stale replica refuses the repair, so only a read that does not wait for the repair succeeds. */
    rest(r, 100);
    write_to_one_replica(r, nodes.a, "newer");
    fill_disk(r, nodes.b, true);
    choose_quorum(r, nodes.b, nodes.c);
    (void)get(r, KEY, true, NULL);
    resume(r, nodes.c);
    fill_disk(r, nodes.b, false);
    choose_quorum(r, nodes.b, nodes.a);
    (void)get(r, KEY, true, NULL);
    resume(r, nodes.a);
}

/* Each replica is stale in turn, so that no position in the student's table is always the right one. */
static void play_stale_replica(struct run *r)
{
    struct replicas nodes = replicas_of_key(r);
    const uint32_t turns[] = {nodes.a, nodes.b, nodes.c};
    first_write(r, "old");
    for (uint32_t round = 0; round < 6; round++) {
        uint32_t stale = turns[round % 3], paused = turns[(round + 1 + round / 3) % 3];
        char value[16];
        snprintf(value, sizeof value, "new%u", round + 1);
        rest(r, 100);
        fill_disk(r, stale, true);
        expect_put(r, KEY, value, true);
        rest(r, 100);
        fill_disk(r, stale, false);
        choose_quorum(r, stale, paused);
        expect_no_older_value(r, value);
        resume(r, paused);
    }
}

static const struct scenario write_then_read = {"write_then_read", "a client writes, reads and deletes a key",
                                                NODES, play_write_then_read};
static const struct scenario slow_replica = {"slow_replica", "one of three replicas does not reply", NODES,
                                             play_slow_replica};
static const struct scenario quorum_lost = {"quorum_lost", "two of three replicas fail", NODES,
                                            play_quorum_lost};
static const struct scenario stale_replica = {
    "stale_replica", "a read quorum includes a replica that missed a write", NODES, play_stale_replica};
static const struct scenario new_then_old = {
    "new_then_old", "a write reaches one replica, and then two reads use different quorums", NODES,
    play_new_then_old};

/* Random faults rarely leave a write on one replica for long, so this scenario does so in every round. It expects no
 * particular values: the simulator checks that the history is linearizable. */
static void play_random_quorums(struct run *r)
{
    struct prng *prng = sim_prng(sim_of(r));
    uint32_t nodes[PREFERENCE_MAX];
    places_of(r, KEY, nodes);
    for (uint32_t round = 1; round <= ROUNDS; round++) {
        char value[16];
        snprintf(value, sizeof value, "v%u", round);
        prng_shuffle_u32(prng, nodes, 3);
        clients_reach(r, 1u << nodes[0]);
        if (prng_below(prng, 3) == 0)
            (void)put(r, KEY, value, true);
        else
            write_to_one_replica(r, nodes[1], value);
        for (uint32_t read = 0; read < 2; read++) {
            prng_shuffle_u32(prng, nodes, 3);
            choose_quorum(r, nodes[0], nodes[1]);
            (void)get(r, KEY, true, NULL);
            resume(r, nodes[1]);
        }
    }
}

static const struct scenario random_quorums = {
    "random_quorums", "writes fail halfway, and reads use random quorums", NODES, play_random_quorums};

static void crashes_and_partitions(void)
{
    uint32_t faults = FAULT_BIT(CRASH) | FAULT_BIT(PARTITION) | FAULT_BIT(PARTIAL) | FAULT_BIT(ONE_WAY) |
                      FAULT_BIT(DELAY) | FAULT_BIT(PAUSE) | FAULT_BIT(SLOW_DISK) | FAULT_BIT(FULL_DISK);
    check_simulate((struct run_config){.nodes = NODES, .classes = faults, .ops = 600});
}

static uint64_t replica_messages(void)
{
    return check_messages(MSG_READ) + check_messages(MSG_WRITE);
}

static uint64_t messages_of_reads;

static void play_many_reads(struct run *r)
{
    first_write(r, "one");
    rest(r, 100);
    uint64_t before = replica_messages();
    for (uint32_t i = 0; i < BUDGET_READS; i++)
        expect_value(r, KEY, "one", true);
    messages_of_reads = replica_messages() - before;
}

static void reads_without_repair(void)
{
    static const struct scenario many_reads = {
        "many_reads", "a client reads a key on which all replicas agree", NODES, play_many_reads};
    check_simulate((struct run_config){.scenario = &many_reads});
    check_budget("READ and WRITE messages for 100 reads", messages_of_reads, BUDGET_READS * 33 / 10);
}

/* The unit cases choose their hints according to the failure. */
const struct check assignment_checks[] = {
    {STAGE_UNIT, "write_waits_for_quorum", .run = write_waits_for_quorum},
    {STAGE_UNIT, "write_goes_to_all", .run = write_goes_to_all},
    {STAGE_UNIT, "write_succeeds_at_quorum", .run = write_succeeds_at_quorum, .milestone = 1},
    {STAGE_UNIT, "write_counts_a_burst", .run = write_counts_a_burst},
    {STAGE_UNIT, "write_survives_a_failure", .run = write_survives_a_failure},
    {STAGE_UNIT, "write_fails_early", .run = write_fails_early},
    {STAGE_UNIT, "versions_are_ordered",
     "The timestamp decides, and then the higher writer id. In C, a difference of two fields does not "
     "fit in an int.",
     .run = versions_are_ordered, .milestone = 2},
    {STAGE_UNIT, "read_waits_for_quorum", .run = read_waits_for_quorum},
    {STAGE_UNIT, "read_counts_a_burst", .run = read_counts_a_burst},
    {STAGE_UNIT, "read_returns_newest", .run = read_returns_newest, .milestone = 2},
    {STAGE_UNIT, "read_of_unwritten_key", .run = read_of_unwritten_key},
    {STAGE_UNIT, "read_fails_early", .run = read_fails_early},
    {STAGE_UNIT, "repair_is_sent", .run = repair_is_sent, .milestone = 3},
    {STAGE_UNIT, "repair_is_awaited", .run = repair_is_awaited},
    {STAGE_UNIT, "repair_survives_a_failure", .run = repair_survives_a_failure},
    {STAGE_UNIT, "repair_keeps_reading", .run = repair_keeps_reading},
    {STAGE_UNIT, "repair_follows_newest", .run = repair_follows_newest},
    {STAGE_UNIT, "repair_reaches_majority", .run = repair_reaches_majority},

    {STAGE_SCENARIOS, "write_then_read",
     "A read returns the newest version among R replies, even if that version is (0, 0).",
     .scenario = &write_then_read},
    {STAGE_SCENARIOS, "slow_replica", "A quorum is enough. Do not wait for every replica.",
     .scenario = &slow_replica},
    {STAGE_SCENARIOS, "quorum_lost", "Without a quorum, a request must not succeed.",
     .scenario = &quorum_lost},
    {STAGE_SCENARIOS, "stale_replica",
     "The first reply may be stale. Wait for R replies, and take the newest version.",
     .scenario = &stale_replica},
    {STAGE_SCENARIOS, "new_then_old",
     "After one read has returned a version, no later read may return an older one. A read must therefore "
     "repair the stale replicas, and wait for their acknowledgements.",
     .scenario = &new_then_old},

    {STAGE_SEEDS, "random_requests", .run = random_requests, .seeds = 5},
    {STAGE_SEEDS, "random_quorums",
     "A read may return a version only after a majority of the replicas stores it.",
     .scenario = &random_quorums, .seeds = 10},
    {STAGE_SEEDS, "crashes_and_partitions",
     "Every version that a client has seen must be on a majority of the replicas. In the diagram, find the "
     "answer that came before that was so.",
     .run = crashes_and_partitions, .seeds = 25},

    {STAGE_BUDGET, "reads_without_repair",
     "A read needs no WRITE if a majority already has the newest version.", .run = reads_without_repair},
    {0},
};
