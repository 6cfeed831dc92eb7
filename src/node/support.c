/* See support.h. */
#include "node/internal.h"

void support_restore(struct node *n, struct bytes stored)
{
    uint8_t level = stored.len ? stored.data[0] : SUPPORT_OWN;
    n->support.level = level > SUPPORT_IN_USE ? SUPPORT_IN_USE : level ? level : SUPPORT_OWN;
    n->support.stored = n->support.level;
}

/* A write that fails is repeated with the next WELCOME or the next call of support_use. */
static void persist(struct node *n)
{
    struct support *s = &n->support;
    uint8_t *value = s->stored != s->level && !s->writing ? arena_alloc(&n->out->arena, 1) : NULL;
    if (!value)
        return;
    *value = (uint8_t)s->level;
    s->writing = s->level;
    struct effect *e = outbox_add(n->out, EF_STORE_META);
    e->op = id_make(ID_NODE, OP_SUPPORT);
    e->meta.name = META_SUPPORT;
    e->meta.value = bytes_of(value, 1);
}

void support_written(struct node *n, int status)
{
    struct support *s = &n->support;
    s->stored = status == KV_OK ? s->writing : s->stored;
    s->writing = SUPPORT_NONE;
    if (status == KV_OK)
        persist(n);
}

bool support_excludes(const struct node *n, uint8_t level)
{
    return level == SUPPORT_NONE && n->support.level == SUPPORT_IN_USE;
}

void support_disconnect(struct node *n, struct peer *p)
{
    if (log_may(n, &p->refused))
        outbox_log(n->out, LOG_ERROR, "event=old_release peer=%s text=\"" SUPPORT_REFUSAL_TEXT "\"",
                   peers_name(n, p->id));
    peers_leave_alone(n, p, REFUSED_RETRY_US);
}

void support_use(struct node *n)
{
    if (n->support.level != SUPPORT_IN_USE) {
        n->support.level = SUPPORT_IN_USE;
        outbox_log(n->out, LOG_INFO, "event=upgrade_permanent text=\"" SUPPORT_REFUSAL_TEXT "\"");
    }
    persist(n);
}

/* `vouched`: a peer knows that all members run 0.4.0, which covers those that this node has not met. */
static void review(struct node *n, bool vouched)
{
    bool all = true, none_old = true;
    if (n->support.level == SUPPORT_IN_USE || !n->self || n->peers.hoped)
        return;
    for (uint32_t i = 0; i < n->peers.count; i++) {
        all = all && n->peers.items[i].support == PEER_SUPPORT_YES;
        none_old = none_old && n->peers.items[i].support != PEER_SUPPORT_NO;
    }
    if (!none_old)
        n->support.level = SUPPORT_OWN;
    else if (all || vouched)
        n->support.level = SUPPORT_ALL;
}

int support_ring_set(struct node *n)
{
    review(n, false);
    persist(n);
    return KV_OK;
}

void support_heard(struct node *n, struct peer *p, uint8_t level)
{
    p->support = level == SUPPORT_NONE ? PEER_SUPPORT_NO : PEER_SUPPORT_YES;
    if (level == SUPPORT_IN_USE)
        support_use(n);
    review(n, level == SUPPORT_ALL);
    persist(n);
}
