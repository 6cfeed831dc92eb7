/* Where members live now. The ring says where they lived when they joined; each node knows better, and tells
 * it with its STATUS. That is asked for when a member is lost, and when a node is found while members are
 * missing. */
#include <stdio.h>
#include <string.h>

#include "base/mutant.h"
#include "client/state.h"

/* While a member is away, and ever more rarely the longer that lasts. */
#define OFTEN_US  UINT64_C(100000)
#define RARELY_US UINT64_C(60000000)

static void ask(struct client *c, uint64_t now_us)
{
    struct client_node *p = c->hub && !client_lost_hub(c) ? c->hub : client_any_ready(c);
    if (!p || p->state != NODE_READY || p->ping_out)
        return;
    uint64_t rest_us = (now_us - c->lost_us) / 4;
    rest_us = rest_us < OFTEN_US ? OFTEN_US : rest_us;
    c->seek_us = now_us + (rest_us < RARELY_US ? rest_us : RARELY_US);
    if (client_lost_hub(c)) { /* Only the hub reports the members, but every WELCOME has the hub's address. */
        client_time_greet(c, now_us, p);
        return;
    }
    client_node_ping(c, now_us, p, MSG_STATUS_GET);
}

static bool any_lost(const struct client *c)
{
    for (uint32_t i = 0; i < c->node_count; i++)
        if (c->nodes[i]->in_ring && c->nodes[i]->failures && c->nodes[i]->state != NODE_READY &&
            !client_node_is_excluded(c, c->nodes[i]))
            return true;
    return false;
}

void client_address_look(struct client *c, uint64_t now_us)
{
    if (!c->lost_us || now_us < c->seek_us)
        return;
    if (any_lost(c) || (client_lost_hub(c) && c->hub->failures))
        ask(c, now_us);
    else
        c->lost_us = 0;
}

/* The last connection is gone: another node is called, as long as the others are where they were. */
static void call_another(struct client *c, uint64_t now_us)
{
    struct client_node *remote = NULL;
    for (uint32_t i = 0; i < c->node_count; i++) {
        struct client_node *p = c->nodes[(c->rotor + i) % c->node_count];
        if (p->state != NODE_IDLE || !(p->in_ring || (p->seed && client_lost_hub(c))))
            continue;
        if (!client_node_is_excluded(c, p)) {
            client_node_want(c, now_us, p);
            return;
        }
        remote = p;
    }
    if (remote) /* Only a remote node can report that the handle's data centre has moved or been retired. */
        client_node_want(c, now_us, remote);
}

void client_address_lost(struct client *c, uint64_t now_us, const struct client_node *p)
{
    if (c->closed)
        return;
    if (c->ready_count == 0 && now_us - c->last_submit_us < CLIENT_IDLE_US)
        call_another(c, now_us);
    if (p->failures == 1 || !c->lost_us)
        c->lost_us = c->seek_us = now_us;
    client_address_look(c, now_us);
}

static bool is_dialling(const struct client *c)
{
    for (uint32_t i = 0; i < c->node_count; i++)
        if (c->nodes[i]->state == NODE_DIALLING || c->nodes[i]->state == NODE_GREETED)
            return true;
    return false;
}

/* A node that is really down should fail a request promptly, so the request waits only for one answer and one connection. */
bool client_address_await(struct client *c, uint64_t now_us, struct client_request *r)
{
    struct client_node *p = client_any_ready(c);
    MUTANT(moved_node_not_sought, return false);
    if (!c->ever_ready || r->unanswered ||
        (r->refusal.status != KV_OK && r->refusal.status != KV_E_NOT_COORDINATOR))
        return false;
    struct client_node *moved = r->via_node ? map_get(&c->members, r->via_node->member) : NULL;
    if (moved && moved != r->via_node &&
        moved->member == r->via_node->member) { /* Its new address had a slot already. */
        r->via_node = moved;
        return true;
    }
    if (!p)
        return is_dialling(c);
    uint64_t patience_us = CLIENT_PING_US + 2 * (uint64_t)p->round_trip_us;
    if (!client_lost_hub(c))
        return (c->hub ? c->hub : p)->ping_out && now_us < c->lost_us + patience_us;
    if (p->time.sampled_us + OFTEN_US < r->began_us)
        client_time_greet(c, now_us, p);
    return (p->time.awaited && now_us < p->time.asked_us + patience_us && p->time.sampled_us < r->began_us) ||
           client_route_connecting(c, r);
}

/* A configured host name gets a new slot, because it is the only way back to a cluster whose members have all moved. */
void client_address_move(struct client *c, struct client_node *p, const struct addr *to)
{
    struct addr from = p->addr;
    struct client_node *seed;
    bool is_name = !strchr(from.host, ':') && from.host[strspn(from.host, "0123456789.")];
    p->addr = *to;
    addr_format(&p->addr, p->addr_text);
    if (p->seed && is_name && client_node_add(c, &from, &seed) == KV_OK) {
        p->seed = false;
        seed->seed = true;
    }
}

/* The node that stands for the member is dialled there; unless there is one for that address already, or the
 * member's own has turned out to be another. */
static void take(struct client *c, uint64_t now_us, const struct status_member *s)
{
    struct client_node *p = map_get(&c->members, s->id), *there = client_node_at(c, &s->addr);
    bool known = p && p->member == s->id;
    if (!s->in_ring || !s->addr.port || addr_is_any(&s->addr) ||
        (known && (p->state == NODE_READY || p == there)) || (there && there->state == NODE_READY))
        return;
    if (!there && known) {
        there = p;
        client_address_move(c, p, &s->addr);
        if (p->state == NODE_DIALLING || p->state == NODE_GREETED)
            client_node_redial(c, now_us, p);
    } else if (!there && client_node_add(c, &s->addr, &there) != KV_OK) {
        return;
    }
    if (known && p != there)
        p->in_ring = false;
    there->member = s->id;
    there->in_ring = true;
    (void)snprintf(there->name, sizeof there->name, "%s", s->name);
    if (map_set(&c->members, s->id, there) == KV_OK && there->state == NODE_WAITING)
        client_node_want(c, now_us, there);
}

/* Only the hub reports where lost members are, and no request may have needed it yet. */
void client_address_take_hub(struct client *c, uint64_t now_us, const struct msg_welcome *w)
{
    struct client_node *there = NULL;
    MUTANT(idle_hub_not_dialled, if (client_node_at(c, &w->hub_addr) == c->hub) return);
    if (client_lost_hub(c) && w->hub_addr.port && !addr_is_any(&w->hub_addr) &&
        client_node_add(c, &w->hub_addr, &there) == KV_OK &&
        (there != c->hub || (there->state == NODE_IDLE && any_lost(c))))
        client_node_want(c, now_us, there); /* Its own WELCOME makes it the hub. */
}

void client_address_take(struct client *c, uint64_t now_us, const struct msg_status *m)
{
    for (uint32_t i = 0; i < m->count; i++)
        take(c, now_us, &m->members[i]);
}
