/* See rewrites.h. */
#include "base/number.h"
#include "server/node/internal.h"

#define REQUEST_ID      id_make(ID_FORWARD, 0) /* Forwarded requests count from 1. */
#define OLD_PROPOSER_US UINT64_C(30000000)

void rewrite_begin(struct node *n, struct bytes key)
{
    if (support_allows(&n->support, FEATURES_ORDERING) && updates_have_spare_room(n->updates))
        updates_sweep(n->updates, step_of(n), key);
}

/* A recent put is about to be confirmed, a lock is about to be released, and the next ring raises the floors again. */
static bool is_worthwhile(const struct node *n, const struct row *row)
{
    return hlc_is_older(row->stamp.hlc, hlc_now(n), RESERVATION_US / 1000) && !row_is_locked(row) &&
           n->ring->value.phase == RING_STABLE && !n->replica.full && !n->stopping && node_serving(n);
}

void rewrite_ask(struct node *n, struct bytes key, const struct row *doubted)
{
    uint64_t token = key_token(key), *next_us = &n->rewrites.next_us[token % REWRITE_SLOTS];
    if (n->now.mono_us < *next_us || n->now.mono_us + REWRITE_BURST_US < n->rewrites.paid_us ||
        !is_worthwhile(n, doubted))
        return;
    *next_us = n->now.mono_us + REWRITE_PAUSE_US;
    n->rewrites.paid_us =
        max_u64(n->rewrites.paid_us, n->now.mono_us) + doubted->raw_size / REWRITE_BYTES_PER_US;
    n->rewrites.asked++;
    uint32_t proposer = n->topology == TOPOLOGY_CENTRAL ? n->ring->value.hub : forward_first_home(n, token);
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
        outbox_send(n->out, to_peer(proposer), MSG_REQUEST, REQUEST_ID)->request = request;
}

/* A proposer of release 0.5.0 asks the replicas as for a read, which reserves the key and may rewrite nothing. */
bool rewrite_answered(struct node *n, const struct message *m)
{
    if (m->id == REQUEST_ID && m->response.asked)
        n->rewrites.paid_us = n->now.mono_us + OLD_PROPOSER_US;
    return m->id == REQUEST_ID;
}
