/* Updates are made once, though libkv sends one again when the node that had it is gone, and that node may yet go on.
 *
 * With each row of an update the homes are told which requests are in it, and they recall them (node/conditional/deeds.h). A request
 * is looked for there before it is made if its client says that it comes again, or if it is older than the newest row by
 * DEED_SLACK_HLC: only then can it have come again through another node, whose round was so much above it. So what comes
 * in time costs no question.
 *
 * Of one that comes again a trace stays in any case, also when it changed nothing: else its first copy, late, might. */
#include "coord/contest.h"

#include "base/arena.h"
#include "kv_error.h"

static bool is_late(const struct asker *a, struct stamp row)
{
    return a->again || a->stamp.hlc + DEED_SLACK_HLC <= row.hlc;
}

static bool reads(const struct asker *a)
{
    return a->change.update.what == UPDATE_READ;
}

/* `ballot` is still that of the last round: no row of this node is newer. */
uint32_t recall_ask(struct contest *c, struct arena *arena, const struct deed **out)
{
    struct deed *deeds = NULL;
    uint32_t count = 0;
    *out = NULL;
    list_each (it, &c->waiting) {
        struct asker *a = container_of(it, struct asker, link);
        if (reads(a) || !is_late(a, c->ballot) || count == DEEDS_MAX)
            continue;
        if (!deeds && !(deeds = arena_alloc(arena, DEEDS_MAX * sizeof *deeds)))
            return 0;
        a->asked = c->serial;
        a->of_row = (struct stamp){0, 0};
        a->found = deeds[count++] = (struct deed){.id = a->stamp};
    }
    *out = deeds;
    return count;
}

static struct asker *find(const struct contest *c, struct stamp id)
{
    list_each (it, &c->waiting) {
        struct asker *a = container_of(it, struct asker, link);
        if (a->asked == c->serial && stamp_cmp(a->stamp, id) == 0)
            return a;
    }
    return NULL;
}

/* What counts is what is said of the newest row, by any home that knows. */
void recall_heard(struct contest *c, const struct msg_read_reply *r)
{
    for (uint32_t i = 0; i < r->deed_count; i++) {
        const struct deed *deed = &r->deeds[i];
        struct asker *a = deed->fate == DEED_UNKNOWN ? NULL : find(c, deed->id);
        if (!a || (a->found.fate != DEED_UNKNOWN && stamp_cmp(r->row.stamp, a->of_row) <= 0))
            continue;
        a->found = *deed;
        a->of_row = r->row.stamp;
    }
}

/* Two copies of one request do not go into one row. */
static bool is_in_batch(const struct contest *c, struct stamp id)
{
    list_each (it, &c->batch)
        if (stamp_cmp(container_of(it, struct asker, link)->stamp, id) == 0)
            return true;
    return false;
}

enum recall recall_judge(const struct contest *c, struct asker *a, bool all_recall)
{
    a->recalled = false; /* in a round that failed it may have been */
    if (reads(a))
        return RECALL_MAKE;
    if (a->stamp.hlc > c->ballot.hlc + DEED_SPAN_HLC || (c->repeats && is_in_batch(c, a->stamp)))
        return RECALL_WAIT;
    if (!is_late(a, c->newest.stamp))
        return RECALL_MAKE;
    if (a->asked != c->serial)
        return RECALL_WAIT;
    bool known = a->found.fate != DEED_UNKNOWN && stamp_cmp(a->of_row, c->newest.stamp) == 0;
    if (!known)
        return a->again || all_recall ? RECALL_LOST : RECALL_MAKE; /* older nodes go on as they did */
    if (a->found.fate == DEED_NONE)
        return RECALL_MAKE;
    a->recalled = modify_recall(&a->change, &a->found, &c->newest);
    return a->recalled ? RECALL_DONE : RECALL_LOST;
}

static void tell(const struct contest *c, const struct asker *a, struct deed *deeds, uint32_t *count)
{
    bool changed = a->change.status == KV_OK && !reads(a);
    if (a->recalled) {
        deeds[*count] = a->found;
        deeds[(*count)++].flags &= c->changes ? (uint8_t)~DEED_LAST : UINT8_MAX;
    } else if (changed || a->again) {
        deeds[(*count)++] = modify_deed(&a->change, a->stamp, c->changes);
    }
}

uint32_t recall_tell(const struct contest *c, struct arena *arena, const struct deed **out)
{
    struct deed *deeds = list_empty(&c->batch) ? NULL : arena_alloc(arena, DEEDS_MAX * sizeof *deeds);
    uint32_t count = 0;
    *out = deeds;
    if (!deeds)
        return 0;
    list_each (it, &c->batch)
        tell(c, container_of(it, struct asker, link), deeds, &count);
    list_each (it, &c->gone)
        tell(c, container_of(it, struct asker, link), deeds, &count);
    return count;
}
