/* The state machine of a member: precedence, suspicion, expiry and refutation (SWIM section 4.2, Lifeguard section
 * 4.2). belief.c validates the gossip that arrives here, and maintains the member table and the timers. */
#include <math.h>

#include "base/assert.h"
#include "base/mutant.h"
#include "server/membership/swim/internal.h"

bool swim_belief_newer(struct swim_belief a, struct swim_belief b)
{
    if (a.generation != b.generation)
        return a.generation > b.generation;
    MUTANT(stale_incarnation, if (a.incarnation < b.incarnation) return true);
    if (a.incarnation != b.incarnation)
        return a.incarnation > b.incarnation;
    return a.state > b.state;
}

uint64_t swim_remaining_suspicion_us(uint32_t confirmed, uint32_t wanted, uint64_t elapsed_us,
                                     uint64_t min_us, uint64_t max_us)
{
    KV_ASSERT(min_us <= max_us);
    uint64_t total_us = min_us;
    if (confirmed < wanted) {
        double part = log((double)confirmed + 1) / log((double)wanted + 1);
        total_us = max_us - (uint64_t)(part * (double)(max_us - min_us));
    }
    return elapsed_us < total_us ? total_us - elapsed_us : 0;
}

bool swim_suspicion_confirm(struct swim *s, struct swim_member *m, uint32_t accuser)
{
    struct swim_suspicion *sus = &m->suspicion;
    KV_ASSERT(heap_contains(&sus->timer));
    if (sus->accuser_count > sus->wanted)
        return false;
    for (uint32_t i = 0; i < sus->accuser_count; i++)
        if (sus->accusers[i] == accuser)
            return false;
    sus->accusers[sus->accuser_count++] = accuser;
    swim_suspicion_schedule(s, sus, 0);
    return true;
}

static void suspect(struct swim *s, struct swim_member *m, struct swim_belief belief, uint32_t accuser)
{
    if (m->belief.state == MEMBER_SUSPECT && swim_same_life(m->belief, belief)) {
        if (swim_suspicion_confirm(s, m, accuser) && belief.generation > 0)
            swim_queue_push(&s->queue, m); /* others wait for confirmations too */
    } else if (swim_belief_newer(belief, m->belief)) {
        swim_believe(s, m, belief, accuser);
        if (accuser != s->config.self)
            swim_look_at(s, m);
    }
}

void swim_apply(struct swim *s, struct swim_member *m, struct swim_belief told, uint32_t accuser)
{
    if (told.state == MEMBER_SUSPECT)
        suspect(s, m, told, accuser);
    else if (swim_belief_newer(told, m->belief))
        swim_believe(s, m, told, 0);
}

void swim_accuse(struct swim *s, struct swim_member *m)
{
    if (!swim_present(m->belief.state))
        return;
    struct swim_belief belief = m->belief;
    belief.state = MEMBER_SUSPECT;
    suspect(s, m, belief, s->config.self);
    s->news = true;
}

void swim_suspicion_expire(struct swim *s, struct swim_member *m)
{
    struct swim_belief belief = m->belief;
    belief.state = MEMBER_DEAD;
    swim_believe(s, m, belief, 0);
}

bool swim_refute(struct swim *s, const struct gossip *g)
{
    if (g->state == MEMBER_ALIVE || g->incarnation < s->incarnation)
        return false;
    MUTANT(no_refutation, return false);
    s->incarnation = g->incarnation + 1;
    return true;
}
