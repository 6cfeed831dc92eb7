/* Decides which operations of the plain workload the checkers may judge, given what the disks have lost. */
#include "model/majority.h"
#include "sim/world/rings.h"
#include "sim/workloads/updated.h"
#include "sim/workloads/workload_state.h"

#define CLOCK_SLACK_MS 1000

/* A key survives the loss of a minority of its disks, but neither a rollback nor the loss of unsynced writes. */
void workload_lost(struct workload *w, struct bytes key, bool wiped)
{
    const struct sim *s = w->sim;
    uint32_t spare_disks = wiped && !s->tally.counts[TALLY_RESTORE_HEARD] ? sim_spare_disks(s) : 0;
    updated_lost(w->updated, key, spare_disks);
    if (!spare_disks && s->config.witness)
        witness_lost(s->config.witness, key);
    uint32_t number = history_names_find(&w->keys, key);
    if (number == HISTORY_NO_NAME)
        return;
    struct loss *loss = &w->losses[number];
    loss->disks += wiped;
    loss->rows += !wiped;
    if (!loss->void_ns && (!spare_disks || loss->disks > spare_disks))
        loss->void_ns = s->now_us * 1000;
}

void workload_rolled_back(struct workload *w, struct bytes key)
{
    const struct sim *s = w->sim;
    updated_lost(w->updated, key, 0);
    if (s->config.witness)
        witness_lost(s->config.witness, key);
    uint32_t number = history_names_find(&w->keys, key);
    if (number != HISTORY_NO_NAME && !w->losses[number].void_ns)
        w->losses[number].void_ns = s->now_us * 1000;
}

/* The number of disks that a write is known to have reached. */
static uint32_t quorum_of(const struct workload *w, const struct act *op)
{
    uint32_t homes = sim_ring(w->sim)->homes;
    homes = op->least_homes < homes ? op->least_homes : homes;
    uint32_t quorum = op->quorum ? op->quorum : majority_of(homes);
    return quorum < homes ? quorum : homes;
}

uint32_t workload_owed(const struct workload *w, uint32_t key, struct stamp *version)
{
    uint32_t quorum = 0;
    *version = (struct stamp){0};
    for (uint32_t i = 0; i < w->count; i++) {
        const struct act *op = w->ops[i];
        if (op->seen.key == key && op->seen.kind != HISTORY_GET && stamp_cmp(op->stamp, *version) > 0) {
            *version = op->stamp;
            quorum = quorum_of(w, op);
        }
    }
    uint32_t lost = w->losses[key].rows + w->losses[key].disks;
    return quorum > lost ? quorum - lost : 0;
}

uint64_t workload_clock_error_ns(const struct workload *w)
{
    return (uint64_t)(w->sim->skew_max_ms - w->sim->skew_min_ms + CLOCK_SLACK_MS) * 1000000;
}

static bool has_write_on_at_most(const struct workload *w, uint32_t key, uint32_t disks)
{
    for (uint32_t i = 0; i < w->count; i++) {
        const struct act *op = w->ops[i];
        if (op->seen.key == key && op->seen.kind != HISTORY_GET && quorum_of(w, op) <= disks)
            return true;
    }
    return false;
}

/* Only the loss of a site wipes several disks before repair can refill one of them. */
static bool may_have_lost_a_quorum(const struct workload *w, uint32_t key)
{
    const struct loss *loss = &w->losses[key];
    return loss->rows + (loss->disks > 0) > 1 ||
           (w->sim->tally.counts[TALLY_SITE_LOST] && loss->void_ns && loss->disks > 1 &&
            has_write_on_at_most(w, key, loss->disks + loss->rows));
}

/* An operation that has not ended, or that had not when its key became void, may still have any effect. */
void workload_history(const struct workload *w, bool kept, struct history *out)
{
    history_init(out, (size_t)w->count + 1);
    for (uint32_t i = 0; i < w->count; i++) {
        struct history_op op = w->ops[i]->seen;
        if (kept ? may_have_lost_a_quorum(w, op.key) : workload_is_void(w, op.key, op.start_ns))
            continue;
        if (!w->ops[i]->done || (!kept && workload_is_void(w, op.key, op.end_ns))) {
            op.outcome = HISTORY_UNKNOWN;
            op.end_ns = w->sim->now_us * 1000;
            op.value = op.kind == HISTORY_GET ? HISTORY_ABSENT : op.value;
        }
        KV_ASSERT(history_key(out, history_names_text(&w->keys, op.key), &op.key) == KV_OK);
        if (op.value != HISTORY_ABSENT)
            KV_ASSERT(history_value(out, history_names_text(&w->values, op.value), &op.value) == KV_OK);
        KV_ASSERT(history_append(out, &op) == KV_OK);
    }
    KV_ASSERT(history_sort(out) == KV_OK);
}

/* Plain gets do not count, because this workload checks only that they return nothing expired. */
uint64_t workload_judged(const struct workload *w)
{
    uint64_t count = 0;
    for (uint32_t i = 0; i < w->count; i++) {
        const struct history_op *op = &w->ops[i]->seen;
        count += w->ops[i]->done && op->outcome == HISTORY_OK && !workload_is_void(w, op->key, op->end_ns) &&
                 (op->kind != HISTORY_GET || op->strict || op->final);
    }
    return count;
}
