/* The end of a run with mergeable keys. It begins when the replicas have converged. */
#include <stdio.h>

#include "model/causal/causal.h"
#include "model/guarded.h"
#include "sim/run_internal.h"

#define ENTRIES_MAX 3u /* of a version vector at rest: one for each replica */

static void perform(struct run *r, const char *key, enum plan_verb verb, uint32_t client, uint32_t variant)
{
    struct plan_step step = {
        .action = PLAN_MERGEABLE, .verb = verb, .client = client, .variant = variant, .strict = true};
    int status;
    (void)snprintf(step.key, sizeof step.key, "%s", key);
    uint64_t began_us;
    do {
        began_us = r->sim->now_us;
        status = mergeable_await(r->mergeable, &step).status;
        if (status == KV_OK || status == KV_E_NOT_FOUND)
            return;
    } while (run_was_disturbed(r, began_us));
    run_violated(r, "served", "after all faults have ended, the operation '%s %s' ends as %s",
                 plan_verb_word(verb), key, kv_error_word(status));
}

void run_read_mergeable(struct run *r)
{
    if (!r->mergeable)
        return;
    for (uint32_t node = 1; node <= r->nodes; node++)
        if (sim_node(r->sim, node))
            workload_tell(r->workload, node);
    mergeable_converged(r->mergeable);
    for (uint32_t k = 0; k < mergeable_key_count(r->mergeable); k++)
        perform(r, mergeable_key(r->mergeable, k), VERB_READ, 1, 0);
    run_verify_mergeable(r);
}

/* Returns a member that stores a row of the key for which `matches` is true, or 0. */
static uint32_t holder_of(const struct run *r, const char *key, bool (*matches)(const struct row *))
{
    for (uint32_t node = 1; node <= r->nodes; node++) {
        const struct row *row = sim_store_row(sim_store(r->sim, node), bytes_str(key));
        if (row && sim_node(r->sim, node) && sim_member(r->sim, node) && matches(row))
            return node;
    }
    return 0;
}

static void await_no_row(struct run *r, const char *key, bool (*matches)(const struct row *),
                         const char *invariant, const char *what)
{
    for (uint64_t us = 0; us < PURGED_LIMIT_US && holder_of(r, key, matches); us += EQUAL_LOOK_US)
        sim_run(r->sim, EQUAL_LOOK_US);
    uint32_t node = holder_of(r, key, matches);
    if (!node)
        return;
    observe_violation(r->sim, invariant, bytes_str(key), node, 0);
    run_violated(r, invariant, "%llu ms after the replicas became equal, n%u still has %s %s",
                 (unsigned long long)(PURGED_LIMIT_US / 1000), node, what, key);
}

/* Without continuous anti-entropy, a replica that missed the end of a collection is never repaired. */
static bool collects(const struct run *r)
{
    return r->mergeable && r->purges && r->repairs;
}

static bool needs_pruning(const struct row *stored)
{
    struct causal_state state;
    if (!row_shows_state(row_view_of(stored)))
        return false;
    struct row row = row_ref(stored);
    KV_ASSERT(row_unwrap(&row) == KV_OK && causal_decode(row_view_of(&row), &state) == KV_OK);
    bool is_long = state.seen.len > ENTRIES_MAX || row.flags & ROW_PRUNABLE;
    causal_state_deinit(&state);
    row_release(&row);
    return is_long;
}

void run_verify_pruned(struct run *r)
{
    for (uint32_t k = 0; collects(r) && k < mergeable_key_count(r->mergeable) && !run_failed(r); k++)
        await_no_row(r, mergeable_key(r->mergeable, k), needs_pruning, "pruned", "a long version vector for");
}

static bool is_any_row(const struct row *row)
{
    return row != NULL;
}

static bool is_mixed(const char *key)
{
    return strncmp(key, "mixed-", strlen("mixed-")) == 0;
}

/* Deletes every key, waits until no trace of it is left, and creates it again with the oldest context of a client. */
void run_verify_collected(struct run *r)
{
    uint32_t count = collects(r) ? mergeable_key_count(r->mergeable) : 0;
    for (uint32_t k = 0; k < count; k++) {
        const char *key = mergeable_key(r->mergeable, k);
        perform(r, key, VERB_READ, 1, 0);
        perform(r, key, is_mixed(key) ? VERB_PLAIN : VERB_CLEAR, 1, 1);
    }
    for (uint32_t k = 0; k < count && !run_failed(r); k++)
        await_no_row(r, mergeable_key(r->mergeable, k), is_any_row, "purged", "a row of the deleted key");
    for (uint32_t k = 0; k < count; k++) {
        const char *key = mergeable_key(r->mergeable, k);
        perform(r, key, VERB_BLIND, 1, 0);
        perform(r, key, VERB_STALE, 1, 0);
        perform(r, key, VERB_READ, 1, 0);
    }
}

void run_verify_mergeable(struct run *r)
{
    const struct dots *dots = &r->witness.dots;
    if (!r->mergeable || run_failed(r))
        return;
    if (dots->violation[0]) {
        observe_violation(r->sim, "dots", bytes_str(dots->key), 0, 0);
        run_violated(r, "dots", "%s", dots->violation);
        return;
    }
    struct buf story = {0};
    uint64_t judged = 0;
    const char *invariant = mergeable_judge(r->mergeable, &judged, &story);
    r->result->judged += judged;
    if (invariant)
        run_violated(r, invariant, "%s", (const char *)story.data);
    buf_deinit(&story);
}
