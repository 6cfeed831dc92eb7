#include <stdlib.h>

#include "base/mutant.h"
#include "ring/quorum.h"
#include "server/node/internal.h"

#define SLOW_NETWORK_US UINT64_C(10000) /* at shorter round trips, backing off is enough */
#define AVOID_US    UINT64_C(10000000) /* A home that has found no majority gets no requests for this long. */
#define REWRITE_ID  id_make(ID_FORWARD, 0) /* Forwarded requests count from 1. */
#define ROUND_TRIPS 2u                     /* A prepare and an accept, or a read and its repair. */

struct forwarded {
    struct list link;
    uint64_t id;
    uint32_t home;
    struct endpoint client;
    uint64_t client_id;
    uint64_t deadline_us;
    uint64_t home_deadline_us; /* A failure that arrives earlier is not due to the request's timeout. */
    struct msg_request request;
    uint8_t keys[]; /* The request's key, and then the primary key of its lock. */
};

/* The key's first replica that can answer within `time_us`. Returns 0 if that is this node. */
static uint32_t first_home(struct node *n, uint64_t token, uint32_t time_us)
{
    uint32_t homes[REPLICAS_MAX];
    uint32_t count = ring_homes(n->ring, ring_partition(n->ring, token), homes);
    for (uint32_t i = 0; i < count && homes[i] != n->self; i++) {
        const struct peer *p = peers_find(n, homes[i]);
        if (p && n->now.mono_us >= p->forward_after_us && coord_peer_is_prompt(n->coord, n->now, p->id) &&
            !timing_is_too_far(n, p->id, 1 + ROUND_TRIPS, time_us))
            return p->id;
    }
    return 0;
}

bool forward_lacks_time(const struct node *n, const struct msg_request *q)
{
    MUTANT(far_proposer_tries, return false);
    uint32_t homes[REPLICAS_MAX], near = 0;
    uint32_t count = ring_homes(n->ring, ring_partition(n->ring, key_token(q->key)), homes);
    for (uint32_t i = 0; i < count; i++)
        near += !timing_is_too_far(n, homes[i], ROUND_TRIPS, q->timeout_us);
    return near < count && !quorum_is_majority(near, count);
}

static size_t weight_bytes(const struct msg_request *q)
{
    return sizeof(struct forwarded) + q->key.len + q->lock.primary.len + blob_bytes(q->row.payload).len;
}

/* Keeps a copy of the request. Returns NULL without memory. */
static struct forwarded *remember(struct node *n, struct endpoint client, const struct message *m)
{
    struct forwarding *all = &n->forwarding;
    struct bytes key = m->request.key, primary = m->request.lock.primary;
    struct forwarded *f = malloc(sizeof *f + key.len + primary.len);
    uint64_t id = id_make(ID_FORWARD, ++all->serial);
    if (!f || map_set(&all->by_id, id, f) != KV_OK) {
        free(f);
        return NULL;
    }
    *f = (struct forwarded){.id = id,
                            .client = client,
                            .client_id = m->id,
                            .deadline_us = n->now.mono_us + m->request.timeout_us,
                            .request = m->request};
    f->request.row = row_ref(&m->request.row);
    f->request.key.data = memcpy(f->keys, key.data, key.len);
    if (primary.len)
        f->request.lock.primary.data = memcpy(f->keys + key.len, primary.data, primary.len);
    if (all->count++ == 0) {
        list_init(&all->waiting);
        all->look_us = n->now.mono_us + LIVENESS_LOOK_US;
    }
    list_push_back(&all->waiting, &f->link);
    all->bytes += weight_bytes(&f->request);
    return f;
}

