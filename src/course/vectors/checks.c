/* The checks of the assignment "vectors". Examples use the actors A, B and C. A state is written as its siblings and its
 * vector: "A2 B1 {A2 B1}" has two siblings, whose values are derived from their dots. */
#include "course/vectors/vectors.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/prng.h"
#include "course/harness/check.h"
#include "course/vectors/checks.h"

#define TEXT_BYTES 512

struct text {
    char chars[TEXT_BYTES];
};

/* Each check runs in a process of its own, so one check may change this. */
static bool values_are_equal;

static unsigned value_of(struct dot dot)
{
    return values_are_equal ? 7 : 1000 * (dot.actor + 1) + (unsigned)dot.count;
}

/* Z is the last actor, so that a loop which ends early is noticed. */
static struct causal_key parse(const char *text)
{
    struct causal_key key = {0};
    bool in_vector = false;
    for (char *end; *text; text++) {
        in_vector |= *text == '{';
        if (*text < 'A' || *text > 'Z')
            continue;
        struct dot dot = {*text == 'Z' ? MAX_ACTORS - 1 : (unsigned)(*text - 'A'),
                          strtoull(text + 1, &end, 10)};
        if (in_vector)
            key.seen.count[dot.actor] = dot.count;
        else
            key.siblings[key.sibling_count++] = (struct sibling){dot, value_of(dot)};
        text = end - 1;
    }
    return key;
}

static void append(struct text *t, const char *before, struct dot dot, const char *after)
{
    size_t len = strlen(t->chars);
    int letter = dot.actor == MAX_ACTORS - 1 ? 'Z' : dot.actor < 25 ? 'A' + (int)dot.actor : '?';
    snprintf(t->chars + len, TEXT_BYTES - len, "%s%c%" PRIu64 "%s", before, letter, dot.count, after);
}

static int compare_siblings(const void *a, const void *b)
{
    struct dot x = ((const struct sibling *)a)->dot, y = ((const struct sibling *)b)->dot;
    return x.actor != y.actor ? (x.actor > y.actor) - (x.actor < y.actor)
                              : (x.count > y.count) - (x.count < y.count);
}

static struct text describe(const struct causal_key *original)
{
    struct causal_key key = *original;
    struct text siblings = {""}, vector = {""}, both;
    CHECK(key.sibling_count <= MAX_SIBLINGS, "sibling_count is %zu, which is above MAX_SIBLINGS",
          key.sibling_count);
    qsort(key.siblings, key.sibling_count, sizeof *key.siblings, compare_siblings);
    for (size_t i = 0; i < key.sibling_count; i++)
        append(&siblings, "", key.siblings[i].dot,
               key.siblings[i].value == value_of(key.siblings[i].dot) ? " "
                                                                      : "(with the value of another write) ");
    for (unsigned a = 0; a < MAX_ACTORS; a++)
        if (key.seen.count[a])
            append(&vector, vector.chars[0] ? " " : "", (struct dot){a, key.seen.count[a]}, "");
    snprintf(both.chars, TEXT_BYTES, "%.300s{%.200s}", siblings.chars, vector.chars);
    return both;
}

/* ---- version vectors ---- */

static void expect_covers(const char *vector, const char *dot, bool expected)
{
    struct causal_key v = parse(vector), d = parse(dot);
    CHECK(vv_covers(&v.seen, d.siblings[0].dot) == expected, "vv_covers(%s, %s): expected %s", vector, dot,
          expected ? "true, got false" : "false, got true");
}

static void covers(void)
{
    expect_covers("{A3 B1}", "A2", true);
    expect_covers("{A3 B1}", "A3", true);
    expect_covers("{A3 B1}", "B2", false);
    expect_covers("{A3 B1}", "C1", false);
}

