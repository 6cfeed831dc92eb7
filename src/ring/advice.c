/* See advice.h. */
#include "ring/advice.h"

#include <stdio.h>

#include "ring/view.h"
#include "ring/voters.h"

static bool is_alive(const struct member *m, const void *view)
{
    const struct view *w = view;
    return w->words[m - w->v->members]->alive;
}

static bool is_missed(const struct view *w, uint32_t member)
{
    return !w->words[member]->alive && !ring_value_aside(&w->v->members[member]);
}

static bool is_all_down(const struct view *w, uint32_t datacenter)
{
    for (uint32_t i = 0; i < w->v->member_count; i++)
        if (w->v->members[i].datacenter == datacenter && w->words[i]->alive)
            return false;
    return true;
}

static bool needs_operator(const struct view *w, uint32_t member)
{
    return is_missed(w, member) && !view_is_abandoned(w, member) && !view_waits_outside(w, member);
}

static void advise_ordinary_change(const struct view *w, struct ring_advice *out)
{
    for (uint32_t i = 0; i < w->v->member_count && out->datacenter == DATACENTER_NONE; i++)
        if (needs_operator(w, i) && is_all_down(w, w->v->members[i].datacenter))
            out->datacenter = w->v->members[i].datacenter;
    bool retires = out->datacenter != DATACENTER_NONE;
    for (uint32_t i = 0; i < w->v->member_count; i++)
        if (needs_operator(w, i) && (!retires || w->v->members[i].datacenter == out->datacenter))
            out->members[out->count++] = (uint16_t)i;
    out->command = retires ? ADVISE_RETIRE : out->count ? ADVISE_REMOVE : ADVISE_NOTHING;
}

static bool would_be_accepted(const struct ring_value *v, const struct ring_advice *advice)
{
    struct ring_change change = {.kind = RING_REMOVE, .member = v->members[advice->members[0]].id};
    char error[128];
    bool known;
    if (advice->command == ADVISE_RETIRE) {
        change = (struct ring_change){.kind = RING_RETIRE, .dead = true};
        (void)snprintf(change.datacenter, sizeof change.datacenter, "%s",
                       ring_value_datacenter_name(v, advice->datacenter));
    } else if (v->queue_count + advice->count > RING_QUEUE_MAX) {
        return false;
    }
    return ring_change_check(v, &change, &known, error) == KV_OK;
}

/* If a partition has no replica left, the operator should see the plan of a recovery before giving it up. */
void ring_advise(const struct ring *ring, const struct ring_word *words, uint32_t count,
                 struct ring_advice *out)
{
    struct view w;
    view_init(&w, ring, words, count);
    *out = (struct ring_advice){.datacenter = DATACENTER_NONE};
    advise_ordinary_change(&w, out);
    if (ring_voters_suffice(ring_count_voters(w.v, is_alive, &w)) &&
        (!out->count || (view_fewest_alive(&w) > 0 && would_be_accepted(w.v, out))))
        return;
    *out = (struct ring_advice){.command = ADVISE_RECOVER};
    for (uint32_t i = 0; i < w.v->member_count; i++)
        if (is_missed(&w, i))
            out->members[out->count++] = (uint16_t)i;
}
