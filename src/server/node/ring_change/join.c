/* How a node that is no member becomes one: a blank store with a name of its own (--join), or a wiped one
 * under the name that it had (--join, too). It dials the addresses it was given, is refused, and sent the ring; dials that
 * ring's members; and, as their guest, asks one of them for its JOIN, and all for news by saying HELLO again,
 * until a ring contains it. From then on it is a member like any other (adopt.c). */
#include "server/node/internal.h"

#include <stdio.h>
#include <stdlib.h>

#define JOIN_RETRY_US   UINT64_C(1000000)
#define JOIN_TIMEOUT_US UINT64_C(5000000)

int join_init(struct node *n, const struct node_config *config, char error[256])
{
    n->join.no_replace = config->no_replace;
    if (config->join_count == 0)
        return KV_OK;
    if (config->join_count > MEMBERS_MAX) {
        snprintf(error, 256, "--join may list at most %u addresses", MEMBERS_MAX);
        return KV_E_INVALID;
    }
    for (uint32_t i = 0; i < config->join_count; i++)
        if (!addr_ok(&config->join[i])) {
            snprintf(error, 256, "--join has an invalid address");
            return KV_E_INVALID;
        }
    n->join.addrs = calloc(config->join_count, sizeof *n->join.addrs);
    if (!n->join.addrs)
        return KV_E_NO_MEMORY;
    n->join.count = config->join_count;
    memcpy(n->join.addrs, config->join, config->join_count * sizeof *n->join.addrs);
    return KV_OK;
}

bool join_active(const struct node *n)
{
    return !n->self && !n->adopt.member && (n->ring || n->join.count > 0) && !n->stopping;
}

void join_start(struct node *n)
{
    if (!join_active(n) || n->exited)
        return;
    outbox_log(n->out, LOG_INFO, "event=joining addresses=%u", n->join.count);
    n->join.due_us = n->now.mono_us + JOIN_RETRY_US;
    if (!n->ring && n->form.count == 0 && peers_set(n) != KV_OK)
        node_exit(n, KV_E_NO_MEMORY, "no_memory",
                  "out of memory while connecting to the addresses of --join");
}

/* ---- asking */

static bool has_only_replicas(const struct node *n, const struct member *m)
{
    return n->ring->value.replicas == 1 && ring_owned(n->ring, m->id) > 0;
}

/* The member whose place this node would take without having been told to; NULL: none. An empty data directory may be
 * the mount point of a volume that comes late, and a replacement would make that volume useless. --replace may be left over
 * from an earlier repair, so it does not suffice to discard the only replica of some keys. */
static const struct member *displaced_unasked(const struct node *n)
{
    const struct ring_value *v = &n->ring->value;
    const struct member *m = ring_value_find_name(v, n->name);
    if (!m || m->store_id == 0 || m->store_id == n->store_id || ring_value_too_late(m))
        return NULL;
    if (n->join.count && !n->join.no_replace && !has_only_replicas(n, m))
        return NULL;
    for (uint32_t i = 0; i < v->queue_count; i++) {
        const struct ring_change *c = &v->queue[i];
        if ((c->kind == RING_JOIN && c->store_id == n->store_id) ||
            (c->kind == RING_REMOVE && c->member == m->id))
            return NULL;
    }
    return m;
}

/* The node exits rather than waits, so that a service manager starts it again on the volume once that is mounted.
 * Scripts erase a joining machine's files after the code name_taken, so no other exit may have that code. */
static void refuse_to_displace(struct node *n, const struct member *m)
{
    const char *way = "start with --join and --replace, or ";
    node_exit(
        n, KV_E_NOT_MEMBER, n->join.no_replace ? "name_taken" : "data_missing",
        arena_printf(&n->out->arena,
                     "%s is a member, but this data directory does not hold its data. Is the volume mounted? "
                     "If the data is lost, %srun 'kvcli node remove %s' first",
                     n->name, has_only_replicas(n, m) ? "" : way, n->name));
}

