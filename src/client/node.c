/* One node as the client sees it: an address to dial, a connection, and two queues of tries.
 *
 *     IDLE ---want---> DIALLING --connected--> GREETED --WELCOME--> READY
 *       ^                 |  ^                    |                   |
 *       |              failed | back-off is over  | failed            | lost
 *       +--no requests---- WAITING <--------------+-------------------+
 *
 * A node that failed is dialled again in the background, so that no request waits to find out that it is
 * still away. A node that is connected and silent is avoided until it sends anything at all; one question
 * (RING_GET) is left with it to have something to answer.
 *
 * A node whose messages are delayed by seconds need not be silent, because its answers to earlier requests keep
 * arriving. Such a node is *late*, and is avoided until it answers a ping in time. */
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/backoff.h"
#include "client/state.h"

#define CROWDED_TIMES 4u                /* the quickest answer's time */
#define LATE_US       UINT64_C(1000000) /* for the answer to a ping, besides two round trips */

static void set_state(struct client *c, struct client_node *p, enum node_state state)
{
    if (p->state == NODE_READY)
        c->ready_count--;
    if (state == NODE_READY)
        c->ready_count++;
    p->state = state;
}

/* Room was reserved when the node was added, so this cannot fail. */
static void set_timer(struct client *c, struct client_node *p, uint64_t at_us)
{
    int rc = heap_set(&c->node_timers, &p->timer, at_us);
    KV_ASSERT(rc == KV_OK);
}

const char *client_node_name(const struct client_node *p)
{
    return p->name[0] ? p->name : p->addr_text;
}

struct client_node *client_node_at(const struct client *c, const struct addr *addr)
{
    for (uint32_t i = 0; i < c->node_count; i++)
        if (addr_eq(&c->nodes[i]->addr, addr))
            return c->nodes[i];
    return NULL;
}

struct client_node *client_node_named(const struct client *c, const char *name)
{
    struct client_node *found = NULL;
    for (uint32_t i = 0; i < c->node_count; i++) {
        struct client_node *p = c->nodes[i];
        if (strcmp(p->name, name) == 0 && (!found || p->state == NODE_READY))
            found = p;
    }
    return found;
}

static int reserve(struct client *c)
{
    if (c->node_count < c->node_cap)
        return KV_OK;
    uint32_t cap = c->node_cap ? c->node_cap * 2 : 8;
    struct client_node **nodes = realloc(c->nodes, cap * sizeof(struct client_node *));
    if (!nodes)
        return KV_E_NO_MEMORY;
    c->nodes = nodes;
    int rc = heap_reserve(&c->node_timers, cap);
    if (rc == KV_OK)
        c->node_cap = cap;
    return rc;
}

int client_node_add(struct client *c, const struct addr *addr, struct client_node **out)
{
    *out = client_node_at(c, addr);
    if (*out)
        return KV_OK;
    if (c->node_count >= CLIENT_NODES_MAX)
        return KV_E_OVERLOADED;
    int rc = reserve(c);
    if (rc)
        return rc;
    struct client_node *p = calloc(1, sizeof *p);
    if (!p)
        return KV_E_NO_MEMORY;
    p->slot = c->node_count;
    p->addr = *addr;
    addr_format(addr, p->addr_text);
    list_init(&p->queued);
    list_init(&p->sent);
    c->nodes[c->node_count++] = p;
    *out = p;
    return KV_OK;
}

void client_node_destroy(struct client_node *p)
{
    free(p);
}

/* A node that has not been measured may be as far away as the farthest peer of a connected node. */
static uint32_t guess_round_trip_us(const struct client *c, const struct client_node *p)
{
    if (client_spans_datacenters(c) && !client_node_is_remote(c, p))
        return 0;
    for (uint32_t i = 0; i < c->node_count; i++)
        if (c->nodes[i]->state == NODE_READY)
            return c->nodes[i]->round_trip_us + c->nodes[i]->farthest_us;
    return 0;
}

