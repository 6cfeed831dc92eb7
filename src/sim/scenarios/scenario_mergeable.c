/* Scenarios of causal keys, counters and sets. Most of them replay a way in which another store has lost data. The
 * checkers of sim/workloads/mergeable.h judge every answer, so a script states only what they cannot know. */
#include <stdio.h>

#include "sim/run_internal.h"
#include "sim/scenarios/scenario_table.h"

#define DETECTED_MS  30000u
#define REPAIRED_MS  60000u
#define COLLECTED_MS 360000u
#define HANGING_MS   1000000000u

static const char *const typed_keys[] = {"cart-0", "counter-0", "tags-0"};

/* The seed selects the type of the key. */
static const char *any_key(const struct run *r)
{
    return typed_keys[seed_of(r) % 3];
}

static struct mergeable_answer perform(struct run *r, const char *key, struct plan_step step)
{
    step.action = PLAN_MERGEABLE;
    (void)snprintf(step.key, sizeof step.key, "%s", key);
    return mergeable_await(run_mergeable(r), &step);
}

/* Returns the items that the write added. */
static uint64_t expect_write(struct run *r, const char *key, enum plan_verb verb, uint32_t via)
{
    struct mergeable_answer answer = perform(r, key, (struct plan_step){.verb = verb, .via = via});
    if (answer.status != KV_OK)
        run_violated(r, "scenario", "the operation '%s %s' at n%u should succeed, but it ended as %s",
                     plan_verb_word(verb), key, via, kv_error_word(answer.status));
    return answer.items;
}

static void expect_items(struct run *r, const char *key, uint64_t items)
{
    struct mergeable_answer answer = perform(r, key, (struct plan_step){.verb = VERB_READ, .quorum = 3});
    if (answer.status == (items ? KV_OK : KV_E_NOT_FOUND) && answer.items == items)
        return;
    observe_violation(r->sim, "scenario", bytes_str(key), 0, 0);
    run_violated(r, "scenario", "a read of %s should return the items %#llx, but it returned %#llx (%s)", key,
                 (unsigned long long)items, (unsigned long long)answer.items, kv_error_word(answer.status));
}

/* Partitions the nodes, while the clients still reach both sides. */
static void split_nodes(struct run *r, uint32_t group)
{
    split(r, group);
    clients_reach(r, UINT32_MAX);
}

static void heal_and_repair(struct run *r)
{
    heal(r);
    rest(r, REPAIRED_MS);
}

#define PARTITIONED_KEYS 30u

static void both_sides_write(struct run *r)
{
    static const char *const prefixes[] = {"cart", "counter", "tags"};
    char keys[PARTITIONED_KEYS][PLAN_KEY_BYTES];
    uint64_t items[PARTITIONED_KEYS] = {0};
    expect_write(r, "cart-base", VERB_BLIND, 0);
    split_nodes(r, 1u << 1 | 1u << 2);
    rest(r, DETECTED_MS);
    say(r, "some of the keys have no replica on the side of n1 and n2");
    for (uint32_t i = 0; i < PARTITIONED_KEYS; i++) {
        (void)snprintf(keys[i], sizeof keys[i], "%s-%u", prefixes[i % 3], i);
        for (uint32_t via = 1; via <= 4; via++)
            items[i] |= expect_write(r, keys[i], VERB_BLIND, via);
    }
    heal_and_repair(r);
    for (uint32_t i = 0; i < PARTITIONED_KEYS; i++)
        expect_items(r, keys[i], items[i]);
}
SCENARIO(both_sides_write, 5,
         "both sides of a network partition write the same causal keys, counters and sets");

static void read_merges_replicas(struct run *r)
{
    const char *key = any_key(r);
    uint32_t at[PREFERENCE_MAX];
    places_of(r, key, at);
    uint64_t items = expect_write(r, key, VERB_BLIND, 0);
    expect_rows(r, key, 3, 10000);
    cut(r, at[0], at[1]);
    cut(r, at[0], at[2]);
    for (uint32_t i = 0; i < 2; i++)
        items |= perform(r, key, (struct plan_step){.verb = VERB_BLIND, .via = at[i], .quorum = 1}).items;
    uint64_t found = perform(r, key, (struct plan_step){.verb = VERB_READ, .via = at[3], .quorum = 3}).items;
    expect(r, found == items, "a read of all replicas returns both writes");
}
SCENARIO(read_merges_replicas, 5, "a read meets two concurrent states before any repair");

