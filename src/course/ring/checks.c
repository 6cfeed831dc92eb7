/* The checks of the assignment "ring". */
#include "course/ring/ring.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "course/harness/check.h"
#include "course/harness/search.h"
#include "sim/world/rings.h"
#include "sim/scenarios/scenario_table.h"

#define COUNT(array) (sizeof(array) / sizeof *(array))
#define NODES_MAX    8
#define POINTS_MAX   2048

/* ---- build_ring ---- */

struct built_ring {
    struct physical_node nodes[NODES_MAX];
    struct virtual_node points[POINTS_MAX];
    struct hash_ring ring;
};

static void build(struct built_ring *b, size_t node_count, uint32_t per_weight)
{

    uint32_t total_weight = 0;
    for (size_t i = 0; i < node_count; i++)
        total_weight += b->nodes[i].weight;
    size_t expected = (size_t)total_weight * per_weight;
    size_t count = build_ring(b->nodes, node_count, per_weight, b->points);
    CHECK(count == expected,
          "build_ring for %zu nodes with a total weight of %u, and per_weight %u: expected %zu virtual "
          "nodes, got %zu",
          node_count, total_weight, per_weight, expected, count);
    b->ring = (struct hash_ring){b->nodes, node_count, b->points, count};
}

static void expect_point(const struct hash_ring *ring, size_t owner, uint32_t number)
{
    uint32_t id = ring->nodes[owner].id;
    uint64_t position = virtual_node_position(id, number);
    size_t at = 0;
    while (at < ring->virtual_node_count && ring->virtual_nodes[at].position != position)
        at++;
    CHECK(at < ring->virtual_node_count,
          "build_ring with nodes[%zu].id = %u: expected a virtual node at virtual_node_position(%u, %u), got "
          "none there",
          owner, id, id, number);
    CHECK(
        ring->virtual_nodes[at].owner == owner,
        "build_ring with nodes[%zu].id = %u: expected owner %zu (the index) for its virtual node %u, got %zu",
        owner, id, owner, number, ring->virtual_nodes[at].owner);
}

static void expect_points(const struct hash_ring *ring, uint32_t per_weight)
{
    for (size_t i = 0; i < ring->node_count; i++)
        for (uint32_t number = 0; number < ring->nodes[i].weight * per_weight; number++)
            expect_point(ring, i, number);
}

static void virtual_nodes(void)
{
    struct built_ring b = {.nodes = {{7, 1, 0}, {3, 1, 1}, {12, 1, 2}}};
    build(&b, 3, 4);
    expect_points(&b.ring, 4);
}

static void weights(void)
{
    struct built_ring b = {.nodes = {{7, 1, 0}, {3, 3, 1}, {12, 2, 2}}};
    build(&b, 3, 4);
    expect_points(&b.ring, 4);
}

static void sorted_ring(void)
{
    struct built_ring b = {.nodes = {{1, 1, 0}, {2, 1, 1}, {3, 1, 2}}};
    build(&b, 3, 64);
    for (size_t i = 1; i < b.ring.virtual_node_count; i++)
        CHECK(b.points[i - 1].position < b.points[i].position,
              "build_ring for 3 nodes and per_weight 64: expected ascending positions, got out[%zu] at "
              "0x%016" PRIx64 " and out[%zu] at 0x%016" PRIx64,
              i - 1, b.points[i - 1].position, i, b.points[i].position);
}

/* ---- lookups on the ring of the handout ---- */

static const struct virtual_node small_points[] = {{10, 0}, {20, 1}, {30, 1}, {40, 2},
                                                   {50, 0}, {60, 3}, {70, 4}, {80, 2}};
#define SMALL_RING  "the ring 10:A 20:B 30:B 40:C 50:A 60:D 70:E 80:C"
#define SMALL_NODES 5

/* `zones` has one digit for each of the nodes A to E. */
static struct hash_ring small_ring(struct physical_node nodes[SMALL_NODES], const char *zones)
{
    for (uint32_t i = 0; i < SMALL_NODES; i++)
        nodes[i] = (struct physical_node){101 + i, 1, 1000000 * (uint32_t)(zones[i] - '0')};
    return (struct hash_ring){nodes, SMALL_NODES, small_points, COUNT(small_points)};
}

static void expect_successor(uint64_t token, size_t expected)
{
    struct physical_node nodes[SMALL_NODES];
    struct hash_ring ring = small_ring(nodes, "12345");
    size_t actual = find_successor(&ring, token);
    CHECK(actual == expected,
          "find_successor for token %" PRIu64 " on " SMALL_RING ": expected index %zu (position %" PRIu64
          "), got %zu",
          token, expected, small_points[expected].position, actual);
}

