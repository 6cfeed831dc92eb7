/* What is believed of the members, and how it changes (SWIM section 4.2, with a generation in front of
 * the incarnation so that a restarted process needs no memory of its incarnations).
 *
 * One order rules: a newer belief replaces an older one, everywhere, in whatever order they come. Only the
 * member itself raises its incarnation, and it does so exactly when it hears that it is suspected or dead. So
 * being heard does not make a dead member alive here: it is told that it is believed dead (datagram.c), and
 * its answer says alive with a higher incarnation, which convinces all others as well. That is how two halves
 * of a cluster find each other again after a partition. A removed member is in no table: nothing is believed
 * of it, whatever it or others say. */
#include <math.h>

#include "base/assert.h"
#include "server/membership/swim/internal.h"

bool swim_same_life(struct swim_belief a, struct swim_belief b)
{
    return a.generation == b.generation && a.incarnation == b.incarnation;
}

/* ---- how long a suspect has to refute (Lifeguard section 4.2, LHA-Suspicion)
 *
 * While no other member suspects it: long, for then this node may well be the one that is cut off or slow.
 * Every independent suspicion shortens the time, the first ones the most, down to the minimum, at which plain
 * SWIM would have declared it dead.
 *
 * One addition to the paper: before a suspect is declared dead it is pinged a few times more, within the same
 * time. Each ping tells it of the suspicion, so a refutation that was lost is sent again. Without this a
 * living member is sometimes declared dead where many packets are lost.
 *
 * Invariant: a member has a running timer exactly while it is suspect. */

/* The timer runs out for each last call, and then for good; never before `least_us` from now. */
void swim_suspicion_schedule(struct swim *s, struct swim_suspicion *sus, uint64_t least_us)
{
    uint64_t elapsed_us = s->now_us - sus->started_us;
    uint64_t left_us = swim_remaining_suspicion_us(sus->accuser_count - 1, sus->wanted, elapsed_us,
                                                   sus->min_us, sus->max_us);
    uint64_t calls_us = sus->calls_left * s->config.probe_timeout_us;
    uint64_t wait_us = left_us > calls_us ? left_us - calls_us : 0;
    int rc = heap_set(&s->suspicions, &sus->timer, s->now_us + (wait_us > least_us ? wait_us : least_us));
    KV_ASSERT(rc == 0); /* swim_add made room */
}

/* min = mult x max(1, log10 n) x interval: news takes O(log n) periods to reach all members, and the
 * refutation as many to come back. */
static void start_suspicion(struct swim *s, struct swim_member *m, uint32_t accuser)
{
    const struct swim_config *c = &s->config;
    uint32_t live = swim_live_count(s);
    double scale = log10((double)live);
    struct swim_suspicion *sus = &m->suspicion;

    sus->started_us = s->now_us;
    sus->min_us =
        (uint64_t)((double)c->suspicion_mult * (scale > 1 ? scale : 1) * (double)c->probe_deadline_us);
    sus->max_us = sus->min_us * c->suspicion_max_mult;
    /* Neither the suspect nor the first accuser can confirm. */
    uint32_t others = live > 2 ? live - 2 : 0;
    sus->wanted = c->suspicion_confirmations < others ? c->suspicion_confirmations : others;
    sus->accusers[0] = accuser;
    sus->accuser_count = 1;
    sus->calls_left = SWIM_LAST_CALLS;
    swim_suspicion_schedule(s, sus, 0);
}

/* The timer has run out. True: the suspect is to be called once more; false: that was done often enough.
 * Between the calls there is a time-out even when a confirmation has ended the time at once. */
static bool last_call(struct swim *s, struct swim_member *m)
{
    struct swim_suspicion *sus = &m->suspicion;
    if (sus->calls_left == 0)
        return false;
    sus->calls_left--;
    swim_suspicion_schedule(s, sus, s->config.probe_timeout_us);
    return true;
}

/* ---- beliefs */

void swim_believe(struct swim *s, struct swim_member *m, struct swim_belief belief, uint32_t accuser)
{
    enum member_state was = m->belief.state;
    swim_member_changing(s, m);
    if (was == MEMBER_SUSPECT)
        heap_remove(&s->suspicions, &m->suspicion.timer);
    m->belief = belief;
    if (swim_present(was) != swim_present(belief.state)) {
        swim_order_remove(m);
        swim_order_insert(swim_present(belief.state) ? &s->live : &s->absent, m);
    }
    if (belief.state == MEMBER_SUSPECT) {
        s->counters.suspicions++;
        start_suspicion(s, m, accuser);
    }
    if (belief.state == MEMBER_DEAD && swim_present(was))
        s->counters.deaths++;
    if (belief.generation > 0)
        swim_queue_push(&s->queue, m);
}

/* A member that hears of a suspicion, or has one, does not wait for the suspect's turn: a few probe it at
 * once. So either the confirmations come quickly or the suspect gets many chances to refute. If all did, they
 * would flood a member that may just be slow. */
void swim_look_at(struct swim *s, struct swim_member *m)
{
    if (!swim_is_among_few(s, 2 * s->config.suspicion_confirmations))
        return;
    swim_order_hurry(m);
    swim_probe_hurry(s);
}

void swim_bury(struct swim *s, struct outbox *out)
{
    while (heap_deadline(&s->suspicions) <= s->now_us) {
        struct heap_node *timer = heap_first(&s->suspicions);
        struct swim_member *m = container_of(timer, struct swim_member, suspicion.timer);
        if (last_call(s, m)) {
            swim_send(s, MSG_PING, m, &m->addr, m, swim_next_sequence(s), out);
            continue;
        }
        swim_suspicion_expire(s, m);
        s->news = true;
    }
}

