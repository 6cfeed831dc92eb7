/* The scenarios of the six stages. Every check of a stage needs what that stage adds, so the solution of the previous stage
 * earns nothing there. */
#include "course/dynamo/rules.h"
#include "course/harness/check.h"

#define KEYS       24u  /* enough to meet most sets of replicas */
#define SHARE_KEYS 120u /* enough to measure a share */
#define FEW_KEYS   8u   /* for steps that send many requests for each key */
#define EPISODES   4u   /* of a random run */

static uint32_t below(struct prng *dice, uint32_t bound)
{
    return (uint32_t)prng_below(dice, bound);
}

/* Draws `count` different nodes that are not in `except`. */
static uint32_t draw_nodes(const struct script *s, struct prng *dice, uint32_t count, uint32_t except)
{
    uint32_t drawn = 0;
    while ((uint32_t)__builtin_popcount(drawn) < count)
        drawn |= NODE(1 + below(dice, s->nodes)) & ~except;
    return drawn;
}

static void request_at(struct script *s, uint32_t verb, uint32_t nodes, uint32_t key, uint32_t keys)
{
    STEP(s, verb, nodes, .key = key, .amount = keys, .salt = (uint32_t)s->seed + s->count);
}

static void request(struct script *s, uint32_t verb)
{
    request_at(s, verb, ALL, 0, KEYS);
}

static void write_and_read(struct script *s)
{
    request(s, PUTS);
    request(s, GETS);
}

static void settle_and(struct script *s, uint32_t verb)
{
    STEP(s, SETTLE, ALL);
    request(s, verb);
}

static void overlap_and_read(struct script *s)
{
    request_at(s, OVERLAP, ALL, 0, FEW_KEYS);
    request_at(s, GETS, ALL, 0, FEW_KEYS);
}

/* Adds a node to a cluster that has not grown yet, and returns that node. */
static uint32_t add_node(struct script *s)
{
    STEP(s, JOIN, ALL);
    return NODE(s->nodes + 1);
}

/* ---- Stages 1 to 3 make the same promises about crashes, each for its own class. */

static void serves(struct script *s, struct prng *dice)
{
    for (uint32_t key = 0; key < 4; key++)
        for (uint32_t i = 0; i < 5; i++)
            request_at(s, i % 2 ? PUTS : GETS, ALL, key, 1);
    for (uint32_t rounds = 2 + below(dice, 2); rounds; rounds--) {
        write_and_read(s);
        overlap_and_read(s);
    }
}

static void all_restart(struct script *s, struct prng *dice)
{
    for (int round = 0; round < 3; round++) {
        request_at(s, PUTS, ALL, below(dice, KEYS / 2), KEYS / 2);
        overlap_and_read(s);
        STEP(s, CRASH, ALL);
        settle_and(s, GETS);
    }
}

static void power_cut(struct script *s, struct prng *dice)
{
    static const enum doom dooms[] = {DOOM_NONE, DOOM_LATE_SYNC, DOOM_SECOND_SYNC};
    request(s, PUTS);
    for (size_t round = 0; round < sizeof dooms / sizeof *dooms; round++) {
        if (dooms[round] != DOOM_NONE)
            STEP(s, DOOM, ALL, .amount = dooms[round]);
        request_at(s, POWER_CUT, ALL, below(dice, KEYS), 1);
        settle_and(s, GETS);
    }
}

/* The restart at the beginning shows that the keys are not merely in the hub's memory. */
static void each_dies(struct script *s, struct prng *dice)
{
    (void)dice;
    request_at(s, PUTS, ALL, 0, SHARE_KEYS);
    STEP(s, CRASH, ALL);
    for (uint32_t id = s->stage == HUB ? 2 : 1; id <= s->nodes; id++) {
        STEP(s, SETTLE, ALL);
        STEP(s, CRASH, NODE(id));
        request_at(s, EXPECT_SHARE, ALL, 0, SHARE_KEYS);
        request(s, PUTS);
    }
    settle_and(s, GETS);
}

static void nodes_join(struct script *s, struct prng *dice)
{
    s->nodes = 3 + below(dice, 2);
    for (int round = 0; round < 2; round++) {
        request_at(s, PUTS, ALL, 0, 2 * KEYS);
        STEP(s, JOIN, ALL);
        request_at(s, GETS, ALL, 0, 2 * KEYS);
    }
    STEP(s, CRASH, ALL);
    settle_and(s, GETS);
}