static void expect_order(const char *first, const char *second, enum vector_order expected)
{
    static const char *const names[] = {"VECTOR_EQUAL", "VECTOR_BEFORE", "VECTOR_AFTER", "VECTOR_CONCURRENT"};
    struct causal_key a = parse(first), b = parse(second);
    enum vector_order actual = vv_compare(&a.seen, &b.seen);
    CHECK(actual == expected, "vv_compare(%s, %s): expected %s, got %s", first, second, names[expected],
          (unsigned)actual <= VECTOR_CONCURRENT ? names[actual] : "another number");
}

static void compare(void)
{
    expect_order("{A2 B1}", "{A2 B1}", VECTOR_EQUAL);
    expect_order("{A2}", "{A2 B1}", VECTOR_BEFORE);
    expect_order("{A3 B1}", "{A2 B1}", VECTOR_AFTER);
    expect_order("{A9 B1}", "{A2 B2}", VECTOR_CONCURRENT);
    expect_order("{A1 Z1}", "{A2}", VECTOR_CONCURRENT);
    expect_order("{A4294967296}", "{}", VECTOR_AFTER);
}

static void expect_vectors_merge(const char *vector, const char *other, const char *expected)
{
    struct causal_key a = parse(vector), b = parse(other);
    vv_merge(&a.seen, &b.seen);
    CHECK(strcmp(describe(&a).chars, expected) == 0, "vv_merge(%s, %s): expected %s, got %s", vector, other,
          expected, describe(&a).chars);
}

static void merge_vectors(void)
{
    expect_vectors_merge("{A3 B1}", "{A2 B4 Z1}", "{A3 B4 Z1}");
    expect_vectors_merge("{A3 B1}", "{A3 B1}", "{A3 B1}");
}

/* ---- puts ---- */

static void put_next(struct causal_key *key, const struct version_vector *context, unsigned actor)
{
    uint64_t last =
        key->seen.count[actor] > context->count[actor] ? key->seen.count[actor] : context->count[actor];
    key_put(key, context, actor, value_of((struct dot){actor, last + 1}));
}

static void expect_put_of(const char *stored, const char *context, char actor, const char *expected)
{
    struct causal_key key = parse(stored), read = parse(context);
    put_next(&key, &read.seen, (unsigned)(actor - 'A'));
    CHECK(strcmp(describe(&key).chars, expected) == 0,
          "key_put by the actor %c on the state %s, with the context %s: expected %s, got %s", actor, stored,
          context, expected, describe(&key).chars);
}

static void first_put(void)
{
    expect_put_of("{}", "{}", 'B', "B1 {B1}");
    expect_put_of("{A2}", "{}", 'A', "A3 {A3}");
}

static void put_replaces(void)
{
    expect_put_of("A1 {A1}", "{A1}", 'A', "A2 {A2}");
    expect_put_of("A1 A2 B1 {A2 B1}", "{A2 B1}", 'C', "C1 {A2 B1 C1}");
}

static void put_keeps(void)
{
    expect_put_of("A1 {A1}", "{}", 'B', "A1 B1 {A1 B1}");
    expect_put_of("A2 {A2}", "{A1}", 'A', "A2 A3 {A3}");
    expect_put_of("A1 A2 B1 {A2 B1}", "{A1 B1}", 'B', "A2 B2 {A2 B2}");
}

static void foreign_context(void)
{
    expect_put_of("{}", "{A2}", 'B', "B1 {A2 B1}");
    expect_put_of("A1 C1 {A1 C1}", "{A3}", 'B', "B1 C1 {A3 B1 C1}");
}

static void own_writes_in_context(void)
{
    expect_put_of("{}", "{A2}", 'A', "A3 {A3}");
}

/* ---- merges ---- */

#define COMMON_HINT "A sibling that both replicas have remains, once."
#define UNSEEN_HINT "Keep a sibling that only one replica has seen. Decide that before you merge the vectors."

static bool has_dot(const struct causal_key *key, struct dot dot)
{
    for (size_t i = 0; i < key->sibling_count && i < MAX_SIBLINGS; i++)
        if (key->siblings[i].dot.actor == dot.actor && key->siblings[i].dot.count == dot.count)
            return true;
    return false;
}

