/* See advice.h. */
#include "server/node/ring_change/advice.h"

#include "server/node/internal.h"
#include "ring/advice_text.h"

void advice_find(const struct node *n, struct ring_advice *out)
{
    const struct ring_value *v = &n->ring->value;
    struct ring_word words[MEMBERS_MAX];
    for (uint32_t i = 0; i < v->member_count; i++) {
        const struct member *m = &v->members[i];
        const struct peer *p = peers_find(n, m->id);
        /* A node that is outside the ring, or that no member has welcomed, detects no failures, so only its connections count. */
        bool alive = n->self && n->peers.introduced ? membership_alive(n, m->id) : p && (p->up || p->guest);
        words[i] = (struct ring_word){.member = m->id,
                                      .epoch = stores_epoch(n, m->store_id),
                                      .alive = alive || m->store_id == n->store_id};
    }
    ring_advise(n->ring, words, v->member_count, out);
    out->from_snapshots = snapshot_waiting(n) && !ring_value_recovers(v);
}

static const char *way_back(struct node *n)
{
    const struct ring_value *v = &n->ring->value;
    for (uint32_t i = v->undo; i < v->queue_count; i++) {
        const struct ring_change *c = &v->queue[i];
        if (c->kind == RING_RETIRE && !c->dead)
            return arena_printf(&n->out->arena,
                                "%s is being retired. To keep it with N replicas, " ADVICE_RUN
                                "replication set %s=N",
                                c->datacenter, c->datacenter);
        if (c->kind == RING_LEAVE)
            return arena_printf(&n->out->arena, "%s is leaving. To keep it, " ADVICE_RUN "node cancel %s",
                                peers_name(n, c->member), peers_name(n, c->member));
    }
    return NULL;
}

void advice_report(struct node *n, struct msg_status *status)
{
    struct ring_advice advice;
    struct buf text = {0};
    char address[ADDR_TEXT_MAX];
    status->advice_code = ring_advice_encode(ADVISE_NOTHING);
    if (!n->ring || (!n->adopt.member && !centre_is_here(n)))
        return;
    const struct ring_value *v = &n->ring->value;
    advice_find(n, &advice);
    if (!n->self && centre_is_here(n)) {
        advice.command = ADVISE_RECOVER;
        ring_advice_write_blank_hub(addr_format(&n->addr, address), &text);
    } else if (advice.command != ADVISE_NOTHING) {
        ring_advice_write(v, &advice, v->queue_count ? ask_text(n, &v->queue[0]) : NULL, &text);
    }
    status->advice_code = ring_advice_encode(advice.command);
    status->advice =
        text.len ? arena_printf(&n->out->arena, "%.*s", (int)text.len, (const char *)text.data) : way_back(n);
    buf_deinit(&text);
}
