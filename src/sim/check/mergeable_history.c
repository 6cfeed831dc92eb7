#include "sim/check/mergeable_history.h"

int64_t mergeable_amount(uint32_t item)
{
    int64_t size = INT64_C(1) << (2 * item);
    return item % 3 == 2 ? -size : size;
}

bool mergeable_split_total(int64_t total, uint64_t *items)
{
    uint64_t rest = (uint64_t)total;
    *items = 0;
    for (uint32_t item = 0; item < MERGEABLE_ADDITIONS_MAX; item++) {
        if (rest >> (2 * item) & 1) {
            *items |= UINT64_C(1) << item;
            rest -= (uint64_t)mergeable_amount(item);
        }
    }
    return rest == 0;
}

static const struct mergeable_op *end_of(const struct mergeable_history *h)
{
    return h->ops + h->op_count;
}

static bool has(uint64_t items, uint32_t item)
{
    return items >> item & 1;
}

/* A write whose outcome is unknown may take effect at any later time. */
static bool may_precede(const struct mergeable_op *write, const struct mergeable_op *op)
{
    return write->outcome != HISTORY_REFUSED && (op->outcome != HISTORY_OK || write->start_us <= op->end_us);
}

static uint32_t losses_since(const struct mergeable_history *h, uint64_t us)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < h->loss_count; i++)
        count += h->losses_us[i] >= us;
    return count;
}

static bool includes(const struct reported_vector *v, const struct reported_entry *entry)
{
    for (uint32_t i = 0; i < v->len; i++)
        if (v->entries[i].born_hlc == entry->born_hlc && v->entries[i].actor == entry->actor)
            return v->entries[i].count >= entry->count;
    return entry->born_hlc <= v->floor_hlc;
}

/* Whether the answer to `op` claims to include an acknowledged addition. */
static bool claims(const struct mergeable_history *h, const struct mergeable_op *op,
                   const struct mergeable_op *addition)
{
    const struct reported_vector *added = &addition->vector;
    if (!op->has_view || !added->len || added->floor_hlc > op->vector.floor_hlc || !may_precede(addition, op))
        return false;
    /* An addition returns the total just after itself, but the vector of its whole batch. */
    if (h->type == MERGEABLE_COUNTER && op->effect == MERGEABLE_ADDS)
        return false;
    for (uint32_t i = 0; i < added->len; i++)
        if (!includes(&op->vector, &added->entries[i]))
            return false;
    return losses_since(h, addition->start_us) < addition->acks;
}

/* Quorums intersect only while no disk forgets, but converged replicas need just one surviving acknowledgement. */
static bool must_observe(const struct mergeable_history *h, const struct mergeable_op *op,
                         const struct mergeable_op *write)
{
    if (write == op)
        return true;
    bool reads_quorum = op->effect == MERGEABLE_READS || op->effect == MERGEABLE_REMOVES;
    if (!reads_quorum || write->outcome != HISTORY_OK || write->end_us >= op->start_us)
        return false;
    if (op->reach == REACH_ALL)
        return losses_since(h, write->start_us) < write->acks;
    return op->reach == REACH_QUORUM && write->reach != REACH_SLOPPY && losses_since(h, write->start_us) == 0;
}

static bool adds(const struct mergeable_op *op, uint32_t item)
{
    return op->effect == MERGEABLE_ADDS && has(op->items, item);
}

static bool may_remove(const struct mergeable_op *op, const struct mergeable_op *addition, uint32_t item)
{
    if (op->effect != MERGEABLE_REMOVES)
        return has(op->context, item);
    return has(op->items, item) && may_precede(addition, op) && (op->outcome != HISTORY_OK || op->found);
}

/* Returns an addition of the item that `view` must show. */
static const struct mergeable_op *required_addition(const struct mergeable_history *h,
                                                    const struct mergeable_op *view, uint32_t item)
{
    for (const struct mergeable_op *addition = h->ops; addition < end_of(h); addition++) {
        if (!adds(addition, item) || !(must_observe(h, view, addition) || claims(h, view, addition)))
            continue;
        bool excused = false;
        for (const struct mergeable_op *op = h->ops; op < end_of(h); op++)
            excused = excused || (may_precede(op, view) && may_remove(op, addition, item));
        if (!excused)
            return addition;
    }
    return NULL;
}

