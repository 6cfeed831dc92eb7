/* The connections that a node's process dials, as kvd's shell does it: again and again, ever more slowly. */
#include <stdlib.h>

#include "base/backoff.h"
#include "sim/world/internal.h"

/* Void when the process has died meanwhile. */
struct attempt {
    struct sim_timer timer;
    uint32_t node;
    uint64_t serial;
    uint32_t member;
    uint64_t attempt;
};

static void fire_attempt(struct sim *s, struct sim_timer *t);

static void dial_later(struct sim *s, struct process *p, uint32_t member, uint64_t delay_us)
{
    struct attempt *a = sim_must(calloc(1, sizeof *a));
    a->timer.fire = fire_attempt;
    a->node = p->index;
    a->serial = p->serial;
    a->member = member;
    a->attempt = ++p->dials[member].attempt;
    sim_schedule(s, &a->timer, s->now_us + delay_us);
}

static void dial_again(struct sim *s, struct process *p, uint32_t member)
{
    struct dial *d = &p->dials[member];
    dial_later(s, p, member, d->backoff_us);
    d->backoff_us = backoff_delay(d->backoff_us, 1, SIM_BACKOFF_MAX_US);
}

static void tell_peer(struct sim *s, struct process *p, enum event_type type, uint32_t member)
{
    struct event e = {.type = type};
    e.peer = member;
    process_step(s, p, &e);
}

static void fire_attempt(struct sim *s, struct sim_timer *t)
{
    struct attempt a = *(struct attempt *)t;
    if (process_defers(s, a.node, t, 0))
        return;
    free(t);
    struct process *p = &s->processes[a.node];
    struct dial *d = &p->dials[a.member];
    if (!p->node || p->serial != a.serial || d->attempt != a.attempt || !d->wanted || d->conn)
        return;
    struct process *to = process_at(s, &d->addr);
    bool cut = to && (net_stalls(s, p->index, to->index) || net_stalls(s, to->index, p->index));
    if (!to || cut) {
        dial_again(s, p, a.member);
        if (cut)
            dial_later(s, p, a.member, SIM_DIAL_LIMIT_US + d->backoff_us);
        tell_peer(s, p, EV_PEER_LOST, a.member);
        return;
    }
    d->conn =
        net_connect(s, (struct end){.node = p->index, .serial = p->serial, .member = a.member}, to->index);
    d->backoff_us = SIM_BACKOFF_MIN_US;
    sim_note(s, p->index, to->index);
    tell_peer(s, p, EV_PEER_CONNECTED, a.member);
}

/* The core hears no more of a connection that it gives up. */
static void hang_up(struct sim *s, struct dial *d)
{
    net_close(s, d->conn, 0);
    d->conn = NULL;
}

void process_want_peer(struct sim *s, struct process *p, uint32_t member, const struct addr *addr, bool later)
{
    KV_ASSERT(member >= 1 && member <= SIM_MEMBERS_MAX);
    struct dial *d = &p->dials[member];
    bool same = addr_eq(&d->addr, addr), waits = later && d->wanted && !d->conn;
    d->wanted = addr->port != 0;
    d->addr = *addr;
    if (!later)
        d->backoff_us = SIM_BACKOFF_MIN_US;
    if (d->conn && (!same || !d->wanted)) {
        hang_up(s, d);
        if (d->wanted)
            dial_again(s, p, member);
    } else if (!d->conn && d->wanted && !waits) {
        dial_later(s, p, member, sim_between(s, s->config.delay_min_us, s->config.delay_max_us));
    }
}

void process_conn_lost(struct sim *s, struct sim_conn *c, int end)
{
    struct process *p = &s->processes[c->ends[end].node];
    if (end == 1) {
        struct event e = {.type = EV_CONN_CLOSED};
        e.conn = c->id;
        process_step(s, p, &e);
        return;
    }
    uint32_t member = c->ends[0].member;
    struct dial *d = &p->dials[member];
    if (d->conn != c)
        return;
    d->conn = NULL;
    if (d->wanted)
        dial_again(s, p, member);
    tell_peer(s, p, EV_PEER_LOST, member);
}
