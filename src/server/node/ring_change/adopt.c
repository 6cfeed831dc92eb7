/* The ring in force and how this node comes by a newer one: every header carries the sender's epoch, so a
 * node that is behind learns of it from any message and fetches it.
 *
 * While some members have put a ring in force and others have not yet, the latter refuse what the former ask,
 * and requests wait. Computing and writing a ring takes each member a different time. So a member puts it in
 * force not when it is ready, but when another one has: every message shows that, so the switch spreads as
 * fast as messages do. A member that hears of none goes first, TOGETHER_US after it learned of the ring.
 *
 * Invariants: an epoch is on disk before it is served; the epoch in force never goes back; one is written at
 * a time. */
#include "base/mutant.h"
#include "ring/voters.h"
#include "server/node/internal.h"

#include <stdio.h>
#include <stdlib.h>

/* Longer than it usually takes to write a ring down, and too short to be noticed by an operator. */
#define TOGETHER_US UINT64_C(30000)

uint64_t adopt_epoch(const struct node *n)
{
    return n->ring ? n->ring->value.epoch : 0;
}

bool adopt_leaving(const struct node *n)
{
    const struct member *m = n->ring ? ring_value_find(&n->ring->value, n->self) : NULL;
    return m && ring_value_leaving(m);
}

bool adopt_stays(const struct node *n)
{
    const struct member *m = n->ring ? ring_value_find(&n->ring->value, n->self) : NULL;
    return m && m->weight > 0 && (n->ring->value.phase == RING_STABLE || m->old_weight > 0);
}

/* ---- asking, answering ---- */

void adopt_heard(struct node *n, struct endpoint from, uint64_t epoch)
{
    if (epoch <= adopt_epoch(n) || (n->adopt.next && epoch <= n->adopt.next->value.epoch))
        return;
    if (n->adopt.asked_us && n->now.mono_us < n->adopt.asked_us + RING_FETCH_US)
        return;
    n->adopt.asked_us = n->now.mono_us;
    outbox_send(n->out, from, MSG_RING_GET, id_make(ID_NODE, epoch));
}

void adopt_send(struct node *n, struct endpoint to, uint64_t id)
{
    const struct inbound *c = to.conn ? conns_find(n, to.conn) : NULL;
    struct blob *value = n->adopt.value;
    if (c && !c->member && !c->guest && n->adopt.plain)
        value = n->adopt.plain;
    outbox_send(n->out, to, MSG_RING, id)->ring.value = blob_ref(value);
}

/* Takes the value over. KV_E_NO_MEMORY: it is the ring's all the same. */
static int set_value(struct node *n, struct blob *value)
{
    const struct ring_value *v = &n->ring->value;
    struct buf plain = {0};
    blob_unref(n->adopt.value);
    blob_unref(n->adopt.plain);
    n->adopt.value = value;
    n->adopt.plain = NULL;
    uint32_t i = 0;
    while (i < v->member_count && !v->members[i].aside_ms)
        i++;
    if (i == v->member_count && !ring_value_recovers(v))
        return KV_OK;
    if (ring_value_encode_plain(v, &plain) == KV_OK)
        n->adopt.plain = blob_copy(buf_bytes(&plain));
    buf_deinit(&plain);
    return n->adopt.plain ? KV_OK : KV_E_NO_MEMORY;
}

/* ---- taking one over ---- */

static void write_next(struct node *n)
{
    node_write_meta(n, OP_RING, META_RING, arena_copy(&n->out->arena, blob_bytes(n->adopt.next_value)));
    n->adopt.retry_us = UINT64_MAX;
}

static int decode(const struct node *n, struct bytes value, struct ring **out)
{
    struct ring_value v;
    int rc = ring_value_decode(value, &v);
    if (rc != KV_OK)
        return rc;
    rc = ring_create_after(&v, n->ring, out);
    ring_value_deinit(&v);
    return rc;
}

static void drop_next(struct node *n)
{
    if (n->adopt.next)
        ring_destroy(n->adopt.next);
    blob_unref(n->adopt.next_value);
    n->adopt.next = NULL;
    n->adopt.next_value = NULL;
    n->adopt.retry_us = UINT64_MAX;
}