static void successor(void)
{
    expect_successor(0, 0);
    for (size_t i = 0; i < COUNT(small_points); i++)
        expect_successor(small_points[i].position - 5, i);
    for (size_t i = 0; i < COUNT(small_points); i++)
        expect_successor(small_points[i].position, i);
}

static void wrap_around(void)
{
    expect_successor(79, 7);
    expect_successor(81, 0);
    expect_successor(UINT64_MAX, 0);
}

/* Writes the nodes as letters, and a question mark for an entry that is not the index of a node. */
static const char *letters(const size_t *list, size_t count, char text[2 * NODES_MAX])
{
    for (size_t i = 0; i < count; i++) {
        text[2 * i] = "ABCDEFGH?"[list[i] < count ? list[i] : NODES_MAX];
        text[2 * i + 1] = i + 1 < count ? ' ' : '\0';
    }
    return text;
}

/* Any placement is safe if all nodes agree on it, unless one machine counts as two replicas. */
static const char *unsafe_list(const size_t *list, size_t replicas)
{
    for (size_t i = 0; i < replicas; i++)
        for (size_t k = 0; k < i; k++)
            if (list[i] == list[k] && list[i] < NODES_MAX)
                return "distinct replicas";
    return NULL;
}

static void expect_walk(uint64_t token, const char *expected)
{
    struct physical_node nodes[SMALL_NODES];
    struct hash_ring ring = small_ring(nodes, "12345");
    size_t order[SMALL_NODES];
    char text[2 * NODES_MAX];
    memset(order, 0xff, sizeof order);
    walk_ring(&ring, token, order);
    CHECK(strcmp(letters(order, SMALL_NODES, text), expected) == 0,
          "walk_ring from token %" PRIu64 " on " SMALL_RING ": expected %s, got %s", token, expected, text);
}

static void walk(void)
{
    expect_walk(5, "A B C D E");
    expect_walk(15, "B C A D E");
    expect_walk(55, "D E C A B");
    expect_walk(85, "A B C D E");
}

/* If the replicas are right, the rules for choosing them would be the wrong hint. */
static void hint_at_fallbacks(const char *expected, const char *actual, size_t replicas)
{
    if (strcmp(expected, actual) != 0 && strncmp(expected, actual, 2 * replicas - 1) == 0 &&
        !strchr(actual, '?'))
        check_hint(
            "Your replicas are right, but the fallback nodes are not. Stop comparing zones once the list has "
            "`replicas` nodes, and append each remaining node once, in the order of the walk.");
}

static void expect_list(const char *zones, uint64_t token, size_t replicas, const char *expected)
{
    struct physical_node nodes[SMALL_NODES];
    struct hash_ring ring = small_ring(nodes, zones);
    size_t list[SMALL_NODES];
    char text[2 * NODES_MAX];
    memset(list, 0xff, sizeof list);
    preference_list(&ring, token, replicas, list);
    hint_at_fallbacks(expected, letters(list, SMALL_NODES, text), replicas);
    CHECK_SAFETY(strcmp(letters(list, SMALL_NODES, text), expected) == 0, unsafe_list(list, replicas),
                 "preference_list for token %" PRIu64 " and %zu replicas on " SMALL_RING
                 ", with the zones A:%c B:%c C:%c D:%c E:%c: expected %s, got %s",
                 token, replicas, zones[0], zones[1], zones[2], zones[3], zones[4], expected, text);
}

static void replicas_and_fallbacks(void)
{
    expect_list("12345", 15, 3, "B C A D E");
    expect_list("12345", 65, 1, "E C A B D");
    expect_list("12345", 35, 5, "C A D E B");
}

static void zones(void)
{
    expect_list("11223", 5, 3, "A C E B D");
    expect_list("12132", 5, 3, "A B D C E");
    expect_list("11223", 5, 2, "A C B D E");
}

static void few_zones(void)
{
    expect_list("11112", 5, 3, "A E B C D");
    expect_list("11111", 15, 3, "B C A D E");
}

/* ---- random rings ---- */

/* The clockwise distance from a token to the node's nearest virtual node. The subtraction wraps around the ring. */
static uint64_t distance(const struct physical_node *node, uint32_t per_weight, uint64_t token)
{
    uint64_t least = UINT64_MAX;
    for (uint32_t number = 0; number < node->weight * per_weight; number++) {
        uint64_t ahead = virtual_node_position(node->id, number) - token;
        least = ahead < least ? ahead : least;
    }
    return least;
}