static void dial(struct client *c, uint64_t now_us, struct client_node *p)
{
    set_state(c, p, NODE_DIALLING);
    p->dialled_us = now_us;
    p->round_trip_us = guess_round_trip_us(c, p);
    set_timer(c, p, now_us + c->connect_us);
    client_effect_add(c, CLIENT_DIAL, p->slot)->addr = p->addr;
}

void client_node_want(struct client *c, uint64_t now_us, struct client_node *p)
{
    if (p->state == NODE_IDLE || p->state == NODE_WAITING)
        dial(c, now_us, p);
}

void client_node_hello(struct client *c, const struct client_node *p, uint64_t id)
{
    struct message *m = client_send(c, p, MSG_HELLO, id);
    m->hello.role = ROLE_CLIENT;
    m->hello.cluster = c->cluster;
    m->hello.name = "";
    m->hello.datacenter = c->locality.confined ? c->locality.name : "";
    m->hello.release = RELEASE_OWN;
    m->hello.reads_datacenters = true;
    m->hello.ordering = SUPPORT_OWN;
    m->hello.large = SUPPORT_OWN;
    m->hello.sealing = SUPPORT_OWN;
    m->hello.fencing = SUPPORT_OWN;
    m->hello.settles = true;
}

void client_connected(struct client *c, uint64_t now_us, uint32_t node)
{
    KV_ASSERT(node < c->node_count);
    struct client_node *p = c->nodes[node];
    if (p->state != NODE_DIALLING)
        return;
    set_state(c, p, NODE_GREETED);
    p->heard_us = now_us;
    /* The TCP handshake took a round trip. TLS and the WELCOME take two more. */
    p->round_trip_us = (uint32_t)min_u64(now_us - p->dialled_us, CLIENT_CONNECT_US);
    set_timer(c, p, p->dialled_us + c->connect_us + 3 * (uint64_t)p->round_trip_us);
    client_time_connected(p, now_us);
    client_node_hello(c, p, 0);
}

/* The tries go elsewhere. They are taken off first: what becomes of them may queue new ones here. */
static void give_back_tries(struct client *c, uint64_t now_us, struct client_node *p)
{
    struct list lost;
    struct list *link;
    list_init(&lost);
    while ((link = list_pop_front(&p->sent)))
        list_push_back(&lost, link);
    while ((link = list_pop_front(&p->queued)))
        list_push_back(&lost, link);
    while ((link = list_pop_front(&lost)))
        client_try_lost(c, now_us, container_of(link, struct try, link));
}

static void give_back_work(struct client *c, uint64_t now_us, struct client_node *p)
{
    give_back_tries(c, now_us, p);
    client_homes_lost(c, now_us, p);
    client_follow_lost(c, p);
}

static void forget_connection(struct client_node *p)
{
    p->silent = false;
    p->ping_out = p->late = false;
    p->in_flight = 0;
    p->quickest_us = 0;
    p->progress = (struct transfer_signs){0};
}

static void fail(struct client *c, uint64_t now_us, struct client_node *p, const char *reason,
                 enum tls_failure tls)
{
    if (!c->closed && (p->state == NODE_READY || p->failures == 0))
        client_log(c, "node=%s event=lost reason=\"%s\"", client_node_name(p), reason ? reason : "");
    set_state(c, p, NODE_WAITING);
    p->failures++;
    p->tls = tls;
    forget_connection(p);
    (void)snprintf(p->reason, sizeof p->reason, "%s", reason ? reason : "connection lost");
    uint64_t pause_us = backoff_delay(CLIENT_REDIAL_MIN_US, p->failures - 1, CLIENT_REDIAL_MAX_US);
    set_timer(c, p, now_us + backoff_jitter(&c->prng, pause_us));
    client_lineage_review(c, now_us);
    client_address_lost(c, now_us, p);
    give_back_work(c, now_us, p);
}

void client_node_drop(struct client *c, uint64_t now_us, struct client_node *p, const char *reason)
{
    client_effect_add(c, CLIENT_CLOSE, p->slot);
    fail(c, now_us, p, reason, TLS_FAILURE_NONE);
}