/* If a sibling is missing, the hint is about that sibling, whatever the check is about. */
static void expect_merge_into(const char *stored, const char *other, const char *expected)
{
    struct causal_key key = parse(stored), theirs = parse(other);
    key_merge(&key, &theirs);
    struct causal_key wanted = parse(expected), before = parse(stored);
    for (size_t i = 0; i < wanted.sibling_count; i++)
        if (!has_dot(&key, wanted.siblings[i].dot))
            check_hint(has_dot(&before, wanted.siblings[i].dot) && has_dot(&theirs, wanted.siblings[i].dot)
                           ? COMMON_HINT
                           : UNSEEN_HINT);
    CHECK(strcmp(describe(&key).chars, expected) == 0, "key_merge(%s, %s): expected %s, got %s", stored,
          other, expected, describe(&key).chars);
}

static void expect_merge(const char *a, const char *b, const char *expected)
{
    expect_merge_into(a, b, expected);
    expect_merge_into(b, a, expected);
}

static void merge_concurrent(void)
{
    expect_merge("A1 {A1}", "{}", "A1 {A1}");
    expect_merge("A2 {A2}", "B1 {A1 B1}", "A2 B1 {A2 B1}");
}

static void merge_common(void)
{
    expect_merge("A1 B1 {A1 B1}", "A1 C1 {A1 C1}", "A1 B1 C1 {A1 B1 C1}");
    expect_merge("A1 B1 {A1 B1}", "B1 A1 {A1 B1}", "A1 B1 {A1 B1}");
}

static void merge_replaced(void)
{
    expect_merge("A1 {A1}", "B1 {A1 B1}", "B1 {A1 B1}");
    expect_merge("A1 A2 {A2}", "B1 {A1 B1}", "A2 B1 {A2 B1}");
    expect_merge("A1 {A1}", "{A1 B1}", "{A1 B1}");
    expect_merge("A1 B2 {A1 B2}", "A2 B1 {A2 B1}", "A2 B2 {A2 B2}");
}

static void merge_equal_vectors(void)
{
    expect_merge("A1 {A1}", "{A1}", "{A1}");
    expect_merge("A1 B1 {A1 B1}", "B1 {A1 B1}", "B1 {A1 B1}");
    expect_merge("A1 B1 {A1 B1}", "{A1}", "B1 {A1 B1}");
}

static void equal_values(void)
{
    values_are_equal = true;
    expect_put_of("A1 {A1}", "{}", 'B', "A1 B1 {A1 B1}");
    expect_merge("A1 {A1}", "A2 {A2}", "A2 {A2}");
    expect_merge("A1 {A1}", "B1 {B1}", "A1 B1 {A1 B1}");
}

/* The expected state comes from two sets of dots: those that were written, and those that some context covered. */
static void random_histories(void)
{
    enum { REPLICAS = 3, STEPS = 30 };
    struct causal_key replicas[REPLICAS] = {0}, expected = {0};
    struct version_vector contexts[STEPS] = {0}, replaced = {0};
    struct prng random;
    prng_init(&random, check_seed());
    for (unsigned step = 1; step < STEPS; step++) {
        unsigned r = (unsigned)prng_below(&random, REPLICAS);
        const struct version_vector *context = &contexts[prng_below(&random, step)];
        struct causal_key other = replicas[prng_below(&random, REPLICAS)];
        if (prng_below(&random, 2)) {
            key_merge(&replicas[r], &other);
        } else {
            put_next(&replicas[r], context, r);
            expected.seen.count[r]++;
            for (unsigned a = 0; a < REPLICAS; a++)
                replaced.count[a] =
                    context->count[a] > replaced.count[a] ? context->count[a] : replaced.count[a];
        }
        contexts[step] = replicas[r].seen;
    }
    for (unsigned a = 0; a < REPLICAS; a++)
        for (struct dot dot = {a, replaced.count[a] + 1}; dot.count <= expected.seen.count[a]; dot.count++)
            expected.siblings[expected.sibling_count++] = (struct sibling){dot, value_of(dot)};
    for (unsigned r = 0; r < REPLICAS; r++) {
        struct causal_key all = replicas[r];
        key_merge(&all, &replicas[(r + 1) % REPLICAS]);
        key_merge(&all, &replicas[(r + 2) % REPLICAS]);
        CHECK(strcmp(describe(&all).chars, describe(&expected).chars) == 0,
              "the merge of the replicas %s, %s and %s: expected %s, got %s", describe(&replicas[r]).chars,
              describe(&replicas[(r + 1) % REPLICAS]).chars, describe(&replicas[(r + 2) % REPLICAS]).chars,
              describe(&expected).chars, describe(&all).chars);
    }
}

