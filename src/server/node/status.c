/* What a node tells of itself and of the others: STATUS, the members as it sees them; STATS, its counters. */
#include "model/stats.h"
#include "server/node/internal.h"
#include "server/node/ring_change/advice.h"

/* ---- STATUS ---- */

/* What a member is to the change that is under way. */
static enum ring_state ring_state(const struct ring_value *v, const struct member *m)
{
    if (ring_value_aside(m))
        return RING_STATE_REMOVED;
    if (v->phase == RING_STABLE)
        return RING_STATE_NORMAL;
    if (m->dead)
        return RING_STATE_REMOVED;
    if (m->weight == 0)
        return RING_STATE_LEAVING;
    return m->old_weight == 0 ? RING_STATE_JOINING : RING_STATE_NORMAL;
}

/* How far a member is with what it gains. */
static void add_progress(const struct node *n, const struct peer *p, struct status_member *s)
{
    struct msg_progress progress = {0};
    if (s->id == n->self)
        progress = change_own_progress(n);
    else if (p)
        progress = p->progress;
    s->epoch = s->id == n->self ? adopt_epoch(n) : p ? p->epoch : 0;
    if (n->ring->value.phase == RING_STABLE || progress.source_epoch != n->ring->value.source_epoch)
        return;
    s->partitions_done = progress.partitions_done;
    s->partitions_total = progress.partitions_total;
    s->moved_bytes = progress.bytes;
}

static struct status_member member_status(const struct node *n, const struct member *m)
{
    struct status_member s = {
        .id = m->id,
        .name = m->name,
        .zone = m->zone,
        .datacenter = ring_value_datacenter_name(&n->ring->value, m->datacenter),
        .addr = m->addr,
        .state = MEMBER_DEAD,
        .in_ring = !ring_value_aside(m) || !m->dead,
        .partitions = ring_owned(n->ring, m->id),
        .weight = m->weight       ? m->weight
                  : m->old_weight ? m->old_weight
                                  : m->aside_weight,
        .ring = (uint8_t)ring_state(&n->ring->value, m),
        .aside = ring_value_aside(m) && !m->dead,
    };
    struct member_view view;
    const struct peer *p = peers_find(n, m->id);
    if (n->self)
        add_progress(n, p, &s);
    if (roster_lookup(&n->members, m->id, &view) == KV_OK) {
        s.state = (uint8_t)view.state;
        s.generation = view.generation;
        s.incarnation = view.incarnation;
        if (view.addr.port)
            s.addr = view.addr;
        s.rtt_us = coord_rtt_us(n->coord, m->id);
        if (!s.rtt_us)
            s.rtt_us = view.rtt_us;
    } else if (p && (p->up || (p->guest && centre_is_here(n)))) {
        s.state = MEMBER_ALIVE;
        s.generation = p->generation;
    }
    s.behind = m->id == n->self ? n->catchup.behind : p && p->reachable && p->behind;
    s.problems = health_problems(n, m->id);
    if (m->id == n->self && n->stopping)
        s.state = MEMBER_LEFT;
    return s;
}

static struct status_member self_status(const struct node *n)
{
    return (struct status_member){
        .id = n->self,
        .name = n->name,
        .zone = n->zone,
        .datacenter = n->datacenter_settings.name,
        .addr = n->addr,
        .state = n->stopping ? MEMBER_LEFT : MEMBER_ALIVE,
        .generation = n->generation,
        .weight = n->weight,
        .ring = join_active(n) ? RING_STATE_JOINING : RING_STATE_NONE,
    };
}

static struct status_member founder_status(const struct node *n, uint32_t index)
{
    const struct founder *f = &n->form.founders[index];
    const struct peer *p = peers_find(n, index + 1);
    return (struct status_member){
        .id = index + 1,
        .name = f->name,
        .zone = f->zone,
        .datacenter = f->datacenter,
        .addr = f->addr,
        .state = p && p->up ? MEMBER_ALIVE : MEMBER_DEAD,
        .generation = p && p->up ? p->generation : 0,
        .weight = f->weight,
    };
}

/* Whether it has become a member since. */
static bool has_joined(const struct node *n, const struct newcomer *it)
{
    const struct member *m = n->ring ? ring_value_find_name(&n->ring->value, it->name) : NULL;
    return m && m->store_id == it->store_id;
}

static uint32_t list_newcomers(const struct node *n, struct status_member *members)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < n->conns.newcomer_count; i++) {
        const struct newcomer *it = &n->conns.newcomers[i];
        if (n->now.mono_us < it->seen_us + NEWCOMER_KEEP_US && !has_joined(n, it))
            members[count++] = (struct status_member){
                .name = it->name,
                .zone = "",
                .addr = it->addr,
                .state = MEMBER_ALIVE,
                .generation = it->generation,
                .ring = RING_STATE_JOINING,
            };
    }
    return count;
}