/* ---- Stage 4: replicas, versions and quorums */

/* The versions of one key pass 10, without a fault that a hint could blame. */
static void many_puts(struct script *s, struct prng *dice)
{
    uint32_t key = below(dice, KEYS);
    for (int round = 0; round < 12; round++) {
        request_at(s, PUTS, ALL, key, 1);
        request_at(s, GETS, ALL, key, 1);
    }
    overlap_and_read(s);
}

static void any_node_dies(struct script *s, struct prng *dice)
{
    uint32_t first = draw_nodes(s, dice, 1, 0);
    request(s, PUTS);
    for (int round = 0; round < 2; round++) {
        STEP(s, SETTLE, ALL);
        STEP(s, CRASH, round ? draw_nodes(s, dice, 1, first) : first);
        request(s, GETS);
        write_and_read(s);
        overlap_and_read(s);
    }
}

/* The node that returns takes requests before anything can have repaired it. */
static void stale_replica(struct script *s, struct prng *dice)
{
    uint32_t victim = draw_nodes(s, dice, 1, 0);
    request(s, PUTS);
    STEP(s, CRASH, victim);
    for (int round = 0; round < 3; round++)
        request(s, PUTS);
    STEP(s, RESTART, victim);
    request_at(s, s->variation % 2 ? PUTS : GETS, victim, 0, KEYS);
    request(s, GETS);
}

/* First, only one node is reachable. Then the others answer questions, but die as soon as they sync. */
static void two_disks(struct script *s, struct prng *dice)
{
    uint32_t survivor = draw_nodes(s, dice, 1, 0);
    request_at(s, PUTS, ALL, KEYS, 1);
    STEP(s, ISOLATE, survivor);
    request_at(s, PUTS, survivor, 0, KEYS / 2);
    STEP(s, SETTLE, ALL);
    STEP(s, DOOM, ALL & ~survivor, .amount = DOOM_NEXT_SYNC);
    request_at(s, PUTS, survivor, KEYS / 2, KEYS / 2);
    settle_and(s, GETS);
}

static void rival_puts(struct script *s, struct prng *dice)
{
    if (s->variation % 2)
        STEP(s, CRASH, draw_nodes(s, dice, 1, 0));
    request(s, RIVAL_PUTS);
    request(s, POLL);
}

/* Half of the keys end up with two replicas among the new nodes, and the third replica of some then dies. */
static void join_then_death(struct script *s, struct prng *dice)
{
    s->nodes = 3;
    request_at(s, PUTS, ALL, 0, 2 * KEYS);
    uint32_t newcomer = add_node(s);
    STEP(s, JOIN, ALL);
    STEP(s, JOIN, ALL);
    STEP(s, CRASH, draw_nodes(s, dice, 1, 0));
    request_at(s, GETS, ALL, 0, 2 * KEYS);
    STEP(s, SETTLE, ALL);
    STEP(s, CRASH, newcomer);
    request(s, GETS);
    write_and_read(s);
}

/* ---- Stage 5: fallback nodes and hinted handoff */

static void split(struct script *s, struct prng *dice)
{
    uint32_t size = 2 + below(dice, 2);
    STEP(s, SPLIT, draw_nodes(s, dice, size, 0));
}

static void most_nodes_die(struct script *s, struct prng *dice)
{
    STEP(s, CRASH, draw_nodes(s, dice, s->nodes - 2 - s->variation % 2, 0));
    request(s, PUTS);
    settle_and(s, GETS);
}

/* The first partition outlasts any number of attempts, and any lifetime of a hint, that a student is likely to choose. */
static void both_sides(struct script *s, struct prng *dice)
{
    split(s, dice);
    request_at(s, PUTS, ALL, 0, 2 * KEYS);
    STEP(s, WAIT, ALL, .amount = s->variation ? SETTLE_MS : 7 * SETTLE_MS);
    STEP(s, SETTLE, ALL);
    request_at(s, GETS, ALL, 0, 2 * KEYS);
}

