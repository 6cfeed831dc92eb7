/* When a member has been away for --replace-after, the others set it aside: the ring goes on without it, so that strict
 * requests work again everywhere, and the next failure finds full majorities. ring/next.c says when that loses nothing.
 * Here is who may judge that it was away for so long: a node that has itself been awake, and in touch with a majority,
 * all that time, under one ring. So no member is set aside by a node that has just started, was
 * suspended or was cut off. Each return of a member doubles the wait before it is set aside again, so that an unstable
 * machine does not move data for ever.
 *
 * The member stays in the ring's value, and nothing is purged while it may come back (server/repair/purge.h asks it, too).
 * When it is there again it finds itself set aside. What it took while it was cut off may be on no other disk, so it
 * gives each partition to one of the homes before it says that it may be taken back; it keeps all that it has, which is
 * then compared instead of copied. */
#include "base/backoff.h"
#include "base/hash.h"
#include "base/mutant.h"
#include "base/number.h"
#include "server/node/internal.h"

#define LOOK_US     UINT64_C(1000000)
#define URGENCY     1u
#define ASLEEP_US   UINT64_C(5000000) /* between two looks: this node has not run meanwhile */
#define DOUBLED_MAX 6u                /* the longest wait is 64 times --replace-after */
#define FORGET      100u              /* a return is forgotten after so many times --replace-after */

#define RETURNS_VERSION 1u
#define RETURN_BYTES    24u

void aside_config(struct node *n, const struct node_config *config)
{
    struct aside *a = &n->aside;
    a->after_us = config->aside_after_us ? config->aside_after_us : UINT64_MAX;
    a->within_ms = (config->return_within_us ? config->return_within_us : ASIDE_WITHIN_US) / 1000;
    a->look_us = UINT64_MAX;
}

bool aside_here(const struct node *n)
{
    const struct member *m = n->self ? ring_value_find(&n->ring->value, n->self) : NULL;
    return m && ring_value_aside(m);
}

/* ---- who is away */

/* On disk: version | {member, times, epoch, at_ms}..., big-endian. When that fails it is written with the next one. */
static void write_returns(struct node *n)
{
    const struct aside *a = &n->aside;
    uint8_t *data = arena_alloc(&n->out->arena, 1 + sizeof a->returns), *p = data;
    if (!data)
        return;
    *p++ = RETURNS_VERSION;
    for (uint32_t i = 0; i < ASIDE_RETURNS; i++) {
        if (!a->returns[i].times)
            continue;
        be32_put(p, a->returns[i].member);
        be32_put(p + 4, a->returns[i].times);
        be64_put(p + 8, a->returns[i].epoch);
        be64_put(p + 16, a->returns[i].at_ms);
        p += RETURN_BYTES;
    }
    node_write_meta(n, OP_RETURNS, META_RETURNS, bytes_of(data, (size_t)(p - data)));
}

int aside_restore(struct node *n, struct bytes in)
{
    uint8_t version;
    if (in.len == 0)
        return KV_OK;
    if (bytes_take_byte(&in, &version) != KV_OK || version != RETURNS_VERSION || in.len % RETURN_BYTES ||
        in.len / RETURN_BYTES > ASIDE_RETURNS)
        return KV_E_CORRUPT;
    for (; in.len; in = bytes_of(in.data + RETURN_BYTES, in.len - RETURN_BYTES))
        n->aside.returns[n->aside.next_return++] = (struct aside_return){.member = be32_get(in.data),
                                                                         .times = be32_get(in.data + 4),
                                                                         .epoch = be64_get(in.data + 8),
                                                                         .at_ms = be64_get(in.data + 16)};
    return KV_OK;
}

/* Once an epoch. */
static void remember(struct node *n, uint32_t member, uint64_t epoch)
{
    struct aside *a = &n->aside;
    uint32_t at = 0;
    while (at < ASIDE_RETURNS && a->returns[at].member != member)
        at++;
    if (at == ASIDE_RETURNS) {
        at = a->next_return++ % ASIDE_RETURNS;
        a->returns[at] = (struct aside_return){.member = member};
    }
    if (a->returns[at].epoch == epoch)
        return;
    a->returns[at].times++;
    a->returns[at].epoch = epoch;
    a->returns[at].at_ms = hlc_to_ms(hlc_now(n));
    write_returns(n);
}

/* Members that are taken back by the change that is under way, and one that was back before it was set aside: data was
 * moved for that, too. */
static void remember_returns(struct node *n)
{
    const struct ring_value *v = &n->ring->value;
    struct aside *a = &n->aside;
    for (uint32_t i = 0; v->phase != RING_STABLE && i < v->member_count; i++)
        if (v->members[i].aside_ms && v->members[i].weight)
            remember(n, v->members[i].id, v->since);
    const struct member *m = ring_value_find(v, a->going);
    if (v->phase == RING_STABLE && m && m->weight && membership_alive(n, m->id))
        remember(n, m->id, v->epoch);
    a->going = v->phase != RING_STABLE && v->queue[0].kind == RING_ASIDE ? v->queue[0].member : 0;
}

