/* The invariants of the bank workload that are checked after all faults have ended. */
#include "model/causal/causal.h"
#include "sim/workloads/bank_state.h"
#include "sim/workloads/ordering.h"
#include "sim/run_internal.h"

/* A transaction's default timeout is 5 s and 80 round trips, and libkv takes a round trip for at most a second. The last steps
 * may overrun that by 2 s. */
#define OPERATION_MAX_US  UINT64_C(87000000)
#define UNLOCKED_LIMIT_US EQUAL_LIMIT_US
#define CLOCK_SLACK_US    UINT64_C(1000000)

static bool is_idle(struct sim *s, void *bank)
{
    const struct bank *b = bank;
    (void)s;
    return b->counts.pending == 0 && list_empty(&b->duplicates);
}

static void await_operations(struct run *r)
{
    if (!sim_run_until(r->sim, is_idle, r->bank, OPERATION_MAX_US))
        run_violated(r, "bounded", "%u operations of the bank have not ended", r->bank->counts.pending);
}

/* Only the merge of a key's rows counts. An older lock on one replica loses in the merge, and blocks nobody. */
static uint32_t locked_key(const struct run *r)
{
    for (uint32_t key = 0; key < BANK_KEYS; key++) {
        struct row merged = row_absent();
        for (uint32_t i = 1; i <= r->nodes; i++) {
            bool member = sim_node(r->sim, i) && sim_member(r->sim, i);
            const struct row *row =
                member ? sim_store_row(sim_store(r->sim, i), bytes_str(bank_keys[key])) : NULL;
            enum merge_result result;
            if (row)
                KV_ASSERT(row_merge(&merged, row, &result) == KV_OK);
        }
        bool locked = row_is_locked(&merged);
        row_release(&merged);
        if (locked)
            return key;
    }
    return BANK_KEYS;
}

/* No client touches the keys meanwhile, so the nodes must find the locks by themselves. */
static void verify_unlocked(struct run *r)
{
    for (uint64_t us = 0; us < UNLOCKED_LIMIT_US && locked_key(r) < BANK_KEYS; us += EQUAL_LOOK_US)
        sim_run(r->sim, EQUAL_LOOK_US);
    uint32_t key = locked_key(r);
    if (key == BANK_KEYS)
        return;
    observe_violation(r->sim, "unlocked", bytes_str(bank_keys[key]), 0, 0);
    run_violated(r, "unlocked", "%llu ms after the last request, %s is still locked",
                 (unsigned long long)(UNLOCKED_LIMIT_US / 1000), bank_keys[key]);
}

/* All clients run at once. */
uint32_t bank_count_failing(struct run *r, void (*begin)(struct bank_client *c), uint32_t clients)
{
    uint32_t failing;
    uint64_t began_us;
    do {
        began_us = r->sim->now_us;
        for (uint32_t i = 0; i < clients; i++)
            begin(&r->bank->clients[i]);
        await_operations(r);
        failing = 0;
        for (uint32_t i = 0; i < clients; i++)
            failing += !r->bank->clients[i].committed;
    } while (failing && run_was_disturbed(r, began_us));
    return failing;
}

static void verify_progress(struct run *r, void (*begin)(struct bank_client *c), uint32_t clients)
{
    uint32_t failing = bank_count_failing(r, begin, clients);
    if (failing)
        run_violated(r, "unlocked", "after all faults have ended, %u clients cannot commit a transaction",
                     failing);
}

static void blame(const struct bank *b, uint32_t op)
{
    if (op && op != SERIAL_ABSENT)
        observe_offender(b->sim, b->parties[op - 1] - SIM_PARTY_CLIENT, b->ops[op - 1].start_us);
}

void bank_judge(struct run *r, uint64_t expiry_error_us)
{
    const struct bank *b = r->bank;
    struct serial_verdict v =
        serial_check(&(struct serial_history){b->ops, b->judged_count, expiry_error_us});
    r->result->judged += v.judged;
    r->result->ops_judged += v.judged;
    /* A wrong total does not show which account was misread, but the search does. */
    if (b->invariant && !(v.what && strcmp(b->invariant, "serial") == 0)) {
        observe_violation(r->sim, b->invariant, bytes_str(bank_keys[b->violated_key]), 0, 0);
        blame(b, b->offender);
        run_violated(r, b->invariant, "%s", b->violation);
    } else if (v.what) {
        observe_violation(r->sim, "serial", bytes_str(bank_keys[v.key]), 0, 0);
        blame(b, v.other);
        if (b->ops[v.op - 1].reads[v.key] != v.other)
            blame(b, b->ops[v.op - 1].reads[v.key]);
        blame(b, v.op);
        struct buf text = {0};
        uint32_t reader = bank_report(b, &v, &text);
        if (reader != v.op)
            blame(b, reader);
        run_violated(r, "serial", "%s", (const char *)text.data);
        buf_deinit(&text);
    }
}

void run_verify_bank(struct run *r)
{
    if (!r->bank)
        return;
    await_operations(r);
    if (!run_failed(r))
        verify_unlocked(r);
    if (r->bank->ordering)
        ordering_verify_sessions(r);
    if (!run_failed(r))
        verify_progress(r, r->bank->mix->begin_audit, 1);
    if (!run_failed(r))
        verify_progress(r, r->bank->mix->begin_hot_write, BANK_CLIENTS);
    uint64_t skew_us = (uint64_t)(r->sim->skew_max_ms - r->sim->skew_min_ms) * 1000;
    r->bank->mix->judge(r, skew_us + CLOCK_SLACK_US);
}
