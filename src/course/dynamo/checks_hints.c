/* Writes the hint for a get that has missed a put: first the faults that have happened in between, and then a guess. */
#include "course/dynamo/hints.h"
#include "course/dynamo/rules.h"
#include "sim/describe.h"
#include "sim/explain/journal.h"

/* What has happened from the beginning of the two puts to the answer of the get. */
struct circumstances {
    struct chronicle since;
    uint32_t down_for_puts, down_for_get;
    bool put_in_disorder;
};

static struct circumstances circumstances_of(const struct call *older, const struct call *newer,
                                             const struct call *get)
{
    const struct call_facts *first = facts_of(older), *second = facts_of(newer);
    struct chronicle then = (older < newer ? first : second)->chronicle, now = chronicle_now();
    return (struct circumstances){.since = {.restarts = now.restarts - then.restarts,
                                            .cuts = now.cuts - then.cuts,
                                            .joins = now.joins - then.joins,
                                            .wipes = now.wipes - then.wipes},
                                  .down_for_puts = first->down | second->down,
                                  .down_for_get = facts_of(get)->down,
                                  .put_in_disorder = first->in_disorder || second->in_disorder};
}

static void describe_down(uint32_t nodes, const char *when, struct buf *out)
{
    if (!nodes)
        return;
    text_printf(out, "During %s, ", when);
    describe_nodes(nodes, out);
    text_printf(out, " %s down. ", __builtin_popcount(nodes) == 1 ? "was" : "were");
}

static void describe_count(uint64_t count, const char *one, const char *several, struct buf *out)
{
    if (count)
        text_printf(out, "%s before the get. ", count == 1 ? one : several);
}

static void describe_faults(const struct circumstances *seen, struct buf *out)
{
    describe_down(seen->down_for_puts, "a put", out);
    if (seen->put_in_disorder && !seen->down_for_puts)
        text_printf(out, "A put was made before the cluster had settled. ");
    describe_count(seen->since.cuts, "Links were cut", "Links were cut", out);
    describe_count(seen->since.joins, "A node joined", "Nodes joined", out);
    describe_count(seen->since.wipes, "A disk was lost", "Disks were lost", out);
    describe_count(seen->since.restarts - seen->since.wipes, "A node restarted", "Nodes restarted", out);
    describe_down(seen->down_for_get, "the get", out);
    if (!out->len)
        text_printf(out, "No node was down and no link was cut during these requests, or between them. ");
}

/* The rarest event comes first, because shrinking has most likely kept it for a reason. */
static const char *cause_in_faults(const struct circumstances *seen)
{
    if (seen->since.wipes)
        return REFILL_CAUSE;
    if (seen->put_in_disorder && rules.lesson >= HANDOFF)
        return HANDOFF_CAUSE;
    if (seen->since.joins)
        return MOVE_CAUSE;
    if (seen->since.restarts)
        return seen->down_for_puts && rules.lesson >= QUORUMS ? MISSED_PUT_CAUSE : CRASH_CAUSE;
    return NULL;
}

static const char *cause_without_faults(const struct circumstances *seen, bool is_replaced)
{
    if (rules.lesson >= QUORUMS && is_replaced)
        return VERSION_CAUSE;
    if (seen->down_for_get)
        return DEAD_OWNER_CAUSE;
    if (rules.lesson == ONE_SERVER)
        return STORE_CAUSE;
    if (rules.lesson == HUB)
        return CACHE_CAUSE " " PLACEMENT_CAUSE;
    return is_replaced ? PLACEMENT_CAUSE " " VERSION_CAUSE : PLACEMENT_CAUSE;
}

static uint32_t position_among_puts(const struct call *put)
{
    uint32_t position = 0;
    for (const struct call *call = judge.calls; call <= put; call++)
        position += call->request.operation == CALL_PUT && call->request.key == put->request.key;
    return position;
}

void hint_at_stale_read(const struct call *get, const struct call *missed, struct buf *out)
{
    const struct call *source = facts_of(get)->source;
    struct circumstances seen = circumstances_of(source ? source : missed, missed, get);
    describe_faults(&seen, out);
    if (source)
        text_printf(out, "Counting this key's puts from 1, the get returned put %u and missed put %u. ",
                    position_among_puts(source), position_among_puts(missed));
    const char *cause = cause_in_faults(&seen);
    text_printf(out, "%s", cause ? cause : cause_without_faults(&seen, source));
}

void hint_at_disagreement(const struct call *get, const struct call *rival, struct buf *out)
{
    struct circumstances seen = circumstances_of(facts_of(get)->source, rival, get);
    describe_faults(&seen, out);
    const char *cause = cause_in_faults(&seen);
    text_printf(out, "%s%s%s", rules.lesson == HUB ? CACHE_CAUSE : TIE_CAUSE, cause ? " " : "",
                cause ? cause : "");
}
