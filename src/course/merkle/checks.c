/* The checks of the assignment "merkle". */
#include "course/merkle/remote_tree.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "course/harness/check.h"
#include "course/harness/search.h"
#include "sim/world/rings.h"
#include "sim/scenarios/scenario_table.h"

#define LEAVES_MAX 1024
#define ROWS_MAX   12

struct text {
    char chars[ROWS_MAX * 2 * 40];
};

/* Appends an item to a list, and drops what does not fit. */
#define APPEND(text, ...) \
    snprintf((text).chars + strlen((text).chars), sizeof(text).chars - strlen((text).chars), __VA_ARGS__)

static const char *or_none(const struct text *t)
{
    return t->chars[0] ? t->chars : " none";
}

/* ---- merkle_build ---- */

/* The recursive definition of a tree, so that the later milestones do not depend on the student's merkle_build. */
static uint64_t fill_tree(const uint64_t *leaves, size_t leaf_count, size_t index, uint64_t *tree)
{
    if (index >= leaf_count)
        return tree[index] = leaves[index - leaf_count];
    uint64_t left = fill_tree(leaves, leaf_count, 2 * index, tree);
    return tree[index] = hash_children(left, fill_tree(leaves, leaf_count, 2 * index + 1, tree));
}

static void expect_tree(const uint64_t *leaves, size_t leaf_count)
{
    uint64_t expected[2 * LEAVES_MAX], actual[2 * LEAVES_MAX];
    memset(actual, 0xff, sizeof actual);
    fill_tree(leaves, leaf_count, 1, expected);
    merkle_build(leaves, leaf_count, actual);
    for (size_t k = 0; k < leaf_count; k++)
        CHECK(actual[leaf_count + k] == leaves[k],
              "merkle_build with leaf_count %zu: expected tree[%zu] = leaves[%zu] = %" PRIu64
              ", got %" PRIu64,
              leaf_count, leaf_count + k, k, leaves[k], actual[leaf_count + k]);
    for (size_t i = leaf_count - 1; i >= 1; i--)
        CHECK(actual[i] == expected[i],
              "merkle_build with leaf_count %zu: expected tree[%zu] = hash_children(tree[%zu], tree[%zu]) = "
              "0x%016" PRIx64 ", got 0x%016" PRIx64,
              leaf_count, i, 2 * i, 2 * i + 1, expected[i], actual[i]);
}

static void small_trees(void)
{
    expect_tree((uint64_t[]){11, 22}, 2);
    expect_tree((uint64_t[]){11}, 1);
}

static void deep_trees(void)
{
    expect_tree((uint64_t[]){11, 22, 33, 44, 55, 66, 77, 88}, 8);
    expect_tree((uint64_t[64]){[5] = 11, [40] = 22}, 64);
}

/* ---- merkle_diff_leaves ---- */

static int compare_sizes(const void *a, const void *b)
{
    size_t x = *(const size_t *)a, y = *(const size_t *)b;
    return (x > y) - (x < y);
}

static struct text describe_leaves(const size_t *leaves, size_t count)
{
    struct text t = {""};
    for (size_t i = 0; i < count; i++)
        APPEND(t, "%s leaf %zu", i ? "," : "", leaves[i]);
    return t;
}

enum { OWN_LANE = 1, PEER_LANE };

static void draw_remote_hash(size_t index, uint64_t hash, const void *own_tree)
{
    bool differs = hash != ((const uint64_t *)own_tree)[index];
    SKETCH_MESSAGE(OWN_LANE, PEER_LANE, 0, "remote_hash(%zu)", index);
    SKETCH_MESSAGE(PEER_LANE, OWN_LANE, differs, differs ? "a different hash" : "the same hash");
}

static bool finds_difference(uint64_t mine, uint64_t theirs)
{
    uint64_t own[4] = {0}, peer[4] = {0};
    size_t out[LEAVES_MAX];
    fill_tree((uint64_t[]){mine, 33}, 2, 1, own);
    fill_tree((uint64_t[]){theirs, 33}, 2, 1, peer);
    return merkle_diff_leaves(own, 2, &(struct remote_tree){peer, 2, 0, NULL, NULL}, out) > 0;
}

static bool overlooks_empty_leaves(void)
{
    return finds_difference(11, 22) && !(finds_difference(0, 22) && finds_difference(11, 0));
}

