/* The checks of the assignment "vectors". Examples use the actors A, B and C. A state is written as its siblings and its
 * vector: "A2 B1 {A2 B1}" has two siblings, whose values are derived from their dots. */
#include "course/vectors/vectors.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "course/harness/check.h"
#include "course/harness/search.h"
#include "course/harness/steps.h"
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
        append(&siblings, "", key.siblings[i].dot, " ");
    for (unsigned a = 0; a < MAX_ACTORS; a++)
        if (key.seen.count[a])
            append(&vector, vector.chars[0] ? " " : "", (struct dot){a, key.seen.count[a]}, "");
    snprintf(both.chars, TEXT_BYTES, "%.300s{%.200s}", siblings.chars, vector.chars);
    for (size_t i = 0; i < key.sibling_count; i++)
        if (key.siblings[i].value != value_of(key.siblings[i].dot))
            append(&both, "; the sibling ", key.siblings[i].dot,
                   " holds the value of a write that should have another dot");
    return both;
}

static bool has_dot(const struct causal_key *key, struct dot dot)
{
    for (size_t i = 0; i < key->sibling_count && i < MAX_SIBLINGS; i++)
        if (key->siblings[i].dot.actor == dot.actor && key->siblings[i].dot.count == dot.count)
            return true;
    return false;
}

static bool put_is_written(void)
{
    struct causal_key key = {0}, read = parse("{A1}");
    key_put(&key, &read.seen, 0, 1);
    return key.sibling_count;
}

static bool merge_is_written(void)
{
    struct causal_key key = {0}, other = parse("A1 {A1}");
    key_merge(&key, &other);
    return key.sibling_count || key.seen.count[0];
}

/* A state is unsafe if it has lost a write for good, or has a replaced write or a used dot. Only a function that is not
 * written yet may leave a replaced write in place. */
static const char *unsafe_change(const char *stored, const struct causal_key *after, const char *expected,
                                 bool is_written)
{
    struct causal_key before = parse(stored), wanted = parse(expected);
    for (size_t i = 0; i < wanted.sibling_count; i++) {
        struct dot dot = wanted.siblings[i].dot;
        if (!has_dot(after, dot) && (has_dot(&before, dot) || dot.count <= after->seen.count[dot.actor]))
            return "causality";
    }
    for (const struct sibling *s = after->siblings; s < after->siblings + after->sibling_count; s++)
        if (s->value != value_of(s->dot) ||
            (!has_dot(&wanted, s->dot) && (is_written || !has_dot(&before, s->dot))))
            return "causality";
    return NULL;
}

