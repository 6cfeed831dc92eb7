#include "base/mutant.h"
#include "ring/quorum.h"
#include "server/coord/lag.h"
#include "server/node/internal.h"

/* Health vouches for writes that are five seconds old. These delays, a tick and a message must fit into that time. */
#define HINTS_OVERDUE_US UINT64_C(2000000)
#define SILENT_US        UINT64_C(2000000)
#define HINTS_LOOK_US    UINT64_C(100000)

#define LONE_WRITE_US \
    UINT64_C(10000000) /* A replica that has missed a write shows a problem within this time. */
#define DISK_PROBE_US UINT64_C(1000000)
/* This is well above the error of a measurement over the slowest supported link. */
#define CLOCK_SKEW_MS 1000

/* ---- this node's own condition ---- */

static uint32_t own_problems(const struct node *n)
{
    uint32_t problems = n->health.certificate;
    if (n->probe_paths.blocked)
        problems |= PROBLEM_UDP_BLOCKED;
    if (n->catchup.behind) /* Not catchup_behind: the survivors in a minority do hold their replicas. */
        problems |= PROBLEM_CATCHING_UP;
    if (!node_serving(n)) /* It waits for the other nodes of a cluster that is restored from snapshots. */
        problems |= PROBLEM_UNREACHABLE | PROBLEM_RESTORING;
    if (n->replica.full)
        problems |= PROBLEM_DISK_FULL;
    if (n->damaged.gaps.count || n->damaged.tables != TABLES_SOUND)
        problems |= PROBLEM_DAMAGED;
    if (n->damaged.tables == TABLES_NEED_SPACE)
        problems |= PROBLEM_DAMAGE_NEEDS_SPACE;
    /* In SWITCH the new replicas already count, and the audit that an earlier failure calls for has not begun. */
    bool audit_due = n->health.audit.after_change && n->entropy_round_us &&
                     n->ring->value.phase == RING_SWITCH && links_has_replicas(n);
    if (n->health.audit.state != AUDIT_IDLE || audit_due)
        problems |= PROBLEM_VERIFYING;
    if (n->hlc.ahead_ms > CLOCK_SKEW_MS || n->hlc.ahead_ms < -CLOCK_SKEW_MS)
        problems |= PROBLEM_CLOCK_SKEW;
    if (n->hlc.begun && n->hlc.cluster_ahead_ms > CLOCK_AHEAD_WARN_MS)
        problems |= PROBLEM_CLOCK_AHEAD;
    if (expiry_garbage_cause(n) != GARBAGE_NOT_OVERDUE)
        problems |= PROBLEM_GARBAGE;
    return problems;
}

static bool is_behind_locally(const struct node *n)
{
    return links_exist(n) && n->catchup.behind && catchup_behind_for(n, true);
}

/* A large row that is still on its way to the peer counts like a hint. */
static bool hints_overdue(const struct node *n, const struct peer *p)
{
    return (p->health.hints_since_us && n->now.mono_us >= p->health.hints_since_us + HINTS_OVERDUE_US) ||
           lag_is_overdue(n->coord, n->now, p->id);
}

static void list_owed(const struct node *n, bool alive, struct condition *c)
{
    for (uint32_t i = 0; i < n->peers.count && c->owed_count < CONDITION_OWED_MAX; i++) {
        const struct peer *p = &n->peers.items[i];
        if (hints_overdue(n, p) && (p->dead_since_us == 0) == alive)
            c->owed[c->owed_count++] = p->id;
    }
}

struct condition health_condition(const struct node *n)
{
    struct condition c = {0};
    if (!n->self)
        return c;
    c.problems = own_problems(n);
    c.missed_writes = n->health.audit.missed_writes;
    c.behind_locally = is_behind_locally(n);
    c.lone_writes = n->health.lone_write_us != 0;
    links_report(n, &c);
    /* Dead members come last, because they do not count as replicas in any case. */
    list_owed(n, true, &c);
    list_owed(n, false, &c);
    return c;
}

static void look_at_hints(struct node *n)
{
    if (n->now.mono_us < n->health.hints_looked_us + HINTS_LOOK_US)
        return;
    n->health.hints_looked_us = n->now.mono_us;
    lag_look(n->coord, n->now);
    bool any = hints_waiting(n->hints, 0) > 0;
    for (uint32_t i = 0; i < n->peers.count; i++) {
        struct peer *p = &n->peers.items[i];
        if (!any || !hints_waiting(n->hints, p->id))
            p->health.hints_since_us = 0;
        else if (!p->health.hints_since_us)
            p->health.hints_since_us = n->now.mono_us;
    }
}

/* Without this probe a disk would count as full until the next write, however long ago space was freed. The completion
 * of every read reports the state of the disk, so the key does not matter. */
