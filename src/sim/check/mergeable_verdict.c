/* Puts operations on mergeable keys, and the verdict on them, into words. */
#include "sim/describe.h"
#include "sim/workloads/mergeable_state.h"

static void describe_items(uint64_t items, struct buf *out)
{
    text_printf(out, "{");
    for (uint64_t rest = items; rest; rest &= rest - 1)
        text_printf(out, "%sv%d", rest == items ? "" : " ", __builtin_ctzll(rest));
    text_printf(out, "}");
}

void mergeable_describe(const struct mergeable_key *key, const struct mergeable_op *op, struct buf *out)
{
    static const char *const effects[] = {"reads", "writes", "removes from", "deletes from"};
    static const char *const outcomes[] = {"succeeds", "has an unknown outcome", "fails"};
    text_printf(out, "client %u %s %s", op->client, effects[op->effect], key->name);
    if (op->items == UINT64_MAX) {
        text_printf(out, " everything");
    } else if (op->items) {
        text_printf(out, " ");
        describe_items(op->items, out);
    }
    if (op->context) {
        text_printf(out, " with the context of a read that returned ");
        describe_items(op->context, out);
    }
    text_printf(out, "%s, %.3f to %.3f ms: %s", op->reach == REACH_SLOPPY ? "" : " at a majority",
                (double)op->start_us / 1e3, (double)op->end_us / 1e3, outcomes[op->outcome]);
    if (op->has_view && !key->is_mixed) {
        text_printf(out, " and returns ");
        describe_items(op->view, out);
    }
}

static void describe_rule(const struct mergeable_verdict *v, struct buf *out)
{
    switch (v->rule) {
    case RULE_HOLDS: break;
    case RULE_MALFORMED:
        text_printf(out, "an answer contains a write twice, or a value that nobody wrote");
        break;
    case RULE_PHANTOM:
        text_printf(out, "v%u appears although its write failed or had not begun", v->item);
        break;
    case RULE_LOST:
        text_printf(out, "the acknowledged v%u is missing, and nothing has removed it", v->item);
        break;
    case RULE_RETURNED:
        text_printf(out, "v%u appears although a write has observed and removed it", v->item);
        break;
    }
}

static void describe_offender(struct mergeable *m, const struct mergeable_key *key,
                              const struct mergeable_op *op, struct buf *out)
{
    if (!op)
        return;
    text_printf(out, "\n    ");
    mergeable_describe(key, op, out);
    observe_offender(m->sim, handle_of(op), op->start_us);
}

const char *mergeable_judge(struct mergeable *m, uint64_t *judged, struct buf *story)
{
    static const char *const invariants[] = {"siblings", "counted", "add_wins"};
    for (uint32_t i = 0; i < m->key_count; i++) {
        const struct mergeable_key *key = m->keys[i];
        if (key->is_mixed)
            continue;
        struct mergeable_verdict v = mergeable_check(&key->history);
        *judged += v.judged;
        if (v.rule == RULE_HOLDS)
            continue;
        const char *invariant = invariants[key->history.type];
        observe_violation(m->sim, invariant, bytes_str(key->name), 0, 0);
        text_printf(story, "for the key \"%s\", ", key->name);
        describe_rule(&v, story);
        if (v.cause != v.view)
            describe_offender(m, key, v.cause, story);
        describe_offender(m, key, v.view, story);
        return invariant;
    }
    return NULL;
}