bool forward_request(struct node *n, struct endpoint client, const struct message *m)
{
    MUTANT(rivals_duel, return false);
    struct msg_request q = m->request;
    /* Clients send a plain get to any node, whose round would preempt the very write that the get has met. */
    bool wanted = n->topology != TOPOLOGY_CENTRAL &&
                  (timing_farthest_us(n) >= SLOW_NETWORK_US || update_reads_stored(&q.update));
    uint32_t home = wanted ? first_home(n, key_token(q.key), q.timeout_us) : 0;
    if (!home || n->forwarding.count >= table_limit(n, FORWARD_MAX))
        return false;
    q.key = arena_copy(&n->out->arena, q.key);
    q.lock.primary = arena_copy(&n->out->arena, q.lock.primary);
    bool copied = q.key.len && q.lock.primary.len == m->request.lock.primary.len;
    struct forwarded *f = copied ? remember(n, client, m) : NULL;
    if (!f)
        return false;
    /* The home gives up early enough for its answer to arrive. */
    uint32_t round_trip_us = coord_peer_round_trip_us(n->coord, home);
    q.timeout_us -= round_trip_us < q.timeout_us / 2 ? round_trip_us : q.timeout_us / 2;
    f->home = home;
    f->home_deadline_us = n->now.mono_us + q.timeout_us;
    /* A strict get has no timestamp, but the home requires one of every request for a round. */
    q.row = stamp_is_zero(q.row.stamp)
                ? (struct row){.kind = ROW_REGISTER, .stamp = {hlc_from_ms(n->now.wall_ms), f->id}}
                : row_ref(&q.row);
    outbox_send(n->out, to_peer(home), MSG_REQUEST, f->id)->request = q;
    return true;
}

static void forget(struct forwarding *all, struct forwarded *f)
{
    map_remove(&all->by_id, f->id);
    list_remove(&f->link);
    all->count--;
    all->bytes -= weight_bytes(&f->request);
    row_release(&f->request.row);
    free(f);
}

static void finish(struct node *n, struct forwarded *f, struct msg_response owned)
{
    outbox_send(n->out, f->client, MSG_RESPONSE, f->client_id)->response = owned;
    forget(&n->forwarding, f);
}

static void coordinate_here(struct node *n, struct forwarded *f)
{
    struct message m = {.type = MSG_REQUEST, .id = f->client_id, .request = f->request};
    m.request.timeout_us = (uint32_t)(f->deadline_us - n->now.mono_us);
    updates_request(n->updates, step_of(n), f->client, &m);
    forget(&n->forwarding, f);
}

/* Whether the home has done nothing, for a reason that may not hold here: it has no majority, or its clock is behind. */
static bool is_declined(const struct msg_response *r)
{
    return r->status == KV_E_UNAVAILABLE || (r->status == KV_E_INVALID && !r->asked);
}

static bool lacks_majority(const struct msg_response *r)
{
    return (r->status == KV_E_UNAVAILABLE || r->status == KV_E_TIMEOUT) && r->acked < r->needed;
}

void forward_answer(struct node *n, const struct message *m)
{
    struct forwarded *f = n->forwarding.count ? map_get(&n->forwarding.by_id, m->id) : NULL;
    if (!f || f->home != m->from)
        return;
    struct peer *home = peers_find(n, f->home);
    bool early = n->now.mono_us < f->home_deadline_us;
    if (early && home && lacks_majority(&m->response))
        home->forward_after_us = n->now.mono_us + AVOID_US;
    if (early && is_declined(&m->response) && node_serving(n) && !n->stopping) {
        coordinate_here(n, f);
        return;
    }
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
            f->deadline_us = f->home_deadline_us = 0;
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
        if (n->now.mono_us >= f->deadline_us || !coord_peer_is_prompt(n->coord, n->now, f->home))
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

void rewrite_begin(struct node *n, struct bytes key)
{
    if (updates_have_spare_room(n->updates))
        updates_sweep(n->updates, step_of(n), key);
}

void rewrite_ask(struct node *n, struct bytes key, const struct row *doubted)
{
    uint64_t token = key_token(key);
    if (n->replica.full || n->stopping || !node_serving(n) ||
        !acceptor_asks_rewrite(n->acceptor, ACCEPTOR_STEP(n), token, doubted))
        return;
    uint32_t proposer =
        n->topology == TOPOLOGY_CENTRAL ? n->ring->value.hub : first_home(n, token, UINT32_MAX);
    if (!proposer || proposer == n->self) {
        rewrite_begin(n, key);
        return;
    }
    struct msg_request request = {
        .op = OP_UPDATE,
        .key = arena_copy(&n->out->arena, key),
        .row = {.kind = ROW_REGISTER, .stamp = {hlc_from_ms(n->now.wall_ms), n->self}},
        .update = {.what = UPDATE_READ, .number = UPDATE_READ_REWRITES}};
    if (request.key.len)
        outbox_send(n->out, to_peer(proposer), MSG_REQUEST, REWRITE_ID)->request = request;
}
