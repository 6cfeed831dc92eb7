/* Connections that others made to us. Nothing is heard before a HELLO, and a HELLO is refused, with one clear
 * line on both sides, when it is of another cluster, of no member, or of a second process with a member's id.
 *
 * A member's HELLO is first-hand proof that this generation of it is alive. A newcomer (our cluster's name,
 * but no member: a wiped founder, a node that would like to join) is given the ring before it is refused, so
 * that it knows where it stands, and may stay as a guest: to ask for a place in the ring, and to say HELLO
 * again. */
#include "base/mutant.h"
#include "server/node/internal.h"

#include <stdio.h>
#include <stdlib.h>

struct inbound *conns_find(const struct node *n, uint64_t id)
{
    return map_get(&n->conns.map, id);
}

static void say_refused(struct node *n, struct endpoint at, int status, const char *text)
{
    struct message *m = outbox_send(n->out, at, MSG_REFUSED, 0);
    m->refused.status = status;
    m->refused.text = text;
    m->refused.knows_datacenters = true;
}

void conns_refuse(struct node *n, struct endpoint at, int status, const char *text)
{
    say_refused(n, at, status, text);
    outbox_add(n->out, EF_CLOSE)->conn.at = at;
}

/* ---- newcomers, for `status` ---- */

static struct newcomer *newcomer_place(struct conns *c, uint64_t store_id)
{
    struct newcomer *oldest = &c->newcomers[0];
    for (uint32_t i = 0; i < c->newcomer_count; i++) {
        struct newcomer *it = &c->newcomers[i];
        if (it->store_id == store_id)
            return it;
        if (it->seen_us < oldest->seen_us)
            oldest = it;
    }
    return c->newcomer_count < NEWCOMERS_MAX ? &c->newcomers[c->newcomer_count++] : oldest;
}

static void remember_newcomer(struct node *n, const struct msg_hello *h)
{
    struct newcomer *it = newcomer_place(&n->conns, h->store_id);
    *it = (struct newcomer){
        .addr = h->addr, .store_id = h->store_id, .generation = h->generation, .seen_us = n->now.mono_us};
    memcpy(it->name, h->name, strlen(h->name));
}

/* ---- a member's HELLO ---- */

/* What a HELLO is answered with, if not WELCOME. */
struct verdict {
    int status;
    const char *text;
};

/* Whether the member that this HELLO names runs already, as another process. What was heard from that process
 * itself is compared first: the address by which we dialled it may be another name for the same place. */
static bool looks_like_a_twin(const struct node *n, const struct peer *p, const struct msg_hello *h)
{
    struct member_view view;
    if (!p->up)
        return false;
    if (roster_runs(&n->members) &&
        (roster_lookup(&n->members, p->id, &view) != KV_OK || view.state != MEMBER_ALIVE))
        return false;
    if (p->advertised.port && p->advertised_generation == p->generation)
        return !addr_eq(&p->advertised, &h->addr);
    return h->generation != p->generation && !addr_eq(&p->addr, &h->addr);
}

/* A member that was restarted at another address may say HELLO before the end of its old process has been
 * noticed. So a second process of a member is first told to try again, and refused as a duplicate when the
 * other one is still there after a while. */
static struct verdict judge_twin(struct node *n, struct peer *p, const struct msg_hello *h)
{
    uint64_t now_us = n->now.mono_us;
    bool seen = p->twin_generation == h->generation && now_us - p->twin_since_us < 10 * TWIN_WATCH_US;
    if (!seen) {
        p->twin_generation = h->generation;
        p->twin_since_us = now_us;
    }
    membership_lost(n, p->id); /* whether it is alive is checked now */
    if (now_us - p->twin_since_us < TWIN_WATCH_US)
        return (struct verdict){KV_E_AGAIN, "another process is connected as this member; try again"};
    char text[ADDR_TEXT_MAX];
    return (struct verdict){KV_E_DUPLICATE_ID,
                            arena_printf(&n->out->arena, "%s is already running at %s, in generation %llu",
                                         h->name, addr_format(&p->addr, text),
                                         (unsigned long long)p->generation)};
}

static const struct verdict welcome = {KV_OK, ""};

