#include <stdlib.h>

#include "base/mutant.h"
#include "node/internal.h"

#define SLOW_NETWORK_US UINT64_C(10000)    /* at shorter round trips, backing off is enough */
#define CONTENDED_US    UINT64_C(10000000) /* a key stays contended for this long after its last request */

struct forwarded {
    struct list link;
    uint64_t id, token;
    uint32_t home;
    struct endpoint client;
    uint64_t client_id;
    uint64_t deadline_us;
};

static struct contended *slot(struct node *n, uint64_t token)
{
    return &n->forwarding.keys[token % FORWARD_KEYS];
}

void forward_rival_met(void *node, uint64_t token, uint64_t round_trip_us)
{
    struct node *n = node;
    MUTANT(rivals_duel, return);
    if (round_trip_us >= SLOW_NETWORK_US)
        *slot(n, token) = (struct contended){token, n->now.mono_us + CONTENDED_US};
}

/* Returns 0 if that home is this node, or runs a release that takes no requests from members. */
static uint32_t first_live_home(struct node *n, uint64_t token)
{
    uint32_t homes[REPLICAS_MAX];
    uint32_t count = ring_homes(n->ring, ring_partition(n->ring, token), homes);
    for (uint32_t i = 0; i < count && homes[i] != n->self; i++) {
        const struct peer *p = peers_find(n, homes[i]);
        if (p && coord_peer_awaited(n->coord, n->now, p->id))
            return p->takes_forwards ? p->id : 0;
    }
    return 0;
}

bool forward_request(struct node *n, struct endpoint client, const struct message *m)
{
    struct forwarding *all = &n->forwarding;
    uint64_t token = key_token(m->request.key);
    struct contended *contended = slot(n, token);
    if (contended->token != token || n->now.mono_us >= contended->until_us || all->count == FORWARD_MAX ||
        n->topology == TOPOLOGY_CENTRAL)
        return false;
    uint32_t home = first_live_home(n, token);
    struct bytes key = home ? arena_copy(&n->out->arena, m->request.key) : (struct bytes){NULL, 0};
    struct bytes primary = arena_copy(&n->out->arena, m->request.lock.primary);
    struct forwarded *f = key.len && primary.len == m->request.lock.primary.len ? malloc(sizeof *f) : NULL;
    uint64_t id = id_make(ID_FORWARD, ++all->serial);
    if (!f || map_set(&all->by_id, id, f) != KV_OK) {
        free(f);
        return false;
    }
    *f = (struct forwarded){.id = id,
                            .token = token,
                            .home = home,
                            .client = client,
                            .client_id = m->id,
                            .deadline_us = n->now.mono_us + m->request.timeout_us};
    if (all->count++ == 0) {
        list_init(&all->waiting);
        all->look_us = n->now.mono_us + LIVENESS_LOOK_US;
    }
    list_push_back(&all->waiting, &f->link);
    contended->until_us = n->now.mono_us + CONTENDED_US;
    struct msg_request *request = &outbox_send(n->out, to_peer(home), MSG_REQUEST, id)->request;
    *request = m->request;
    request->key = key;
    request->lock.primary = primary;
    request->row = row_ref(&m->request.row);
    return true;
}

static void forget(struct forwarding *all, struct forwarded *f)
{
    map_remove(&all->by_id, f->id);
    list_remove(&f->link);
    all->count--;
    free(f);
}

/* A home that cannot decide may be cut off from the others, while this node is not. */
static void finish(struct node *n, struct forwarded *f, struct msg_response owned)
{
    bool failed = owned.status == KV_E_TIMEOUT || owned.status == KV_E_UNAVAILABLE;
    if (failed && slot(n, f->token)->token == f->token)
        slot(n, f->token)->until_us = 0;
    outbox_send(n->out, f->client, MSG_RESPONSE, f->client_id)->response = owned;
    forget(&n->forwarding, f);
}

void forward_answer(struct node *n, const struct message *m)
{
    struct forwarded *f = n->forwarding.count ? map_get(&n->forwarding.by_id, m->id) : NULL;
    if (!f || f->home != m->from)
        return;
    struct msg_response response = m->response;
    size_t trace_bytes = response.trace_count * sizeof *response.trace;
    struct trace_line *trace = trace_bytes ? arena_alloc(&n->out->arena, trace_bytes) : NULL;
    response.trace = trace ? memcpy(trace, response.trace, trace_bytes) : NULL;
    response.trace_count = trace ? response.trace_count : 0;
    response.row = row_ref(&m->response.row);
    finish(n, f, response);
}

/* The answer would have come on the connection that was lost. */
void forward_peer_set(struct node *n, uint32_t member, bool reachable)
{
    if (reachable || !n->forwarding.count)
        return;
    list_each (it, &n->forwarding.waiting) {
        struct forwarded *f = container_of(it, struct forwarded, link);
        if (f->home == member)
            f->deadline_us = 0;
    }
    n->forwarding.look_us = n->now.mono_us;
}

void forward_tick(struct node *n)
{
    struct forwarding *all = &n->forwarding;
    if (forward_deadline_us(n) > n->now.mono_us)
        return;
    all->look_us = n->now.mono_us + LIVENESS_LOOK_US;
    list_each_safe (it, &all->waiting) {
        struct forwarded *f = container_of(it, struct forwarded, link);
        if (outbox_room(n->out) <= OUT_MAX / 2)
            return;
        if (n->now.mono_us >= f->deadline_us || !coord_peer_awaited(n->coord, n->now, f->home))
            finish(n, f, (struct msg_response){.status = KV_E_TIMEOUT, .asked = 1, .coordinator = n->self});
    }
}

uint64_t forward_deadline_us(const struct node *n)
{
    return n->forwarding.count ? n->forwarding.look_us : UINT64_MAX;
}

void forward_deinit(struct node *n)
{
    while (n->forwarding.count)
        forget(&n->forwarding, container_of(n->forwarding.waiting.next, struct forwarded, link));
    map_deinit(&n->forwarding.by_id);
}