/* kvcli changes a zone or a weight in the ring only, so a replacement takes from there what its own settings leave open. */
static void inherit_placement(const struct node *n, struct ring_change *c)
{
    const struct member *m = ring_value_find_name(&n->ring->value, n->name);
    if (!m)
        return;
    if (!(n->adopt.unchecked & SETTING_WEIGHT))
        c->weight = m->weight ? m->weight : m->old_weight ? m->old_weight : m->aside_weight;
    if (!(n->adopt.unchecked & SETTING_ZONE))
        memcpy(c->zone, m->zone, sizeof c->zone);
}

static void ask(struct node *n, const struct peer *p)
{
    const struct member *displaced = displaced_unasked(n);
    if (displaced) {
        if (!n->adopt.next && p->epoch <= adopt_epoch(n)) /* in a newer ring the member may be removed */
            refuse_to_displace(n, displaced);
        return;
    }
    struct message *m = outbox_send(n->out, to_peer(p->id), MSG_CHANGE, id_make(ID_CHANGE, p->id));
    struct ring_change *c = &m->change.change;
    *c = (struct ring_change){
        .kind = RING_JOIN, .store_id = n->store_id, .weight = n->weight, .addr = n->addr};
    memcpy(c->name, n->name, sizeof c->name);
    memcpy(c->zone, n->zone, sizeof c->zone);
    memcpy(c->datacenter, n->datacenter_settings.name, sizeof c->datacenter);
    inherit_placement(n, c);
    m->change.timeout_us = (uint32_t)JOIN_TIMEOUT_US;
}

/* The hub alone, or any member of a data centre that stores data. */
static bool may_decide(const struct node *n, const struct peer *p)
{
    const struct ring_value *v = &n->ring->value;
    const struct member *m = ring_value_find(v, p->id);
    return v->hub ? v->hub == p->id : !m || ring_value_factor(v, m->datacenter, true) > 0;
}

void join_refused(struct node *n, struct peer *p)
{
    bool first = !p->guest;
    p->guest = true;
    if (n->join.due_us == UINT64_MAX)
        n->join.due_us = n->now.mono_us + JOIN_RETRY_US;
    if (first && n->ring && may_decide(n, p))
        ask(n, p);
}

void join_message(struct node *n, struct peer *p, const struct message *m)
{
    const struct msg_change_reply *r = &m->change_reply;
    if (r->status == KV_OK || r->status == KV_E_WRONG_RING || n->self)
        return;
    if (r->hub_addr.port)
        n->join.hub_addr = r->hub_addr;
    /* A node that refuses does not say which member it is: not the hub. */
    if (r->status == KV_E_NOT_COORDINATOR)
        peers_not_there(n, p, REFUSED_RETRY_US);
    if (log_may(n, &n->join.refused))
        outbox_log(n->out, LOG_WARN, "event=join_refused peer=%s status=%s text=\"%s\"", peers_name(n, p->id),
                   kv_error_word(r->status), r->text);
}

/* News from all, a place from one: the next in turn. */
void join_tick(struct node *n)
{
    struct join *j = &n->join;
    if (j->due_us > n->now.mono_us)
        return;
    j->due_us = UINT64_MAX;
    if (!join_active(n))
        return;
    j->due_us = n->now.mono_us + JOIN_RETRY_US + prng_below(&n->prng, JOIN_RETRY_US / 4);
    uint32_t count = n->peers.count;
    bool asked = false;
    for (uint32_t i = 0; i < count && outbox_room(n->out) > OUT_MAX / 2; i++) {
        struct peer *p = &n->peers.items[(j->next + i) % count];
        if (!p->guest)
            continue;
        peers_say_hello(n, p);
        if (asked || !n->ring || !may_decide(n, p))
            continue;
        ask(n, p);
        asked = true;
    }
    j->next++;
}

uint64_t join_deadline_us(const struct node *n)
{
    return n->join.due_us;
}

void join_deinit(struct node *n)
{
    free(n->join.addrs);
}
