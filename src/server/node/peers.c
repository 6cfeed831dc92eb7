/* The connections that this node dials, one to every other member (before there is a ring: to every other
 * founder), and which of them can be reached: those that answered HELLO with the identity expected, and that
 * membership does not see dead. What coord, scans, hints and anti-entropy are told of a member is exactly that,
 * once per change.
 *
 * A member is dialled at the address that membership has. If it is not there, other addresses are tried
 * (addresses.c); when another member answers, the address is recorded as that member's. */
#include "base/mutant.h"
#include "ring/quorum.h"
#include "server/node/internal.h"

#include <stdlib.h>

static struct peer *find_in(const struct peers *peers, uint32_t member)
{
    uint32_t low = 0, high = peers->count;
    while (low < high) {
        uint32_t mid = low + (high - low) / 2;
        if (peers->items[mid].id < member)
            low = mid + 1;
        else
            high = mid;
    }
    return low < peers->count && peers->items[low].id == member ? &peers->items[low] : NULL;
}

struct peer *peers_find(const struct node *n, uint32_t member)
{
    return find_in(&n->peers, member);
}

static bool are_most(const struct node *n, bool counts_silent)
{
    uint32_t reached = 1, all = 1;
    for (uint32_t i = 0; i < n->peers.count; i++) {
        const struct peer *p = &n->peers.items[i];
        const struct member *m = ring_value_find(&n->ring->value, p->id);
        if (m && (ring_value_aside(m) || ring_value_factor(&n->ring->value, m->datacenter, true) == 0))
            continue;
        reached += p->reachable && (counts_silent || !coord_peer_is_down(n->coord, n->now, p->id));
        all++;
    }
    return quorum_is_majority(reached, all);
}

bool peers_are_most(const struct node *n)
{
    return are_most(n, true);
}

bool peers_most_answer(const struct node *n)
{
    return are_most(n, false);
}

const char *peers_name(const struct node *n, uint32_t member)
{
    if (n->ring) {
        const struct member *m = ring_value_find(&n->ring->value, member);
        return m ? m->name : "?";
    }
    if (member && member == form_caller_id(n))
        return n->form.caller.name;
    return member >= 1 && member <= n->form.count ? n->form.founders[member - 1].name : "?";
}

/* ---- reachability ---- */

static void update_reachable(struct node *n, struct peer *p)
{
    bool dead = !membership_alive(n, p->id);
    bool reachable = p->up && !dead;
    if (!dead) {
        p->dead_since_us = 0;
    } else if (!p->dead_since_us) {
        p->dead_since_us = n->now.mono_us;
        aside_member_died(n);
    }
    if (reachable == p->reachable)
        return;
    p->reachable = reachable;
    if (n->coord)
        parts_peer_set(n, p->id, reachable);
}

/* NULL: no longer. */
static struct effect *dial(struct node *n, struct peer *p, const struct addr *addr)
{
    struct effect *e = outbox_add(n->out, EF_PEER);
    e->peer.member = p->id;
    if (addr) {
        e->peer.addr = *addr;
        p->addr = *addr;
    }
    p->retry_us = UINT64_MAX;
    return e;
}

static void set_down(struct node *n, struct peer *p)
{
    p->connected = false;
    p->guest = false;
    p->up = false;
    update_reachable(n, p);
}

void peers_leave_alone(struct node *n, struct peer *p, uint64_t delay_us)
{
    set_down(n, p);
    struct addr addr = p->addr;
    dial(n, p, NULL);
    p->addr = addr;
    p->retry_us = n->now.mono_us + delay_us + prng_below(&n->prng, delay_us / 4);
}

void peers_dial_now(struct node *n, struct peer *p, const struct addr *addr)
{
    if (!p->connected)
        dial(n, p, addr);
}

/* Nothing answers at that address: the next attempt goes to another where it may be. */
static void look_elsewhere(struct node *n, struct peer *p)
{
    struct addr next;
    if (addresses_next(n, p, &p->place, &next))
        dial(n, p, &next)->peer.later = true;
}

/* Another answers there, or it refuses us. When all places have had their turn, that is for `pause_us`. */
void peers_not_there(struct node *n, struct peer *p, uint64_t pause_us)
{
    struct addr next;
    uint32_t before = p->place;
    bool other = addresses_next(n, p, &p->place, &next);
    if (other && p->place > before) {
        set_down(n, p);
        dial(n, p, &next)->peer.later = true;
        return;
    }
    peers_leave_alone(n, p, pause_us);
    if (other)
        p->addr = next;
}