/* A false belief about this node. An incarnation above its own at its own generation cannot be genuine; it is
 * outbid all the same, within bounds. A larger generation is not of this process: if another process has the
 * same id, the connections find that out (server/node/conns.c), and gossip must not make this one answer for it. */
static void hear_of_self(struct swim *s, const struct gossip *g)
{
    if (s->phase == SWIM_LEFT || g->generation < s->config.generation)
        return;
    if (g->generation > s->config.generation ||
        (g->incarnation > s->incarnation && g->incarnation - s->incarnation > SWIM_INCARNATION_JUMP) ||
        g->incarnation == UINT32_MAX) {
        s->counters.ignored++;
        return;
    }
    if (!swim_refute(s, g))
        return;
    s->transmits = 0;
    s->counters.refutations++;
    s->denial = (struct swim_denial){(enum member_state)g->state, g->from, s->incarnation};
    swim_awareness_add(&s->awareness, 1);
    s->news = true;
}

/* Numbers only ever grow by one at a time: a leap is damage or malice, and believing it would make the member
 * dead for ever, since it could never outbid it. Relative to the last seen value; of a member never heard of
 * any is taken, and a HELLO of its own is always right (swim_heard). */
static bool plausible(struct swim_belief known, struct swim_belief told)
{
    if (known.generation == 0 || told.generation < known.generation)
        return true;
    if (told.generation > known.generation)
        return told.generation - known.generation <= SWIM_GENERATION_JUMP;
    return told.incarnation <= known.incarnation ||
           told.incarnation - known.incarnation <= SWIM_INCARNATION_JUMP;
}

static bool known(const struct swim *s, uint32_t id)
{
    return id == s->config.self || swim_member_find(s, id) != NULL;
}

static void hear_of_member(struct swim *s, struct swim_member *m, const struct gossip *g, uint32_t teller,
                           enum swim_hearsay how)
{
    struct swim_belief told = {g->generation, g->incarnation, (enum member_state)g->state};
    uint32_t accuser = g->from;
    /* A whole table may be old, and one from the other side of a partition calls all members on this side
     * dead: as a suspicion it can be refuted before any node acts on it. */
    if (how == SWIM_BY_SYNC && told.state == MEMBER_DEAD && swim_present(m->belief.state)) {
        told.state = MEMBER_SUSPECT;
        accuser = teller;
    }
    if (!plausible(m->belief, told) ||
        (told.state == MEMBER_SUSPECT && (accuser == m->id || !known(s, accuser)))) {
        s->counters.ignored++;
        return;
    }
    if (told.generation > m->belief.generation && addr_ok(&g->addr) && !addr_is_any(&g->addr) &&
        !addr_eq(&m->addr, &g->addr)) {
        swim_member_changing(s, m);
        m->addr = g->addr;
    }
    swim_apply(s, m, told, accuser);
}

void swim_hear(struct swim *s, const struct gossip *gossip, uint32_t count, uint32_t teller,
               enum swim_hearsay how)
{
    for (uint32_t i = 0; i < count; i++) {
        const struct gossip *g = &gossip[i];
        struct swim_member *m = swim_member_find(s, g->member);
        bool sound = g->state <= MEMBER_LEFT && g->generation != 0;
        if (sound && g->member == s->config.self)
            hear_of_self(s, g);
        else if (sound && m)
            hear_of_member(s, m, g, teller, how);
        else
            s->counters.ignored++;
    }
}

/* A suspicion travels in the name of the accuser that was heard of last: Lifeguard counts independent ones,
 * and the others have been told of, each when it was new. In turn they would share the few messages of one
 * round: where several accuse at once, some accusers would never be heard of by all. */
struct gossip swim_gossip_of(const struct swim *s, const struct swim_member *m)
{
    uint32_t from = s->config.self;
    if (m->belief.state == MEMBER_SUSPECT)
        from = m->suspicion.accusers[m->suspicion.accuser_count - 1];
    return (struct gossip){.member = m->id,
                           .generation = m->belief.generation,
                           .incarnation = m->belief.incarnation,
                           .state = (uint8_t)m->belief.state,
                           .from = from,
                           .addr = m->addr};
}

struct gossip swim_gossip_of_self(const struct swim *s)
{
    return (struct gossip){.member = s->config.self,
                           .generation = s->config.generation,
                           .incarnation = s->incarnation,
                           .state = (uint8_t)swim_own_state(s),
                           .from = s->config.self,
                           .addr = s->config.addr};
}

void swim_heard(struct swim *s, struct now now, uint32_t member, uint64_t generation, const struct addr *addr)
{
    swim_enter(s, now);
    struct swim_member *m = swim_member_find(s, member);
    if (!m || generation == 0 || generation < m->belief.generation) {
        s->counters.ignored++;
        return;
    }
    if (addr_ok(addr) && !addr_eq(&m->addr, addr)) {
        swim_member_changing(s, m);
        m->addr = *addr;
    }
    if (generation > m->belief.generation)
        swim_believe(s, m, (struct swim_belief){generation, 0, MEMBER_ALIVE}, 0);
    else if (m->belief.state == MEMBER_DEAD)
        swim_absent_hurry(s, m); /* it will refute as soon as it is told */
    else if (m->belief.state == MEMBER_SUSPECT)
        swim_order_hurry(m);
}

void swim_lost(struct swim *s, struct now now, uint32_t member)
{
    swim_enter(s, now);
    struct swim_member *m = swim_member_find(s, member);
    if (m && m->belief.state == MEMBER_ALIVE)
        swim_look_at(s, m);
}
