/* Which node a request goes to next.
 *
 * A put or delete goes to the first home of its key that can be reached, so that one client's puts of one key
 * queue on one node. So does a strict get, which may need a Paxos round. Any other get goes to the better of two homes drawn at random (the power of two choices,
 * Mitzenmacher 2001), better by mean answer time x requests in flight: near and idle nodes are preferred, and
 * none is starved or swamped. Then come the other homes, the fallbacks, and any other node. Without a ring:
 * any node.
 *
 * With a hub (model/topology.h) there are requests that only the hub answers: they go there and nowhere else,
 * and each of them dials it when it is away, so that it is found out at once, and the moment it is back.
 *
 * A request that is confined to a data centre (locality.h) chooses in the same way among the nodes there.
 *
 * Nodes are taken in four passes, from good to hopeless; a pass is only made when those before found none. A
 * node that this request has used is left out, until the request begins a new pass over all. */
#include "base/assert.h"
#include "client/state.h"

enum fitness {
    FIT_GOOD,    /* connected, and answers */
    FIT_OPENING, /* being dialled, for the first time */
    FIT_NEW,     /* never dialled */
    FIT_POOR,    /* silent, late, or being dialled again after a failure */
    FIT_FAILED,  /* not to be reached, waits to be dialled again */
};

static enum fitness fitness(const struct client_node *p, uint64_t now_us)
{
    switch (p->state) {
    case NODE_IDLE: return FIT_NEW;
    case NODE_DIALLING:
    case NODE_GREETED:
        return p->failures > 0 || now_us - p->dialled_us > CLIENT_HEDGE_MIN_US ? FIT_POOR : FIT_OPENING;
    case NODE_READY: return p->silent || client_node_is_late(p, now_us) ? FIT_POOR : FIT_GOOD;
    case NODE_WAITING: break;
    }
    return FIT_FAILED;
}

static bool is_alive(const struct client_node *p, uint64_t now_us)
{
    enum fitness fit = fitness(p, now_us);
    return fit <= FIT_NEW ||
           (fit == FIT_POOR && !client_node_is_late(p, now_us) && now_us < client_node_down_us(p));
}

bool client_route_tried(const struct client_request *r, const struct client_node *p)
{
    for (uint32_t i = 0; i < r->tried_count; i++)
        if (r->tried[i] == p->slot)
            return true;
    return false;
}

/* Without duplicates, the list holds at most the nodes of a round's tries and the key's replicas. */
void client_route_note_tried(struct client_request *r, const struct client_node *p)
{
    if (client_route_tried(r, p))
        return;
    KV_ASSERT(r->tried_count < sizeof r->tried / sizeof *r->tried);
    r->tried[r->tried_count++] = p->slot;
}

/* Members that left are not asked any more; a seed whose identity is unknown may be any of them. */
static bool belongs(const struct client *c, const struct client_node *p)
{
    return c->ring_value.epoch == 0 || p->in_ring || (p->seed && p->member == 0);
}

enum scope { SCOPE_ALL, SCOPE_LOCAL, SCOPE_REMOTE };

static bool in_scope(const struct client *c, enum scope scope, const struct client_node *p)
{
    return scope == SCOPE_ALL || client_node_is_remote(c, p) == (scope == SCOPE_REMOTE);
}

/* A request that waits for the ring of a retired data centre asks any node, to learn whether the name is back. */
static bool stays_local(const struct client *c, const struct client_request *r)
{
    return client_request_is_confined(c, r) && (!r->needs_ring || client_spans_datacenters(c));
}

bool client_route_excludes(const struct client *c, const struct client_request *r,
                           const struct client_node *p)
{
    return stays_local(c, r) && !c->locality.allow_remote && client_node_is_remote(c, p);
}

bool client_route_ever_ready(const struct client *c, const struct client_request *r)
{
    for (uint32_t i = 0; i < c->node_count; i++)
        if (c->nodes[i]->ever_ready && !client_route_excludes(c, r, c->nodes[i]))
            return true;
    return false;
}

bool client_route_connecting(const struct client *c, const struct client_request *r)
{
    for (uint32_t i = 0; i < c->node_count; i++) {
        const struct client_node *p = c->nodes[i];
        bool opening = p->state == NODE_DIALLING || p->state == NODE_GREETED;
        if (opening && p->failures == 0 && !client_route_excludes(c, r, p))
            return true;
    }
    return false;
}

/* The nodes of a key's preference list that may be asked, homes first; how many of them are homes. */
struct choice {
    struct client_node *nodes[PREFERENCE_MAX];
    uint32_t count;
    uint32_t homes;
};

static void choose(struct client *c, const struct client_request *r, enum scope scope, struct choice *out)
{
    *out = (struct choice){0};
    const struct ring *ring = client_has_home(r) ? client_ring(c) : NULL;
    if (!ring)
        return;
    uint32_t ids[PREFERENCE_MAX];
    uint32_t count = ring_preference(ring, ring_partition(ring, key_token(blob_bytes(r->key))), ids);
    for (uint32_t i = 0; i < count; i++) {
        struct client_node *p = map_get(&c->members, ids[i]);
        if (!p || client_route_tried(r, p) || !in_scope(c, scope, p))
            continue;
        out->nodes[out->count++] = p;
        out->homes = i < ring->homes ? out->count : out->homes;
    }
}