/* This node itself or another member has answered: a name that stands for many may lead elsewhere the next time. That
 * is urgent for a node that is not among most of the members; they are found by the few. */
static void met_one_of_us(struct node *n, struct peer *p)
{
    peers_not_there(n, p, n->ring && peers_are_most(n) ? REFUSED_RETRY_US : AGAIN_RETRY_US);
}

/* Membership learned another address of a member. A connection to the very same process stays: the two
 * addresses are then only two names. */
static void follow_address(struct node *n, struct peer *p)
{
    struct member_view view;
    if (roster_lookup(&n->members, p->id, &view) != KV_OK || view.addr.port == 0)
        return;
    if (addr_eq(&view.addr, &p->addr) || (p->up && p->generation == view.generation))
        return;
    set_down(n, p);
    dial(n, p, &view.addr);
    p->place = 0;
}

/* ---- the table ---- */

static int compare_peers(const void *a, const void *b)
{
    uint32_t x = ((const struct peer *)a)->id, y = ((const struct peer *)b)->id;
    return (x > y) - (x < y);
}

/* Everyone but us and those that are given up, with fresh state. Who has our name is us, or was in our place
 * before.
 */
static uint32_t list_members(const struct node *n, struct peer *items)
{
    uint32_t count = 0;
    const struct ring_value *v = &n->ring->value;
    for (uint32_t i = 0; i < v->member_count; i++)
        if (strcmp(v->members[i].name, n->name) != 0 && !ring_value_expelled(&v->members[i]))
            items[count++] = (struct peer){.id = v->members[i].id, .addr = *addresses_of(n, &v->members[i])};
    qsort(items, count, sizeof *items, compare_peers);
    return count;
}

/* Before there is a ring: the other founders, and a node that says that there is one; or the addresses where
 * its members may be. */
static uint32_t list_hoped(const struct node *n, struct peer *items)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < n->form.count; i++)
        if (i != n->form.self)
            items[count++] = (struct peer){.id = i + 1, .addr = n->form.founders[i].addr};
    for (uint32_t i = 0; n->form.count == 0 && i < n->join.count; i++)
        if (!addr_eq(&n->join.addrs[i], &n->addr))
            items[count++] = (struct peer){.id = i + 1, .addr = n->join.addrs[i]};
    if (form_caller_id(n))
        items[count++] = (struct peer){.id = form_caller_id(n), .addr = n->form.caller.addr};
    return count;
}

/* One that was known before keeps its connection, unless that turns out to be another member's. */
static void carry_over(struct node *n, const struct peer *old, struct peer *p, bool hoped)
{
    struct addr addr = p->addr;
    *p = *old;
    const struct member *m = n->ring ? ring_value_find(&n->ring->value, p->id) : NULL;
    if (p->up && m && m->store_id != p->store_id) {
        p->addr = addr;
        peers_leave_alone(n, p, REFUSED_RETRY_US);
    } else if (!p->up && hoped && !addr_eq(&addr, &p->addr)) {
        set_down(n, p);
        dial(n, p, &addr);
    } else if (p->guest && n->self) {
        peers_say_hello(n, p); /* it knows us by now, or will when it hears of our ring */
    } else if (n->self && p->retry_us != UINT64_MAX) {
        dial(n, p, &p->addr);
    }
}

/* Where it was there may be this node now. */
static void first_dial(struct node *n, struct peer *p)
{
    struct addr other, addr = p->addr;
    if (addr_eq(&addr, &n->addr) && addresses_next(n, p, &p->place, &other))
        addr = other;
    dial(n, p, &addr);
}

int peers_set(struct node *n)
{
    uint32_t most = n->ring ? n->ring->value.member_count : n->form.count + 1 + n->join.count;
    struct peer *items = calloc(most ? most : 1, sizeof *items);
    if (!items)
        return KV_E_NO_MEMORY;
    struct peers old = n->peers;
    n->peers.items = items;
    n->peers.count = n->ring ? list_members(n, items) : list_hoped(n, items);
    n->peers.hoped = !n->ring;
    for (uint32_t i = 0; i < n->peers.count; i++) {
        const struct peer *known = find_in(&old, items[i].id);
        items[i].retry_us = UINT64_MAX;
        items[i].dead_since_us = n->now.mono_us;
        /* The parts look at the remaining peers as soon as they hear that a member is gone. If those seemed unreachable,
         * this node would catch up, and reads would not trust it meanwhile. */
        if (known && !old.hoped) {
            struct addr listed = items[i].addr;
            items[i] = *known;
            items[i].addr = listed;
        }
    }
    for (uint32_t i = 0; i < old.count; i++) {
        if (peers_find(n, old.items[i].id))
            continue;
        set_down(n, &old.items[i]);
        dial(n, &old.items[i], NULL);
    }
    for (uint32_t i = 0; i < n->peers.count; i++) {
        const struct peer *known = find_in(&old, items[i].id);
        if (known)
            carry_over(n, known, &items[i], old.hoped);
        else
            first_dial(n, &items[i]);
    }
    free(old.items);
    return KV_OK;
}