static struct verdict judge_by_ring(struct node *n, const struct message *hello, uint32_t *member)
{
    const struct msg_hello *h = &hello->hello;
    const struct member *m = ring_value_find_name(&n->ring->value, h->name);
    for (uint32_t i = 0; i < n->ring->value.member_count;
         i++) /* A member shares its name with its replacement. */
        if (n->ring->value.members[i].store_id == h->store_id &&
            strcmp(n->ring->value.members[i].name, h->name) == 0)
            m = &n->ring->value.members[i];
    if (m && ring_value_expelled(m) && m->store_id == h->store_id) {
        stores_adopted(n, m->store_id, hello->ring_epoch);
        return (struct verdict){
            KV_E_NOT_MEMBER,
            "this member was unreachable, and is excluded until the current ring change ends"};
    }
    bool its_store = m && m->store_id == h->store_id;
    MUTANT(wrong_store, its_store = m != NULL);
    if (!its_store || (h->member_id && h->member_id != m->id)) {
        if (m || !h->member_id ||
            hello->ring_epoch >
                adopt_epoch(n)) /* else it was a member, and has left: it does not want to come */
            remember_newcomer(n, h);
        return (struct verdict){
            KV_E_NOT_MEMBER,
            arena_printf(&n->out->arena, "%s with store %016llx is not a member at ring epoch %llu", h->name,
                         (unsigned long long)h->store_id, (unsigned long long)adopt_epoch(n))};
    }
    *member = m->id;
    return welcome;
}

/* Checked last: a process that is refused must not count as the store's newest. */
static struct verdict judge_store(struct node *n, const struct msg_hello *h)
{
    if (!n->ring || stores_began(n, h->store_id, h->generation, h->sequence, h->was_refused))
        return welcome;
    return (struct verdict){KV_E_STALE_STORE,
                            arena_printf(&n->out->arena,
                                         "the store of %s starts generation %llu at sequence %llu, which is "
                                         "older than a state seen before",
                                         h->name, (unsigned long long)h->generation,
                                         (unsigned long long)h->sequence)};
}

static struct verdict judge_member(struct node *n, const struct message *m, uint32_t *member)
{
    const struct msg_hello *h = &m->hello;
    const char *hub = h->hub ? h->hub : "";
    if (h->topology != (uint8_t)n->topology || strcmp(hub, n->hub) != 0)
        return (struct verdict){
            KV_E_WRONG_CLUSTER,
            arena_printf(&n->out->arena, "this is a cluster of topology %s%s%s; %s was started as %s%s%s",
                         topology_name(n->topology), n->hub[0] ? " with hub " : "", n->hub, h->name,
                         topology_name((enum topology)h->topology), hub[0] ? " with hub " : "", hub)};
    if (m->cluster != n->cluster_hash || strcmp(h->cluster, n->cluster) != 0) {
        const char *what =
            strcmp(h->cluster, n->cluster) != 0 ? "another cluster name" : "another number of partitions";
        return (struct verdict){KV_E_WRONG_CLUSTER,
                                arena_printf(&n->out->arena,
                                             "this is cluster %s of %u partitions; %s of %s has %s",
                                             n->cluster, n->partitions, h->name, h->cluster, what)};
    }
    if (!name_ok(h->name) || h->addr.port == 0)
        return (struct verdict){KV_E_INVALID, "a member's HELLO needs a name and an address"};
    if (strcmp(h->name, n->name) == 0 && h->store_id == n->store_id) {
        n->conns.own_calls += h->generation == n->generation;
        return (struct verdict){KV_E_DUPLICATE_ID, "the node has connected to itself"};
    }
    if (n->ring)
        return judge_by_ring(n, m, member);
    const struct founder *f = form_find(n, h->name);
    if (!f) {
        form_called(n, m);
        return (struct verdict){KV_E_NOT_MEMBER,
                                n->form.count
                                    ? arena_printf(&n->out->arena, "%s is not listed in --initial", h->name)
                                    : "this node has not joined a cluster yet"};
    }
    *member = form_id(n, f);
    return welcome;
}

static void heard_member(struct node *n, const struct message *m, uint32_t member)
{
    const struct msg_hello *h = &m->hello;
    hlc_handshake(n, m->hlc);
    n->join.waiting.was_called = true;
    struct peer *p = peers_find(n, member);
    if (!p)
        return;
    support_heard(n, p, release_of(h->release, h->fencing), 0, h->large);
    p->advertised = h->addr;
    p->advertised_generation = h->generation;
    membership_heard(n, member, h->generation, &h->addr);
    if (!n->self) /* no member hears from the others where it is */
        addresses_learned(n, member, &(struct member_view){.generation = h->generation, .addr = h->addr});
    /* It is there: no need to wait for the next attempt. */
    peers_dial_now(n, p, addr_is_any(&h->addr) ? &p->addr : &h->addr);
}