/* Members first, in order of id; then nodes that are none: this node itself, founders before there is a ring,
 * and newcomers that were refused lately. */
static uint32_t list_members(const struct node *n, struct status_member *members)
{
    uint32_t count = 0;
    for (uint32_t i = 0; n->ring && i < n->ring->value.member_count; i++)
        members[count++] = member_status(n, &n->ring->value.members[i]);
    for (uint32_t i = 0; form_active(n) && i < n->form.count; i++)
        if (i != n->form.self)
            members[count++] = founder_status(n, i);
    if (!n->self)
        members[count++] = self_status(n);
    return count + list_newcomers(n, &members[count]);
}

static const char *const *list_queue(struct node *n, uint32_t *count)
{
    const struct ring_value *v = n->ring ? &n->ring->value : NULL;
    *count = v ? v->queue_count : 0;
    const char **queue = arena_alloc(&n->out->arena, *count * sizeof *queue);
    if (!queue)
        *count = 0;
    for (uint32_t i = 0; i < *count; i++)
        queue[i] = ask_text(n, &v->queue[i]);
    return queue;
}

/* Of each partition: how many members have all of it, and can be reached. */
static void count_copies(const struct node *n, struct msg_status *s)
{
    if (!n->self)
        return;
    s->copy_count = n->ring->homes + 1;
    health_count_copies(n, s->copies);
    s->copies_due = n->standin.count - n->standin.orphan_count;
    s->copies_made = n->standin.whole_count;
    s->copies_ms = (n->now.mono_us - n->standin.began_us) / 1000;
}

void status_send(struct node *n, struct endpoint to, const struct message *request)
{
    uint32_t most = (n->ring ? n->ring->value.member_count : n->form.count) + 1 + NEWCOMERS_MAX;
    struct status_member *members = arena_alloc(&n->out->arena, most * sizeof *members);
    struct message *m = outbox_send(n->out, to, MSG_STATUS, request->id);
    m->status = (struct msg_status){
        .cluster = n->cluster,
        .seen_by = n->self,
        .seen_by_name = n->name,
        .ring_hash = n->ring ? n->ring->hash : 0,
        .ring_epoch = adopt_epoch(n),
        .phase = n->ring ? n->ring->value.phase : RING_STABLE,
        .topology = (uint8_t)n->topology,
        .hub = n->ring ? n->ring->value.hub : 0,
        .count = members ? list_members(n, members) : 0,
        .members = members,
    };
    m->status.queue = list_queue(n, &m->status.queue_count);
    m->status.orders_writes = true;
    m->status.supports_pages = true;
    advice_report(n, &m->status);
    count_copies(n, &m->status);
    datacenters_report(n, &m->status);
    if (request->status_get.gateway.len)
        m->status.gateway_count = gateways_register(&n->gateways, n->now.mono_us, request->status_get.gateway,
                                                    &n->out->arena, &m->status.gateways);
    for (uint32_t i = 0; n->self && i < n->peers.count && !m->status.note; i++)
        m->status.note = aside_obstacle_text(n, n->peers.items[i].id);
}

/* ---- STATS ---- */

#define STATS_MAX 320u

struct table {
    struct stat_value *stats;
    uint32_t count;
};

static void add(struct table *t, const char *name, uint64_t value)
{
    KV_ASSERT(t->count < STATS_MAX);
    t->stats[t->count++] = (struct stat_value){.name = name, .value = value};
}

#define ADD(name, kind, value, help) add(t, #name, value);

static void add_coord(const struct node *n, struct table *t)
{
    struct coord_counters c = n->coord ? coord_counters(n->coord) : (struct coord_counters){0};
    c.gets[OUTCOME_OK] += n->asked.gets_ok;
    c.gets[OUTCOME_NOT_FOUND] += n->asked.gets_not_found;
    c.puts[OUTCOME_OK] += n->asked.puts_ok;
    struct update_counters u = n->updates ? updates_counters(n->updates) : (struct update_counters){0};
    struct lock_census locks = lock_sweep_census(n);
    COORDINATOR_STATS(ADD)
}

static void add_swim(const struct node *n, struct table *t)
{
    const struct swim *swim = n->members.swim;
    struct swim_counters s = swim ? swim_counters(swim) : (struct swim_counters){0};
    SWIM_STATS(ADD)
}

static void add_hub(const struct node *n, struct table *t)
{
    const struct hub *hub = n->members.hub;
    struct hub_counters h = hub ? hub_counters(hub) : (struct hub_counters){0};
    HUB_STATS(ADD)
}

static void add_move(const struct node *n, struct table *t)
{
    struct takeover_counters c = n->entropy ? takeover_counters(n->entropy) : (struct takeover_counters){0};
    struct msg_progress p = gains_progress(n);
    STREAMING_STATS(ADD)
}