/* ---- HELLO, and what is answered to it ---- */

/* Its id is the time, which the WELCOME brings back: several may be on their way. */
void peers_say_hello(struct node *n, struct peer *p)
{
    struct message *m = outbox_send(n->out, to_peer(p->id), MSG_HELLO, id_make(ID_PEERS, n->now.mono_us));
    p->timing.asked_us = n->now.mono_us;
    health_asked(n, p);
    m->hello = (struct msg_hello){
        .role = ROLE_MEMBER,
        .cluster = n->cluster,
        .name = n->name,
        .member_id = n->self,
        .store_id = n->store_id,
        .generation = n->generation,
        .addr = n->addr,
        .sequence = n->sequence,
        .was_refused = n->snapshot.was_refused,
        .topology = (uint8_t)n->topology,
        .hub = n->hub,
        .sets_aside = true,
        .release = RELEASE_OWN,
        .support = SUPPORT_ALL,
        .ordering = SUPPORT_ALL,
        .large = support_large_level(&n->support),
        .sealing = SUPPORT_ALL,
        .fencing = SUPPORT_ALL,
        .datacenter = links_own_name(n),
    };
}

void peers_connected(struct node *n, uint32_t member)
{
    struct peer *p = peers_find(n, member);
    if (!p)
        return; /* no member any more; the shell has been told */
    set_down(n, p);
    p->connected = true;
    peers_say_hello(n, p);
}

void peers_lost(struct node *n, uint32_t member)
{
    struct peer *p = peers_find(n, member);
    if (!p)
        return;
    bool was_there = p->connected;
    if (p->up)
        membership_lost(n, member);
    set_down(n, p);
    if (was_there)
        follow_address(n, p);
    else
        look_elsewhere(n, p);
}

/* Whether the process that answered is the one that should live there. */
static bool is_who_it_should_be(const struct node *n, const struct peer *p, const struct msg_welcome *w)
{
    if (!n->ring)
        return strcmp(w->name, peers_name(n, p->id)) == 0;
    const struct member *m = ring_value_find(&n->ring->value, p->id);
    bool named = m && !ring_value_expelled(m) && strcmp(w->name, m->name) == 0;
    MUTANT(wrong_store, return named);
    return named && w->store_id == m->store_id;
}

/* A host name may stand for many nodes, so the name by which a member was found need not be its address: it
 * advertises that itself. */
static bool says_where(const struct msg_welcome *w)
{
    return w->addr && w->addr->port && !addr_is_any(w->addr);
}

const struct addr *peers_where(const struct peer *p)
{
    bool said = p->advertised.port && p->advertised_generation == p->generation;
    return said && !addr_is_any(&p->advertised) ? &p->advertised : &p->addr;
}

/* A member that answers where another was expected: its address is known now. */
static bool found_another(struct node *n, const struct peer *p, const struct msg_welcome *w)
{
    const struct addr *addr = says_where(w) ? w->addr : &p->addr;
    for (uint32_t i = 0; n->ring && i < n->peers.count; i++) {
        struct peer *other = &n->peers.items[i];
        const struct member *m = ring_value_find(&n->ring->value, other->id);
        if (!m || m->store_id != w->store_id || strcmp(m->name, w->name) != 0)
            continue;
        if (!other->connected && !addr_eq(&other->addr, addr))
            dial(n, other, addr);
        return true;
    }
    return false;
}

static void learn_copies(struct node *n, struct peer *p, const struct msg_welcome *w)
{
    bool was_behind = p->behind;
    p->behind = w->behind;
    support_heard(n, p, release_of(w->release, w->fencing), w->common_release, w->large);
    p->done_for = w->done_for;
    health_heard(n, p, w);
    if (was_behind != p->behind && p->reachable)
        standin_look(n);
}