static struct verdict judge(struct node *n, const struct message *m, uint32_t *member)
{
    const struct msg_hello *h = &m->hello;
    *member = 0;
    if (hello_is_too_old(h))
        return (struct verdict){KV_E_VERSION, "this cluster needs Gureum " RELEASE_OLDEST_TEXT
                                              " or later; upgrade this program"};
    if (h->role == ROLE_CLIENT) {
        if ((m->cluster && m->cluster != n->cluster_hash) ||
            (h->cluster[0] && strcmp(h->cluster, n->cluster) != 0))
            return (struct verdict){KV_E_WRONG_CLUSTER,
                                    arena_printf(&n->out->arena, "this is cluster %s", n->cluster)};
        if (n->stopping)
            return (struct verdict){KV_E_UNAVAILABLE, "this node is stopping"};
        if (snapshot_is_refused(n))
            return (struct verdict){
                KV_E_UNAVAILABLE,
                "the other nodes refuse this node's data directory as outdated; see its log"};
        if (n->conns.clients >= CLIENTS_MAX)
            return (struct verdict){KV_E_OVERLOADED, "too many clients"};
        return welcome;
    }
    struct verdict v = judge_member(n, m, member);
    if (v.status != KV_OK)
        return v;
    struct peer *p = peers_find(n, *member);
    return p && looks_like_a_twin(n, p, h) ? judge_twin(n, p, h) : judge_store(n, h);
}

static void say_welcome(struct node *n, uint64_t conn, uint64_t id, uint32_t member)
{
    bool client = member == 0;
    struct message *m = outbox_send(n->out, to_conn(conn), MSG_WELCOME, id);
    m->welcome = (struct msg_welcome){
        .cluster = n->cluster,
        .name = n->name,
        .member_id = n->self,
        .store_id = n->store_id,
        .generation = n->generation,
        .wall_ms = n->now.wall_ms,
        .clock = hlc_report(n),
        .farthest_us = timing_farthest_us(n),
        .repeats_welcome = true,
        .takes_settled = client,
        .ring_hash = n->ring ? n->ring->hash : 0,
        .value_max_bytes = n->value_max_bytes,
        .sequence = n->sequence,
        .was_refused = n->snapshot.was_refused,
        .durable = n->replica.durable,
        .takes_rows = n->topology != TOPOLOGY_CENTRAL,
        .gives_rows = true,
        .recalls = 1,
        .release = RELEASE_OWN,
        .common_release = n->support.common_release,
        .support = SUPPORT_ALL,
        .ordering = SUPPORT_ALL,
        .large = support_large_level(&n->support),
        .sealing = SUPPORT_ALL,
        .fencing = SUPPORT_ALL,
        .process = n->actors.process,
        .datacenter = links_own_name(n),
        .sets_aside = true,
        .follows = n->topology != TOPOLOGY_CENTRAL,
        .addr = &n->addr,
        .keeps = member && n->hints ? hints_owed(n->hints, member) + 1 : 0,
        .behind = n->catchup.behind,
        .done_for = standin_done_for(n),
        .condition = member ? health_condition(n) : (struct condition){0},
    };
    centre_welcome(n, &m->welcome);
}

void conns_tell_time(struct node *n, uint64_t conn, uint64_t id)
{
    const struct inbound *c = conns_find(n, conn);
    say_welcome(n, conn, id, c ? c->member : 0);
}

/* NULL: no memory. */
static struct inbound *remember(struct node *n, uint64_t id, const struct msg_hello *h)
{
    struct inbound *c = calloc(1, sizeof *c);
    if (!c || map_set(&n->conns.map, id, c) != KV_OK) {
        free(c);
        return NULL;
    }
    c->id = id;
    c->store_id = h->store_id;
    c->hears_rings = h->ordering != SUPPORT_NONE;
    c->handles_pages = h->large != SUPPORT_NONE;
    c->clock_steps = n->hlc.news.steps;
    unsettled_hello(c, h);
    return c;
}

/* Refused, but not shown the door: it may ask to become a member. The shell goes on to treat the connection
 * as a stranger's. */
static bool keep_guest(struct node *n, uint64_t id, const struct msg_hello *h)
{
    if ((!n->self && !n->adopt.member) || n->stopping || n->conns.guests >= GUESTS_MAX)
        return false;
    struct inbound *c = remember(n, id, h);
    if (!c)
        return false;
    c->guest = true;
    memcpy(c->name, h->name, strlen(h->name));
    n->conns.guests++;
    return true;
}