void client_lost_tls(struct client *c, uint64_t now_us, uint32_t node, const char *reason,
                     enum tls_failure failure)
{
    KV_ASSERT(node < c->node_count);
    struct client_node *p = c->nodes[node];
    if (p->state != NODE_IDLE && p->state != NODE_WAITING)
        fail(c, now_us, p, reason, failure);
}

void client_lost(struct client *c, uint64_t now_us, uint32_t node, const char *reason)
{
    client_lost_tls(c, now_us, node, reason, TLS_FAILURE_NONE);
}

void client_node_renew(struct client *c, uint64_t now_us, struct client_node *p)
{
    if (p->state != NODE_READY || (p->renewed_us && now_us - p->renewed_us < CLIENT_REDIAL_MAX_US))
        return;
    p->renewed_us = now_us;
    client_node_drop(c, now_us, p, "it refused a timestamp; its clock may have changed");
    dial(c, now_us, p);
}

void client_node_redial(struct client *c, uint64_t now_us, struct client_node *p)
{
    client_effect_add(c, CLIENT_CLOSE, p->slot);
    forget_connection(p);
    dial(c, now_us, p);
}

/* All connections close before any request moves, or the request would leave on another old connection. */
void client_nodes_reconnect(struct client *c, uint64_t now_us)
{
    bool was_ready[CLIENT_NODES_MAX] = {false};
    for (uint32_t i = 0; i < c->node_count; i++) {
        struct client_node *p = c->nodes[i];
        was_ready[i] = p->state == NODE_READY;
        if (p->state == NODE_GREETED || p->state == NODE_READY)
            client_node_redial(c, now_us, p);
    }
    for (uint32_t i = 0; i < c->node_count; i++)
        if (was_ready[i])
            give_back_work(c, now_us, c->nodes[i]);
}

void client_node_silent(struct client *c, uint64_t now_us, struct client_node *p)
{
    if (p->state != NODE_READY || p->silent)
        return;
    p->silent = true;
    p->silence_said = false;
    p->silent_since_us = now_us;
    set_timer(c, p, now_us + CLIENT_SILENT_SAY_US);
    client_node_ping(c, now_us, p, MSG_RING_GET);
}

void client_node_ping(struct client *c, uint64_t now_us, struct client_node *p, enum message_type type)
{
    if (p->ping_out)
        return;
    p->ping_out = true;
    p->pinged_us = now_us;
    client_send(c, p, type, CLIENT_PING_ID);
}

/* A ping waits behind the large values on its connection, so their progress excuses it. */
static bool is_ping_overdue(const struct client_node *p, uint64_t now_us)
{
    MUTANT(late_proposer_kept, return false);
    return p->ping_out &&
           now_us >= max_u64(p->pinged_us, p->progress.any_us) + LATE_US + 2 * (uint64_t)p->round_trip_us;
}

void client_node_ping_answered(struct client *c, uint64_t now_us, struct client_node *p)
{
    p->late = is_ping_overdue(p, now_us);
    p->ping_out = false;
    if (p->late)
        client_node_ping(c, now_us, p, MSG_RING_GET);
}

bool client_node_is_late(const struct client_node *p, uint64_t now_us)
{
    return p->late || is_ping_overdue(p, now_us);
}

uint64_t client_node_down_us(const struct client_node *p)
{
    if (p->state == NODE_READY)
        return p->silent_since_us + CLIENT_PING_US + 2 * (uint64_t)p->round_trip_us;
    if (p->failures > 0)
        return 0;
    /* TCP, TLS and the WELCOME take a round trip each. */
    return p->dialled_us + 2 * CLIENT_PING_US + 3 * (uint64_t)p->round_trip_us;
}

void client_node_heard(struct client *c, uint64_t now_us, struct client_node *p)
{
    p->heard_us = now_us;
    if (!p->silent)
        return;
    p->silent = false;
    heap_remove(&c->node_timers, &p->timer);
    if (p->silence_said)
        client_log(c, "node=%s event=heard_again after_us=%llu", client_node_name(p),
                   (unsigned long long)(now_us - p->silent_since_us));
}

