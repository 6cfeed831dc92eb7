/* See next_step.h. */
#include "report/next_step.h"

#include <string.h>

#include "report/datacenters.h"
#include "report/health.h"
#include "ring/advice_text.h"

static bool concerns(const struct kv_status *s, enum next_action action, uint32_t index)
{
    const struct kv_member *m = &s->members[index];
    switch (action) {
    case NEXT_WAIT: return m->in_ring && m->state == KV_SUSPECT;
    case NEXT_START: return health_is_down(m);
    case NEXT_REMOVE: return ring_advice_has_operand(s->advice, m->name);
    case NEXT_REMOVE_EVICTED: return m->ring == KV_RING_ASIDE && health_is_absent(m);
    case NEXT_RETIRE:
        return health_is_down(m) &&
               ring_advice_has_operand(s->advice, datacenter_of_member(s->datacenters, index));
    case NEXT_RECOVER: /* A hub without its data takes every member for dead. */
        return s->seen_by_id && health_is_down(m);
    case NEXT_RENEW:
        return health_problems_shown(s, index) &
               (KV_PROBLEM_CERTIFICATE_EXPIRED | KV_PROBLEM_CERTIFICATE_EXPIRING);
    case NEXT_MAKE_ROOM: return health_problems_shown(s, index) & KV_PROBLEM_DAMAGE_NEEDS_SPACE;
    default: return false;
    }
}

static bool concerns_any(const struct kv_status *s, enum next_action action)
{
    for (uint32_t i = 0; i < s->count; i++)
        if (concerns(s, action, i))
            return true;
    return false;
}

static enum next_action urgent_action(const struct kv_status *s)
{
    static const enum next_action ADVISED[] = {[ADVISE_NOTHING] = NEXT_OTHER,
                                               [ADVISE_REMOVE] = NEXT_REMOVE,
                                               [ADVISE_RETIRE] = NEXT_RETIRE,
                                               [ADVISE_RECOVER] = NEXT_RECOVER};
    if (concerns_any(s, NEXT_WAIT))
        return NEXT_WAIT;
    if (s->advice && *s->advice)
        return ADVISED[ring_advice_decode(s->advice_code)];
    if (concerns_any(s, NEXT_START))
        return NEXT_START;
    if (concerns_any(s, NEXT_MAKE_ROOM))
        return NEXT_MAKE_ROOM;
    return concerns_any(s, NEXT_RENEW) ? NEXT_RENEW : NEXT_NOTHING;
}

struct next_step next_step_of(const struct kv_status *s)
{
    struct next_step step = {.action = urgent_action(s)};
    if (step.action != NEXT_NOTHING || s->queue_count || !health_is_serving(s))
        return step;
    if (concerns_any(s, NEXT_REMOVE_EVICTED))
        return (struct next_step){.action = NEXT_REMOVE_EVICTED};
    for (uint32_t i = 0; s->datacenters && i < s->datacenters->count; i++)
        if (s->datacenters->list[i].members < s->datacenters->list[i].replicas)
            return (struct next_step){NEXT_ADD, &s->datacenters->list[i]};
    return step;
}

/* A member shares its name with its replacement until the ring change ends. */
static bool is_named_already(const struct kv_status *s, enum next_action action, uint32_t index)
{
    for (uint32_t i = 0; i < index; i++)
        if (strcmp(s->members[i].name, s->members[index].name) == 0 && concerns(s, action, i))
            return true;
    return false;
}

uint32_t next_step_names(const struct kv_status *s, enum next_action action, const char *between,
                         struct buf *out)
{
    uint32_t count = 0, most = action == NEXT_REMOVE_EVICTED ? RING_QUEUE_MAX : s->count;
    for (uint32_t i = 0; i < s->count && count < most; i++)
        if (concerns(s, action, i) && !is_named_already(s, action, i))
            (void)buf_printf(out, "%s%s", count++ ? between : "", s->members[i].name);
    return count;
}

const char *next_action_word(enum next_action action)
{
    static const char *const WORDS[] = {[NEXT_NOTHING] = "none",
                                        [NEXT_WAIT] = "wait",
                                        [NEXT_START] = "start",
                                        [NEXT_REMOVE] = "remove",
                                        [NEXT_REMOVE_EVICTED] = "remove",
                                        [NEXT_RETIRE] = "retire",
                                        [NEXT_RECOVER] = "recover",
                                        [NEXT_RENEW] = "renew",
                                        [NEXT_MAKE_ROOM] = "other",
                                        [NEXT_ADD] = "add",
                                        [NEXT_OTHER] = "other"};
    return WORDS[action];
}