/* Without dots, the sibling count of this history grows with every write. */
static void sibling_explosion(void)
{
    struct causal_key key = {0};
    struct version_vector contexts[2] = {0};
    for (unsigned turn = 0; turn < 100 && key.sibling_count < MAX_SIBLINGS; turn++) {
        put_next(&key, &contexts[turn % 2], 0);
        contexts[turn % 2] = key.seen;
    }
    CHECK(key.sibling_count >= 2,
          "two clients wrote without seeing each other's last write: expected 2 siblings, got %zu",
          key.sibling_count);
    check_budget("siblings after two clients have written in turn 50 times each", key.sibling_count, 2);
}

#define CONTEXT_HINT \
    "The context decides which siblings a put replaces, not the replica's own vector. Test each dot."
#define LAWS_HINT \
    "A write must be a sibling exactly if no context has covered it, whatever the order of the merges."

const struct check assignment_checks[] = {
    {STAGE_UNIT, "covers", "An entry n covers the actor's first n writes, including the last one.",
     .run = covers},
    {STAGE_UNIT, "compare",
     "Look at every actor. If each vector is ahead for some actor, they are concurrent.", .run = compare},
    {STAGE_UNIT, "merge_vectors", "Take the larger count for each actor.", .run = merge_vectors},
    {STAGE_UNIT, "first_put",
     "The new dot is one higher than the actor's entry in seen, and seen must then cover it.",
     .run = first_put},
    {STAGE_UNIT, "put_replaces", "Remove every sibling whose dot the context covers.", .run = put_replaces},
    {STAGE_UNIT, "put_keeps", CONTEXT_HINT, .run = put_keeps},
    {STAGE_UNIT, "foreign_context",
     "Merge the context into seen. Otherwise a replaced write looks new when it arrives later.",
     .run = foreign_context},
    {STAGE_UNIT, "own_writes_in_context",
     "Merge the context into seen before you choose the new dot. No dot may be used twice.",
     .run = own_writes_in_context},
    {STAGE_UNIT, "merge_concurrent", UNSEEN_HINT, .run = merge_concurrent},
    {STAGE_UNIT, "merge_common", COMMON_HINT, .run = merge_common},
    {STAGE_UNIT, "merge_replaced",
     "A replica that has seen a write, and does not have it as a sibling, has replaced it.",
     .run = merge_replaced},
    {STAGE_UNIT, "merge_equal_vectors",
     "Comparing the vectors is no shortcut: a delete removes siblings without a new dot.",
     .run = merge_equal_vectors},
    {STAGE_UNIT, "equal_values", "Identify a sibling by its dot. Two writes can have the same value.",
     .run = equal_values},
    {STAGE_UNIT, "random_histories", LAWS_HINT, .run = random_histories, .seeds = 10},
    {STAGE_SCENARIOS, "partitioned_cart", LAWS_HINT, .scenario = &scenario_partitioned_cart},
    {STAGE_SCENARIOS, "stale_replica", "A replaced value must not return from a replica that was down.",
     .scenario = &scenario_stale_replica},
    {STAGE_SEEDS, "faults", LAWS_HINT, .run = simulate_faults, .seeds = 20},
    {STAGE_BUDGET, "sibling_explosion", CONTEXT_HINT, .run = sibling_explosion},
    {0},
};
