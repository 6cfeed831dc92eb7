/* See waiting.h. */
#include "server/node/ring_change/waiting.h"

#include "base/hash.h"
#include "server/node/internal.h"

#define LOOK_US   UINT64_C(5000000)
#define REPEAT_US UINT64_C(60000000)
#define NAMED_MAX 8U

static bool is_joining(const struct node *n)
{
    if (!n->self)
        return join_active(n);
    const struct member *self = ring_value_find(&n->ring->value, n->self);
    return n->ring->value.phase != RING_STABLE && self && self->weight > 0 && self->old_weight == 0;
}

bool waiting_for_call(const struct node *n)
{
    return !n->join.waiting.was_called && n->self && n->ring->value.phase == RING_PENDING && is_joining(n);
}

static uint64_t progress_of(const struct node *n)
{
    struct msg_progress p = n->self ? change_own_progress(n) : (struct msg_progress){0};
    return adopt_epoch(n) + p.partitions_done + p.bytes;
}

/* A node outside the ring detects no failures, so only its connections count. */
static bool is_down(const struct node *n, const struct peer *p)
{
    const struct member *m = ring_value_find(&n->ring->value, p->id);
    return m && !m->dead && !ring_value_aside(m) && (n->self ? !p->reachable : !p->up && !p->guest);
}

/* Returns NULL if every member answers. */
static const char *list_down(struct node *n)
{
    const char *names = "";
    uint32_t count = 0;
    for (uint32_t i = 0; names && i < n->peers.count; i++)
        if (is_down(n, &n->peers.items[i]) && count++ < NAMED_MAX)
            names = arena_printf(&n->out->arena, "%s%s%s", names, *names ? ", " : "",
                                 peers_name(n, n->peers.items[i].id));
    if (names && count > NAMED_MAX)
        return arena_printf(&n->out->arena, "%s and %u more", names, count - NAMED_MAX);
    return count ? names : NULL;
}

/* Returns NULL if nothing is known to hold the join up. */
static const char *find_reason(struct node *n)
{
    if (!n->ring)
        return "no node has answered at the addresses of --join; check the addresses, the firewall and the "
               "certificates";
    const struct ring_value *v = &n->ring->value;
    char own[ADDR_TEXT_MAX];
    if (waiting_for_call(n))
        return arena_printf(&n->out->arena,
                            "no member has connected to it; check that %s is its address, and open that port",
                            addr_format(&n->addr, own));
    const char *down = list_down(n);
    if (down)
        return arena_printf(
            &n->out->arena,
            "these members are down or unreachable: %s; start them, or remove them if they are "
            "lost for good ('kvcli health' shows the command)",
            down);
    if (!n->self && v->queue_count && v->queue[0].store_id != n->store_id)
        return arena_printf(&n->out->arena, "the ring changes one step at a time, and '%s' comes first",
                            ask_text(n, &v->queue[0]));
    return NULL;
}

void waiting_tick(struct node *n)
{
    struct waiting *w = &n->join.waiting;
    if (n->now.mono_us < w->looked_us + LOOK_US || !is_joining(n))
        return;
    bool stands_still = w->looked_us && w->progress == progress_of(n);
    w->looked_us = n->now.mono_us;
    w->progress = progress_of(n);
    const char *reason = stands_still ? find_reason(n) : NULL;
    if (!reason || (hash64(bytes_str(reason)) == w->said_hash && n->now.mono_us < w->said_us + REPEAT_US))
        return;
    w->said_us = n->now.mono_us;
    w->said_hash = hash64(bytes_str(reason));
    outbox_log(n->out, LOG_WARN, "event=join_waits text=\"this node waits to join, because %s\"", reason);
}