static uint32_t additions_before(const struct mergeable_history *h, const struct mergeable_op *op,
                                 uint64_t items)
{
    uint32_t count = 0;
    for (const struct mergeable_op *addition = h->ops; addition < end_of(h); addition++)
        count += addition->effect == MERGEABLE_ADDS && addition->items & items && may_precede(addition, op);
    return count;
}

/* `past[i]` holds the items that the put of item i replaced, directly or through other puts. */
static uint64_t covered_by(uint64_t context, const uint64_t *past)
{
    uint64_t covered = context;
    for (uint64_t rest = context; rest; rest &= rest - 1)
        covered |= past[__builtin_ctzll(rest)];
    return covered;
}

static bool surely_removes(const struct mergeable_history *h, const struct mergeable_op *op,
                           const struct mergeable_op *addition, uint32_t item, const uint64_t *past)
{
    if (op->effect != MERGEABLE_READS && !has(op->view, item) && claims(h, op, addition))
        return true;
    if (op->effect != MERGEABLE_REMOVES)
        return has(covered_by(op->context, past), item);
    if (op->outcome != HISTORY_OK || !has(op->items, item) || !may_precede(addition, op))
        return false;
    bool is_only_candidate = op->found && additions_before(h, op, op->items) == 1 &&
                             (op->items == UINT64_C(1) << item || addition->items == UINT64_C(1) << item);
    return is_only_candidate || must_observe(h, op, addition);
}

/* An answer that lists the value of a causal put reflects that put's context, whatever the outcome and the faults. */
static bool lists_replacement(const struct mergeable_op *view, const struct mergeable_op *put, uint32_t item,
                              const uint64_t *past)
{
    return put->context && put->items & view->view && has(covered_by(put->context, past), item);
}

/* Returns a write that removed the item, unless some addition of the item may still be visible to `view`. */
static const struct mergeable_op *final_removal(const struct mergeable_history *h,
                                                const struct mergeable_op *view, uint32_t item,
                                                const uint64_t *past)
{
    const struct mergeable_op *removal = NULL;
    for (const struct mergeable_op *addition = h->ops; addition < end_of(h); addition++) {
        if (!adds(addition, item) || !may_precede(addition, view))
            continue;
        removal = NULL;
        for (const struct mergeable_op *op = h->ops; op < end_of(h); op++)
            if (!removal && (lists_replacement(view, op, item, past) ||
                             (must_observe(h, view, op) && surely_removes(h, op, addition, item, past))))
                removal = op;
        if (!removal)
            return NULL;
    }
    return removal;
}

static const struct mergeable_op *first_addition(const struct mergeable_history *h, uint32_t item)
{
    for (const struct mergeable_op *op = h->ops; op < end_of(h); op++)
        if (adds(op, item))
            return op;
    return NULL;
}

static enum mergeable_rule check_item(const struct mergeable_history *h, const uint64_t *past,
                                      struct mergeable_verdict *v)
{
    if (!has(v->view->view, v->item)) {
        v->cause = required_addition(h, v->view, v->item);
        return v->cause ? RULE_LOST : RULE_HOLDS;
    }
    if (!additions_before(h, v->view, UINT64_C(1) << v->item)) {
        v->cause = first_addition(h, v->item);
        return RULE_PHANTOM;
    }
    v->cause = final_removal(h, v->view, v->item, past);
    return v->cause ? RULE_RETURNED : RULE_HOLDS;
}

struct mergeable_verdict mergeable_check(const struct mergeable_history *h)
{
    struct mergeable_verdict v = {0};
    uint64_t past[MERGEABLE_ITEMS_MAX] = {0}, written = 0;
    /* A context comes from an earlier read, so one pass in order of time is enough. */
    for (const struct mergeable_op *op = h->ops; op < end_of(h); op++) {
        if (op->effect != MERGEABLE_ADDS)
            continue;
        written |= op->items;
        if (op->context)
            past[__builtin_ctzll(op->items)] = covered_by(op->context, past);
    }
    for (const struct mergeable_op *view = h->ops; view < end_of(h); view++) {
        if (!view->has_view)
            continue;
        v = (struct mergeable_verdict){.view = view, .judged = v.judged + 1};
        v.rule = view->malformed ? RULE_MALFORMED : RULE_HOLDS;
        for (uint64_t rest = written | view->view; rest && v.rule == RULE_HOLDS; rest &= rest - 1) {
            v.item = (uint32_t)__builtin_ctzll(rest);
            v.rule = check_item(h, past, &v);
        }
        if (v.rule != RULE_HOLDS)
            break;
    }
    return v;
}