static void hints_survive(struct script *s, struct prng *dice)
{
    uint32_t side = draw_nodes(s, dice, 2, 0);
    STEP(s, SPLIT, side);
    request_at(s, PUTS, side, 0, KEYS);
    /* Each of the two nodes with hints may meet replicas that answer before they sync, and die in that sync. */
    for (uint32_t round = 0; round < 2 * (s->variation % 2); round++) {
        STEP(s, RESTART, ALL);
        STEP(s, DOOM, ALL & ~side, .amount = DOOM_LATE_SYNC);
        STEP(s, SPLIT, ALL);
        STEP(s, WAIT, ALL, .amount = SETTLE_MS / 4);
    }
    STEP(s, CRASH, ALL);
    settle_and(s, GETS);
}

/* A put can reach only one other node, which is a fallback node for half of the keys. Each put has a key of its own and runs
 * alone, because the judge cannot tell which put has changed a disk. */
static void fallback_crashes(struct script *s, struct prng *dice)
{
    uint32_t entrance = draw_nodes(s, dice, 1, 0), other = draw_nodes(s, dice, 1, entrance);
    STEP(s, SPLIT, entrance | other);
    request_at(s, PUTS, entrance, 0, FEW_KEYS);
    for (uint32_t key = FEW_KEYS; key < KEYS; key++) {
        STEP(s, RESTART, other);
        STEP(s, DOOM, other, .amount = key % 2 ? DOOM_LATE_SYNC : DOOM_NEXT_SYNC);
        request_at(s, PUTS, entrance, key, 1);
    }
    settle_and(s, GETS);
}

/* Each side needs the new node: one as its only other node, and one as a replica for its hints. */
static void join_then_split(struct script *s, struct prng *dice)
{
    s->nodes = 5;
    request_at(s, PUTS, ALL, 0, FEW_KEYS);
    uint32_t newcomer = add_node(s);
    STEP(s, SPLIT, newcomer | draw_nodes(s, dice, 1, 0));
    request_at(s, PUTS, ALL, 0, 2 * KEYS);
    STEP(s, SETTLE, ALL);
    request_at(s, GETS, ALL, 0, 2 * KEYS);
}

/* Only with three sides can two fallback nodes hold rival hints for a key. */
static void sides_conflict(struct script *s, struct prng *dice)
{
    request(s, PUTS);
    if (s->variation % 2) {
        uint32_t first = draw_nodes(s, dice, 2, 0), second = draw_nodes(s, dice, 2, first);
        STEP(s, SPLIT, first);
        STEP(s, CUT_LINKS, second, .peers = ALL & ~second);
    } else {
        split(s, dice);
    }
    request(s, RIVAL_PUTS);
    request_at(s, OVERLAP, ALL, 0, FEW_KEYS);
    request(s, PUTS);
    settle_and(s, POLL);
    write_and_read(s);
}

/* ---- Stage 6: gossip and anti-entropy */

static void notices_death(struct script *s, struct prng *dice)
{
    s->nodes = s->variation % 2 ? 9 : 4;
    STEP(s, EXPECT_SUSPECTS, ALL);
    STEP(s, CRASH, draw_nodes(s, dice, 1 + s->variation % 2, 0));
    STEP(s, EXPECT_SUSPECTS, ALL);
}

/* The victim has run for longer than the others may take to notice its return. */
static void notices_return(struct script *s, struct prng *dice)
{
    uint32_t victim = draw_nodes(s, dice, 1, 0);
    STEP(s, WAIT, ALL, .amount = 2 * SETTLE_MS);
    STEP(s, CRASH, victim);
    STEP(s, EXPECT_SUSPECTS, ALL);
    STEP(s, s->variation % 2 ? WIPE : RESTART, victim);
    STEP(s, EXPECT_SUSPECTS, ALL);
}

static void one_bad_link(struct script *s, struct prng *dice)
{
    uint32_t one = draw_nodes(s, dice, 1, 0), other = draw_nodes(s, dice, 1, one);
    STEP(s, CUT_LINKS, one, .peers = other);
    STEP(s, CRASH, draw_nodes(s, dice, 1, one | other));
    STEP(s, EXPECT_SUSPECTS, ALL);
}