/* While key_put or key_merge does nothing, the store seems to lose writes. */
bool assignment_answers_for_safety(void)
{
    return put_is_written() && merge_is_written();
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
    CHECK_SAFETY(strcmp(describe(&key).chars, expected) == 0,
                 unsafe_change(stored, &key, expected, put_is_written()),
                 "key_put by the actor %c on the state %s, with the context %s: expected %s, got %s", actor,
                 stored, context, expected, describe(&key).chars);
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
    if (key.sibling_count == wanted.sibling_count && memcmp(&key.seen, &wanted.seen, sizeof key.seen) != 0)
        check_hint(
            "The vector in braces is wrong. After choosing the siblings, merge the two `seen` vectors.");
    CHECK_SAFETY(strcmp(describe(&key).chars, expected) == 0,
                 unsafe_change(stored, &key, expected, merge_is_written()),
                 "key_merge of the state %s with the state %s: expected %s, got %s", stored, other, expected,
                 describe(&key).chars);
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

/* ---- random histories ---- */

#define REPLICAS  3u
#define CLIENTS   3u
#define MOVES_MAX 40u
#define HISTORIES 20u

#define CLIENT_LANE(index)  (1 + (index))
#define REPLICA_LANE(index) (1 + CLIENTS + (index))

struct move {
    enum move_kind { MOVE_READ, MOVE_PUT, MOVE_MERGE } kind;
    unsigned replica, from; /* `from` is a client, or in a merge a replica */
};

/* The expected state follows from two sets of dots: those that were written, and those that some context covered. */
struct replicated_key {
    struct causal_key replicas[REPLICAS], contexts[CLIENTS];
    struct version_vector written, replaced;
};

static void generate_moves(struct prng *prng, struct example *example, void *out)
{
    for (struct move *move = out; example->count < MOVES_MAX; example->count++, move++) {
        move->kind = (enum move_kind)prng_below(prng, MOVE_MERGE + 1);
        move->replica = (unsigned)prng_below(prng, REPLICAS);
        if (move->kind == MOVE_MERGE)
            move->from = (move->replica + 1 + (unsigned)prng_below(prng, REPLICAS - 1)) % REPLICAS;
        else
            move->from = (unsigned)prng_below(prng, CLIENTS);
    }
}

static void draw_state(const struct replicated_key *k, unsigned replica)
{
    sketch_note(REPLICA_LANE(replica), SKETCH_DISK, "has %s", describe(&k->replicas[replica]).chars);
    CHECK(k->replicas[replica].sibling_count <= MOVES_MAX,
          "That replica has more siblings than there were writes.");
}

static void play_merge(struct replicated_key *k, unsigned replica, unsigned from)
{
    key_merge(&k->replicas[replica], &k->replicas[from]);
    check_step("Replica %c merges the state of %c, and has %s.", "ABC"[replica], "ABC"[from],
               describe(&k->replicas[replica]).chars);
    SKETCH_MESSAGE(REPLICA_LANE(from), REPLICA_LANE(replica), 0, "%s", describe(&k->replicas[from]).chars);
    draw_state(k, replica);
}

static void play_read(struct replicated_key *k, unsigned replica, unsigned client)
{
    k->contexts[client].seen = k->replicas[replica].seen;
    struct text context = describe(&k->contexts[client]);
    check_step("Client %u reads the context %s at %c.", client + 1, context.chars, "ABC"[replica]);
    SKETCH_MESSAGE(REPLICA_LANE(replica), CLIENT_LANE(client), 0, "read: context %s", context.chars);
}

static void play_put(struct replicated_key *k, unsigned replica, unsigned client)
{
    const struct causal_key *context = &k->contexts[client];
    put_next(&k->replicas[replica], &context->seen, replica);
    k->written.count[replica]++;
    for (unsigned a = 0; a < REPLICAS; a++)
        if (context->seen.count[a] > k->replaced.count[a])
            k->replaced.count[a] = context->seen.count[a];
    check_step("Client %u writes at %c, which then has %s.", client + 1, "ABC"[replica],
               describe(&k->replicas[replica]).chars);
    SKETCH_MESSAGE(CLIENT_LANE(client), REPLICA_LANE(replica), 0, "put with context %s",
                   describe(context).chars);
    draw_state(k, replica);
}

static void play_history(const struct example *example)
{
    static void (*const plays[])(struct replicated_key *, unsigned, unsigned) = {play_read, play_put,
                                                                                 play_merge};
    const struct move *moves = example->moves;
    struct replicated_key k = {0};
    for (unsigned i = 0; i < CLIENTS; i++)
        sketch_lane(CLIENT_LANE(i), "client %u", i + 1);
    for (unsigned i = 0; i < REPLICAS; i++)
        sketch_lane(REPLICA_LANE(i), "replica %c", "ABC"[i]);
    for (uint32_t i = 0; i < example->count; i++)
        plays[moves[i].kind](&k, moves[i].replica, moves[i].from);
    unsigned last = (unsigned)(example->setting % REPLICAS);
    for (unsigned i = 1; i < REPLICAS; i++)
        play_merge(&k, last, (last + i) % REPLICAS);
    struct causal_key expected = {.seen = k.written};
    for (unsigned a = 0; a < REPLICAS; a++)
        for (struct dot dot = {a, k.written.count[a]}; dot.count > k.replaced.count[a]; dot.count--)
            expected.siblings[expected.sibling_count++] = (struct sibling){dot, value_of(dot)};
    CHECK_SAFETY(strcmp(describe(&k.replicas[last]).chars, describe(&expected).chars) == 0,
                 assignment_answers_for_safety() ? "causality" : NULL,
                 "The merge of all replicas: expected %s, got %s", describe(&expected).chars,
                 describe(&k.replicas[last]).chars);
}

static void random_histories(void)
{
    check_search(&(struct search){HISTORIES, MOVES_MAX, sizeof(struct move), generate_moves, play_history});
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
     .run = covers, .milestone = 1},
    {STAGE_UNIT, "compare",
     "Look at every actor. If each vector is ahead for some actor, they are concurrent.", .run = compare,
     .milestone = 1},
    {STAGE_UNIT, "merge_vectors", "Take the larger count for each actor.", .run = merge_vectors,
     .milestone = 1},
    {STAGE_UNIT, "first_put",
     "The new dot is one higher than the actor's entry in seen, and seen must then cover it.",
     .run = first_put, .milestone = 2},
    {STAGE_UNIT, "put_replaces", "Remove every sibling whose dot the context covers.", .run = put_replaces,
     .milestone = 2},
    {STAGE_UNIT, "put_keeps", CONTEXT_HINT, .run = put_keeps},
    {STAGE_UNIT, "foreign_context",
     "Merge the context into seen. Otherwise a replaced write looks new when it arrives later.",
     .run = foreign_context},
    {STAGE_UNIT, "own_writes_in_context",
     "Merge the context into seen before you choose the new dot. No dot may be used twice.",
     .run = own_writes_in_context},
    {STAGE_UNIT, "merge_concurrent", UNSEEN_HINT, .run = merge_concurrent, .milestone = 3},
    {STAGE_UNIT, "merge_common", COMMON_HINT, .run = merge_common},
    {STAGE_UNIT, "merge_replaced",
     "A replica that has seen a write, and does not have it as a sibling, has replaced it.",
     .run = merge_replaced, .milestone = 3},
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