/* By its store: a member of this node's name with another store has replaced it, or is replaced by it. */
static const struct member *find_self(const struct node *n, const struct ring *r)
{
    for (uint32_t i = 0; i < r->value.member_count; i++) {
        const struct member *m = &r->value.members[i];
        MUTANT(wrong_store, if (strcmp(m->name, n->name) == 0) return m);
        if (strcmp(m->name, n->name) == 0 && m->store_id == n->store_id)
            return m;
    }
    return NULL;
}

/* It was away for too long: what it has is of the past. */
static bool too_late(const struct member *self)
{
    return self && self->dead && ring_value_aside(self);
}

/* A recovery may be lost and repeated with a lower epoch. A joiner that had stored the lost one could never follow. */
static bool is_premature(const struct node *n, const struct ring *next)
{
    return ring_value_recovers(&next->value) && join_active(n) && !centre_is_here(n) && !find_self(n, next);
}

static bool is_reachable_peer(const struct member *m, const void *node)
{
    const struct peer *p = peers_find(node, m->id);
    return p && p->reachable;
}

/* If the other members missed the decision that ends a leave, they could not repeat it without this node's vote. */
static bool vote_is_still_needed(const struct node *n, const struct ring *next)
{
    return adopt_leaving(n) && !find_self(n, next) &&
           !ring_voters_suffice(ring_count_voters(&n->ring->value, is_reachable_peer, n));
}

/* Another node has the ring of `stored_epoch` on its disk. */
static void begin(struct node *n, struct bytes value, uint64_t stored_epoch)
{
    if (n->adopt.next)
        return; /* one at a time; what is newer will be heard of again */
    int rc = decode(n, value, &n->adopt.next);
    if (rc == KV_OK &&
        (n->adopt.next->value.partitions != n->partitions || !centre_same(n, &n->adopt.next->value)))
        rc = KV_E_WRONG_CLUSTER;
    if (rc == KV_OK && n->adopt.next->value.epoch > adopt_epoch(n) && !is_premature(n, n->adopt.next) &&
        (stored_epoch > adopt_epoch(n) || !vote_is_still_needed(n, n->adopt.next))) {
        n->adopt.next_value = blob_copy(value);
        rc = n->adopt.next_value ? KV_OK : KV_E_NO_MEMORY;
    }
    if (rc != KV_OK)
        outbox_log(n->out, LOG_ERROR, "event=ring_refused status=%s text=\"%s\"", kv_error_word(rc),
                   kv_error_text(rc));
    if (!n->adopt.next_value) {
        drop_next(n);
        return;
    }
    n->adopt.known_us = n->now.mono_us;
    write_next(n);
}

void adopt_begin(struct node *n, struct bytes value)
{
    begin(n, value, 0);
}

void adopt_message(struct node *n, const struct message *m)
{
    if (m->ring.value)
        begin(n, blob_bytes(m->ring.value), m->ring_epoch);
}

/* ---- in force ---- */

/* ---- in the ring, and out of it for ever */

/* A store that is taken into a ring is marked: when a later ring is without it, what it holds is of the past,
 * and it must never come back as if it were blank. Written before the ring that may say so can be. */
static void mark_member(struct node *n)
{
    if (!n->self || n->adopt.member == n->self)
        return;
    n->adopt.mark_us = UINT64_MAX;
    uint8_t id[8];
    be64_put(id, n->self);
    node_write_meta(n, OP_MEMBER, META_MEMBER, arena_copy(&n->out->arena, bytes_of(id, sizeof id)));
}

void adopt_marked(struct node *n, int status)
{
    if (status == KV_OK)
        n->adopt.member = n->self;
    else
        n->adopt.mark_us = n->now.mono_us + META_RETRY_US;
}

/* Given up for the change that is under way, the others go on as if this node did not exist: so it must not.
 * It may come back, and waits, without a part in anything, for the end of the change, when it is a member as
 * before or none.
 */
static bool given_up(const struct member *self)
{
    return self && ring_value_expelled(self);
}

/* The successor had this node's address, so it is not running. It was most likely this node, started with --replace before its
 * volume was mounted. The successor can be replaced in turn, provided that its keys have other replicas. */
static bool replaced_in_place(const struct node *n, const struct ring_value *v)
{
    const struct member *successor = ring_value_find_name(v, n->name);
    return successor && successor->id != n->adopt.member && addr_eq(&successor->addr, &n->addr) &&
           v->replicas > 1 && !centre_is_here(n);
}

/* A blank node with the hub's name and --join waits for the recovery that makes it the hub. */
static bool is_unwanted_hub(const struct node *n)
{
    return centre_is_here(n) && !n->join.count;
}