static void probe_disk(struct node *n)
{
    if (!n->replica.full || n->now.mono_us < n->health.disk_probed_us + DISK_PROBE_US)
        return;
    n->health.disk_probed_us = n->now.mono_us;
    struct effect *e = outbox_add(n->out, EF_STORE_READ);
    e->op = id_make(ID_NODE, 0);
    e->read.key = bytes_str("?");
    e->read.stamp_only = true;
}

void health_disk_probed(struct node *n, const struct event *in)
{
    if (!in->read.full)
        replica_note_disk(n, KV_OK);
}

/* A client that coordinates its put does not name its quorum, but offers the put if that quorum is a global majority. */
void health_note_write(struct node *n, const struct message *m)
{
    bool local_is_one = links_exist(n) && n->ring->local_homes[ring_datacenter_of(n->ring, n->self)] == 1;
    bool is_lone = m->type == MSG_WRITE
                       ? !m->write.offer && (!links_exist(n) || local_is_one)
                       : m->request.w == 1 || (m->request.flags & REQ_LOCAL_QUORUM && local_is_one);
    if (is_lone)
        n->health.lone_write_us = n->now.mono_us;
}

static void look_at_lone_writes(struct node *n)
{
    if (n->doubts.inherited.doubts & DOUBT_LONE_WRITES)
        n->health.lone_write_us = n->now.mono_us + 1;
    n->doubts.inherited.doubts &= ~(uint32_t)DOUBT_LONE_WRITES;
    if (!n->health.lone_write_us || n->now.mono_us < n->health.lone_write_us + LONE_WRITE_US ||
        audit_anywhere(n))
        return;
    for (uint32_t i = 0; i < n->peers.count; i++)
        if (health_problems(n, n->peers.items[i].id) & PROBLEMS_INCOMPLETE)
            return;
    n->health.lone_write_us = 0;
}

/* A member that seems dead may be taking writes with a quorum of one behind a network partition. Gossip can announce its
 * return long before it answers this node, so the worst is assumed until its next report replaces the assumption. */
static void doubt_dead_members(struct node *n)
{
    MUTANT(health_trusts_returning, return);
    for (uint32_t i = 0; n->entropy_round_us && i < n->peers.count; i++) {
        struct peer *p = &n->peers.items[i];
        if (!p->dead_since_us || (p->up && !p->health.asked_us) || !ring_owned(n->ring, p->id))
            continue;
        if (n->ring->value.phase != RING_STABLE && !ring_value_find(&n->ring->value, p->id)->old_weight)
            continue; /* A joining member also begins as dead. */
        p->health.said.problems |= PROBLEM_VERIFYING;
        p->health.said.lone_writes = 1;
    }
}

static void announce_to(uint64_t conn, void *inbound, void *node)
{
    if (((const struct inbound *)inbound)->member)
        conns_tell_time(node, conn, 0);
}

void health_tick(struct node *n)
{
    struct health *h = &n->health;
    if (!n->self || !n->hints || n->stopping || outbox_room(n->out) < OUT_MAX / 2)
        return;
    probe_path_judge(n);
    look_at_hints(n);
    probe_disk(n);
    look_at_lone_writes(n);
    doubt_dead_members(n);
    struct condition now = health_condition(n);
    if (memcmp(&now, &h->announced, sizeof now) == 0 && h->done_for == standin_done_for(n))
        return;
    h->announced = now;
    h->done_for = standin_done_for(n);
    map_each(&n->conns.map, announce_to, n);
}

/* ---- what the peers report ---- */

void health_asked(struct node *n, struct peer *p)
{
    if (!p->health.asked_us)
        p->health.asked_us = n->now.mono_us;
}

void health_heard(struct node *n, struct peer *p, const struct msg_welcome *w)
{
    if (w->condition.missed_writes && w->condition.missed_writes != p->health.said.missed_writes)
        audit_request(n);
    p->health.said = w->condition;
    p->health.asked_us = 0;
}

/* The writes that a member must have in order to count as a replica. */
enum writes { ALL_WRITES, WRITES_OF_ITS_DATACENTER };

static bool hints_matter(const struct node *n, uint32_t keeper, uint32_t member, enum writes which)
{
    return which == ALL_WRITES || ring_datacenter_of(n->ring, keeper) == ring_datacenter_of(n->ring, member);
}

static bool is_owed_hints(const struct node *n, uint32_t member, enum writes which)
{
    for (uint32_t i = 0; i < n->peers.count; i++) {
        const struct peer *p = &n->peers.items[i];
        if (p->id == member && hints_overdue(n, p) && hints_matter(n, n->self, member, which))
            return true;
        for (uint32_t k = 0; p->reachable && k < p->health.said.owed_count; k++)
            if (p->health.said.owed[k] == member && hints_matter(n, p->id, member, which))
                return true;
    }
    return false;
}