/* `differing` is in ascending order. Returns the number of calls of remote_hash. */
static size_t expect_leaves(size_t leaf_count, const size_t *differing, size_t count)
{
    uint64_t mine[LEAVES_MAX], theirs[LEAVES_MAX], own[2 * LEAVES_MAX] = {0}, peer[2 * LEAVES_MAX] = {0};
    size_t out[LEAVES_MAX] = {0};
    for (size_t k = 0; k < leaf_count; k++)
        mine[k] = theirs[k] = k % 3 ? 1000 + k : 0;
    for (size_t i = 0; i < count; i++) /* A leaf may be empty on either side. */
        theirs[differing[i]] = differing[i] % 3 == 1 ? 0 : 5000 + differing[i];
    fill_tree(mine, leaf_count, 1, own);
    fill_tree(theirs, leaf_count, 1, peer);
    struct remote_tree remote = {peer, leaf_count, 0, draw_remote_hash, own};
    sketch_clear();
    sketch_lane(OWN_LANE, "your code");
    sketch_lane(PEER_LANE, "the peer");
    size_t found = merkle_diff_leaves(own, leaf_count, &remote, out);
    CHECK(found <= leaf_count, "merkle_diff_leaves with leaf_count %zu: expected the count %zu, got %zu",
          leaf_count, count, found);
    qsort(out, found, sizeof *out, compare_sizes);
    struct text expected = describe_leaves(differing, count), actual = describe_leaves(out, found);
    sketch_note(OWN_LANE, SKETCH_STATE, "reports%.60s", or_none(&actual));
    bool reports_indexes = found && out[found - 1] >= leaf_count;
    CHECK_HINTED(found == count && memcmp(out, differing, count * sizeof *out) == 0,
                 reports_indexes
                     ? "Report leaf numbers, not indexes of the tree: element i is leaf i - leaf_count."
                 : found < count && overlooks_empty_leaves()
                     ? "A hash of 0 is an empty leaf, which differs if the other replica has rows there. "
                       "Compare it like any other hash."
                     : NULL,
                 "merkle_diff_leaves for two trees with leaf_count %zu: expected%s, got%s", leaf_count,
                 or_none(&expected), or_none(&actual));
    return remote.calls;
}

static void one_leaf(void)
{
    for (size_t leaf = 0; leaf < 8; leaf++)
        expect_leaves(8, &leaf, 1);
    expect_leaves(8, (size_t[]){0}, 0);
    expect_leaves(1, (size_t[]){0}, 1);
    expect_leaves(1, (size_t[]){0}, 0);
}

static void several_leaves(void)
{
    expect_leaves(8, (size_t[]){1, 6}, 2);
    expect_leaves(8, (size_t[]){2, 3}, 2);
    expect_leaves(8, (size_t[]){0, 1, 2, 3, 4, 5, 6, 7}, 8);
    expect_leaves(64, (size_t[]){0, 17, 18, 31, 32, 63}, 6);
}

static void few_remote_hashes(void)
{
    const size_t differing[] = {100, 517, 1023}, height = 10;
    for (size_t count = 0; count <= 3; count++) {
        size_t calls = expect_leaves(LEAVES_MAX, differing, count), limit = 2 + 2 * count * height;
        CHECK(calls <= limit,
              "merkle_diff_leaves when %zu of %d leaves differ: expected at most %zu calls of remote_hash, "
              "got %zu",
              count, LEAVES_MAX, limit, calls);
    }
}

/* ---- merkle_diff_rows ---- */

/* Key number i has the version `versions[i]`, which is a digit, or is absent if that character is a space. */
static size_t make_rows(const uint64_t *keys, const char *versions, struct row_summary *rows,
                        struct text *text)
{
    size_t count = 0;
    for (size_t i = 0; versions[i]; i++) {
        if (versions[i] == ' ')
            continue;
        rows[count++] = (struct row_summary){keys[i], (uint64_t)(versions[i] - '0')};
        APPEND(*text, " %" PRIu64 ":%c", keys[i], versions[i]);
    }
    return count;
}

static void append_difference(struct text *t, struct row_difference d)
{
    static const char *const names[] = {"ONLY_LOCAL", "ONLY_REMOTE", "VERSIONS_DIFFER"};
    APPEND(*t, " %" PRIu64 ":%s", d.key, (unsigned)d.kind <= VERSIONS_DIFFER ? names[d.kind] : "?");
}

static int compare_differences(const void *a, const void *b)
{
    const struct row_difference *x = a, *y = b;
    return (x->key > y->key) - (x->key < y->key);
}

