/* Changes of the ring that an operator, or a node that wants to join, asks for: checked and refused at once,
 * or put into the ring's queue by a new epoch, and answered when that is decided. The change itself is made
 * by the node that drives the ring (change.c): from then on it depends neither on this node nor on the client
 * that asked. */
#include "server/node/internal.h"
#include "ring/voters.h"

#include <stdio.h>

#define TEXT_MAX 128

/* ---- answers */

static struct msg_change_reply *reply(struct node *n, struct endpoint to, uint64_t id, int status,
                                      const char *text)
{
    struct message *m = outbox_send(n->out, to, MSG_CHANGE_REPLY, id);
    m->change_reply.status = status;
    m->change_reply.text = arena_printf(&n->out->arena, "%s", text);
    m->change_reply.epoch = adopt_epoch(n);
    return &m->change_reply;
}

/* A join can queue a levelling pass, which would otherwise look like a change that nobody has asked for. */
static const char *factor_text(struct node *n, uint32_t target)
{
    bool is_reached = target == ring_value_factor(&n->ring->value, 0, true);
    return arena_printf(&n->out->arena, "replication %u%s", target,
                        is_reached ? " (comparing the replicas)" : "");
}

const char *ask_text(struct node *n, const struct ring_change *c)
{
    struct arena *arena = &n->out->arena;
    const struct member *m = ring_value_find(&n->ring->value, c->member);
    const char *name = c->name[0] ? c->name : m ? m->name : "?";
    char addr[ADDR_TEXT_MAX], factors[REPLICATION_TEXT_BYTES];
    switch (c->kind) {
    case RING_JOIN:
        return arena_printf(arena, "join %s %s weight %u%s%s", name, addr_format(&c->addr, addr), c->weight,
                            c->datacenter[0] ? " datacenter " : "", c->datacenter);
    case RING_REPLICATION:
        if (c->replication.count == 1 && ring_value_datacenters(&n->ring->value) == 1)
            return factor_text(n, c->replication.factors[0].replicas);
        return arena_printf(arena, "replication %s", replication_format(&c->replication, factors));
    case RING_RECOVER: return "recover";
    case RING_RETIRE: return arena_printf(arena, "retire %s", c->datacenter);
    case RING_RENAME: return arena_printf(arena, "rename %s %s", c->datacenter, c->name);
    case RING_WEIGHT: return arena_printf(arena, "weight %s %u", name, c->weight);
    case RING_ZONE: return arena_printf(arena, "zone %s %s", name, c->zone);
    default: return arena_printf(arena, "%s %s", ring_change_kind_name(c->kind), name);
    }
}

/* ---- what is refused at once */

/* As it will be in the queue: by id, and with nothing that the kind of change does not need. */
static int resolve(const struct node *n, const struct ring_change *asked, struct ring_change *c,
                   char error[TEXT_MAX])
{
    *c = *asked;
    if (c->kind == RING_JOIN || ring_change_is_of_datacenter(c))
        return KV_OK;
    const struct member *m = ring_value_find_name(&n->ring->value, asked->name);
    if (asked->name[0] && !m) {
        snprintf(error, TEXT_MAX, "no member is named '%s'", asked->name);
        return KV_E_INVALID;
    }
    *c = (struct ring_change){.kind = asked->kind, .member = m ? m->id : asked->member};
    if (c->kind == RING_WEIGHT)
        c->weight = asked->weight;
    if (c->kind == RING_ZONE)
        memcpy(c->zone, asked->zone, sizeof c->zone);
    return KV_OK;
}

/* A request that is repeated may find its renaming done, so that the old name no longer exists. */
static bool is_renamed(const struct ring_value *v, const struct ring_change *c)
{
    uint32_t datacenter = ring_value_find_datacenter(v, c->name);
    return c->kind == RING_RENAME && datacenter != DATACENTER_NONE &&
           ring_value_find_datacenter_alias(v, c->datacenter) == datacenter;
}