static void note_count(const struct kv_scan_page *page, void *count)
{
    *(int *)count = page->status == KV_OK && page->done ? (int)page->count : -1;
}

static int count_by_scan(struct run *r, const char *prefix, uint32_t via)
{
    int count = -1;
    struct sim_kv *kv = sim_kv_create(r->sim);
    struct client_order order = {.op = CLIENT_SCAN,
                                 .key = bytes_str(prefix),
                                 .request = &(struct kv_request){.via = sim_setup(r->sim, via)->name},
                                 .callback.scan = note_count,
                                 .arg = &count};
    KV_ASSERT(sim_kv_submit(kv, &order) == KV_OK);
    rest(r, 100);
    sim_kv_destroy(kv);
    return count;
}

static void scan_merges_states(struct run *r)
{
    const char *key = any_key(r);
    int concurrent = (int)(seed_of(r) % 2);
    uint32_t at[PREFERENCE_MAX];
    places_of(r, key, at);
    expect_write(r, key, VERB_BLIND, 0);
    rest(r, 15000);
    cut(r, at[0], at[1]);
    cut(r, at[0], at[2]);
    if (concurrent)
        (void)perform(r, key, (struct plan_step){.verb = VERB_BLIND, .via = at[0], .quorum = 1});
    (void)perform(r, key, (struct plan_step){.verb = VERB_CLEAR, .via = at[1], .strict = true});
    expect(r, count_by_scan(r, key, at[3]) == concurrent,
           "a scan lists the key only if a write has survived the delete");
}
SCENARIO(scan_merges_states, 5, "a scan meets a replica that has missed the delete of a mergeable key");

static void actor_loses_its_row(struct run *r)
{
    const char *key = any_key(r);
    uint32_t at[PREFERENCE_MAX];
    places_of(r, key, at);
    uint32_t member = sim_member(r->sim, at[0]);
    uint64_t items = expect_write(r, key, VERB_BLIND, at[0]), fault = seed_of(r) / 3 % 4;
    if (fault == 0)
        put_back(r, at[0], 2000);
    items |= expect_write(r, key, VERB_BLIND, at[0]);
    rest(r, 1000);
    if (fault == 1)
        damage(r, at[0], key);
    if (fault == 2)
        tear(r, at[0], key);
    if (fault == 3)
        wipe(r, at[0]);
    say(r, "n%u must not count from where its disk now is; it may refuse these writes", at[0]);
    for (uint32_t i = 0; i < 8; i++) {
        (void)perform(r, key, (struct plan_step){.verb = VERB_BLIND, .via = at[0]});
        rest(r, 300);
    }
    if (fault == 0 || fault == 3)
        expect_replaced(r, at[0], member, 180000);
    rest(r, 5000);
    items |= expect_write(r, key, VERB_BLIND, at[0]);
    uint64_t found = perform(r, key, (struct plan_step){.verb = VERB_READ, .quorum = 3}).items;
    expect(r, (found & items) == items, "the writes from before and after the loss are all there");
}
SCENARIO(actor_loses_its_row, 5,
         "a node writes a mergeable key again after its disk was restored, damaged or wiped");

static void actor_crashes_unsaved(struct run *r)
{
    const char *key = any_key(r);
    uint32_t at[PREFERENCE_MAX];
    places_of(r, key, at);
    uint64_t items = expect_write(r, key, VERB_BLIND, at[0]);
    slow_disk(r, at[0], 300);
    items |= expect_write(r, key, VERB_BLIND, at[0]);
    say(r, "the other replicas have acknowledged the write, but the actor's own disk may miss it");
    crash(r, at[0]);
    slow_disk(r, at[0], 0);
    split_nodes(r, 1u << at[1] | 1u << at[2]);
    start(r, at[0]);
    rest(r, DETECTED_MS);
    items |= expect_write(r, key, VERB_BLIND, at[0]);
    heal_and_repair(r);
    expect_items(r, key, items);
}
SCENARIO(actor_crashes_unsaved, 5,
         "a node crashes before it has stored its own acknowledged write, and writes again");

