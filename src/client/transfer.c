/* See transfer.h. */
#include "base/assert.h"
#include "base/mutant.h"
#include "client/state.h"
#include "kv_gateway.h"

#define UNKNOWN_SIZE_US (4 * CLIENT_HEDGE_PER_MIB_US) /* The allowance for half of the default value limit. */

static bool sends_value(const struct client_request *r)
{
    return client_round_writes(r) && blob_bytes(r->row.payload).len >= TRANSFER_MIN_BYTES;
}

/* The more a second copy would cost, the longer a silent node is awaited. */
static uint64_t allowance_us(const struct client_request *r)
{
    return (sends_value(r) ? r->weight_bytes : r->answer_bytes) * CLIENT_HEDGE_PER_MIB_US >> 20;
}

static bool is_get(const struct client_request *r)
{
    return r && !r->needs_ring && client_has_home(r) && !client_is_write(r);
}

/* A put's default timeout includes time for its value from the start. That of a get grows when the size is known. */
static void allow_for_answer(struct client *c, struct client_request *r, uint32_t bytes)
{
    if (bytes <= r->answer_bytes)
        return;
    uint64_t more_us = (bytes - r->answer_bytes) * TIMEOUT_PER_MIB_US >> 20;
    r->answer_bytes = bytes;
    if (r->distance_us == UINT64_MAX)
        return;
    r->timeout_us += more_us;
    r->deadline_us += more_us;
    client_request_set_timer(c, r);
}

void client_heard(struct client *c, uint64_t now_us, uint32_t node, uint64_t id, uint32_t frame_bytes)
{
    KV_ASSERT(node < c->node_count);
    struct client_node *p = c->nodes[node];
    client_node_heard(c, now_us, p);
    if (frame_bytes < TRANSFER_MIN_BYTES)
        return;
    transfer_signs_note(&p->progress, now_us, true);
    const struct client_slot *slot = client_id_slot(c, id);
    if (frame_bytes >= TRANSFER_LARGE_BYTES && slot && is_get(slot->request) &&
        slot->request->state == REQUEST_ASKED) {
        c->value_bytes = frame_bytes;
        allow_for_answer(c, slot->request, frame_bytes);
    }
}

void client_transfer_message(struct client *c, uint64_t now_us, struct client_node *p,
                             const struct message *m)
{
    const struct blob *value = m->type == MSG_READ_REPLY ? m->read_reply.row.payload
                               : m->type == MSG_RESPONSE ? m->response.row.payload
                                                         : NULL;
    if (value)
        c->value_bytes = value->len;
    else if (message_reports_progress(m))
        transfer_signs_note(&p->progress, now_us, false);
}

bool client_transfer_drops(struct client *c, uint64_t now_us, struct client_request *r, const struct row *row)
{
    if (row->raw_size < DROPPABLE_MIN_BYTES || !row->payload || !(r->flags & KV_DROPPABLE) ||
        r->droppable_bytes)
        return false;
    if (c->droppable_bytes < DROPPABLE_MAX_BYTES) {
        r->droppable_bytes = min_u32(row->raw_size, DROPPABLE_MAX_BYTES);
        c->droppable_bytes += r->droppable_bytes;
        return false;
    }
    detour_end(r);
    r->answer_bytes = row->raw_size;
    r->done.result.value = &r->answer_bytes;
    r->done.result.value_len = sizeof r->answer_bytes;
    client_request_finish(c, now_us, r, KV_E_TOO_LARGE);
    return true;
}

/* Reports cannot tell a get that a slow disk holds it up. They therefore count only for the first half of its time, which
 * leaves the second half for another replica. */
static uint64_t stalls_us(const struct client *c, const struct client_request *r, const struct client_node *p,
                          uint64_t sent_us, uint64_t now_us)
{
    uint64_t sign_us = p->progress.any_us, pause_us = allowance_us(r);
    if (is_get(r) && now_us + r->timeout_us / 2 >= r->deadline_us) {
        sign_us = p->progress.answer_us;
    } else if (is_get(r) && !r->answer_bytes) {
        /* A busy node needs a moment for its first report. */
        sign_us = c->value_bytes ? max_u64(sign_us, sent_us) : sign_us;
        pause_us = c->value_bytes ? c->value_bytes * CLIENT_HEDGE_PER_MIB_US >> 20 : UNKNOWN_SIZE_US;
    }
    if (p->state != NODE_READY || !sign_us)
        return 0;
    return transfer_stalls_us(sent_us, sign_us, p->round_trip_us) + pause_us;
}

bool client_transfer_defers_hedge(struct client *c, uint64_t now_us, struct client_request *r)
{
    MUTANT(transfer_resent, return false);
    bool may_be_large = !c->value_bytes || c->value_bytes >= TRANSFER_LARGE_BYTES;
    if (!sends_value(r) && !(is_get(r) && may_be_large))
        return false;
    /* Any node that progresses will do, since the earlier ones may have recovered. The replicas count together. */
    const struct asked_homes *asked = &r->coordination.asked;
    uint64_t until_us = asked->waiting ? UINT64_MAX : 0;
    for (uint32_t i = 0; asked->waiting >> i; i++)
        if (asked->waiting & 1u << i)
            until_us = min_u64(until_us, stalls_us(c, r, asked->homes[i], asked->sent_us, now_us));
    /* The first replica sends a get's value. A late version from another replica is no reason to fetch that value twice. */
    if (is_get(r) && r->answer_bytes && (asked->waiting & 1u))
        until_us = stalls_us(c, r, asked->homes[0], asked->sent_us, now_us);
    for (uint32_t i = 0; i < CLIENT_TRIES_MAX; i++)
        if (r->tries[i].state == TRY_SENT)
            until_us = max_u64(until_us, stalls_us(c, r, r->tries[i].node, r->tries[i].sent_us, now_us));
    if (until_us <= now_us)
        return false;
    r->hedge_us = min_u64(until_us, now_us + TRANSFER_QUIET_US);
    client_request_set_timer(c, r);
    return true;
}

bool client_transfer_withdraws(struct client *c, uint64_t now_us, struct try *t)
{
    struct client_request *r = t->request;
    if (!is_get(r) || !client_transfer_defers_hedge(c, now_us, r))
        return false;
    /* The node has not been asked, so it remains a candidate for a later hedge. */
    for (uint32_t i = r->tried_count; i-- > 0;)
        if (r->tried[i] == t->node->slot)
            r->tried[i] = r->tried[--r->tried_count];
    client_try_end(t);
    return true;
}

/* A node that has just been heard counts as making progress, since a busy one needs a moment for its first report. */
void client_transfer_sent(struct client *c, uint64_t now_us, const struct try *t)
{
    struct client_request *r = t->request;
    if (!sends_value(r))
        return;
    for (uint32_t i = 0; i < CLIENT_TRIES_MAX; i++)
        if (r->tries[i].state == TRY_QUEUED)
            client_try_end(&r->tries[i]);
    t->node->progress.any_us = t->node->heard_us;
    r->hedge_us = now_us + client_try_patience_us(c, r, t->node);
    client_request_set_timer(c, r);
}

uint64_t client_transfer_hedge_max_us(const struct client_request *r)
{
    return sends_value(r) ? TRANSFER_QUIET_US + allowance_us(r) : CLIENT_HEDGE_MAX_US;
}

bool client_transfer_lacks_time(const struct client_request *r, const struct try *refused, uint64_t now_us)
{
    return sends_value(r) && now_us + (now_us - refused->sent_us) > r->deadline_us;
}