static bool is_alive(const struct node *n, const struct member *m)
{
    return !m->dead && membership_alive(n, m->id);
}

/* A member that is alive must leave, a dead one must be removed: the other way round a change would never
 * end, or lose rows. */
static int check_life(const struct node *n, const struct ring_change *c, char error[TEXT_MAX])
{
    const struct ring_value *v = &n->ring->value;
    const struct member *m =
        c->kind == RING_JOIN ? ring_value_find_name(v, c->name) : ring_value_find(v, c->member);
    if (!m)
        return KV_OK;
    bool goes = c->kind == RING_LEAVE || c->kind == RING_REMOVE;
    if (goes && m->id == v->hub) {
        snprintf(error, TEXT_MAX, "%s is the hub: no other node can take its place", m->name);
        return KV_E_NOT_PERMITTED;
    }
    bool alive = is_alive(n, m);
    if (c->kind == RING_JOIN && alive && m->store_id != c->store_id) {
        snprintf(error, TEXT_MAX, "%s is already a live member, with a different data directory", m->name);
        return KV_E_DUPLICATE_ID;
    }
    if (c->kind == RING_REMOVE && alive && node_serving(n) &&
        (health_problems(n, m->id) & (PROBLEM_SUSPECTED | PROBLEM_UNREACHABLE))) {
        snprintf(
            error, TEXT_MAX,
            "%s is not responding, but still counts as alive: repeat the command once it is reported dead",
            m->name);
        return KV_E_INVALID;
    }
    if (c->kind == RING_REMOVE && alive) {
        snprintf(error, TEXT_MAX, "%s is alive: use 'kvcli node leave', or wait until it is reported dead",
                 m->name);
        return KV_E_INVALID;
    }
    if (c->kind == RING_LEAVE && !alive) {
        snprintf(error, TEXT_MAX,
                 "%s is down and cannot hand over its data: start or resume it, or use 'kvcli node remove'",
                 m->name);
        return KV_E_INVALID;
    }
    return KV_OK;
}

static bool is_reached(const struct member *m, const void *node)
{
    const struct node *n = node;
    const struct peer *p = peers_find(n, m->id);
    return m->id == n->self || (p && p->reachable);
}

/* No decision without a majority of the voters. */
static int check_voters(const struct node *n, char error[TEXT_MAX])
{
    const struct ring_value *v = &n->ring->value;
    const struct member *self = ring_value_find(v, n->self);
    struct ring_voters voters = ring_count_voters(v, is_reached, n);
    bool votes = self && ring_value_votes(v, self);
    if (votes && ring_voters_suffice(voters))
        return KV_OK;
    /* A client gives up after a few KV_E_UNAVAILABLE, and a whole data centre may be without a vote. */
    if (!votes && ring_value_factor(v, ring_datacenter_of(n->ring, n->self), true) == 0) {
        snprintf(error, TEXT_MAX, "%s has no vote while its data centre holds no replicas: ask another node",
                 n->name);
        return KV_E_NOT_COORDINATOR;
    }
    if (!votes)
        snprintf(error, TEXT_MAX, "this node is still joining and has no vote: ask another node");
    else
        snprintf(error, TEXT_MAX,
                 "%u of %u members can be reached, but a ring change needs a majority; see 'kvcli health'",
                 voters.up, voters.all);
    return KV_E_UNAVAILABLE;
}

static int check_snapshots(const struct node *n, const struct ring_change *c, char error[TEXT_MAX])
{
    if (snapshot_allows(n, c))
        return KV_OK;
    snprintf(error, TEXT_MAX,
             "the cluster is starting from snapshots: start or remove the missing members first");
    return KV_E_UNAVAILABLE;
}

/* Only a node itself may ask for its place; an operator may ask what it would cost. */
static int check_asker(const struct inbound *c, const struct msg_change *q, char error[TEXT_MAX])
{
    const struct ring_change *change = &q->change;
    bool own = c->guest && change->store_id == c->store_id && change->store_id &&
               strcmp(change->name, c->name) == 0 && change->addr.port;
    if (change->kind == RING_JOIN ? own || (q->plan && !c->guest) : !c->guest)
        return KV_OK;
    snprintf(error, TEXT_MAX, "a join must be requested by the joining node, which may request nothing else");
    return KV_E_NOT_PERMITTED;
}