static uint32_t peer_problems(const struct node *n, const struct peer *p)
{
    struct member_view view;
    uint32_t contact = 0;
    if (roster_lookup(&n->members, p->id, &view) == KV_OK && view.state == MEMBER_SUSPECT)
        contact |= PROBLEM_SUSPECTED;
    if (!p->reachable || (p->health.asked_us && n->now.mono_us >= p->health.asked_us + SILENT_US))
        contact |= PROBLEM_UNREACHABLE;
    if (contact) /* The rest of the peer's latest report may be out of date. */
        return contact | (p->health.said.problems & (PROBLEM_DISK_FULL | PROBLEM_CERTIFICATE_EXPIRED));
    return p->health.said.problems | (p->behind ? (uint32_t)PROBLEM_CATCHING_UP : 0);
}

static uint32_t problems_with(const struct node *n, uint32_t member, enum writes which)
{
    const struct peer *p = peers_find(n, member);
    if (!n->self || (member != n->self && (!p || !membership_alive(n, member))))
        return 0;
    uint32_t problems = p ? peer_problems(n, p) : own_problems(n);
    if (which == WRITES_OF_ITS_DATACENTER && !(p ? p->health.said.behind_locally : is_behind_locally(n)))
        problems &= ~(uint32_t)PROBLEM_CATCHING_UP;
    /* Any other reason to be incomplete explains the hints, too. */
    if (!(problems & PROBLEMS_INCOMPLETE) && is_owed_hints(n, member, which))
        problems |= PROBLEM_HINTS_PENDING;
    return problems;
}

uint32_t health_problems(const struct node *n, uint32_t member)
{
    return problems_with(n, member, ALL_WRITES);
}

/* ---- counting replicas ---- */

struct census {
    const struct node *node;
    bool complete[MEMBERS_MAX]; /* Indexed like node->peers.items. */
    bool self_complete;
};

static bool is_complete(const void *census, uint32_t member)
{
    const struct census *c = census;
    const struct peer *p = peers_find(c->node, member);
    MUTANT(health_trusts_all, return member == c->node->self || (p && p->reachable));
    return p ? c->complete[p - c->node->peers.items] : member == c->node->self && c->self_complete;
}

/* Returns the problems of all members together. */
static uint32_t take_census(const struct node *n, enum writes which, struct census *census)
{
    uint32_t seen = problems_with(n, n->self, which);
    *census = (struct census){.node = n, .self_complete = !n->stopping && !(seen & PROBLEMS_INCOMPLETE)};
    for (uint32_t i = 0; i < n->peers.count; i++) {
        uint32_t problems = problems_with(n, n->peers.items[i].id, which);
        census->complete[i] = n->peers.items[i].reachable && !(problems & PROBLEMS_INCOMPLETE);
        seen |= problems;
    }
    return seen;
}

/* Whether a write with a quorum of one awaits an audit. A live member's latest report counts even while it is unreachable. */
static bool has_lone_writes(const struct node *n, bool verifying)
{
    for (uint32_t i = 0; i < n->peers.count; i++) {
        const struct peer *p = &n->peers.items[i];
        bool awaits_audit = (verifying && p->reachable) || (p->health.said.problems & PROBLEM_VERIFYING);
        if (!p->dead_since_us && p->health.said.lone_writes && awaits_audit)
            return true;
    }
    return verifying && n->health.lone_write_us;
}

static void limit_copies(uint32_t copies[REPLICAS_MAX + 1], uint32_t most)
{
    for (uint32_t k = most + 1; k <= REPLICAS_MAX; k++) {
        copies[most] += copies[k];
        copies[k] = 0;
    }
}

/* The smallest default quorum. has_lone_writes covers the data centres that have one replica. */
static uint32_t least_quorum(const struct node *n)
{
    uint32_t least = majority_of(n->ring->homes);
    for (uint32_t d = 0; links_exist(n) && d < ring_value_datacenters(&n->ring->value); d++)
        if (n->ring->local_homes[d] > 1 && majority_of(n->ring->local_homes[d]) < least)
            least = majority_of(n->ring->local_homes[d]);
    return least;
}

/* A data centre fails as a whole, and its members are declared dead only one by one. Their reports of hints are void at once. */
static uint32_t count_losses(const struct node *n)
{
    uint32_t silent = 0, undeclared = 0;
    for (uint32_t i = 0; links_exist(n) && n->entropy_round_us && i < n->peers.count; i++) {
        const struct peer *p = &n->peers.items[i];
        const struct member *m = ring_value_find(&n->ring->value, p->id);
        if (!m || ring_value_aside(m) || !(peer_problems(n, p) & (PROBLEM_SUSPECTED | PROBLEM_UNREACHABLE)))
            continue;
        silent++;
        undeclared += membership_alive(n, p->id);
    }
    return undeclared ? silent : audit_unaudited_losses(n);
}

