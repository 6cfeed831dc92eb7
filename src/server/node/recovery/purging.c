/* Dead rows are purged on proof: what server/repair/purge.c has to be told, but for the rows that come (writes.c).
 * Anti-entropy leaves the partitions alone that it holds. */
#include "server/node/internal.h"

/* What it holds, and no longer holds, since it was last asked. */
static void pass_on_holds(struct node *n)
{
    uint32_t partition;
    bool held;
    while (purge_hold_changed(n->purge, &partition, &held)) {
        if (held)
            entropy_hold(n->entropy, partition);
        else
            entropy_release(n->entropy, partition);
    }
}

int purging_create(struct node *n)
{
    struct purge_config config = {.self = n->self,
                                  .interval_us = n->purge_interval_us,
                                  .row_age_max_ms = n->row_age_max_ms,
                                  .restarted = n->generation > 1};
    return purge_create(&config, &n->purge);
}

int purging_ring_set(struct node *n)
{
    int rc = purge_ring_set(n->purge, step_of(n), n->ring);
    pass_on_holds(n);
    return rc;
}

void purging_peer_set(struct node *n, uint32_t member, bool reachable)
{
    purge_peer_set(n->purge, step_of(n), member, reachable);
    pass_on_holds(n);
}

void purging_question(struct node *n, struct endpoint from, const struct message *m)
{
    if (!n->purge || n->stopping)
        return;
    if (m->ring_epoch != adopt_epoch(n)) {
        struct message *r = outbox_send(n->out, from, MSG_PURGE_REPLY, m->id);
        r->purge_reply.status = KV_E_WRONG_RING;
        return;
    }
    if (m->purge.step == PURGE_STILL && links_outlive(n, m->purge.after_hlc)) {
        outbox_send(n->out, from, MSG_PURGE_REPLY, m->id)->purge_reply.status = KV_E_BUSY;
        return;
    }
    bool busy = n->ring->value.phase != RING_STABLE || m->purge.partition >= n->partitions ||
                entropy_busy(n->entropy, m->purge.partition);
    purge_asked(n->purge, step_of(n), from, m->from, busy, m);
    pass_on_holds(n);
}

void purging_answer(struct node *n, const struct message *m)
{
    if (!n->purge || n->stopping || m->ring_epoch != adopt_epoch(n))
        return;
    purge_answered(n->purge, step_of(n), m->from, m);
    pass_on_holds(n);
}

void purging_stored(struct node *n, const struct event *in)
{
    for (uint32_t i = 0; in->type == EV_STORE_PAGE && in->page.status == KV_OK && i < in->page.count; i++)
        if (in->page.entries[i].row.flags & ROW_PRUNABLE)
            prune_offer(n->prune, step_of(n), in->page.entries[i].key);
    purge_stored(n->purge, step_of(n), in);
    pass_on_holds(n);
}

void purging_tick(struct node *n)
{
    if (purging_deadline_us(n) > n->now.mono_us)
        return;
    purge_tick(n->purge, step_of(n));
    pass_on_holds(n);
}

uint64_t purging_deadline_us(const struct node *n)
{
    return n->purge && !n->stopping ? purge_deadline_us(n->purge) : UINT64_MAX;
}

void purging_deinit(struct node *n)
{
    if (n->purge)
        purge_destroy(n->purge);
}

void purging_check(const struct node *n)
{
    if (n->purge)
        purge_check(n->purge);
}