static void disconnect_old_release(struct node *n, struct peer *p)
{
    if (log_may(n, &p->refused))
        outbox_log(n->out, LOG_ERROR,
                   "event=old_release peer=%s text=\"this peer runs a release before " RELEASE_OLDEST_TEXT
                   "; upgrade every node to " RELEASE_OLDEST_TEXT
                   " first, or stop all nodes and upgrade them together\"",
                   peers_name(n, p->id));
    peers_leave_alone(n, p, REFUSED_RETRY_US);
}

static void welcomed(struct node *n, struct peer *p, const struct message *m)
{
    const struct msg_welcome *w = &m->welcome;
    if (m->cluster != n->cluster_hash || !is_who_it_should_be(n, p, w)) {
        if (m->cluster == n->cluster_hash && found_another(n, p, w)) {
            met_one_of_us(n, p);
            return;
        }
        if (log_may(n, &p->refused)) {
            char text[ADDR_TEXT_MAX];
            outbox_log(
                n->out, LOG_WARN,
                "event=wrong_peer expected=%s addr=%s found=%s cluster=%s store=%016llx text=\"a different "
                "node, or the same node with a different data directory, answers at this member's address\"",
                peers_name(n, p->id), addr_format(&p->addr, text), w->name, w->cluster,
                (unsigned long long)w->store_id);
        }
        peers_not_there(n, p, REFUSED_RETRY_US);
        return;
    }
    if (welcome_is_too_old(w)) {
        disconnect_old_release(n, p);
        return;
    }
    if (!stores_began(n, w->store_id, w->generation, w->sequence, w->was_refused)) {
        if (log_may(n, &p->refused))
            outbox_log(n->out, LOG_ERROR,
                       "event=stale_store peer=%s store=%016llx generation=%llu sequence=%llu text=\"this "
                       "peer is ignored, because its data directory was rolled back to an older state\"",
                       peers_name(n, p->id), (unsigned long long)w->store_id,
                       (unsigned long long)w->generation, (unsigned long long)w->sequence);
        peers_leave_alone(n, p, REFUSED_RETRY_US);
        return;
    }
    p->up = true;
    p->guest = false;
    p->store_id = w->store_id;
    if (n->purge && p->generation != w->generation)
        purge_peer_restarted(n->purge, step_of(n), p->id);
    p->generation = w->generation;
    timing_measured(n, p, id_serial(m->id));
    hlc_compare(n, p, m);
    learn_copies(n, p, w);
    n->peers.introduced = true;
    hlc_handshake(n, m->hlc);
    if (says_where(w)) {
        p->advertised = *w->addr;
        p->advertised_generation = w->generation;
    }
    membership_heard(n, p->id, p->generation, peers_where(p));
    update_reachable(n, p);
    catchup_told(n, p, w->keeps, true);
    form_welcomed(n, p);
}

static void refused(struct node *n, struct peer *p, const struct message *m)
{
    const struct msg_refused *r = &m->refused;
    if (r->status == KV_E_NOT_MEMBER && join_active(n) && m->cluster == n->cluster_hash) {
        join_refused(n, p);
        return;
    }
    if (r->status == KV_E_NOT_MEMBER && recover_running(n) && m->ring_epoch < adopt_epoch(n) &&
        m->cluster == n->cluster_hash) {
        adopt_send(n, to_peer(p->id), 0);
        return;
    }
    if (r->status == KV_E_DUPLICATE_ID && n->conns.own_calls) {
        n->conns.own_calls--;
        met_one_of_us(n, p);
        return;
    }
    if (log_may(n, &p->refused)) {
        char text[ADDR_TEXT_MAX];
        outbox_log(n->out, LOG_WARN, "event=refused_by peer=%s addr=%s status=%s text=\"%s\"",
                   peers_name(n, p->id), addr_format(&p->addr, text), kv_error_word(r->status), r->text);
    }
    if (r->status == KV_E_DUPLICATE_ID && m->cluster == n->cluster_hash) {
        node_exit(
            n, KV_E_DUPLICATE_ID, "duplicate_id",
            arena_printf(&n->out->arena,
                         "another process is already running as %s, according to %s; this process exits",
                         n->name, peers_name(n, p->id)));
        return;
    }
    if (r->status == KV_E_STALE_STORE && m->cluster == n->cluster_hash) {
        snapshot_refused(n, p);
        return;
    }
    if (r->status == KV_E_AGAIN)
        peers_leave_alone(n, p, AGAIN_RETRY_US);
    else
        peers_not_there(n, p, REFUSED_RETRY_US);
}

