/* See lineage.h. */
#include "client/lineage.h"

#include "client/state.h"

bool client_lineage_matches(const struct client_node *p, const struct member *member)
{
    return !p->lineage.store_id || !member->store_id || p->lineage.store_id == member->store_id;
}

static enum lineage_verdict judge(const struct client *c, const struct message *m)
{
    const struct msg_welcome *w = &m->welcome;
    if (c->ring_value.epoch == 0)
        return LINEAGE_CONFIRMS;
    if (w->store_id && !ring_value_find_store(&c->ring_value, w->store_id))
        return LINEAGE_FOREIGN;
    if (m->ring_epoch == c->ring_value.epoch && w->ring_hash && w->ring_hash != c->ring_hash)
        return LINEAGE_FOREIGN;
    return m->ring_epoch < c->ring_value.epoch ? LINEAGE_BEHIND : LINEAGE_CONFIRMS;
}

/* Where there is a hub, only the hub hands out rings, so only its verdict counts. */
static bool has_vote(const struct client *c, const struct client_node *p)
{
    return p->state == NODE_READY && (!c->hub || p == c->hub);
}

void client_lineage_review(struct client *c, uint64_t now_us)
{
    bool confirmed = false, contradicted = false;
    for (uint32_t i = 0; i < c->node_count; i++) {
        const struct client_node *p = c->nodes[i];
        confirmed |= has_vote(c, p) && p->lineage.verdict == LINEAGE_CONFIRMS;
        contradicted |= has_vote(c, p) && p->lineage.verdict != LINEAGE_CONFIRMS;
    }
    bool orphaned = contradicted && !confirmed && !c->closed;
    if (orphaned != c->lineage.orphaned) {
        c->lineage.orphaned = c->ring_stale = orphaned;
        client_follow_look(c);
    }
    if (orphaned)
        client_ring_want(c, now_us, NULL);
}

void client_lineage_welcome(struct client *c, uint64_t now_us, struct client_node *p, const struct message *m)
{
    p->lineage.verdict = judge(c, m);
    bool suspicious = p->lineage.verdict != LINEAGE_CONFIRMS && m->ring_epoch <= c->ring_value.epoch;
    /* A connection to a machine that was switched off stays open until it is used. Probing drops it, so that it does not
     * confirm the ring for ever. */
    for (uint32_t i = 0; suspicious && i < c->node_count; i++)
        if (has_vote(c, c->nodes[i]) && c->nodes[i]->lineage.verdict == LINEAGE_CONFIRMS)
            client_node_silent(c, now_us, c->nodes[i]);
    client_lineage_review(c, now_us);
}

void client_lineage_heard(struct client *c, uint64_t now_us, struct client_node *p, uint64_t epoch)
{
    if (p->lineage.verdict == LINEAGE_CONFIRMS)
        return;
    if (p->lineage.verdict == LINEAGE_BEHIND && epoch >= c->ring_value.epoch)
        p->lineage.verdict = LINEAGE_CONFIRMS;
    client_lineage_review(c, now_us);
}

/* Whether `next` continues another history than the client's ring. */
static bool diverges(const struct client *c, const struct ring_value *next)
{
    for (uint32_t i = 0; i < next->member_count; i++) {
        const struct member *now = &next->members[i], *before = ring_value_find(&c->ring_value, now->id);
        if (before && before->store_id && now->store_id && before->store_id != now->store_id)
            return true;
    }
    return next->epoch < c->ring_value.epoch ||
           (next->epoch == c->ring_value.epoch && ring_value_hash(next) != c->ring_hash);
}

void client_lineage_adopt(struct client *c, const struct ring_value *next)
{
    c->lineage.orphaned = false;
    for (uint32_t i = 0; i < c->node_count; i++)
        c->nodes[i]->lineage.verdict = LINEAGE_CONFIRMS;
    if (!diverges(c, next))
        return;
    client_log(c, "event=ring_replaced epoch=%llu was=%llu", (unsigned long long)next->epoch,
               (unsigned long long)c->ring_value.epoch);
    client_clock_start_over(&c->clock);
    ring_destroy(c->ring);
    c->ring = NULL;
    map_deinit(&c->members);
    map_init(&c->members);
    for (uint32_t i = 0; i < c->node_count; i++) {
        struct client_node *p = c->nodes[i];
        const struct member *m =
            p->state == NODE_READY ? ring_value_find_store(next, p->lineage.store_id) : NULL;
        p->member = m ? m->id : 0;
        /* `next` may come from a node that only lags, so the members known so far must remain reachable. */
        p->seed |= p->in_ring;
    }
}