/* RFC 6298, section 2: alpha 1/8, beta 1/4. */
void client_node_measure(struct client_node *p, uint64_t took_us)
{
    int64_t took = (int64_t)(took_us < CLIENT_SILENT_MAX_US ? took_us : CLIENT_SILENT_MAX_US);
    if (p->quickest_us == 0 || took < p->quickest_us)
        p->quickest_us = (uint32_t)(took ? took : 1);
    if (p->mean_us == 0) {
        p->mean_us = (uint32_t)(took ? took : 1);
        p->deviation_us = p->mean_us / 2;
        return;
    }
    int64_t error = took - (int64_t)p->mean_us;
    int64_t distance = error < 0 ? -error : error;
    p->deviation_us = (uint32_t)((int64_t)p->deviation_us + (distance - (int64_t)p->deviation_us) / 4);
    int64_t mean = (int64_t)p->mean_us + error / 8;
    p->mean_us = (uint32_t)(mean > 0 ? mean : 1);
}

void client_node_answered(struct client_node *p, uint64_t took_us)
{
    p->round_trip_us = (uint32_t)min_u64(p->round_trip_us, took_us);
    client_node_measure(p, took_us);
}

/* What is far answers late each time; what has much to do, only now. */
bool client_node_crowded(const struct client_node *p)
{
    return p->mean_us / CROWDED_TIMES > p->quickest_us;
}

uint64_t client_node_hedge_us(const struct client_node *p, size_t bytes)
{
    uint64_t us = p->mean_us ? p->mean_us + 4 * (uint64_t)p->deviation_us : CLIENT_HEDGE_FIRST_US;
    if (us < CLIENT_HEDGE_MIN_US)
        us = CLIENT_HEDGE_MIN_US;
    if (us > CLIENT_HEDGE_MAX_US)
        us = CLIENT_HEDGE_MAX_US;
    uint64_t least_us = p->round_trip_us + p->round_trip_us / 2;
    return (us > least_us ? us : least_us) + (bytes * CLIENT_HEDGE_PER_MIB_US >> 20);
}

uint64_t client_node_load(const struct client_node *p)
{
    return ((uint64_t)p->mean_us + 1) * ((uint64_t)p->in_flight + 1);
}

/* A few places are left for RING_GETs, which the node counts too. */
bool client_node_room(const struct client_node *p)
{
    return p->in_flight < CONN_REQUESTS_MAX - 16;
}

void client_node_asked(struct client_node *p, uint64_t now_us)
{
    if (p->in_flight++ == 0)
        p->asked_us = now_us;
}

/* Requests that wait for a lock may fill the connection, so a few places are reserved for the lock's holder. */
static bool has_room_for_next(const struct client_node *p)
{
    const struct try *next = container_of(p->queued.next, struct try, link);
    return client_node_room(p) ||
           (next->request->rules.lane == LANE_URGENT && p->in_flight < CONN_REQUESTS_MAX - 8);
}

void client_node_flush(struct client *c, uint64_t now_us, struct client_node *p)
{
    while (p->state == NODE_READY && !list_empty(&p->queued) && has_room_for_next(p))
        client_try_send(c, now_us, container_of(p->queued.next, struct try, link));
}

/* A node that failed is dialled again while requests come that may need it. */
static bool worth_dialling(const struct client *c, uint64_t now_us, const struct client_node *p)
{
    bool busy = c->pending > 0 || client_follows(c) || now_us - c->last_submit_us < CLIENT_IDLE_US;
    bool wanted = !client_node_is_excluded(c, p) || !list_empty(&c->stranded);
    return busy && wanted && (p->in_ring || p->seed);
}

static void still_silent(struct client *c, uint64_t now_us, struct client_node *p)
{
    if (p->silence_said) {
        client_node_drop(c, now_us, p, "it has not answered for 5 s");
        return;
    }
    p->silence_said = true;
    set_timer(c, p, now_us + CLIENT_SILENT_MAX_US - CLIENT_SILENT_SAY_US);
    client_log(c, "node=%s event=silent", client_node_name(p));
}