/* Derives the preference list from the distances alone, without a sorted ring or a walk. */
static void expected_list(const struct physical_node *nodes, size_t count, uint32_t per_weight,
                          uint64_t token, size_t replicas, size_t *list)
{
    enum rank { NEW_ZONE, USED_ZONE, LISTED } ranks[NODES_MAX] = {NEW_ZONE};
    uint64_t distances[NODES_MAX];
    for (size_t i = 0; i < count; i++)
        distances[i] = distance(&nodes[i], per_weight, token);
    for (size_t place = 0; place < count; place++) {
        size_t best = 0;
        for (size_t i = 1; i < count; i++)
            if (ranks[i] != ranks[best] ? ranks[i] < ranks[best] : distances[i] < distances[best])
                best = i;
        list[place] = best;
        ranks[best] = LISTED;
        for (size_t i = 0; i < count; i++)
            if (ranks[i] == NEW_ZONE && (nodes[i].zone == nodes[best].zone || place + 1 == replicas))
                ranks[i] = USED_ZONE;
    }
}

static void generate_nodes(struct prng *prng, struct example *example, void *out)
{
    struct physical_node *nodes = out;
    example->count = 1 + (uint32_t)prng_below(prng, NODES_MAX);
    for (uint32_t i = 0, id = 0; i < example->count; i++) {
        id += 1 + (uint32_t)prng_below(prng, 9);
        nodes[i] = (struct physical_node){.id = id, .weight = 1 + (uint32_t)prng_below(prng, 3)};
        nodes[i].zone = (uint32_t)prng_below(prng, 4);
    }
}

static void check_random_ring(const struct example *example)
{
    if (example->count == 0)
        return;
    struct built_ring b;
    struct prng prng;
    prng_init(&prng, example->setting);
    size_t count = example->count, replicas = 1 + prng_below(&prng, count);
    uint32_t per_weight = 1 + (uint32_t)prng_below(&prng, 16);
    char input[NODES_MAX * 48] = "", want[2 * NODES_MAX], got[2 * NODES_MAX];
    memcpy(b.nodes, example->moves, count * sizeof *b.nodes);
    for (size_t i = 0; i < count; i++) {
        snprintf(input + strlen(input), sizeof input - strlen(input), " %c (id %u, weight %u, zone %u)",
                 (int)('A' + i), b.nodes[i].id, b.nodes[i].weight, b.nodes[i].zone);
    }
    build(&b, count, per_weight);
    for (int i = 0; i < 20; i++) {
        uint64_t token = prng_u64(&prng);
        size_t expected[NODES_MAX], actual[NODES_MAX];
        memset(actual, 0xff, sizeof actual);
        expected_list(b.nodes, count, per_weight, token, replicas, expected);
        preference_list(&b.ring, token, replicas, actual);
        hint_at_fallbacks(letters(expected, count, want), letters(actual, count, got), replicas);
        CHECK_SAFETY(memcmp(expected, actual, count * sizeof *actual) == 0, unsafe_list(actual, replicas),
                     "preference_list for token 0x%016" PRIx64
                     " and %zu replicas, on your ring of%s with per_weight %u: "
                     "expected %s, got %s",
                     token, replicas, input, per_weight, letters(expected, count, want),
                     letters(actual, count, got));
    }
}

static void random_rings(void)
{
    check_search(
        &(struct search){100, NODES_MAX, sizeof(struct physical_node), generate_nodes, check_random_ring});
}

/* ---- simulations ---- */

#define KEYS 40

static const char *key_name(int number, char text[24])
{
    snprintf(text, 24, "key%d", number);
    return text;
}

static void put_keys(struct run *r)
{
    char key[24];
    for (int i = 0; i < KEYS; i++)
        expect_put(r, key_name(i, key), "value", true);
}

/* Inspects the simulated disks: each key must be on the replicas that consistent hashing selects. */
static void expect_placement(struct run *r)
{
    struct sim *s = sim_of(r);
    const struct ring_value *value = &sim_ring(s)->value;
    struct physical_node nodes[NODES_MAX] = {{0}};
    for (uint32_t i = 0; i < value->member_count; i++)
        nodes[i] = (struct physical_node){value->members[i].id, value->members[i].weight, i};
    rest(r, 1000);
    for (int i = 0; i < KEYS; i++) {
        char key[24], claim[128];
        struct bytes name = bytes_str(key_name(i, key));
        uint32_t partition = token_partition(key_token(name), value->partitions);
        size_t list[NODES_MAX] = {0};
        expected_list(nodes, value->member_count, RING_POINTS,
                      partition_first_token(partition, value->partitions), value->replicas, list);
        for (uint32_t place = 0; place < value->replicas; place++) {
            uint32_t node = sim_process_of(s, nodes[list[place]].id);
            snprintf(claim, sizeof claim, "n%u stores %s, as entry %u of the key's preference list", node,
                     key, place);
            expect(r, sim_store_row(sim_store(s, node), name) != NULL, claim);
        }
    }
}