/* `mine` and `theirs` have the same length. */
static void expect_rows_with(const uint64_t *keys, const char *mine, const char *theirs)
{
    struct row_summary local[ROWS_MAX] = {{0}}, remote[ROWS_MAX] = {{0}};
    struct row_difference out[2 * ROWS_MAX] = {{0}};
    struct text local_text = {""}, remote_text = {""}, expected = {""}, actual = {""};
    size_t local_count = make_rows(keys, mine, local, &local_text);
    size_t remote_count = make_rows(keys, theirs, remote, &remote_text);
    for (size_t i = 0; mine[i]; i++) {
        enum difference_kind kind = theirs[i] == ' ' ? ONLY_LOCAL
                                    : mine[i] == ' ' ? ONLY_REMOTE
                                                     : VERSIONS_DIFFER;
        if (mine[i] != theirs[i])
            append_difference(&expected, (struct row_difference){keys[i], kind});
    }
    size_t found = merkle_diff_rows(local, local_count, remote, remote_count, out);
    CHECK(found <= local_count + remote_count,
          "merkle_diff_rows for lists of %zu and %zu rows: expected at most one difference for each row, got "
          "%zu",
          local_count, remote_count, found);
    qsort(out, found, sizeof *out, compare_differences);
    for (size_t i = 0; i < found; i++)
        append_difference(&actual, out[i]);
    CHECK(strcmp(expected.chars, actual.chars) == 0,
          "merkle_diff_rows for the local rows (key:version)%s and the remote rows%s: expected%s, got%s",
          or_none(&local_text), or_none(&remote_text), or_none(&expected), or_none(&actual));
}

static void expect_differences(const char *mine, const char *theirs)
{
    expect_rows_with((uint64_t[]){10, 20, 30, 40, 50}, mine, theirs);
}

static void missing_rows(void)
{
    expect_differences("111", "1 1");
    expect_differences("1 1", "111");
    expect_differences("1 1 1", " 1 11");
}

static void different_versions(void)
{
    expect_differences("151", "131");
    expect_differences("131", "151");
    expect_differences("123", "123");
}

static void list_ends(void)
{
    expect_differences("111", "1  ");
    expect_differences("1  ", "111");
    expect_differences("11", "  ");
    expect_differences("  ", "11");
    expect_differences("", "");
}

struct row_pair {
    uint64_t key;
    char mine, theirs;
};

static void generate_rows(struct prng *prng, struct example *example, void *out)
{
    for (struct row_pair *row = out; example->count < ROWS_MAX; example->count++, row++) {
        const uint64_t step = UINT64_MAX / 4 / ROWS_MAX, gap = UINT64_C(3)
                                                               << 62; /* The gap overflows an int64_t. */
        row->key = example->count * step + prng_below(prng, step) + (example->count < ROWS_MAX / 2 ? 0 : gap);
        row->mine = " 011"[prng_below(prng, 4)];
        row->theirs = " 011"[prng_below(prng, 4)];
    }
}

static void check_rows(const struct example *example)
{
    const struct row_pair *rows = example->moves;
    uint64_t keys[ROWS_MAX] = {0};
    char mine[ROWS_MAX + 1] = "", theirs[ROWS_MAX + 1] = "";
    for (size_t i = 0; i < example->count; i++) {
        keys[i] = rows[i].key;
        mine[i] = rows[i].mine;
        theirs[i] = rows[i].theirs;
    }
    expect_rows_with(keys, mine, theirs);
}

static void random_rows(void)
{
    check_search(&(struct search){200, ROWS_MAX, sizeof(struct row_pair), generate_rows, check_rows});
}

/* ---- simulations ---- */

/* The functions only report differences. At worst they report none, as the starting file does. */
bool assignment_answers_for_safety(void)
{
    return false;
}

#define KEYS      20
#define KEY_BYTES 24

/* Finds keys that share a leaf, or with `same_leaf` false only a partition, and stores them on all three nodes. */
static void put_neighbours(struct run *r, bool same_leaf, char keys[KEYS][KEY_BYTES])
{
    uint32_t ranges = sim_ring(sim_of(r))->value.partitions * (same_leaf ? TREE_LEAVES : 1);
    for (uint32_t number = 0, found = 0; found < KEYS; number++) {
        snprintf(keys[found], KEY_BYTES, "key%u", number);
        found += token_partition(key_token(bytes_str(keys[found])), ranges) == 0;
    }
    for (int i = 0; i < KEYS; i++) {
        expect_put(r, keys[i], "value", true);
        expect_rows(r, keys[i], 3, 10000);
    }
    rest(r, 5000);
}

/* No client reads the keys, so only anti-entropy can restore them. */
static void lose_and_repair(struct run *r, char keys[KEYS][KEY_BYTES])
{
    for (uint32_t node = 1; node <= 3; node++)
        damage(r, node, keys[node]);
    for (int i = 0; i < KEYS; i++)
        expect_rows(r, keys[i], 3, 90000);
}