void peers_message(struct node *n, struct peer *p, struct message *m)
{
    if (!p->connected)
        return; /* of a connection that is given up */
    if (m->type == MSG_CHANGE_REPLY) {
        join_message(n, p, m);
        return;
    }
    if (p->up) {
        if (m->type != MSG_WELCOME || welcome_is_too_old(&m->welcome))
            return;
        if (m->id) /* A WELCOME without an id is an announcement, which answers no HELLO. */
            timing_measured(n, p, id_serial(m->id));
        hlc_compare(n, p, m); /* as it was asked to by ask_time */
        stores_acknowledged(n, p, m->welcome.durable);
        learn_copies(n, p, &m->welcome);
        if (id_serial(m->id) >= n->catchup.doubted_us)
            catchup_told(n, p, m->welcome.keeps, false);
        return;
    }
    if (m->type == MSG_WELCOME)
        welcomed(n, p, m);
    else
        refused(n, p, m);
}

/* ---- what membership says ---- */

static void log_change(struct node *n, const struct member_change *c)
{
    static const enum log_level levels[] = {LOG_INFO, LOG_INFO, LOG_WARN, LOG_INFO};
    if (c->before == c->now.state)
        return;
    char text[ADDR_TEXT_MAX];
    outbox_log(
        n->out, levels[c->now.state], "event=member_%s member=%u name=%s addr=%s generation=%llu was=%s",
        member_state_name(c->now.state), c->member, peers_name(n, c->member), addr_format(&c->now.addr, text),
        (unsigned long long)c->now.generation, member_state_name(c->before));
}

void peers_member_changes(struct node *n)
{
    struct member_change c;
    while (roster_next_change(&n->members, &c)) {
        log_change(n, &c);
        addresses_learned(n, c.member, &c.now);
        struct peer *p = peers_find(n, c.member);
        if (!p)
            continue;
        follow_address(n, p);
        update_reachable(n, p);
    }
}

/* ---- time ---- */

/* One member a second is told HELLO again, in turn, and says what time it is there: connections live for long, and
 * the clocks at their ends are set meanwhile. So are those that were away: whether they have caught up. */
static void ask_time(struct node *n)
{
    struct peers *all = &n->peers;
    if (!all->count || n->now.mono_us < all->asked_us + CLOCK_ASK_US || outbox_room(n->out) < OUT_MAX / 2)
        return;
    all->asked_us = n->now.mono_us;
    uint32_t next = all->asked++ % all->count;
    for (uint32_t i = 0; i < all->count && outbox_room(n->out) > OUT_MAX / 4; i++)
        if (all->items[i].up &&
            (i == next || all->items[i].behind || all->items[i].done_for != n->standin.away))
            peers_say_hello(n, &all->items[i]);
}

void peers_tick(struct node *n)
{
    ask_time(n);
    for (uint32_t i = 0; i < n->peers.count; i++)
        if (n->peers.items[i].retry_us <= n->now.mono_us)
            peers_dial_now(n, &n->peers.items[i], &n->peers.items[i].addr);
}

uint64_t peers_deadline_us(const struct node *n)
{
    uint64_t at = UINT64_MAX;
    for (uint32_t i = 0; i < n->peers.count; i++)
        if (n->peers.items[i].retry_us < at)
            at = n->peers.items[i].retry_us;
    return at;
}

void peers_check(const struct node *n)
{
    for (uint32_t i = 0; i < n->peers.count; i++) {
        const struct peer *p = &n->peers.items[i];
        KV_ASSERT(i == 0 || n->peers.items[i - 1].id < p->id);
        KV_ASSERT(!p->up || p->connected);
        KV_ASSERT(!p->guest || (p->connected && !p->up));
        KV_ASSERT(!p->reachable || p->up);
        KV_ASSERT(p->retry_us == UINT64_MAX || !p->connected);
        const struct member *m = n->coord ? ring_value_find(&n->ring->value, p->id) : NULL;
        KV_ASSERT(!m || coord_peer_reachable(n->coord, p->id) == (p->reachable && !m->dead));
        KV_ASSERT(p->reachable == (p->up && membership_alive(n, p->id)));
    }
}

void peers_deinit(struct node *n)
{
    free(n->peers.items);
}