void client_node_tick(struct client *c, uint64_t now_us, struct client_node *p)
{
    heap_remove(&c->node_timers, &p->timer);
    switch (p->state) {
    case NODE_IDLE: break;
    case NODE_DIALLING: client_node_drop(c, now_us, p, "the connection timed out"); break;
    case NODE_GREETED:
        client_node_drop(c, now_us, p, "it accepted the connection but sent no handshake");
        break;
    case NODE_READY: still_silent(c, now_us, p); break;
    case NODE_WAITING:
        if (worth_dialling(c, now_us, p))
            dial(c, now_us, p);
        else
            set_state(c, p, NODE_IDLE);
        break;
    }
}

/* What it owes may be there already, unread. */
void client_node_stood_still(struct client *c, uint64_t now_us, struct client_node *p)
{
    if (p->ping_out)
        p->pinged_us = now_us;
    if (p->state == NODE_DIALLING || p->state == NODE_GREETED) {
        p->dialled_us = now_us;
        set_timer(c, p, now_us + c->connect_us);
    } else if (p->state == NODE_READY && p->silent) {
        p->silence_said = false;
        set_timer(c, p, now_us + CLIENT_SILENT_SAY_US);
    }
}

/* KV_OK, or why this is not the cluster we want; without options the first node's cluster counts. */
static int check_cluster(struct client *c, const struct message *m)
{
    const char *name = m->welcome.cluster;
    if (!name_ok(name))
        return KV_E_MALFORMED;
    if (c->cluster[0] && strcmp(c->cluster, name) != 0)
        return KV_E_WRONG_CLUSTER;
    if (c->cluster_known && c->cluster_hash != m->cluster)
        return KV_E_WRONG_CLUSTER;
    (void)snprintf(c->cluster, sizeof c->cluster, "%s", name);
    c->cluster_hash = m->cluster;
    c->cluster_known = true;
    return KV_OK;
}

/* Behind a name that stands for many nodes another one has answered this time: the one before is where the ring has it. */
static void give_back(struct client *c, const struct client_node *p, uint32_t member)
{
    const struct member *m = ring_value_find(&c->ring_value, member);
    if (!m || p->member == member || map_get(&c->members, member) != p)
        return;
    map_remove(&c->members, member);
    client_ring_map(c, m);
}

/* Another slot may stand for the same member (a seed under another spelling): the connected one counts. */
static void identify(struct client *c, struct client_node *p, const struct msg_welcome *w)
{
    uint32_t before = p->member;
    (void)snprintf(p->name, sizeof p->name, "%s", w->name);
    (void)snprintf(p->datacenter, sizeof p->datacenter, "%s", w->datacenter ? w->datacenter : "");
    const struct member *m = w->member_id ? ring_value_find(&c->ring_value, w->member_id)
                                          : ring_value_find_name(&c->ring_value, w->name);
    /* One that has just joined may not know yet that it is a member, though the ring says so. */
    p->member = w->member_id || !m || m->dead ? w->member_id : m->id;
    p->lineage.store_id = w->store_id;
    if (m && !client_lineage_matches(p, m))
        p->member = 0;
    give_back(c, p, before);
    if (p->member == 0)
        return;
    p->in_ring = m && !m->dead;
    if (!m || !m->dead)
        (void)map_set(&c->members, p->member,
                      p); /* without it, it is asked as a stranger: slower, not wrong */
}

/* Any node tells which one is the hub, and where. Without memory it is told again. */
static void learn_hub(struct client *c, const struct msg_welcome *w)
{
    struct client_node *hub = NULL;
    if (!w->hub && !w->member_id)
        return; /* A node that is still joining does not know the hub. */
    struct client_node *connected = w->hub ? map_get(&c->members, w->hub) : NULL;
    if (connected && connected->state == NODE_READY && connected->member == w->hub)
        hub = connected; /* This node may know only the address from which the hub has moved. */
    else if (w->hub && w->hub == w->member_id)
        hub = client_node_named(c, w->name);
    else if (w->hub && w->hub_addr.port && client_node_add(c, &w->hub_addr, &hub) != KV_OK)
        return;
    c->topology = (enum topology)w->topology;
    c->hub = hub;
    if (hub && !hub->name[0] && w->hub_name)
        (void)snprintf(hub->name, sizeof hub->name, "%s", w->hub_name);
}