/* The members that are down may have been part of a write's quorum, and have had the hints for the other replicas. Counts
 * that promise no more than the rest of that quorum are left alone, because they show the extent of the failure. */
static void allow_for_losses(const struct node *n, uint32_t copies[REPLICAS_MAX + 1])
{
    uint32_t lost = count_losses(n), quorum = majority_of(n->ring->homes);
    uint32_t certain = lost < quorum ? quorum - lost : 1;
    MUTANT(health_ignores_lost_hints, return);
    for (uint32_t k = 0; k <= certain; k++)
        if (copies[k])
            return;
    if (lost)
        limit_copies(copies, certain);
}

void health_count_copies(const struct node *n, uint32_t copies[REPLICAS_MAX + 1])
{
    struct census census;
    uint32_t seen = take_census(n, ALL_WRITES, &census), homes = n->ring->homes;
    memset(copies, 0, (REPLICAS_MAX + 1) * sizeof *copies);
    for (uint32_t p = 0; p < n->partitions; p++)
        copies[standin_copies(n, p, is_complete, &census)]++;
    /* Until the audit is over, any partition may have a row that one of its replicas lacks. The counts are left alone
     * while re-replication is under way, because they then show its progress, and while a member that is up is
     * not counted, because its return would otherwise lower them. */
    for (uint32_t k = 2; k <= homes && (seen & PROBLEM_VERIFYING); k++) {
        if (copies[k] != n->partitions || (k < homes && (seen & PROBLEMS_INCOMPLETE)))
            continue;
        copies[k - 1] = copies[k];
        copies[k] = 0;
    }
    /* With a larger factor, several replicas may lack such a row: only a write quorum is sure to have it. */
    if (homes > 3 && (seen & PROBLEM_VERIFYING))
        limit_copies(copies, least_quorum(n));
    if (has_lone_writes(n, seen & PROBLEM_VERIFYING))
        limit_copies(copies, 1);
    allow_for_losses(n, copies);
}

/* ---- data centres ---- */

/* Counts only the members inside the data centre, or only those outside it. Inside, a replica counts if local reads trust it,
 * so writes that it awaits from across a link do not matter. The lag reports those writes. */
static struct census restricted_census(const struct node *n, uint32_t datacenter, bool inside)
{
    struct census part;
    (void)take_census(n, inside ? WRITES_OF_ITS_DATACENTER : ALL_WRITES, &part);
    part.self_complete &= (ring_datacenter_of(n->ring, n->self) == datacenter) == inside;
    for (uint32_t i = 0; i < n->peers.count; i++)
        part.complete[i] &= (ring_datacenter_of(n->ring, n->peers.items[i].id) == datacenter) == inside;
    return part;
}

/* Temporary replicas count for local quorums, which are sloppy, but not for the strict quorums that span the links. */
struct datacenter_health health_of_datacenter(const struct node *n, uint32_t datacenter)
{
    uint8_t homes = n->ring->local_homes[datacenter];
    struct datacenter_health h = {
        .complete = homes, .quorum = (uint8_t)majority_of(homes), .dispensable = true};
    if (!n->self)
        return (struct datacenter_health){0};
    h.lag_ms = links_lag_ms(n, datacenter);
    struct census inside = restricted_census(n, datacenter, true);
    struct census outside = restricted_census(n, datacenter, false);
    for (uint32_t p = 0; p < n->partitions; p++) {
        uint32_t list[PREFERENCE_MAX], elsewhere = 0, here = standin_copies(n, p, is_complete, &inside);
        h.complete = here < h.complete ? (uint8_t)here : h.complete;
        if (!h.dispensable)
            continue;
        ring_preference(n->ring, p, list);
        for (uint32_t i = 0; i < n->ring->homes; i++)
            elsewhere += is_complete(&outside, list[i]);
        h.dispensable = quorum_is_majority(elsewhere, n->ring->homes);
    }
    return h;
}

uint32_t health_members_up(const struct node *n, uint32_t datacenter)
{
    uint32_t up = ring_datacenter_of(n->ring, n->self) == datacenter;
    for (uint32_t i = 0; i < n->peers.count; i++) {
        const struct peer *p = &n->peers.items[i];
        up += ring_datacenter_of(n->ring, p->id) == datacenter && p->reachable &&
              !(peer_problems(n, p) & (PROBLEM_SUSPECTED | PROBLEM_UNREACHABLE));
    }
    return up;
}