static void refuse_blank_hub(struct node *n, const struct ring_value *v)
{
    char other[ADDR_TEXT_MAX] = "HOST:PORT", own[ADDR_TEXT_MAX];
    for (uint32_t i = 0; i < v->member_count; i++) {
        const struct peer *p = peers_find(n, v->members[i].id);
        if (v->members[i].id == v->hub)
            continue;
        addr_format(&v->members[i].addr, other);
        if (p && (p->up || p->guest))
            break;
    }
    node_exit(n, KV_E_NOT_MEMBER, "hub_data_missing",
              arena_printf(
                  &n->out->arena,
                  "this node is the hub, but this data directory does not hold its data. Start it with its "
                  "original data directory. If that is lost, add --topology %s --hub %s --join %s, and run "
                  "'kvcli --nodes %s recover --plan'",
                  topology_name(n->topology), n->hub, other, addr_format(&n->addr, own)));
}

/* The new ring does not contain this node: `old` is the one before, NULL after a start. */
static void leave(struct node *n, const struct ring *old, const struct ring *next)
{
    if (too_late(find_self(n, next))) {
        n->fate = NODE_REJOINS;
        node_exit(
            n, KV_E_NOT_MEMBER, "returned_late",
            "this node was down for longer than --return-within, so its data could bring deleted keys back");
        return;
    }
    if (find_self(n, next)) {
        n->fate = n->stopping ? NODE_RESTARTS : NODE_WAITS;
        node_exit(n, KV_E_NOT_MEMBER, "excluded",
                  "this node was unreachable, and is excluded from the current ring change. It restarts, "
                  "and waits until the change ends");
        return;
    }
    const struct member *before = old ? ring_value_find(&old->value, n->self) : NULL;
    bool asked = before && before->weight == 0 && old->value.phase != RING_STABLE;
    if (asked && next->value.phase == RING_STABLE) {
        outbox_log(n->out, LOG_INFO, "event=left name=%s epoch=%llu text=\"left the ring\"", n->name,
                   (unsigned long long)next->value.epoch);
        n->fate = NODE_DEPARTED;
        node_exit(n, KV_OK, "left", "left the ring");
        return;
    }
    if (centre_is_here(n) && !n->adopt.member) {
        refuse_blank_hub(n, &next->value);
        return;
    }
    if (replaced_in_place(n, &next->value)) {
        n->fate = NODE_REJOINS;
        node_exit(
            n, KV_E_NOT_MEMBER, "replaced",
            "this member was replaced by a start with --replace on another data directory, perhaps before "
            "the volume was mounted. The node now joins again, and streams its keys from the other replicas");
        return;
    }
    n->fate = NODE_DEPARTED;
    node_exit(
        n, KV_E_NOT_MEMBER, "removed",
        arena_printf(&n->out->arena,
                     "this data directory is out of the ring since epoch %llu: its member has left, or was "
                     "removed or replaced, or its join was undone. To join again, start with an empty data "
                     "directory and --join",
                     (unsigned long long)next->value.epoch));
}

#define IGNORED "event=setting_ignored setting=%s text=\""

/* Once per process, when the node is a member: the ring overrides these settings. */
static void log_ignored_settings(struct node *n)
{
    const struct ring_value *v = &n->ring->value;
    const struct member *m = ring_value_find(v, n->self);
    unsigned given = n->adopt.unchecked;
    uint32_t weight = m->weight ? m->weight : m->old_weight ? m->old_weight : m->aside_weight;
    n->adopt.unchecked = 0;
    datacenters_log_ignored(n, given);
    if ((given & SETTING_WEIGHT) && n->weight != weight)
        outbox_log(n->out, LOG_WARN,
                   IGNORED
                   "--weight %u is ignored: this member has weight %u. Change that with 'kvcli node weight "
                   "%s %u'\"",
                   "weight", n->weight, weight, n->name, n->weight);
    if ((given & SETTING_ZONE) && strcmp(n->zone, m->zone) != 0)
        outbox_log(n->out, LOG_WARN,
                   IGNORED
                   "--zone %s is ignored: this member is in %s%s. Change that with 'kvcli node zone %s %s'\"",
                   "zone", n->zone, m->zone[0] ? "zone " : "no zone", m->zone, n->name, n->zone);
    if ((given & SETTING_HUB) && !v->hub)
        outbox_log(n->out, LOG_WARN,
                   IGNORED "--hub is ignored: the cluster has the ring topology, without a hub\"", "hub");
}