bool client_route_reaches_majority(struct client *c, uint64_t now_us, const struct client_request *r)
{
    const struct ring *ring = client_ring(c);
    uint32_t ids[REPLICAS_MAX], reachable = 0, untried = 0;
    uint32_t count = ring ? ring_homes(ring, ring_partition(ring, key_token(blob_bytes(r->key))), ids) : 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct client_node *p = map_get(&c->members, ids[i]);
        if (!p || !is_alive(p, now_us) || (stays_local(c, r) && client_node_is_remote(c, p)))
            continue;
        reachable++;
        untried += !client_route_tried(r, p);
    }
    return (untried || client_request_tried(r)) && quorum_is_majority(reachable, count);
}

/* The better of two homes drawn at random from those that can be asked. */
static struct client_node *near_home(struct client *c, uint64_t now_us, const struct choice *choice)
{
    struct client_node *fit[PREFERENCE_MAX];
    uint32_t count = 0;
    for (uint32_t i = 0; i < choice->homes; i++)
        if (fitness(choice->nodes[i], now_us) <= FIT_NEW && now_us >= choice->nodes[i]->away_until_us)
            fit[count++] = choice->nodes[i];
    if (count == 0)
        return NULL;
    uint32_t a = (uint32_t)prng_below(&c->prng, count);
    if (count == 1)
        return fit[a];
    uint32_t b = (a + 1 + (uint32_t)prng_below(&c->prng, count - 1)) % count;
    return client_node_load(fit[a]) <= client_node_load(fit[b]) ? fit[a] : fit[b];
}

static struct client_node *first_fit(const struct choice *choice, uint64_t now_us, enum fitness least)
{
    for (uint32_t i = 0; i < choice->count; i++)
        if (fitness(choice->nodes[i], now_us) <= least)
            return choice->nodes[i];
    return NULL;
}

/* The first node that is not down. A node that is only slow keeps its place, since other clients choose it too. */
static struct client_node *first_alive(const struct choice *choice, uint64_t now_us)
{
    for (uint32_t i = 0; i < choice->count; i++) {
        struct client_node *p = choice->nodes[i];
        if (is_alive(p, now_us))
            return p;
    }
    return NULL;
}

/* Anybody of exactly this fitness, in turn. */
static struct client_node *anybody(struct client *c, uint64_t now_us, const struct client_request *r,
                                   enum scope scope, enum fitness wanted)
{
    for (uint32_t i = 0; i < c->node_count; i++) {
        uint32_t slot = (c->rotor + i) % c->node_count;
        struct client_node *p = c->nodes[slot];
        if (fitness(p, now_us) != wanted || !belongs(c, p) || client_route_tried(r, p) ||
            !in_scope(c, scope, p))
            continue;
        c->rotor = slot + 1;
        return p;
    }
    return NULL;
}

/* A node that was there once is dialled again in the background, and requests wait for that (request.c); one
 * that was never there is dialled by each request that has no other, so that the request can fail at once. */
static bool may_dial_failed(const struct client *c, const struct client_request *r)
{
    return r->via_node ? !r->via_node->ever_ready : !client_route_ever_ready(c, r);
}

bool client_needs_hub(const struct client *c, const struct client_request *r)
{
    if (!c->hub || r->via_node)
        return false;
    if (r->needs_ring || r->rules.route == ROUTE_CLUSTER || r->rules.route == ROUTE_VOTER)
        return true;
    return r->rules.route != ROUTE_NODE && (c->topology == TOPOLOGY_CENTRAL || c->ring_value.epoch == 0);
}

static bool is_sent(const struct client_request *r)
{
    for (uint32_t i = 0; i < CLIENT_TRIES_MAX; i++)
        if (r->tries[i].state == TRY_SENT)
            return true;
    return false;
}

static struct client_node *best_node(struct client *c, uint64_t now_us, const struct client_request *r,
                                     enum scope scope)
{
    struct choice choice;
    choose(c, r, scope, &choice);
    struct client_node *p = r->rules.route == ROUTE_PROPOSER       ? first_alive(&choice, now_us)
                            : r->rules.route == ROUTE_NEAR_REPLICA ? near_home(c, now_us, &choice)
                                                                   : NULL;
    if (!p)
        p = first_fit(&choice, now_us, FIT_NEW);
    for (enum fitness wanted = FIT_GOOD; !p && wanted <= FIT_NEW; wanted++)
        p = anybody(c, now_us, r, scope, wanted);
    if (!p)
        p = first_fit(&choice, now_us, FIT_POOR);
    if (!p)
        p = anybody(c, now_us, r, scope, FIT_POOR);
    if (!p && may_dial_failed(c, r))
        p = anybody(c, now_us, r, scope, FIT_FAILED);
    return p;
}

struct client_node *client_route(struct client *c, uint64_t now_us, const struct client_request *r)
{
    if (r->rules.repeat == REPEAT_PINNED && !r->needs_ring && is_sent(r))
        return NULL;
    if (client_is_pinned(r)) {
        struct client_node *p = r->pin.node;
        return client_route_tried(r, p) || fitness(p, now_us) == FIT_FAILED ? NULL : p;
    }
    if (client_needs_hub(c, r))
        return client_route_tried(r, c->hub) ? NULL : c->hub;
    if (r->via_node) {
        struct client_node *p = r->via_node;
        bool hopeless = fitness(p, now_us) == FIT_FAILED && !may_dial_failed(c, r);
        return client_route_tried(r, p) || hopeless ? NULL : p;
    }
    if (!stays_local(c, r))
        return best_node(c, now_us, r, SCOPE_ALL);
    struct client_node *p =
        client_request_may_leave(c, now_us, r) ? best_node(c, now_us, r, SCOPE_REMOTE) : NULL;
    return p ? p : best_node(c, now_us, r, SCOPE_LOCAL);
}