static void plan(struct node *n, const struct inbound *c, const struct message *m,
                 const struct ring_change *change)
{
    char error[TEXT_MAX] = "";
    struct ring_plan found;
    int rc = ring_change_plan(&n->ring->value, change, &found, error);
    struct msg_change_reply *r = reply(n, to_conn(c->id), m->id, rc, rc == KV_OK ? "" : error);
    if (rc != KV_OK)
        return;
    r->moved = found.moved;
    r->least = found.least;
    r->total = found.total;
    r->max_over_mean_milli = (uint32_t)(found.max_over_mean * 1000 + 0.5);
}

/* ---- asking */

/* A guest asks again and again: its last question is the one to be answered. */
static struct ask *find_guest(struct node *n, uint64_t conn)
{
    for (uint32_t i = 0; i < n->asks.count; i++)
        if (n->asks.items[i].from.conn == conn)
            return &n->asks.items[i];
    return NULL;
}

static int keep(struct node *n, const struct inbound *c, const struct message *m,
                const struct ring_change *change)
{
    struct ask *again = c->guest ? find_guest(n, c->id) : NULL;
    if (again) {
        again->id = m->id;
        return KV_OK;
    }
    uint32_t timeout_us = m->change.timeout_us;
    if (n->asks.count == ASKS_MAX)
        return KV_E_OVERLOADED;
    if (timeout_us == 0)
        timeout_us = (uint32_t)TIMEOUT_DEFAULT_US;
    if (timeout_us > TIMEOUT_MAX_US)
        timeout_us = (uint32_t)TIMEOUT_MAX_US;
    n->asks.items[n->asks.count++] = (struct ask){.from = to_conn(c->id),
                                                  .id = m->id,
                                                  .change = *change,
                                                  .ring_epoch = m->ring_epoch,
                                                  .deadline_us = n->now.mono_us + timeout_us};
    return KV_OK;
}

/* Only the joining node knows whether it may replace a member of its name, and it decides by its own ring. Under an older ring
 * it may not have seen that member, as when two nodes of one name join together. */
static bool replaces_unseen(const struct node *n, const struct ring_change *c, uint64_t asked_epoch)
{
    const struct member *m = c->kind == RING_JOIN ? ring_value_find_name(&n->ring->value, c->name) : NULL;
    return m && m->store_id != c->store_id && asked_epoch != 0 && asked_epoch < adopt_epoch(n);
}

/* A request to join can be delayed until its sender has joined through another member and left again. Those two changes take
 * at least six epochs. A node that still wants to join asks again, under the ring that it has learned by then. */
static int check_age(const struct node *n, const struct inbound *c, const struct message *m,
                     char error[TEXT_MAX])
{
    bool is_recent = m->ring_epoch == 0 || m->ring_epoch + 6 > adopt_epoch(n);
    if (!c->guest || (is_recent && !replaces_unseen(n, &m->change.change, m->ring_epoch)))
        return KV_OK;
    (void)snprintf(error, TEXT_MAX, "the request was made under the outdated ring of epoch %llu",
                   (unsigned long long)m->ring_epoch);
    return KV_E_WRONG_RING;
}