static void log_place(struct node *n)
{
    const struct ring *r = n->ring;
    if (n->self && n->adopt.unchecked)
        log_ignored_settings(n);
    if (n->self)
        outbox_log(n->out, LOG_INFO,
                   "event=ring epoch=%llu members=%u replicas=%u id=%u partitions=%u hash=%016llx",
                   (unsigned long long)r->value.epoch, r->value.member_count, r->value.replicas, n->self,
                   ring_owned(r, n->self), (unsigned long long)r->hash);
    else
        outbox_log(n->out, LOG_WARN,
                   "event=newcomer epoch=%llu name=%s store=%016llx text=\"this data directory is not a "
                   "member of the cluster yet\"",
                   (unsigned long long)r->value.epoch, n->name, (unsigned long long)n->store_id);
}

/* Members that came, and members that went. A founder that has welcomed this node is known to be alive; all
 * others count as dead until first heard of. */
static int tell_members(struct node *n, const struct ring *old)
{
    const struct ring_value *v = &n->ring->value;
    for (uint32_t i = 0; old && i < old->value.member_count; i++) {
        const struct member *m = ring_value_find(v, old->value.members[i].id);
        if (!m || ring_value_expelled(m))
            roster_remove(&n->members, old->value.members[i].id);
    }
    for (uint32_t i = 0; i < v->member_count; i++) {
        if (v->members[i].id == n->self || ring_value_expelled(&v->members[i]))
            continue;
        int rc = roster_add(&n->members, n->now, v->members[i].id, addresses_of(n, &v->members[i]), false);
        if (rc != KV_OK)
            return rc;
        const struct peer *p = peers_find(n, v->members[i].id);
        if (p && p->up)
            membership_heard(n, p->id, p->generation, peers_where(p));
    }
    return KV_OK;
}

/* What the lost hub said of the members is void, so this node meets them anew. */
static int follow_new_hub(struct node *n)
{
    for (uint32_t i = 0; i < n->peers.count; i++)
        peers_leave_alone(n, &n->peers.items[i], RING_FETCH_US);
    membership_deinit(n);
    return membership_create(n);
}

/* Tells all parts of the ring in n->ring; `old` is the one before, or NULL. */
static int tell_all(struct node *n, const struct ring *old)
{
    int rc = n->self && !n->coord ? parts_create(n) : KV_OK;
    if (rc == KV_OK)
        rc = peers_set(n);
    if (rc != KV_OK || !n->self)
        return rc;
    if (old && old->value.hub != n->ring->value.hub)
        rc = follow_new_hub(n);
    if (rc == KV_OK)
        rc = tell_members(n, old);
    return rc == KV_OK ? parts_ring_set(n) : rc;
}

static void put_in_force(struct node *n, struct ring *next, struct blob *value)
{
    struct ring *old = n->ring;
    bool founding = form_active(n);
    const struct member *self = find_self(n, next);
    bool gone = too_late(self) || (!self && (n->self || n->adopt.member || is_unwanted_hub(n)));
    if (gone || (n->self && given_up(self))) {
        leave(n, old, next);
        ring_destroy(next);
        blob_unref(value);
        return;
    }
    bool switches = next->value.phase == RING_SWITCH || (old && old->value.phase == RING_SWITCH);
    n->ring = next;
    n->self = self && !given_up(self) ? self->id : 0;
    int rc = set_value(n, value);
    rc = rc == KV_OK ? tell_all(n, old) : rc;
    if (old)
        ring_destroy(old);
    if (rc != KV_OK) {
        node_exit(n, rc, "no_memory", "out of memory while adopting a new ring");
        return;
    }
    log_place(n);
    mark_member(n);
    conns_ring_changed(n);
    if (switches)
        conns_announce_ring(n);
    stores_ring_changed(n);
    addresses_ring_changed(n);
    change_ring_changed(n);
    for (uint32_t i = 0; founding && i < n->peers.count; i++)
        if (n->peers.items[i].up)
            adopt_send(n, to_peer(n->peers.items[i].id), 0); /* others may still be waiting for it */
}

/* Whether the ring that is on disk is to be put in force now. A node that does not serve, or has no peers,
 * need not wait for others. */