static void disks_refill(struct script *s, struct prng *dice)
{
    uint32_t first = below(dice, s->nodes);
    request_at(s, PUTS, ALL, 0, 2 * KEYS);
    for (uint32_t i = 0; i < s->nodes; i++)
        STEP(s, WIPE, NODE(1 + (first + i) % s->nodes));
    STEP(s, CRASH, ALL);
    STEP(s, SETTLE, ALL);
    request_at(s, GETS, ALL, 0, 2 * KEYS);
}

/* A replica misses puts, and is later the only node that still has those keys. */
static void replica_catches_up(struct script *s, struct prng *dice)
{
    s->nodes = 3;
    uint32_t victim = draw_nodes(s, dice, 1, 0);
    request(s, PUTS);
    STEP(s, SETTLE, ALL);
    STEP(s, CRASH, victim);
    request(s, PUTS);
    STEP(s, WIPE, ALL & ~victim);
    request(s, GETS);
}

/* The old nodes do not restart before the end, so they know the new node only from on_members(). */
static void join_then_losses(struct script *s, struct prng *dice)
{
    s->nodes = 3;
    request(s, PUTS);
    uint32_t newcomer = add_node(s);
    STEP(s, EXPECT_SUSPECTS, ALL);
    STEP(s, CRASH, newcomer);
    STEP(s, EXPECT_SUSPECTS, ALL);
    STEP(s, WIPE, newcomer);
    STEP(s, WIPE, draw_nodes(s, dice, 2, 0));
    request(s, GETS);
}

/* ---- Random runs */

static void add_requests(struct script *s, struct prng *dice)
{
    static const uint32_t verbs[] = {PUTS, PUTS, GETS, GETS, RIVAL_PUTS, OVERLAP, POLL};
    for (uint32_t count = 1 + below(dice, 4); count; count--) {
        uint32_t verb = verbs[below(dice, sizeof verbs / sizeof *verbs)], key = below(dice, KEYS / 2);
        request_at(s, verb, ALL, key, 1 + below(dice, KEYS / 2));
    }
}

/* Adds the fault that is typical of a stage. */
static void add_fault(struct script *s, struct prng *dice, uint32_t lesson)
{
    uint32_t victim = draw_nodes(s, dice, 1, 0);
    if (lesson == REPAIR) {
        STEP(s, WIPE, victim | draw_nodes(s, dice, 1, 0));
        STEP(s, CRASH, draw_nodes(s, dice, 1, 0));
        STEP(s, EXPECT_SUSPECTS, ALL);
    } else if (lesson == HANDOFF && below(dice, 2)) {
        split(s, dice);
    } else if (lesson == HANDOFF) {
        STEP(s, CRASH, draw_nodes(s, dice, 3, 0));
    } else if (lesson == QUORUMS || below(dice, 2)) {
        STEP(s, CRASH, victim);
    } else {
        STEP(s, DOOM, victim, .amount = below(dice, 2) ? DOOM_NEXT_SYNC : DOOM_LATE_SYNC);
    }
}

static void random_faults(struct script *s, struct prng *dice)
{
    write_and_read(s);
    for (uint32_t episode = 0; episode < EPISODES; episode++) {
        add_fault(s, dice, episode % 2 ? 1 + below(dice, s->stage) : s->stage);
        request(s, PUTS);
        add_requests(s, dice);
        STEP(s, RESTART, ALL);
        add_requests(s, dice);
        STEP(s, SETTLE, ALL);
    }
    STEP(s, CRASH, ALL);
    settle_and(s, GETS);
}

/* ---- The table. A failure brings its own hint, from hints.h or from its budget. */

static void search(enum lesson lesson, script_writer *write, uint32_t variations)
{
    static const uint32_t nodes[] = {[ONE_SERVER] = 1, [HUB] = 6,     [RING] = 6,
                                     [QUORUMS] = 5,    [HANDOFF] = 6, [REPAIR] = 6};
    script_search(&(struct script){.stage = lesson, .nodes = nodes[lesson]}, write, variations);
}

