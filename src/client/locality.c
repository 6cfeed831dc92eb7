/* See locality.h. */
#include "client/locality.h"

#include <stdio.h>

#include "client/state.h"

#define SEEDS_DIALLED_MAX 8u

/* Two local coordinators that lack a quorum are enough evidence, and they leave one attempt for another data centre. */
#define LOCAL_REFUSALS_MAX (CLIENT_UNAVAILABLE_MAX - 1)

static void set_name(struct client_locality *l, const char *name)
{
    (void)snprintf(l->name, sizeof l->name, "%s", name);
}

int client_use_datacenter(struct client *c, const struct kv_locality *locality)
{
    if (locality->datacenter && !name_ok(locality->datacenter))
        return KV_E_INVALID;
    if (c->slot_count > 0 || client_follows(c) || c->ever_ready)
        return KV_E_AGAIN;
    c->locality = (struct client_locality){.state = LOCALITY_SEARCHING,
                                           .confined = true,
                                           .local_quorum = locality->local_quorum,
                                           .allow_remote = locality->allow_remote};
    set_name(&c->locality, locality->datacenter ? locality->datacenter : "");
    return KV_OK;
}

/* ---- Finding the data centre ---- */

static const char *datacenter_of_seed(const struct client *c, const struct client_node *p)
{
    const struct member *m = ring_value_find(&c->ring_value, p->member);
    return m ? ring_value_datacenter_name(&c->ring_value, m->datacenter) : p->datacenter;
}

/* Returns the first seed whose data centre is known or may still become known. Slots are in the order of the options. */
static struct client_node *deciding_seed(const struct client *c)
{
    struct client_node *named =
        c->via && !strchr(c->via_text, ':') ? client_node_named(c, c->via_text) : NULL;
    for (uint32_t i = 0; !named && i < c->node_count; i++) {
        struct client_node *p = c->nodes[i];
        if (p->seed && (*datacenter_of_seed(c, p) || (p->failures == 0 && !p->ever_ready)))
            return p;
    }
    return named;
}

static bool is_local_and_ready(uint32_t slot, void *client)
{
    const struct client *c = client;
    return c->nodes[slot]->state == NODE_READY && !client_node_is_remote(c, c->nodes[slot]);
}

void client_locality_prefer_clocks(struct client *c)
{
    if (!c->locality.confined || !client_spans_datacenters(c))
        return;
    struct client_clock local = c->clock;
    client_clock_keep(&local, is_local_and_ready, c);
    if (client_clock_known(&local))
        c->clock = local;
}

void client_locality_resolve(struct client *c)
{
    struct client_locality *l = &c->locality;
    const struct ring_value *ring = &c->ring_value;
    if (l->state == LOCALITY_UNUSED || ring->epoch == 0)
        return;
    if (!*l->name) {
        const struct client_node *seed = deciding_seed(c);
        if (ring_value_datacenters(ring) == 1)
            set_name(l, ring_value_datacenter_name(ring, 0));
        else if (seed)
            set_name(l, datacenter_of_seed(c, seed));
    }
    if (!*l->name)
        return;
    bool was_found = l->state == LOCALITY_FOUND || l->state == LOCALITY_RETIRED;
    enum locality_state before = l->state;
    client_follow_look(c);
    /* A program that restarts after a renaming still has the previous name in its configuration. */
    l->index = was_found ? ring_value_find_datacenter(ring, l->name)
                         : ring_value_find_datacenter_alias(ring, l->name);
    if (l->index != DATACENTER_NONE)
        set_name(l, ring_value_datacenter_name(ring, l->index));
    l->state = l->index != DATACENTER_NONE ? LOCALITY_FOUND : was_found ? LOCALITY_RETIRED : LOCALITY_UNKNOWN;
    if (l->state != before)
        client_locality_log_absence(c);
    client_locality_prefer_clocks(c);
}

void client_locality_follow_rename(struct client *c, const struct ring_value *next)
{
    struct client_locality *l = &c->locality;
    for (uint32_t i = 0; l->state == LOCALITY_FOUND && i < next->member_count; i++) {
        const struct member *now = &next->members[i], *before = ring_value_find(&c->ring_value, now->id);
        if (!before || before->store_id != now->store_id || before->datacenter != l->index)
            continue;
        const char *name = ring_value_datacenter_name(next, now->datacenter);
        if (strcmp(name, l->name) != 0)
            client_log(c, "event=datacenter_renamed name=%s was=%s", name, l->name);
        set_name(l, name);
        return;
    }
}

/* Any seed can supply the ring, and nothing says yet which seeds are near. */
static void dial_seeds(struct client *c, uint64_t now_us)
{
    for (uint32_t i = 0; i < c->node_count && i < SEEDS_DIALLED_MAX; i++)
        if (c->nodes[i]->state == NODE_IDLE)
            client_node_want(c, now_us, c->nodes[i]);
}

bool client_locality_seek(struct client *c, uint64_t now_us)
{
    struct client_locality *l = &c->locality;
    if (l->state == LOCALITY_UNUSED)
        l->state = LOCALITY_SEARCHING;
    if (l->state == LOCALITY_SEARCHING)
        client_locality_resolve(c);
    if (l->state == LOCALITY_SEARCHING) {
        struct client_node *seed = deciding_seed(c);
        if (*l->name)
            dial_seeds(c, now_us);
        else if (seed && seed->state == NODE_IDLE)
            client_node_want(c, now_us, seed);
    }
    return l->state == LOCALITY_FOUND || (l->state == LOCALITY_RETIRED && l->allow_remote);
}