/* How long a member has to be away. */
static uint64_t patience_us(const struct node *n, uint32_t member)
{
    const struct aside *a = &n->aside;
    for (uint32_t i = 0; i < ASIDE_RETURNS; i++) {
        const struct aside_return *r = &a->returns[i];
        if (r->member == member && r->times && hlc_to_ms(hlc_now(n)) < r->at_ms + FORGET * a->after_us / 1000)
            return backoff_delay(a->after_us, r->times, a->after_us << DOUBLED_MAX);
    }
    return a->after_us;
}

uint64_t aside_overdue_ms(const struct node *n, const struct peer *p)
{
    const struct aside *a = &n->aside;
    const struct member *m = ring_value_find(&n->ring->value, p->id);
    if (a->after_us == UINT64_MAX || !m || !p->dead_since_us)
        return 0;
    uint64_t since_us = p->dead_since_us > a->awake_us ? p->dead_since_us : a->awake_us;
    uint64_t away_us = n->now.mono_us - since_us, now_ms = hlc_to_ms(hlc_now(n));
    if (ring_value_aside(m))
        return away_us >= a->after_us && now_ms >= m->aside_ms + a->within_ms ? now_ms : 0;
    return away_us >= patience_us(n, p->id) ? now_ms : 0;
}

/* ---- changes that could not finish */

static const struct aside_verdict *verdict_on(const struct node *n, uint32_t member)
{
    const struct aside_verdicts *all = &n->aside.verdicts;
    for (uint32_t i = 0; i < all->count; i++)
        if (all->items[i].member == member)
            return &all->items[i];
    return NULL;
}

/* Gossip can take seconds to declare a whole data centre dead, whereas the pings of aside_member_died show a failed link at once. */
static bool datacenter_is_silent(const struct node *n, uint32_t datacenter)
{
    const struct ring_value *v = &n->ring->value;
    uint32_t members = 0, answering = 0;
    for (const struct member *m = v->members; m < v->members + v->member_count; m++) {
        if (m->datacenter != datacenter || !m->weight || !m->store_id || m->dead)
            continue;
        members++;
        answering += m->id == n->self || !coord_peer_is_down(n->coord, n->now, m->id);
    }
    return v->datacenter_count > 1 && 2 * answering < members;
}

bool aside_unhindered(const struct node *n, uint32_t member)
{
    const struct aside_verdict *v = verdict_on(n, member);
    const struct member *m = ring_value_find(&n->ring->value, member);
    return ring_value_aside(m) ||
           (v && v->obstacle.kind == RING_NO_OBSTACLE && !datacenter_is_silent(n, m->datacenter));
}

const char *aside_obstacle_text(struct node *n, uint32_t member)
{
    const struct aside_verdict *v = verdict_on(n, member);
    if (!v || v->obstacle.kind == RING_NO_OBSTACLE)
        return NULL;
    struct arena *arena = &n->out->arena;
    const char *name = peers_name(n, member), *other = peers_name(n, v->obstacle.member);
    const char *what = ring_value_aside(ring_value_find(&n->ring->value, member)) ? "rejoin" : "be evicted";
    if (v->obstacle.kind == RING_TOO_FEW)
        return arena_printf(arena, "%s cannot be evicted: too few nodes would remain", name);
    if (v->obstacle.kind == RING_DATACENTER_DOWN)
        return arena_printf(arena, "%s is not evicted: most of its data centre is unreachable", name);
    if (!v->obstacle.member)
        return arena_printf(arena, "%s cannot be evicted: its other replicas are not a quorum", name);
    if (v->obstacle.kind == RING_NO_QUORUM)
        return arena_printf(arena,
                            "%s cannot %s while %s is down: some partitions have no quorum without both",
                            name, what, other);
    return arena_printf(arena, "%s cannot %s while %s is down: %s would have to %s partitions", name, what,
                        other, other, v->obstacle.kind == RING_NEW_HOME_DOWN ? "receive" : "hand over");
}

static bool is_due(const struct node *n, const struct peer *p)
{
    const struct member *m = ring_value_find(&n->ring->value, p->id);
    return m && (ring_value_aside(m) ? membership_alive(n, p->id) : aside_overdue_ms(n, p) != 0);
}