static void actor_gets_an_old_copy(struct run *r)
{
    const char *key = any_key(r);
    uint32_t at[PREFERENCE_MAX];
    places_of(r, key, at);
    uint64_t items = expect_write(r, key, VERB_BLIND, at[0]);
    expect_rows(r, key, 3, 10000);
    split_nodes(r, 1u << at[1] | 1u << at[2]);
    rest(r, DETECTED_MS);
    items |= expect_write(r, key, VERB_BLIND, at[0]);
    crash(r, at[3]);
    crash(r, at[4]);
    tear(r, at[0], key);
    say(r, "n%u has lost its second write, and the other replicas give it the state after the first", at[0]);
    heal_and_repair(r);
    items |= expect_write(r, key, VERB_BLIND, at[0]);
    start(r, at[3]);
    start(r, at[4]);
    rest(r, REPAIRED_MS);
    expect_items(r, key, items);
}
SCENARIO(actor_gets_an_old_copy, 5,
         "a node loses its latest state of a key, receives an older state, and writes again");

static void fallback_acts_twice(struct run *r)
{
    const char *key = any_key(r);
    uint32_t at[PREFERENCE_MAX];
    places_of(r, key, at);
    uint32_t fallbacks = 1u << at[3] | 1u << at[4];
    uint64_t items = 0;
    for (uint32_t round = 0; round < 2; round++) {
        split_nodes(r, fallbacks);
        rest(r, DETECTED_MS);
        items |= expect_write(r, key, VERB_BLIND, at[3]);
        items |= expect_write(r, key, VERB_BLIND, at[3]);
        heal_and_repair(r);
        say(r, "n%u has delivered its hints and forgotten the key", at[3]);
        expect_rows(r, key, 3, REPAIRED_MS);
    }
    expect_items(r, key, items);
}
SCENARIO(fallback_acts_twice, 5, "a fallback writes a mergeable key, hands it off, and writes it again");

static void write_arrives_in_handoff(struct run *r)
{
    const char *key = any_key(r);
    uint32_t at[PREFERENCE_MAX];
    places_of(r, key, at);
    uint32_t keeper = at[3], late = at[4];
    expect_write(r, "cart-base", VERB_BLIND, 0);
    split_nodes(r, 1u << keeper | 1u << late);
    rest(r, DETECTED_MS);
    say(r, "the earlier write of n%u is stuck on its way to n%u", late, keeper);
    link_of(r, late, keeper)->clogged = link_of(r, late, keeper)->patient = true;
    uint64_t items = perform(r, key, (struct plan_step){.verb = VERB_BLIND, .via = late, .quorum = 1}).items;
    items |= perform(r, key, (struct plan_step){.verb = VERB_BLIND, .via = keeper, .quorum = 1}).items;
    for (uint32_t i = 0; i < 3; i++) {
        *link_of(r, keeper, at[i]) = (struct sim_link){0};
        *link_of(r, at[i], keeper) = (struct sim_link){.delay_min_us = 400000, .delay_max_us = 400000};
    }
    expect_rows(r, key, 5, DETECTED_MS);
    say(r, "it arrives while n%u waits for the acknowledgements of its handoff", keeper);
    link_of(r, late, keeper)->clogged = false;
    rest(r, 1000);
    crash(r, late);
    heal_and_repair(r);
    expect_items(r, key, items);
}
SCENARIO(write_arrives_in_handoff, 5,
         "a concurrent write with an older timestamp reaches a fallback during its hinted handoff");

static void recreated_after_collection(struct run *r)
{
    const char *key = any_key(r);
    uint32_t at[PREFERENCE_MAX];
    places_of(r, key, at);
    expect_write(r, key, VERB_BLIND, at[0]);
    expect_write(r, key, VERB_BLIND, at[0]);
    crash(r, at[2]);
    expect_dead(r, at[2], DETECTED_MS);
    expect_write(r, key, VERB_CLEAR, at[0]);
    rest(r, 1000);
    say(r, "n%u keeps the tombstone as a hint, and is down for longer than the grace period", at[3]);
    crash(r, at[3]);
    start(r, at[2]);
    rest(r, COLLECTED_MS / 3);
    uint64_t items = expect_write(r, key, VERB_BLIND, at[0]);
    start(r, at[3]);
    expect_alive(r, at[3], DETECTED_MS);
    expect_rows(r, key, 3, REPAIRED_MS);
    expect_items(r, key, items);

    expect_write(r, key, VERB_CLEAR, at[0]);
    expect_rows(r, key, 0, COLLECTED_MS);
    items = expect_write(r, key, VERB_BLIND, at[0]);
    say(r, "the client still holds a context from the first life of the key");
    items |= expect_write(r, key, VERB_STALE, at[0]);
    expect_items(r, key, items);
}
SCENARIO(recreated_after_collection, 5,
         "a mergeable key is deleted and created again, then meets a late hint and an old context");