static void keys_follow_the_ring(struct run *r)
{
    put_keys(r);
    expect_placement(r);
    join(r);
    expect_members(r, 6, 120000);
    expect_placement(r);
    leave(r, 2);
    expect_members(r, 5, 120000);
    expect_placement(r);
}
static const struct scenario placement = {
    "placement", "keys move to their new replicas after a join and a leave", 5, keys_follow_the_ring};

static void random_faults(void)
{
    check_simulate((struct run_config){.classes = FAULT_ALL});
}

static uint32_t moved_replicas;
static uint64_t streaming_requests;

static void measure_join(struct run *r)
{
    struct ring *before;
    put_keys(r);
    rest(r, 5000);
    CHECK(ring_create(&sim_ring(sim_of(r))->value, &before) == KV_OK, "out of memory");
    uint64_t requests = check_messages(MSG_COMPARE);
    join(r);
    expect_members(r, 6, 120000);
    streaming_requests = check_messages(MSG_COMPARE) - requests;
    moved_replicas = ring_moved(before, sim_ring(sim_of(r)));
    ring_destroy(before);
}
static const struct scenario one_join = {"one_join", "a sixth node joins", 5, measure_join};

/* The new node's fair share is 32 of the 64 x 3 replicas. Hashing modulo the number of nodes would move about 96. */
static void join_moves_little(void)
{
    check_simulate((struct run_config){.scenario = &one_join});
    check_budget("partition replicas moved by one join", moved_replicas, 48);
}

static void join_messages(void)
{
    check_simulate((struct run_config){.scenario = &one_join});
    check_budget("streaming requests during one join", streaming_requests, 16);
}

#define MOVEMENT_HINT "A join must leave the virtual nodes of all other nodes where they are."
#define AGREEMENT_HINT                                                                                      \
    "All nodes and clients must compute the same lists. Use only the arguments, and keep no state between " \
    "calls."

const struct check assignment_checks[] = {
    {STAGE_UNIT, "virtual_nodes",
     "Hash the node's id, because its index changes when another node leaves. Store the index as the owner.",
     .run = virtual_nodes, .milestone = 1},
    {STAGE_UNIT, "weights", "A node has weight * per_weight virtual nodes.", .run = weights},
    {STAGE_UNIT, "sorted_ring",
     "Sort by position. In C, the difference of two 64-bit positions does not fit the int that qsort "
     "expects.",
     .run = sorted_ring, .milestone = 1},
    {STAGE_UNIT, "successor", "The successor is the first virtual node at or after the token.",
     .run = successor},
    {STAGE_UNIT, "wrap_around", "The ring is a circle: the first virtual node follows the last one.",
     .run = wrap_around, .milestone = 2},
    {STAGE_UNIT, "walk",
     "Skip the virtual nodes of physical nodes that you have met, and continue at index 0 after the last "
     "one.",
     .run = walk, .milestone = 3},
    {STAGE_UNIT, "fallback_nodes", "The list continues after the replicas: it contains every node once.",
     .run = replicas_and_fallbacks},
    {STAGE_UNIT, "zones",
     "Compare a node's zone with the zones of all replicas so far. Skipped nodes become the first fallback "
     "nodes.",
     .run = zones, .milestone = 4},
    {STAGE_UNIT, "few_zones", "With fewer zones than replicas, the skipped nodes fill the remaining places.",
     .run = few_zones},
    {STAGE_UNIT, "random_rings",
     "Fix any earlier unit case first, because this case combines all functions. Positions and tokens use "
     "all 64 bits, and a ring may have a single node.",
     .run = random_rings},
    {STAGE_SCENARIOS, "placement", MOVEMENT_HINT, .scenario = &placement},
    {STAGE_SCENARIOS, "replicas_fail", "Writes go to the fallback nodes while replicas are down.",
     .scenario = &scenario_homes_die_one_by_one},
    {STAGE_SCENARIOS, "grow_and_shrink", "The functions must also work for one node and for two.",
     .scenario = &scenario_one_to_five_and_back},
    {STAGE_SEEDS, "random_faults", AGREEMENT_HINT, .run = random_faults, .seeds = 20},
    {STAGE_BUDGET, "moved_replicas", MOVEMENT_HINT, .run = join_moves_little},
    {STAGE_BUDGET, "streaming_messages", MOVEMENT_HINT, .run = join_messages},
    {0},
};
