/* Random scripts. Many faults aim at the leader or follow an election at once, because that is where mistakes show. */
#include "course/raft/script.h"

#define RANDOM_STEPS 100u
#define BURST_MAX    20u

static uint32_t below(struct prng *dice, uint32_t bound)
{
    return (uint32_t)prng_below(dice, bound);
}

static uint32_t draw_node(const struct script *s, struct prng *dice)
{
    return NODE(1 + below(dice, s->nodes));
}

static uint32_t draw_victim(const struct script *s, struct prng *dice)
{
    return below(dice, 2) ? LEADER : draw_node(s, dice);
}

/* Returns the other nodes of a smallest majority that contains `node`. */
static uint32_t draw_allies(const struct script *s, struct prng *dice, uint32_t node)
{
    uint32_t allies = 0;
    while ((uint32_t)__builtin_popcount(allies) < s->nodes / 2)
        allies |= draw_node(s, dice) & ~node;
    return allies;
}

static void add_wait(struct script *s, struct prng *dice)
{
    static const uint32_t scales_ms[] = {4, 10, 100, 1500};
    uint32_t scale_ms = scales_ms[below(dice, sizeof scales_ms / sizeof *scales_ms)];
    STEP(s, WAIT, ALL, .amount = 1 + below(dice, scale_ms));
}

static void add_simulator_fault(struct script *s, struct prng *dice, uint32_t node, uint32_t allies)
{
    static const enum fault_class classes[] = {FAULT_DELAY,   FAULT_LOSS, FAULT_DUPLICATE, FAULT_REORDER,
                                               FAULT_ONE_WAY, FAULT_CUT,  FAULT_PARTIAL,   FAULT_RING};
    enum fault_class fault = classes[below(dice, sizeof classes / sizeof *classes)];
    uint32_t peers = fault == FAULT_PARTIAL ? allies : NODE(__builtin_ctz(allies));
    STEP(s, FAULT, node, .peers = peers, .fault = fault, .amount = 100 + below(dice, 3000));
}

static void add_fault(struct script *s, struct prng *dice)
{
    uint32_t node = draw_node(s, dice), allies = draw_allies(s, dice, node), victim = draw_victim(s, dice);
    switch (below(dice, 12)) {
    case 0: STEP(s, ISOLATE, victim); break;
    case 1: STEP(s, SPLIT, node | allies); break;
    case 2: STEP(s, SPLIT, ALL); break;
    case 3: STEP(s, FLAKY, ALL, .amount = 10 * below(dice, 3)); break;
    case 4: STEP(s, HOLD, victim, .peers = ALL, .amount = 1 + below(dice, 200)); break;
    case 5: STEP(s, RELEASE, ALL, .peers = ALL); break;
    case 6: STEP(s, CLOCK, victim, .amount = below(dice, FULL_SPEED)); break;
    case 7:
    case 8: add_simulator_fault(s, dice, node, allies); break;
    default: STEP(s, ELECT, node, .peers = allies);
    }
}

static void add_requests(struct script *s, struct prng *dice)
{
    uint32_t key = below(dice, RAFT_KEYS);
    switch (below(dice, 6)) {
    case 0: STEP(s, PUT, LEADER, .key = key, .amount = 1 + below(dice, BURST_MAX)); break;
    case 1: STEP(s, PUT, ALL, .key = key, .amount = 1); break;
    case 2:
    case 3: STEP(s, PUT, LEADER, .key = key, .amount = 1); break;
    default: STEP(s, GET, ALL, .key = key);
    }
}

static void add_crash(struct script *s, struct prng *dice)
{
    uint32_t victims = below(dice, 4) ? draw_victim(s, dice) : ALL;
    switch (below(dice, 6)) {
    case 0: STEP(s, DOOM, victims, .amount = below(dice, 2) ? DOOM_NEXT_SYNC : DOOM_LATE_SYNC); break;
    case 1: STEP(s, CRASH, victims); break;
    case 2:
    case 3:
        STEP(s, CRASH, victims);
        STEP(s, RESTART, ALL);
        break;
    default: STEP(s, RESTART, ALL);
    }
}

/* `kinds` ends with NULL. */
static void write_random(struct script *s, struct prng *dice, script_writer *const *kinds, uint32_t goal)
{
    s->nodes = 3 + below(dice, RAFT_NODES_MAX - 2);
    STEP(s, EXPECT_LEADER, ALL);
    while (s->count < RANDOM_STEPS)
        for (script_writer *const *add = kinds; *add; add++)
            if (below(dice, 2))
                (*add)(s, dice);
    STEP(s, goal, ALL);
}

void script_random_elections(struct script *s, struct prng *dice)
{
    static script_writer *const kinds[] = {add_fault, add_wait, NULL};
    write_random(s, dice, kinds, EXPECT_LEADER);
}

void script_random_requests(struct script *s, struct prng *dice)
{
    static script_writer *const kinds[] = {add_fault, add_requests, add_wait, NULL};
    write_random(s, dice, kinds, EXPECT_SERVICE);
}

void script_random_crashes(struct script *s, struct prng *dice)
{
    static script_writer *const kinds[] = {add_fault, add_requests, add_wait, add_crash, NULL};
    write_random(s, dice, kinds, EXPECT_SERVICE);
}