static void add_own(const struct node *n, struct table *t)
{
    const struct replica *r = &n->replica;
    NODE_STATS(ADD)
}

/* How whole the cluster's data is, as this node sees it. */
static void add_copies(const struct node *n, struct table *t)
{
    struct msg_status s = {0};
    uint32_t least = 0;
    count_copies(n, &s);
    while (least + 1 < s.copy_count && s.copies[least] == 0)
        least++;
    REPLICATION_STATS(ADD)
}

static uint32_t members_with(const struct node *n, uint32_t problem)
{
    uint32_t count = 0;
    for (uint32_t i = 0; n->self && i < n->ring->value.member_count; i++)
        count += (health_problems(n, n->ring->value.members[i].id) & problem) != 0;
    return count;
}

static void add_problems(const struct node *n, struct table *t)
{
    uint32_t down = 0;
    for (uint32_t i = 0; n->self && i < n->peers.count; i++)
        down += !membership_alive(n, n->peers.items[i].id);
    MEMBER_STATS(ADD)
}

static void add_paxos(const struct node *n, struct table *t)
{
    struct paxos_counters c = n->paxos ? paxos_counters(n->paxos) : (struct paxos_counters){0};
    PAXOS_STATS(ADD)
}

/* What an operator's order could not compare, as numbers: the peer, the error, how many partitions, and the
 * first of them. */
static void add_missed(const struct node *n, struct table *t)
{
    const struct entropy_missed *missed = NULL;
    uint32_t count = n->entropy ? entropy_missed(n->entropy, &missed) : 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct {
            const char *name;
            uint64_t value;
        } figures[] = {{"node", missed[i].member},
                       {"error", (uint64_t)-missed[i].status},
                       {"partitions", missed[i].partitions},
                       {"first", missed[i].first}};
        for (uint32_t f = 0; f < 4; f++) {
            const char *name = arena_printf(&n->out->arena, "entropy_missed_%u_%s", i + 1, figures[f].name);
            if (*name)
                add(t, name, figures[f].value);
        }
    }
}

static void add_entropy(const struct node *n, struct table *t)
{
    struct entropy_counters c = n->entropy ? entropy_counters(n->entropy) : (struct entropy_counters){0};
    ENTROPY_STATS(ADD)
    add_missed(n, t);
}

static void add_purge(const struct node *n, struct table *t)
{
    struct purge_counters c = n->purge ? purge_counters(n->purge) : (struct purge_counters){0};
    uint64_t stopped = 0;
    for (uint32_t i = PURGE_EMPTY + 1; i < PURGE_ENDS; i++)
        stopped += c.ends[i];
    PURGE_STATS(ADD)
    struct prune_counters pruning = n->prune ? prune_counters(n->prune) : (struct prune_counters){0};
    PRUNE_STATS(ADD)
}

#define ADD_FIGURE(name, kind, value, help) add_figure(n, t, d, #name, value);

static void add_figure(const struct node *n, struct table *t, uint32_t d, const char *figure, uint64_t value)
{
    const char *datacenter = ring_value_datacenter_name(&n->ring->value, d);
    const char *name = arena_printf(&n->out->arena, "datacenter_%s_%s", datacenter, figure);
    if (*name)
        add(t, name, value);
}

static void add_datacenters(const struct node *n, struct table *t)
{
    for (uint32_t d = 0; n->self && links_exist(n) && d < ring_value_datacenters(&n->ring->value); d++) {
        struct datacenter_health health = health_of_datacenter(n, d);
        bool has_margin = ring_serves_locally(n->ring, d) && health.complete > health.quorum;
        uint32_t tolerated = has_margin ? (uint32_t)(health.complete - health.quorum) : 0;
        DATACENTER_HEALTH_STATS(ADD_FIGURE)
        if (d == ring_datacenter_of(n->ring, n->self))
            continue;
        struct relay_link link = relay_link(n->links.relay, d);
        DATACENTER_STATS(ADD_FIGURE)
    }
}

void stats_send(struct node *n, struct endpoint to, uint64_t id)
{
    struct table t = {.stats = arena_alloc(&n->out->arena, STATS_MAX * sizeof *t.stats)};
    if (t.stats) {
        add_own(n, &t);
        add_coord(n, &t);
        if (n->hub[0])
            add_hub(n, &t);
        else
            add_swim(n, &t);
        add_paxos(n, &t);
        add_copies(n, &t);
        add_problems(n, &t);
        add_move(n, &t);
        add_entropy(n, &t);
        add_purge(n, &t);
        add_datacenters(n, &t);
    }
    struct message *m = outbox_send(n->out, to, MSG_STATS, id);
    m->stats = (struct msg_stats){.count = t.count, .stats = t.stats};
}
