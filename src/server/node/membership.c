/* What this node itself has to do with its view of the members (roster.h): who it is, what it says, when it
 * speaks. */
#include "base/mutant.h"
#include "server/node/internal.h"

int membership_create(struct node *n)
{
    struct swim_config config = n->swim_config;
    config.self = n->self;
    config.generation = n->generation;
    config.addr = n->addr;
    config.seed = prng_u64(&n->prng);
    return roster_create(&n->members, &config, n->ring->value.hub);
}

/* One that says that it listens on all its addresses has not said where. */
void membership_heard(struct node *n, uint32_t member, uint64_t generation, const struct addr *addr)
{
    static const struct addr unsaid;
    roster_heard(&n->members, n->now, member, generation, addr_is_any(addr) ? &unsaid : addr);
}

void membership_lost(struct node *n, uint32_t member)
{
    if (n->members.swim)
        swim_lost(n->members.swim, n->now, member);
}

bool membership_alive(const struct node *n, uint32_t member)
{
    struct member_view view;
    return roster_lookup(&n->members, member, &view) == KV_OK && view.state <= MEMBER_SUSPECT;
}

/* ---- messages */

/* Not more often than suspicions end: each of them is denied once. */
static void log_denial(struct node *n)
{
    struct swim_denial d;
    if (!n->members.swim || !swim_next_denial(n->members.swim, &d))
        return;
    catchup_begin(n, d.said == MEMBER_DEAD);
    outbox_log(
        n->out, LOG_WARN,
        "event=denied said=%s by=%s incarnation=%u text=\"this node refuted the report of its failure\"",
        member_state_name(d.said), d.by == n->self ? n->name : peers_name(n, d.by), d.incarnation);
}

/* Of the kind of membership that this cluster has. */
static bool concerns_us(const struct node *n, const struct message *m)
{
    bool hub = m->type >= MSG_HEARTBEAT && m->type <= MSG_LIST;
    return roster_runs(&n->members) && hub == (n->members.hub != NULL) && !n->stopping &&
           !snapshot_is_unconfirmed(n);
}

enum carrier { BY_DATAGRAM, BY_COPY };

/* A report of a death may date from a network partition that has just ended: TCP delivers late, and when a link returns, the
 * other side still calls the members of this data centre dead. */
static bool may_be_outdated(const struct node *n, uint32_t teller, const struct gossip *g, enum carrier how)
{
    const struct peer *p = peers_find(n, g->member);
    if (g->state != MEMBER_DEAD || !p || !p->reachable)
        return false;
    return how == BY_COPY || (!links_is_local(n, teller) && links_is_local(n, p->id));
}

/* Turns such reports into suspicions, which the members refute before any request avoids them. */
static void temper_gossip(struct node *n, struct message *m, enum carrier how)
{
    struct gossip *gossip = arena_alloc(&n->out->arena, m->probe.count * sizeof *gossip);
    if (!gossip)
        return;
    for (uint32_t i = 0; i < m->probe.count; i++) {
        gossip[i] = m->probe.gossip[i];
        if (may_be_outdated(n, m->from, &gossip[i], how)) {
            gossip[i].state = MEMBER_SUSPECT;
            gossip[i].from = m->from;
        }
    }
    m->probe.gossip = gossip;
}

static void take_datagram(struct node *n, const struct addr *from, const struct message *m, enum carrier how)
{
    struct message heard = *m;
    if (n->members.swim && m->probe.count)
        temper_gossip(n, &heard, how);
    roster_datagram(&n->members, n->now, from, &heard, n->out);
    log_denial(n);
}

void membership_datagram(struct node *n, const struct addr *from, const struct message *m)
{
    uint32_t first = n->out->count;
    if (!concerns_us(n, m))
        return;
    probe_path_heard_datagram(n, m);
    take_datagram(n, from, m, BY_DATAGRAM);
    probe_path_copy(n, first, NULL, 0);
}

void membership_copy(struct node *n, struct endpoint from, const struct message *m)
{
    uint32_t first = n->out->count;
    struct member_view view;
    if (!concerns_us(n, m) || roster_lookup(&n->members, m->from, &view) != KV_OK)
        return;
    probe_path_heard_copy(n, m);
    take_datagram(n, &view.addr, m, BY_COPY);
    probe_path_copy(n, first, &from, m->from);
}

void membership_message(struct node *n, struct endpoint from, const struct message *m)
{
    uint32_t first = n->out->count;
    if (!concerns_us(n, m))
        return;
    roster_message(&n->members, n->now, from, m, n->out);
    log_denial(n);
    probe_path_copy(n, first, NULL, 0);
}

void membership_leave(struct node *n)
{
    uint32_t first = n->out->count;
    if (snapshot_is_unconfirmed(n))
        return;
    roster_leave(&n->members, n->now, n->out);
    probe_path_copy(n, first, NULL, 0);
}

/* ---- time */

/* A process that no member has welcomed does not gossip: it may be a second process of a member. */
static bool runs(const struct node *n)
{
    return roster_runs(&n->members) && n->peers.introduced && !n->stopping;
}

void membership_tick(struct node *n)
{
    if (membership_deadline_us(n) > n->now.mono_us)
        return;
    uint32_t first = n->out->count;
    roster_tick(&n->members, n->now, n->out);
    probe_path_copy(n, first, NULL, 0);
    MUTANT(waits_to_be_told, return);
    if (n->members.swim && swim_was_unheard(n->members.swim))
        catchup_begin(n, false);
}

uint64_t membership_deadline_us(const struct node *n)
{
    if (!runs(n))
        return UINT64_MAX;
    return roster_deadline_us(&n->members);
}

void membership_check(const struct node *n)
{
    KV_ASSERT(!n->self || roster_runs(&n->members));
    roster_check(&n->members);
}

void membership_deinit(struct node *n)
{
    roster_destroy(&n->members);
}
