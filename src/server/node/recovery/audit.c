#include "server/node/internal.h"

#define AGEING_US (ENTROPY_YOUNG_MS * UINT64_C(1000) + UINT64_C(250000))
#define LOOK_US   UINT64_C(200000)

static void let_rows_age(struct node *n)
{
    n->health.audit.not_before_us = n->now.mono_us + AGEING_US;
}

/* An audit that is under way may have passed the rows in doubt already, so it starts over. */
void audit_schedule(struct node *n)
{
    struct audit *a = &n->health.audit;
    if (!n->self || !n->entropy_round_us)
        return;
    /* A new replica may have streamed a partition before the audit completed its source, or before there was a pair to audit. */
    a->after_change |= n->ring->value.phase != RING_STABLE;
    if (n->ring->homes == 1 || !links_has_replicas(n))
        return;
    a->state = AUDIT_WAITING;
    a->look_us = n->now.mono_us;
}

/* Requests that keep coming postpone the audit, so it adds no load to a cluster that is overloaded. */
void audit_request(struct node *n)
{
    let_rows_age(n);
    audit_schedule(n);
}

int audit_ring_set(struct node *n)
{
    struct audit *a = &n->health.audit;
    if (!a->not_before_us)
        let_rows_age(n); /* The previous process of this node may have died a moment ago. */
    bool stable = n->ring->value.phase == RING_STABLE;
    /* The new ring has new pairs of replicas, so the members that have finished their part must audit again. */
    a->missed_writes += a->state != AUDIT_IDLE;
    if (a->state != AUDIT_IDLE || (stable && a->after_change))
        audit_schedule(n);
    return KV_OK;
}

void audit_peer_set(struct node *n, uint32_t member, bool reachable)
{
    struct peer *p = peers_find(n, member);
    const struct member *m = ring_value_find(&n->ring->value, member);
    if (!p || !m)
        return;
    if (!reachable) {
        /* The audit follows when the member is declared dead, is back, has temporary replicas, or has been removed. */
        p->health.was_lost = n->health.audit.after_change = true;
        let_rows_age(n);
        return;
    }
    bool joins = n->ring->value.phase != RING_STABLE && m->old_weight == 0;
    if (p->health.was_lost || (!joins && (p->generation > 1 || n->generation > 1)))
        audit_schedule(n);
}

static bool is_alive(void *node, uint32_t member)
{
    const struct node *n = node;
    return member == n->self || membership_alive(n, member);
}

/* Hinted handoff and catching up come first, so that the same rows are not sent twice. */
static bool anybody_catches_up(const struct node *n)
{
    for (uint32_t i = 0; i < n->peers.count; i++)
        if (n->peers.items[i].reachable && n->peers.items[i].behind)
            return true;
    return n->catchup.behind;
}

static bool all_reachable(const struct node *n)
{
    for (uint32_t i = 0; i < n->peers.count; i++)
        if (!n->peers.items[i].reachable)
            return false;
    return true;
}

static void begin(struct node *n)
{
    struct audit *a = &n->health.audit;
    if (n->now.mono_us < a->not_before_us || anybody_catches_up(n) || standin_refresh(n) != KV_OK)
        return;
    a->state = AUDIT_COMPARING;
    if (n->ring->value.phase == RING_STABLE && all_reachable(n))
        a->after_change = false;
    entropy_audit(n->entropy, n->now);
}

static void look_at_progress(struct node *n)
{
    enum entropy_audit progress = entropy_audit_progress(n->entropy);
    if (progress == ENTROPY_AUDIT_FAILED)
        audit_request(n);
    else if (progress == ENTROPY_AUDIT_DONE && standin_refreshed(n))
        n->health.audit.state = AUDIT_IDLE;
}

bool audit_anywhere(const struct node *n)
{
    for (uint32_t i = 0; i < n->peers.count; i++) {
        const struct peer *p = &n->peers.items[i];
        if (p->reachable && (p->health.said.problems & PROBLEM_VERIFYING))
            return true;
    }
    return n->health.audit.state != AUDIT_IDLE;
}

/* Evicted members do not count, because their successors have streamed from the remaining replicas. */
static uint32_t count_down(const struct node *n, uint64_t *hash)
{
    uint32_t count = 0;
    *hash = 0;
    for (uint32_t i = 0; n->entropy_round_us && i < n->peers.count; i++) {
        const struct peer *p = &n->peers.items[i];
        const struct member *m = p->dead_since_us ? ring_value_find(&n->ring->value, p->id) : NULL;
        struct member_view view;
        if (!m || ring_value_aside(m) || roster_lookup(&n->members, p->id, &view) != KV_OK ||
            view.state < MEMBER_DEAD)
            continue;
        *hash = hash64_mix(*hash ^ p->id);
        count++;
    }
    return count;
}

/* By `not_before_us`, the other members have noticed the loss too, and have reported that they are auditing. */
static bool is_over_everywhere(const struct node *n)
{
    return n->now.mono_us >= n->health.audit.not_before_us && !audit_anywhere(n);
}

uint32_t audit_unaudited_losses(const struct node *n)
{
    uint64_t hash;
    uint32_t down = count_down(n, &hash);
    if (hash != n->health.audit.down_hash)
        return down;
    return is_over_everywhere(n) ? 0 : n->health.audit.unaudited;
}

/* A return matters too: the member may bring a write whose other replicas are still down. */
static void look_at_losses(struct node *n)
{
    struct audit *a = &n->health.audit;
    uint64_t hash;
    uint32_t down = count_down(n, &hash);
    if (hash != a->down_hash) {
        a->down_hash = hash;
        a->unaudited = down;
        if (down)
            audit_request(n);
    } else if (a->unaudited && is_over_everywhere(n)) {
        a->unaudited = 0;
    }
}

void audit_tick(struct node *n)
{
    struct audit *a = &n->health.audit;
    if (!n->entropy || n->stopping)
        return;
    look_at_losses(n);
    if (n->now.mono_us < a->look_us)
        return;
    /* Everybody audits when a dead member returns, so only writes that living members have missed are announced. */
    if (unsettled_take_doubt(n) || coord_take_missed(n->coord, is_alive, n) || standin_take_bypassed(n)) {
        a->missed_writes++;
        audit_request(n);
    }
    a->look_us = n->now.mono_us + LOOK_US;
    /* Another member's audit has brought rows here, and is complete only when this node has passed them on. */
    if (a->state == AUDIT_IDLE && n->entropy_round_us && entropy_spreading(n->entropy))
        a->state = AUDIT_COMPARING;
    if (a->state == AUDIT_WAITING)
        begin(n);
    else if (a->state == AUDIT_COMPARING)
        look_at_progress(n);
}

uint64_t audit_deadline_us(const struct node *n)
{
    const struct audit *a = &n->health.audit;
    bool is_idle = a->state == AUDIT_IDLE && !unsettled_is_watching(&n->health.unsettled);
    return is_idle || !n->entropy || n->stopping ? UINT64_MAX : a->look_us;
}