static bool is_time(const struct node *n)
{
    bool alone = true;
    for (uint32_t i = 0; i < n->peers.count; i++) {
        if (n->peers.items[i].epoch >= n->adopt.next->value.epoch)
            return true;
        alone = alone && !n->peers.items[i].up;
    }
    return alone || !n->self || n->now.mono_us >= n->adopt.known_us + TOGETHER_US;
}

void adopt_look(struct node *n)
{
    if (!n->adopt.written || !is_time(n))
        return;
    struct ring *next = n->adopt.next;
    struct blob *value = n->adopt.next_value;
    n->adopt.next = NULL;
    n->adopt.next_value = NULL;
    n->adopt.written = false;
    put_in_force(n, next, value);
}

void adopt_written(struct node *n, int status)
{
    KV_ASSERT(n->adopt.next && !n->adopt.written);
    if (status != KV_OK) {
        n->adopt.retry_us = n->now.mono_us + META_RETRY_US;
        return;
    }
    n->adopt.written = true;
    adopt_look(n);
}

void adopt_tick(struct node *n)
{
    adopt_look(n);
    if (n->adopt.retry_us <= n->now.mono_us)
        write_next(n);
    if (n->adopt.mark_us <= n->now.mono_us)
        mark_member(n);
}

uint64_t adopt_deadline_us(const struct node *n)
{
    uint64_t force_us = n->adopt.written ? n->adopt.known_us + TOGETHER_US : UINT64_MAX;
    uint64_t again_us = n->adopt.retry_us < n->adopt.mark_us ? n->adopt.retry_us : n->adopt.mark_us;
    return force_us < again_us ? force_us : again_us;
}

/* ---- after a start ---- */

/* A store keeps the name under which it joined: under another it is no member, and its data is of no use. */
int adopt_check_name(const struct node *n, const struct ring_value *v, char error[256])
{
    for (uint32_t i = 0; i < v->member_count; i++) {
        const struct member *m = &v->members[i];
        if (m->store_id != n->store_id || strcmp(m->name, n->name) == 0)
            continue;
        snprintf(error, 256, "this data belongs to %s, not to %s: start it with --name %s", m->name, n->name,
                 m->name);
        return KV_E_INVALID;
    }
    return KV_OK;
}

int adopt_restore(struct node *n, struct bytes value, char error[256])
{
    int rc = decode(n, value, &n->ring);
    if (rc == KV_E_NO_MEMORY)
        return rc;
    if (rc != KV_OK) {
        snprintf(error, 256, "the ring stored in the data directory is corrupt; replace this node");
        return KV_E_CORRUPT;
    }
    rc = adopt_check_name(n, &n->ring->value, error);
    if (rc != KV_OK)
        return rc;
    struct blob *copy = blob_copy(value);
    if (!copy)
        return KV_E_NO_MEMORY;
    rc = set_value(n, copy);
    if (rc != KV_OK)
        return rc;
    n->partitions = n->ring->value.partitions;
    const struct member *self = find_self(n, n->ring);
    if (!self)
        return KV_OK;
    rc = datacenters_check_member(n, self, error);
    if (rc != KV_OK)
        return rc;
    /* Given up, it waits, and with it what it keeps for others: as a member again it hands that over. */
    MUTANT(given_up_forgets_hints, if (given_up(self)) return KV_OK);
    rc = hints_create(self->id, n->hints_max_bytes, &n->hints);
    if (rc != KV_OK || given_up(self))
        return rc;
    n->self = self->id;
    return parts_create(n);
}

void adopt_start(struct node *n)
{
    if (!n->ring)
        return;
    const struct member *self = find_self(n, n->ring);
    if (too_late(self) || ((n->adopt.member || is_unwanted_hub(n)) && !self)) {
        leave(n, NULL, n->ring);
        return;
    }
    int rc = tell_all(n, NULL);
    if (rc != KV_OK) {
        node_exit(n, rc, "no_memory", "out of memory while loading the ring");
        return;
    }
    catchup_begin(n, true);
    log_place(n);
    mark_member(n);
    change_ring_changed(n);
}

void adopt_deinit(struct node *n)
{
    drop_next(n);
    blob_unref(n->adopt.value);
    blob_unref(n->adopt.plain);
    if (n->ring)
        ring_destroy(n->ring);
}

void adopt_check(const struct node *n)
{
    KV_ASSERT(!n->ring || n->adopt.value);
    KV_ASSERT(!n->adopt.next || n->adopt.next->value.epoch > adopt_epoch(n));
}