static void removal_overtakes_addition(struct run *r)
{
    const char *key = any_key(r);
    uint32_t at[PREFERENCE_MAX];
    places_of(r, key, at);
    expect_write(r, "cart-base", VERB_BLIND, 0);
    split_nodes(r, 1u << at[2]);
    expect_write(r, key, VERB_WRITE, at[0]);
    say(r, "n%u has not seen the addition, and reaches only n%u", at[2], at[1]);
    crash(r, at[0]);
    crash(r, at[3]);
    crash(r, at[4]);
    heal(r);
    expect_write(r, key, VERB_CLEAR, at[2]);
    start(r, at[0]);
    start(r, at[3]);
    start(r, at[4]);
    rest(r, DETECTED_MS);
    expect_items(r, key, 0);
}
SCENARIO(removal_overtakes_addition, 5,
         "a removal is applied by a replica that has not yet received the addition");

static void delete_races_addition(struct run *r)
{
    const char *key = any_key(r);
    uint32_t at[PREFERENCE_MAX];
    places_of(r, key, at);
    expect_write(r, key, VERB_BLIND, at[0]);
    expect_rows(r, key, 3, 10000);
    split_nodes(r, 1u << at[0] | 1u << at[3]);
    rest(r, DETECTED_MS);
    say(r, "the actor of the first addition continues, and the later delete does not observe that");
    uint64_t items = expect_write(r, key, VERB_BLIND, at[0]);
    expect_write(r, key, VERB_CLEAR, at[1]);
    heal_and_repair(r);
    expect_items(r, key, items);
}
SCENARIO(delete_races_addition, 5,
         "a delete cancels only what it observed, and a concurrent addition survives");

static void pruning_waits_for_fallback(struct run *r)
{
    const char *key = any_key(r);
    uint32_t at[PREFERENCE_MAX];
    places_of(r, key, at);
    uint64_t items = expect_write(r, key, VERB_BLIND, at[0]);
    split_nodes(r, 1u << at[3] | 1u << at[4]);
    rest(r, DETECTED_MS);
    items |= expect_write(r, key, VERB_BLIND, at[3]);
    say(r, "the replicas gain younger actors, and a floor above them would swallow the fallback's write");
    for (uint32_t i = 0; i < 6; i++) {
        crash(r, at[i % 3]);
        start(r, at[i % 3]);
        rest(r, 3000);
        items |= expect_write(r, key, VERB_BLIND, at[i % 3]);
    }
    say(r, "the fallbacks are reachable again, but their disks hang, so the hints stay there");
    slow_disk(r, at[3], HANGING_MS);
    slow_disk(r, at[4], HANGING_MS);
    heal(r);
    rest(r, COLLECTED_MS);
    for (uint32_t i = 3; i < 5; i++) {
        slow_disk(r, at[i], 0);
        crash(r, at[i]);
        start(r, at[i]);
    }
    rest(r, REPAIRED_MS);
    expect_items(r, key, items);
}
SCENARIO(pruning_waits_for_fallback, 5,
         "a version vector is due for pruning while fallbacks still hold a write");

static void addition_is_resent(struct run *r)
{
    struct plan_step step = {.action = PLAN_MERGEABLE, .verb = VERB_WRITE, .key = "counter-0"};
    uint32_t at[PREFERENCE_MAX];
    places_of(r, step.key, at);
    uint64_t items = expect_write(r, step.key, VERB_WRITE, 0);
    struct mergeable_answer answer = {0};
    say(r, "n%u applies an addition, but its answer does not arrive", at[0]);
    cut_one_way(r, at[0], 0);
    mergeable_perform(run_mergeable(r), &step, &answer);
    rest(r, 50);
    sim_disconnect_clients(r->sim, at[0]);
    if (seed_of(r) % 2)
        crash(r, at[0]);
    heal(r);
    if (seed_of(r) % 2)
        start(r, at[0]);
    while (!answer.done)
        rest(r, 10);
    expect(r, seed_of(r) % 2 ? answer.unknown : answer.status == KV_OK,
           "the same process confirms the addition; after a restart, the outcome is unknown");
    rest(r, DETECTED_MS);
    expect_items(r, step.key, items | answer.items);
}
SCENARIO(addition_is_resent, 5,
         "the answer to an addition is lost, and the counter contains the addition once");