void ask_message(struct node *n, const struct inbound *c, const struct message *m)
{
    struct ring_change change = {0};
    char error[TEXT_MAX] = "";
    bool known = false;
    if (centre_is_elsewhere(n)) {
        reply(n, to_conn(c->id), m->id, KV_E_NOT_COORDINATOR, centre_text(n))->hub_addr = centre_addr(n);
        return;
    }
    int rc = n->self && !n->stopping ? check_asker(c, &m->change, error) : KV_E_UNAVAILABLE;
    if (rc == KV_OK)
        rc = resolve(n, &m->change.change, &change, error);
    if (rc == KV_OK && m->change.plan) {
        plan(n, c, m, &change);
        return;
    }
    if (rc == KV_OK)
        known = is_renamed(&n->ring->value, &change);
    if (rc == KV_OK && !known)
        rc = ring_change_check(&n->ring->value, &change, &known, error);
    if (rc == KV_OK && !known)
        rc = check_age(n, c, m, error);
    if (rc == KV_OK && !known)
        rc = check_life(n, &change, error);
    if (rc == KV_OK && !known)
        rc = check_snapshots(n, &change, error);
    if (rc == KV_OK && !known)
        rc = check_voters(n, error);
    if (rc == KV_OK && !known)
        rc = keep(n, c, m, &change);
    if (rc != KV_OK || known) {
        reply(n, to_conn(c->id), m->id, rc, error[0] || rc == KV_OK ? error : kv_error_text(rc));
        return;
    }
    outbox_log(n->out, LOG_INFO, "event=change_asked epoch=%llu change=\"%s\"",
               (unsigned long long)adopt_epoch(n), ask_text(n, &change));
    change_look(n);
}

/* ---- waiting */

static void drop(struct node *n, uint32_t index)
{
    struct asks *a = &n->asks;
    memmove(&a->items[index], &a->items[index + 1], (a->count - index - 1) * sizeof a->items[0]);
    a->count--;
}

/* Whether it can be answered by the ring in force. */
static bool settled(const struct node *n, const struct ask *it, int *status, char error[TEXT_MAX])
{
    bool known;
    const struct ring_value *v = &n->ring->value;
    *status = ring_change_check(v, &it->change, &known, error);
    if (*status == KV_OK && !known && replaces_unseen(n, &it->change, it->ring_epoch))
        *status = KV_E_WRONG_RING;
    bool goes = it->change.kind == RING_LEAVE || it->change.kind == RING_REMOVE;
    bool retired = it->change.kind == RING_RETIRE &&
                   ring_value_find_datacenter(v, it->change.datacenter) == DATACENTER_NONE;
    if (retired || is_renamed(v, &it->change) || (goes && !ring_value_find(v, it->change.member))) {
        *status = KV_OK; /* it went while we waited */
        error[0] = '\0';
        return true;
    }
    return *status != KV_OK || known;
}

/* Nobody waits for it any longer. Whether the change may be made all the same. */
static bool give_up(struct node *n, uint32_t index)
{
    if (index > 0 || !n->asks.proposed)
        return false;
    n->asks.proposed = false;
    return paxos_withdraw(n->paxos);
}

void ask_look(struct node *n)
{
    for (uint32_t i = 0; i < n->asks.count;) {
        struct ask it = n->asks.items[i];
        char error[TEXT_MAX] = "";
        int status;
        if (settled(n, &it, &status, error)) {
            reply(n, it.from, it.id, status, error);
        } else if (it.deadline_us <= n->now.mono_us) {
            status = give_up(n, i) ? KV_E_TIMEOUT : KV_E_UNAVAILABLE;
            reply(n, it.from, it.id, status, kv_error_text(status));
        } else {
            i++;
            continue;
        }
        drop(n, i);
    }
}

bool ask_propose(struct node *n)
{
    const struct ring_change *change = &n->asks.items[0].change;
    struct ring_value next;
    n->asks.proposed = false;
    if (n->asks.count == 0 || ring_change_ask(&n->ring->value, change, &next) != KV_OK)
        return false; /* without memory it is tried again */
    n->asks.proposed = change_propose(n, &next, ask_text(n, change)) == KV_OK;
    ring_value_deinit(&next);
    return n->asks.proposed;
}

uint64_t ask_deadline_us(const struct node *n)
{
    uint64_t at = UINT64_MAX;
    for (uint32_t i = 0; i < n->asks.count; i++)
        at = n->asks.items[i].deadline_us < at ? n->asks.items[i].deadline_us : at;
    return at;
}
