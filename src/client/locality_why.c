/* Explains the failures that data centres cause. See locality.h. */
#include <stdio.h>

#include "client/state.h"

#define NAMES_BYTES (DATACENTERS_MAX * (NAME_MAX_BYTES + sizeof " and ''"))

static const char HOW_TO_LEAVE[] = "--allow-remote (allow_remote in libkv)";
#define STAY_GLOBAL "writes and strict requests need a majority of all replicas, even with local quorums"

/* Writes "eu, us and ap" for the data centres whose bits are in `set`. */
static const char *list_names(const struct ring_value *ring, uint32_t set, const char *quote,
                              char out[NAMES_BYTES])
{
    size_t len = 0;
    out[0] = 0;
    for (uint32_t i = 0; set >> i; i++) {
        if (!(set >> i & 1))
            continue;
        const char *separator = len == 0 ? "" : set >> (i + 1) ? ", " : " and ";
        len += (size_t)snprintf(out + len, NAMES_BYTES - len, "%s%s%s%s", separator, quote,
                                ring_value_datacenter_name(ring, i), quote);
    }
    return out;
}

static const char *why_absent(const struct client *c, char *out, size_t size)
{
    const struct client_locality *l = &c->locality;
    char names[NAMES_BYTES];
    if (l->state != LOCALITY_UNKNOWN && (l->state != LOCALITY_RETIRED || l->allow_remote))
        return NULL;
    list_names(&c->ring_value, (1u << ring_value_datacenters(&c->ring_value)) - 1, "", names);
    if (l->state == LOCALITY_RETIRED)
        (void)snprintf(out, size, "the data centre %s has been retired; the cluster now has %s", l->name,
                       names);
    else
        (void)snprintf(out, size, "no data centre is named %s; the cluster has %s", l->name, names);
    return out;
}

void client_locality_log_absence(struct client *c)
{
    char text[NAMES_BYTES + 256];
    if (why_absent(c, text, sizeof text))
        client_log(c, "%s", text);
}

static const char *why_unreachable(const struct client *c, char *out, size_t size)
{
    const char *reason = "";
    for (uint32_t i = 0; i < c->node_count && !*reason; i++)
        reason = client_node_is_remote(c, c->nodes[i]) ? "" : c->nodes[i]->reason;
    (void)snprintf(out, size,
                   "no node of the data centre %s can be reached%s%s%s; to use another one, give %s",
                   c->locality.name, *reason ? " (" : "", reason, *reason ? ")" : "", HOW_TO_LEAVE);
    return out;
}

const char *client_locality_why(struct client *c, struct client_request *r, int status)
{
    char text[NAMES_BYTES + 256];
    if (status == KV_E_INVALID && client_request_is_confined(c, r) && why_absent(c, text, sizeof text))
        return arena_printf(&r->arena, "%s", text);
    if (status == KV_E_NO_NODE && client_request_is_confined(c, r) && client_spans_datacenters(c) &&
        !c->locality.allow_remote) {
        r->done.cause.kind = CAUSE_NO_LOCAL_NODE;
        return arena_printf(&r->arena, "%s", why_unreachable(c, text, sizeof text));
    }
    bool unexplained =
        status == KV_E_UNAVAILABLE && r->refusal.status == status && !r->refusal.asked && !r->counted;
    if (unexplained && client_runs_paxos(r) && ring_value_datacenters(&c->ring_value) > 1)
        return arena_printf(&r->arena, "too few nodes can be reached, and %s; nothing was tried",
                            "conditional " STAY_GLOBAL);
    if (status != KV_E_INVALID || !client_wants_local_quorum(r))
        return NULL;
    const struct ring *ring = client_ring(c);
    uint32_t datacenter = c->locality.state == LOCALITY_FOUND ? c->locality.index : DATACENTER_NONE;
    if (ring && r->refusal.node)
        datacenter = ring_datacenter_of(ring, r->refusal.node->member);
    if (!ring || !ring_serves_locally(ring, datacenter) ||
        (r->r <= ring->local_homes[datacenter] && r->w <= ring->local_homes[datacenter]))
        return NULL;
    return arena_printf(
        &r->arena,
        "R or W is above the replication factor of the data centre %s, %u; a local quorum counts "
        "no other replicas",
        ring_value_datacenter_name(&ring->value, datacenter), ring->local_homes[datacenter]);
}

const char *client_watch_locality_why(struct client *c, char *out, size_t size)
{
    const struct client_locality *l = &c->locality;
    if (!l->confined)
        return NULL;
    const struct ring *ring = client_ring(c);
    if (!ring || !client_spans_datacenters(c) || l->allow_remote)
        return why_absent(c, out, size);
    if (ring->local_homes[l->index] == 0) {
        (void)snprintf(out, size, "the data centre %s has no replicas; to watch another one, give %s",
                       l->name, HOW_TO_LEAVE);
        return out;
    }
    for (uint32_t i = 0; i < c->node_count; i++)
        if (c->nodes[i]->state == NODE_READY && !client_node_is_remote(c, c->nodes[i]))
            return NULL;
    return why_unreachable(c, out, size);
}

/* Returns one bit for each data centre of which the coordinator lists all replicas, and has heard from none. */
static uint32_t silent_datacenters(const struct ring *ring, const struct msg_response *m)
{
    uint32_t listed[DATACENTERS_MAX] = {0}, silent = 0, heard = 0;
    for (uint32_t i = 0; i < m->trace_count; i++) {
        const struct trace_line *line = &m->trace[i];
        uint32_t datacenter = ring_datacenter_of(ring, line->member);
        if (datacenter == DATACENTER_NONE)
            continue;
        if (line->kind == TRACE_ANSWER || (line->kind == TRACE_ASK && m->asked == 0))
            heard |= 1u << datacenter;
        else if (++listed[datacenter] == ring->local_homes[datacenter])
            silent |= 1u << datacenter;
    }
    return silent & ~heard;
}

const char *client_locality_counted(struct client *c, struct client_request *r,
                                    const struct client_node *coordinator, const struct msg_response *m,
                                    const char *counted)
{
    const struct ring *ring = counted && ring_value_datacenters(&c->ring_value) > 1 ? client_ring(c) : NULL;
    uint32_t own = ring ? ring_datacenter_of(ring, coordinator->member) : DATACENTER_NONE;
    if (own == DATACENTER_NONE)
        return counted;
    const char *own_name = ring_value_datacenter_name(&ring->value, own);
    if (client_wants_local_quorum(r) && ring_serves_locally(ring, own))
        return arena_printf(&r->arena, "in the data centre %s, %s", own_name, counted);
    char names[NAMES_BYTES];
    uint32_t silent = silent_datacenters(ring, m) & ~(1u << own);
    if (!silent)
        return counted;
    const char *advice = client_runs_paxos(r) || (r->flags & KV_STRICT) ? "Conditional " STAY_GLOBAL
                         : ring_serves_locally(ring, own)
                             ? "A local quorum (--local-quorum) does not need the link"
                             : "Local quorums need all local replicas to be filled first";
    /* The names of the data centres replace the list of nodes, which follows the count. */
    return arena_printf(&r->arena, "%.*s, because data centre '%s' cannot reach %s. %s",
                        (int)strcspn(counted, ":;"), counted, own_name,
                        list_names(&ring->value, silent, "'", names), advice);
}
