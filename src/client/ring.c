/* The ring, as any node tells it: fetched after the first WELCOME and whenever a header carries a newer
 * epoch. No request waits for it unless it asks about the ring itself; without it any node is asked, which
 * forwards. Placement is computed when the first request after its arrival is routed: a program that asks one
 * thing never pays for it.
 *
 * All clients hear of a newer one at the same moment. So that they do not ask for it, and compute it, all at
 * once, each waits a random part of CLIENT_RING_SPREAD_US; what it has serves until then, since any node
 * takes any request. */
#include <stdio.h>

#include "client/state.h"

struct client_node *client_any_ready(const struct client *c)
{
    struct client_node *silent = NULL, *remote = NULL;
    for (uint32_t i = 0; i < c->node_count; i++) {
        struct client_node *p = c->nodes[(c->rotor + i) % c->node_count];
        if (p->state != NODE_READY)
            continue;
        if (c->locality.confined && client_node_is_remote(c, p))
            remote = p;
        else if (p->silent)
            silent = p;
        else
            return p;
    }
    return silent ? silent : remote;
}

void client_ring_want(struct client *c, uint64_t now_us, struct client_node *p)
{
    c->ring_stale = true;
    if (now_us < c->ring_due_us || (c->ring_asked_us && now_us - c->ring_asked_us < CLIENT_RING_RETRY_US))
        return;
    if (c->hub)
        p = c->hub;                                                  /* no other node sends it */
    if (c->hub && c->hub->state == NODE_IDLE && c->ring_value.epoch) /* Its WELCOME leads here again. */
        client_node_want(c, now_us, c->hub);
    if (!p)
        p = client_any_ready(c);
    if (!p || p->state != NODE_READY || p->ping_out)
        return;
    c->ring_asked_us = now_us;
    client_node_ping(c, now_us, p, MSG_RING_GET);
}

void client_ring_heard(struct client *c, uint64_t now_us, struct client_node *p, uint64_t epoch)
{
    client_lineage_heard(c, now_us, p, epoch);
    if (epoch <= c->ring_value.epoch)
        return;
    if (c->ring_value.epoch && !c->ring_stale)
        c->ring_due_us = now_us + prng_below(&c->prng, CLIENT_RING_SPREAD_US);
    client_ring_want(c, now_us, p);
}

/* The node that has said it is this member, if there is one: its address in the ring may be another's by now, or one that
 * leads to any of them. */
static struct client_node *node_of(const struct client *c, uint32_t member)
{
    struct client_node *p = map_get(&c->members, member);
    for (uint32_t i = 0; i < c->node_count && (!p || p->member != member || p->state != NODE_READY); i++)
        if (c->nodes[i]->state == NODE_READY && c->nodes[i]->member == member)
            p = c->nodes[i];
    return p;
}

/* A member that is given up is not asked; the one that replaces it may have its address. */
void client_ring_map(struct client *c, const struct member *member)
{
    if (member->dead) {
        map_remove(&c->members, member->id);
        return;
    }
    struct client_node *p = node_of(c, member->id);
    if (!p && client_node_add(c, &member->addr, &p) != KV_OK)
        return; /* no memory: this member is reached through the others */
    if (p->state != NODE_READY) {
        if (!addr_eq(&p->addr, &member->addr) && p->state != NODE_DIALLING && p->state != NODE_GREETED)
            client_address_move(c, p, &member->addr);
        p->member = member->id;
        p->lineage.store_id = member->store_id;
        (void)snprintf(p->name, sizeof p->name, "%s", member->name);
    } else if (!ring_value_find(&c->ring_value, p->member) && strcmp(p->name, member->name) == 0 &&
               client_lineage_matches(p, member)) {
        p->member = member->id; /* it was none yet when it said WELCOME */
    }
    if (p->member != member->id)
        return; /* the same */
    p->in_ring = true;
    (void)map_set(&c->members, member->id, p);
}

int client_ring_adopt(struct client *c, const struct blob *blob)
{
    struct ring_value value;
    if (!blob)
        return KV_E_AGAIN;
    int rc = ring_value_decode(blob_bytes(blob), &value);
    if (rc)
        return rc;
    if (value.epoch <= c->ring_value.epoch && !c->lineage.orphaned) {
        c->ring_stale = c->ring_stale && value.epoch < c->ring_value.epoch;
        ring_value_deinit(&value);
        return KV_OK;
    }
    client_lineage_adopt(c, &value);
    client_locality_follow_rename(c, &value);
    ring_value_deinit(&c->ring_value);
    c->ring_value = value;
    c->ring_hash = ring_value_hash(&value);
    c->ring_stale = false;
    for (uint32_t i = 0; i < c->node_count; i++)
        c->nodes[i]->in_ring = false;
    for (uint32_t i = 0; i < value.member_count; i++)
        client_ring_map(c, &value.members[i]);
    client_locality_resolve(c);
    client_follow_look(c);
    return KV_OK;
}

const struct ring *client_ring(struct client *c)
{
    if (c->ring_value.epoch == 0 || (c->ring && c->ring->value.epoch == c->ring_value.epoch))
        return c->ring;
    struct ring *earlier = c->ring;
    (void)ring_create_after(&c->ring_value, earlier, &c->ring); /* no memory: route as if there were none */
    ring_destroy(earlier);
    return c->ring;
}

const char *client_member_name(const struct client *c, uint32_t member, struct arena *arena)
{
    if (member == 0)
        return "";
    const struct member *m = ring_value_find(&c->ring_value, member);
    if (m)
        return (const char *)arena_copy(arena, bytes_of(m->name, strlen(m->name) + 1)).data;
    const struct client_node *p = map_get(&c->members, member);
    return p ? client_node_name(p) : arena_printf(arena, "#%u", member);
}

const struct ring_value *client_ring_value(const struct client *c)
{
    return &c->ring_value;
}