static void lose_leaves(struct run *r)
{
    char keys[KEYS][KEY_BYTES];
    put_neighbours(r, false, keys);
    lose_and_repair(r, keys);
}
static const struct scenario lost_leaves = {
    "lost_leaves", "each replica silently loses a row of the same partition", 3, lose_leaves};

static void lose_rows(struct run *r)
{
    char keys[KEYS][KEY_BYTES];
    put_neighbours(r, true, keys);
    lose_and_repair(r, keys);
}
static const struct scenario lost_rows = {"lost_rows", "each replica silently loses a row of the same leaf",
                                          3, lose_rows};

static void miss_an_overwrite(struct run *r)
{
    struct sim *s = sim_of(r);
    sim_wait(s, sim_put(s, sim_client(s), 1, "key", "old", NULL));
    expect_rows(r, "key", 3, 10000);
    scenario_hint_dies_with_node.play(r);
}
static const struct scenario missed_write = {
    "missed_write", "a replica misses an overwrite, and its hint is lost", 7, miss_an_overwrite};

static void random_faults(void)
{
    check_simulate((struct run_config){.classes = FAULT_BIT(DAMAGE) | FAULT_BIT(WIPE) | FAULT_BIT(POWER) |
                                                  FAULT_BIT(CRASH) | FAULT_BIT(PARTITION) | FAULT_BIT(JOIN)});
}

static uint64_t repair_requests;

static void measure_repair(struct run *r)
{
    char keys[KEYS][KEY_BYTES], key[KEY_BYTES];
    for (int i = 0; i < 100; i++) {
        snprintf(key, sizeof key, "equal%d", i);
        expect_put(r, key, "value", true);
    }
    put_neighbours(r, true, keys);
    uint64_t before = check_messages(MSG_COMPARE) + check_messages(MSG_MERGE);
    lose_and_repair(r, keys);
    rest(r, 40000);
    repair_requests = check_messages(MSG_COMPARE) + check_messages(MSG_MERGE) - before;
}
static const struct scenario three_lost_rows = {"three_lost_rows", "the replicas differ in 3 of 120 rows", 3,
                                                measure_repair};

static void repair_traffic(void)
{
    check_simulate((struct run_config){.scenario = &three_lost_rows});
    check_budget("COMPARE and MERGE messages to repair 3 of 120 rows", repair_requests, 8);
    check_budget("reported differences", adapter_differences, 24);
}

const struct check assignment_checks[] = {
    {STAGE_UNIT, "small_trees", "Copy the leaves, and then hash the left child with the right child.",
     .run = small_trees, .milestone = 1},
    {STAGE_UNIT, "deep_trees",
     "Compute the children before their parent: from element leaf_count - 1 down to 1.", .run = deep_trees},
    {STAGE_UNIT, "one_leaf",
     "Follow the hashes that differ from the root, which is element 1, down to the leaves, which begin at "
     "element leaf_count.",
     .run = one_leaf, .milestone = 2},
    {STAGE_UNIT, "several_leaves", "Both children of a node can differ, so examine both.",
     .run = several_leaves},
    {STAGE_UNIT, "few_remote_hashes",
     "Start at the root, and skip every subtree whose hash equals the peer's.", .run = few_remote_hashes,
     .milestone = 2},
    {STAGE_UNIT, "missing_rows",
     "Walk both sorted lists together, and advance only the one with the smaller key. Skip equal rows.",
     .run = missing_rows, .milestone = 3},
    {STAGE_UNIT, "different_versions",
     "Versions are hashes, so test them only for equality. Report a key exactly if its versions differ.",
     .run = different_versions},
    {STAGE_UNIT, "list_ends", "When one list ends, all remaining rows of the other list are differences.",
     .run = list_ends},
    {STAGE_UNIT, "random_rows",
     "Fix any earlier unit case first. If those pass, note that keys use all 64 bits, so compare them "
     "with < and not by subtraction.",
     .run = random_rows},
    {STAGE_SCENARIOS, "lost_leaves",
     "A changed leaf must change the root, and merkle_diff_leaves must report it.", .scenario = &lost_leaves},
    {STAGE_SCENARIOS, "lost_rows", "merkle_diff_rows must report the rows that either replica lacks.",
     .scenario = &lost_rows},
    {STAGE_SCENARIOS, "missed_write", "A replica that missed a write has the key, but with another version.",
     .scenario = &missed_write},
    {STAGE_SEEDS, "random_faults", "Every difference that you do not report stays unrepaired.",
     .run = random_faults, .seeds = 20},
    {STAGE_BUDGET, "repair_traffic", "Report only leaves and rows that differ.", .run = repair_traffic},
    {0},
};