void client_node_welcome(struct client *c, uint64_t now_us, struct client_node *p, const struct message *m)
{
    const struct msg_welcome *w = &m->welcome;
    if (p->state == NODE_READY && m->cluster == c->cluster_hash) {
        client_time_stepped(c, now_us, p, m);
        return;
    }
    if (p->state != NODE_GREETED) {
        client_node_drop(c, now_us, p, "it repeated its handshake");
        return;
    }
    if (welcome_is_too_old(w)) {
        p->refusal = KV_E_VERSION;
        client_node_drop(c, now_us, p,
                         "this program needs nodes of Gureum " RELEASE_OLDEST_TEXT
                         " or later; upgrade the cluster");
        return;
    }
    int rc = check_cluster(c, m);
    if (rc) {
        p->refusal = rc;
        client_node_drop(c, now_us, p,
                         rc == KV_E_WRONG_CLUSTER ? "belongs to another cluster" : "no valid WELCOME");
        return;
    }
    set_state(c, p, NODE_READY); /* First, so that the ring does not overwrite who the node says it is. */
    identify(c, p, w);
    learn_hub(c, w);
    p->release = release_of(w->release, w->fencing);
    p->value_max_bytes =
        w->value_max_bytes < VALUE_MAX_CEILING_BYTES ? w->value_max_bytes : VALUE_MAX_CEILING_BYTES;
    /* Measured again, since the TCP handshake may have ended at a proxy nearby. */
    p->round_trip_us =
        (uint32_t)min_u64(now_us - min_u64(p->dialled_us + p->round_trip_us, now_us), CLIENT_CONNECT_US);
    p->takes_rows = w->takes_rows;
    p->process = w->process;
    p->follows = w->follows;
    client_settle_welcome(p);
    p->failures = 0;
    p->refusal = KV_OK;
    p->ever_ready = c->ever_ready = true;
    heap_remove(&c->node_timers, &p->timer);
    client_time_welcome(c, now_us, p, m);
    for (uint32_t i = 0; i < c->node_count; i++)
        if (c->nodes[i]->state == NODE_DIALLING && !c->nodes[i]->round_trip_us)
            c->nodes[i]->round_trip_us = guess_round_trip_us(c, c->nodes[i]);
    client_lineage_welcome(c, now_us, p, m);
    /* Before any request: then an answer that names members finds their names here. */
    client_ring_heard(c, now_us, p, m->ring_epoch);
    client_node_flush(c, now_us, p);
    client_requests_wake(c, now_us);
    client_follow_look(c);
}

void client_node_refused(struct client *c, uint64_t now_us, struct client_node *p,
                         const struct msg_refused *m)
{
    char reason[sizeof p->reason];
    if (m->unread_hlc) {
        client_tries_take_back(p, m->unread_hlc);
        client_node_drop(c, now_us, p, "it has stopped");
        return;
    }
    p->refusal = m->status < 0 ? m->status : KV_E_UNAVAILABLE;
    (void)snprintf(reason, sizeof reason, "%s: %s", kv_error_word(p->refusal), m->text ? m->text : "");
    client_node_drop(c, now_us, p, reason);
}

uint32_t client_value_limit(const struct client *c)
{
    uint32_t connected = 0, lost = 0;
    for (uint32_t i = 0; i < c->node_count; i++) {
        const struct client_node *node = c->nodes[i];
        if (!node || node->value_max_bytes == 0)
            continue;
        uint32_t *smallest = node->state == NODE_READY ? &connected : &lost;
        if (*smallest == 0 || node->value_max_bytes < *smallest)
            *smallest = node->value_max_bytes;
    }
    return connected ? connected : lost;
}