/* stage, name, and a script with its number of variations, or a budget */
#define CHECKS(SCRIPT, BUDGET)                                \
    SCRIPT(ONE_SERVER, server_answers, serves, 1)             \
    SCRIPT(ONE_SERVER, server_restarts, all_restart, 2)       \
    SCRIPT(ONE_SERVER, server_power_cut, power_cut, 2)        \
    SCRIPT(ONE_SERVER, server_random, random_faults, 4)       \
    SCRIPT(HUB, hub_answers, serves, 1)                       \
    SCRIPT(HUB, hub_restarts, all_restart, 2)                 \
    SCRIPT(HUB, hub_power_cut, power_cut, 2)                  \
    SCRIPT(HUB, server_dies, each_dies, 1)                    \
    SCRIPT(HUB, hub_random, random_faults, 2)                 \
    BUDGET(HUB, hub_storage, budget_storage)                  \
    BUDGET(HUB, hub_traffic, budget_requests)                 \
    SCRIPT(RING, any_node_answers, serves, 2)                 \
    SCRIPT(RING, ring_power_cut, power_cut, 2)                \
    SCRIPT(RING, peer_dies, each_dies, 1)                     \
    SCRIPT(RING, nodes_join, nodes_join, 1)                   \
    BUDGET(RING, ring_storage, budget_storage)                \
    BUDGET(RING, ring_traffic, budget_requests)               \
    BUDGET(RING, join_moves_little, budget_join)              \
    SCRIPT(QUORUMS, many_puts, many_puts, 1)                  \
    SCRIPT(QUORUMS, any_node_dies, any_node_dies, 2)          \
    SCRIPT(QUORUMS, stale_replica, stale_replica, 4)          \
    SCRIPT(QUORUMS, two_disks, two_disks, 2)                  \
    SCRIPT(QUORUMS, rival_puts, rival_puts, 4)                \
    SCRIPT(QUORUMS, join_then_death, join_then_death, 1)      \
    SCRIPT(QUORUMS, random_deaths, random_faults, 2)          \
    BUDGET(QUORUMS, replica_storage, budget_storage)          \
    SCRIPT(HANDOFF, most_nodes_die, most_nodes_die, 2)        \
    SCRIPT(HANDOFF, both_sides, both_sides, 3)                \
    SCRIPT(HANDOFF, hints_survive, hints_survive, 3)          \
    SCRIPT(HANDOFF, fallback_crashes, fallback_crashes, 1)    \
    SCRIPT(HANDOFF, sides_conflict, sides_conflict, 2)        \
    SCRIPT(HANDOFF, join_then_split, join_then_split, 1)      \
    SCRIPT(HANDOFF, random_partitions, random_faults, 2)      \
    BUDGET(HANDOFF, hints_end, budget_hints)                  \
    SCRIPT(REPAIR, notices_death, notices_death, 2)           \
    SCRIPT(REPAIR, notices_return, notices_return, 2)         \
    SCRIPT(REPAIR, one_bad_link, one_bad_link, 2)             \
    SCRIPT(REPAIR, disks_refill, disks_refill, 1)             \
    SCRIPT(REPAIR, replica_catches_up, replica_catches_up, 2) \
    SCRIPT(REPAIR, join_then_losses, join_then_losses, 1)     \
    SCRIPT(REPAIR, random_losses, random_faults, 1)           \
    BUDGET(REPAIR, gossip_traffic, budget_gossip)             \
    BUDGET(REPAIR, repair_traffic, budget_repair)

#define DEFINE_RUN(id, call)   \
    static void run_##id(void) \
    {                          \
        call;                  \
    }
#define DEFINE_SCRIPT(lesson, id, script, variations) DEFINE_RUN(id, search(lesson, script, variations))
#define DEFINE_BUDGET(lesson, id, function)           DEFINE_RUN(id, function(lesson))
CHECKS(DEFINE_SCRIPT, DEFINE_BUDGET)
DEFINE_RUN(server, measure_design(ONE_SERVER))
DEFINE_RUN(hub, measure_design(HUB))
DEFINE_RUN(peers, measure_design(REPAIR))

#define TABLE_ROW(lesson, id, ...) \
    {.stage = STAGE_SERVER + (lesson) - ONE_SERVER, .name = #id, .run = run_##id},

const struct check assignment_checks[] = {
    {.stage = STAGE_CONTRAST, .name = "server", .run = run_server},
    {.stage = STAGE_CONTRAST, .name = "hub", .run = run_hub},
    {.stage = STAGE_CONTRAST, .name = "peers", .run = run_peers},
    CHECKS(TABLE_ROW, TABLE_ROW){0},
};