/* ---- Nodes ---- */

bool client_spans_datacenters(const struct client *c)
{
    return c->locality.state == LOCALITY_FOUND && ring_value_datacenters(&c->ring_value) > 1;
}

bool client_member_is_local(const struct client *c, uint32_t member)
{
    const struct member *m = ring_value_find(&c->ring_value, member);
    return c->locality.state == LOCALITY_FOUND && m && m->datacenter == c->locality.index;
}

bool client_node_is_remote(const struct client *c, const struct client_node *p)
{
    return c->locality.state == LOCALITY_RETIRED ||
           (client_spans_datacenters(c) && !client_member_is_local(c, p->member));
}

bool client_node_is_excluded(const struct client *c, const struct client_node *p)
{
    return c->locality.confined && !c->locality.allow_remote && p != c->hub && client_node_is_remote(c, p);
}

const char *client_datacenter(const struct client *c)
{
    bool found = c->locality.state == LOCALITY_FOUND || c->locality.state == LOCALITY_RETIRED;
    return found ? c->locality.name : "";
}

uint32_t client_local_replicas(struct client *c)
{
    const struct ring *ring = client_spans_datacenters(c) ? client_ring(c) : NULL;
    return ring && ring_serves_locally(ring, c->locality.index) ? ring->local_homes[c->locality.index] : 0;
}

/* ---- Requests and watches ---- */

static bool has_quorum(const struct client_request *r)
{
    return r->rules.route == ROUTE_COORDINATOR || (client_has_home(r) && !(r->flags & KV_LOCAL));
}

bool client_wants_local_quorum(const struct client_request *r)
{
    return (r->flags & (KV_LOCAL_QUORUM | KV_STRICT)) == KV_LOCAL_QUORUM && has_quorum(r) &&
           !client_runs_paxos(r);
}

/* A ring change needs a member with a vote, and a data centre without replicas has none. */
bool client_request_is_confined(const struct client *c, const struct client_request *r)
{
    return !r->via && r->rules.route != ROUTE_VOTER && (c->locality.confined || (r->flags & KV_LOCAL_QUORUM));
}

bool client_request_crosses_link(struct client *c, const struct client_request *r)
{
    return client_spans_datacenters(c) && has_quorum(r) && !r->needs_ring &&
           !(client_wants_local_quorum(r) && client_local_replicas(c));
}

static bool may_be_up(const struct client_node *p, uint64_t now_us)
{
    if (p->state == NODE_IDLE || (p->state == NODE_READY && !p->silent))
        return true;
    return now_us < client_node_down_us(p);
}

static bool any_local_node_may_be_up(const struct client *c, uint64_t now_us)
{
    for (uint32_t i = 0; i < c->node_count; i++) {
        const struct client_node *p = c->nodes[i];
        if (p->in_ring && !client_node_is_remote(c, p) && may_be_up(p, now_us))
            return true;
    }
    return false;
}

/* Slowness and overload are no reason to leave, because a request that leaves may miss the handle's own writes. */
bool client_request_may_leave(const struct client *c, uint64_t now_us, const struct client_request *r)
{
    if (!c->locality.allow_remote || r->via)
        return false;
    uint32_t refusals = client_wants_local_quorum(r) ? r->unavailable : 0;
    if (refusals >= LOCAL_REFUSALS_MAX)
        return true;
    for (uint32_t i = 0; i < c->node_count; i++) {
        const struct client_node *p = c->nodes[i];
        bool refused = refusals > 0 && client_route_tried(r, p);
        if (p->in_ring && !client_node_is_remote(c, p) && may_be_up(p, now_us) && !refused)
            return false;
    }
    return true;
}

/* A node learns only of the writes that it stores, so a data centre without replicas cannot serve a watch. */
bool client_watch_may_use(const struct client *c, const struct client_node *p)
{
    const struct client_locality *l = &c->locality;
    if (!l->confined || (l->state == LOCALITY_FOUND && !client_spans_datacenters(c)))
        return true;
    if (l->state != LOCALITY_FOUND)
        return l->state == LOCALITY_RETIRED && l->allow_remote;
    bool before = c->ring_value.phase == RING_PENDING;
    bool has_replicas = ring_value_factor(&c->ring_value, l->index, before) > 0;
    if (!client_node_is_remote(c, p))
        return has_replicas;
    return l->allow_remote && !(has_replicas && any_local_node_may_be_up(c, c->follow.now_us));
}

uint32_t client_request_replicas(struct client *c, const struct client_request *r)
{
    uint32_t local = client_wants_local_quorum(r) && !r->via ? client_local_replicas(c) : 0;
    return local ? local : c->ring_value.replicas;
}

bool client_quorum_exceeds_factor(struct client *c, const struct client_request *r)
{
    uint32_t quorum = client_is_write(r) ? r->w : r->r;
    return quorum > 1 && c->ring_value.epoch && client_has_home(r) && has_quorum(r) &&
           !client_runs_paxos(r) && quorum > client_request_replicas(c, r);
}