static void refuse_hello(struct node *n, struct endpoint at, const struct message *m, struct verdict v)
{
    bool own_call = m->hello.store_id == n->store_id && m->hello.generation == n->generation;
    if (!own_call && log_may(n, &n->conns.refused[(uint32_t)-v.status % CONN_REFUSALS])) {
        char text[ADDR_TEXT_MAX];
        outbox_log(n->out, LOG_WARN, "event=refused name=%s addr=%s status=%s text=\"%s\"", m->hello.name,
                   addr_format(&m->hello.addr, text), kv_error_word(v.status), v.text);
    }
    if (v.status == KV_E_NOT_MEMBER && n->ring)
        adopt_send(n, at, 0);
    say_refused(n, at, v.status, v.text);
    if (v.status != KV_E_NOT_MEMBER || !keep_guest(n, at.conn, &m->hello))
        outbox_add(n->out, EF_CLOSE)->conn.at = at;
}

void conns_hello(struct node *n, uint64_t id, const struct message *m)
{
    uint32_t member;
    conns_closed(n, id); /* a guest says it again */
    struct verdict v = judge(n, m, &member);
    struct inbound *c = v.status == KV_OK ? remember(n, id, &m->hello) : NULL;
    if (v.status == KV_OK && !c)
        v = (struct verdict){KV_E_NO_MEMORY, "out of memory"};
    if (v.status != KV_OK) {
        refuse_hello(n, to_conn(id), m, v);
        return;
    }
    c->member = member;
    n->conns.clients += member == 0;
    struct effect *e = outbox_add(n->out, EF_ACCEPT);
    e->conn.at = to_conn(id);
    e->conn.member = member;
    if (m->id || !hlc_defer_welcome(n, c)) {
        say_welcome(n, id, m->id, member);
        transfers_welcomed(n, c);
    }
    if (member) {
        heard_member(n, m, member);
        adopt_heard(n, to_conn(id), m->ring_epoch);
    } else {
        hlc_heard(n, m->hlc);
    }
}

void conns_closed(struct node *n, uint64_t id)
{
    struct inbound *c = map_remove(&n->conns.map, id);
    if (!c)
        return; /* it never was accepted */
    follow_closed(n, id);
    transfers_closed(c);
    unsettled_closed(n, c);
    if (n->updates)
        updates_connection_closed(n->updates, id);
    if (c->guest)
        n->conns.guests--;
    else if (!c->member)
        n->conns.clients--;
    free(c);
}

void conns_answered(struct node *n, uint64_t id)
{
    struct inbound *c = conns_find(n, id);
    if (c && c->requests)
        c->requests--;
}

static void close_if_no_member(uint64_t id, void *value, void *arg)
{
    struct node *n = arg;
    const struct inbound *c = value;
    if (c->guest && recover_running(n) &&
        outbox_room(n->out) >= 2) /* The guest may be a member now, and will dial again. */
        outbox_add(n->out, EF_CLOSE)->conn.at = to_conn(id);
    const struct member *m = c->member ? ring_value_find(&n->ring->value, c->member) : NULL;
    if (!c->member || (m && m->store_id == c->store_id && !ring_value_expelled(m)) || outbox_room(n->out) < 2)
        return;
    conns_refuse(n, to_conn(id), KV_E_NOT_MEMBER, "this store is not a member of the new ring");
}

/* It is known by the ring now; remembered, it would be taken for one that joins when it has left again. */
static void forget_newcomers_that_joined(struct node *n)
{
    struct conns *c = &n->conns;
    for (uint32_t i = c->newcomer_count; i-- > 0;) {
        const struct member *m = ring_value_find_name(&n->ring->value, c->newcomers[i].name);
        if (m && m->store_id == c->newcomers[i].store_id)
            c->newcomers[i] = c->newcomers[--c->newcomer_count];
    }
}

void conns_ring_changed(struct node *n)
{
    forget_newcomers_that_joined(n);
    map_each(&n->conns.map, close_if_no_member, n);
}

/* An idle client would keep a clock from before the switch, and replicas have no verdict on a put with such a timestamp.
 * It would also keep sending to a member that is about to exit. The header tells it the time and the epoch. */
static void announce_ring(uint64_t id, void *inbound, void *node)
{
    struct node *n = node;
    const struct inbound *c = inbound;
    if (c->member || c->guest || !c->hears_rings || outbox_room(n->out) < OUT_MAX / 2)
        return;
    MUTANT(order_switch_unannounced, if (!adopt_leaving(n)) return);
    if (adopt_leaving(n) && n->topology == TOPOLOGY_RING)
        adopt_send(n, to_conn(id), 0);
    else
        outbox_send(n->out, to_conn(id), MSG_RING, 0);
}

void conns_announce_ring(struct node *n)
{
    map_each(&n->conns.map, announce_ring, n);
}

void conns_deinit(struct node *n)
{
    map_deinit_freeing(&n->conns.map);
}