/* Judges one member per look, so that the failure of a large zone does not stall the node. */
static void judge_next(struct node *n)
{
    const struct ring_value *v = &n->ring->value;
    struct aside_verdicts *all = &n->aside.verdicts;
    struct ring_word words[MEMBERS_MAX];
    uint64_t situation = hash64_mix(v->epoch);
    for (uint32_t i = 0; i < v->member_count; i++) {
        uint32_t id = v->members[i].id;
        words[i] = (struct ring_word){.member = id, .alive = id == n->self || membership_alive(n, id)};
        const struct peer *p = words[i].alive ? NULL : peers_find(n, id);
        words[i].overdue_ms = p ? aside_overdue_ms(n, p) : 0;
        situation = words[i].alive ? situation : hash64_mix(situation + id) + (words[i].overdue_ms != 0);
    }
    if (situation != all->situation)
        all->count = 0;
    all->situation = situation;
    for (uint32_t i = 0; i < n->peers.count; i++) {
        struct aside_verdict verdict = {.member = n->peers.items[i].id};
        if (verdict_on(n, verdict.member) || !is_due(n, &n->peers.items[i]))
            continue;
        if (ring_change_obstacle(n->ring, words, v->member_count, verdict.member, &verdict.obstacle) != KV_OK)
            return;
        all->items[all->count++] = verdict;
        /* A member that is not overdue yet is no news, because the two may soon be evicted together. */
        const struct peer *other = peers_find(n, verdict.obstacle.member);
        if (verdict.obstacle.kind != RING_NO_OBSTACLE && (!other || aside_overdue_ms(n, other)))
            outbox_log(n->out, LOG_WARN, "event=eviction_blocked name=%s text=\"%s\"",
                       peers_name(n, verdict.member), aside_obstacle_text(n, verdict.member));
        return;
    }
}

/* ---- this node is */

bool aside_given(const struct node *n)
{
    return n->aside.stage == ASIDE_GIVEN;
}

void aside_gave(struct node *n)
{
    struct aside *a = &n->aside;
    if (a->stage != ASIDE_GIVES || --a->left)
        return;
    a->stage = ASIDE_GIVEN;
    outbox_log(n->out, LOG_INFO,
               "event=handed_over text=\"the other nodes now have every write that this node held\"");
    change_look(n);
}

/* A write that is on its way to the disk might be overlooked. */
static void give(struct node *n)
{
    struct aside *a = &n->aside;
    if (n->replica.active)
        return;
    a->stage = ASIDE_GIVES;
    MUTANT(aside_unheard, a->stage = ASIDE_GIVEN);
    a->left = n->partitions;
    for (uint32_t p = 0; a->stage == ASIDE_GIVES && p < n->partitions; p++) {
        struct takeover t = {.urgency = URGENCY, .filled = true, .mends = true};
        uint32_t list[PREFERENCE_MAX];
        ring_preference(n->ring, p, list);
        while (t.from.count < n->ring->homes) {
            t.from.members[t.from.count] = list[t.from.count];
            t.from.count++;
        }
        t.from.needed = 1;
        if (takeover_want(n->entropy, n->now, p, &t) != KV_OK)
            a->stage = ASIDE_WAITS; /* all over again */
    }
}

/* ---- time */

int aside_ring_set(struct node *n)
{
    struct aside *a = &n->aside;
    remember_returns(n);
    a->verdicts.count = 0;
    a->awake_us = n->now.mono_us;
    a->look_us = a->after_us != UINT64_MAX || n->adopt.plain ? n->now.mono_us : UINT64_MAX;
    if (aside_here(n) && a->stage == ASIDE_NOT)
        outbox_log(n->out, LOG_WARN,
                   "event=set_aside text=\"this node was evicted while it was down; it hands over the writes "
                   "that only it "
                   "holds, and then rejoins\"");
    a->stage = aside_here(n) ? ASIDE_WAITS : ASIDE_NOT;
    return KV_OK;
}

/* A node that is cut off declares the others dead one by one, and the first could be overdue while most still count as alive.
 * The pings reveal the network partition by the next look. */
void aside_member_died(struct node *n)
{
    if (n->aside.after_us == UINT64_MAX || !n->coord)
        return;
    for (uint32_t i = 0; i < n->peers.count && outbox_room(n->out) > OUT_MAX / 2; i++)
        (void)coord_peer_awaited(n->coord, n->now, n->peers.items[i].id);
    n->aside.look_us = min_u64(n->aside.look_us, n->now.mono_us);
}

void aside_tick(struct node *n)
{
    struct aside *a = &n->aside;
    if (aside_deadline_us(n) > n->now.mono_us)
        return;
    if (n->now.mono_us > a->look_us + ASLEEP_US || !peers_most_answer(n))
        a->awake_us = n->now.mono_us;
    a->look_us = n->now.mono_us + LOOK_US;
    if (a->stage == ASIDE_WAITS)
        give(n);
    if (n->ring->value.phase != RING_STABLE)
        return;

    judge_next(n);
    change_look(n);
}

uint64_t aside_deadline_us(const struct node *n)
{
    return n->self && !n->stopping ? n->aside.look_us : UINT64_MAX;
}
