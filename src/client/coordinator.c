/* libkv as the coordinator of its own requests. A put goes to all homes of its key at once and is done when W
 * of them have it on disk; a get asks R homes, one for the value and the others for its stamp, and is done
 * when they agree. Through a node it would take two messages more, one after the other, and a program's many
 * requests would be spread over all connections between nodes; here one write to each node carries them.
 *
 * Only the plain case is done here: the newest ring that is known, and it does not change; homes that are
 * connected and answer as they use to. Whatever else happens, the request goes through a node, as the same
 * write with the same stamp: nodes keep hints, write back what a home has missed, and know of changes.
 *
 * So does a get of a program that waits for each, while nodes are crowded: one of them asks the others together with what
 * other programs want, which takes the client half as many system calls. Else the way through a node would be the longer
 * one.
 *
 * The read of a transaction is a strict get of a majority here. It ignores crowding, because a node
 * would need a Paxos prepare for it.
 *
 * A local quorum involves only the replicas of the handle's data centre, and the first of them relays a put to the others.
 * A global request that is confined to a data centre goes through a node.
 *
 * settle/late.c cares for the replicas that have not acknowledged a put when W of them have.
 *
 * Answers count only while the ring is the one that they were asked under: of two that were given under
 * different rings it is not known whether every later majority meets them. */
#include "base/assert.h"
#include "base/mutant.h"
#include "client/state.h"
#include "model/rank.h"

#define AWAY_US         UINT64_C(200000) /* a home that was away is not asked for so long */
#define DIAL_AFTER      8u               /* requests: a program that makes fewer opens one connection */
#define WRITE_MAX_BYTES (64u << 10)      /* larger values leave this machine once, and not N times */

static bool writes(const struct client_request *r)
{
    return r->rules.direct >= DIRECT_WRITE && !r->needs_ring;
}

static bool reads_value(const struct client_request *r)
{
    return r->rules.direct < DIRECT_VERSION;
}

static bool reads_decided(const struct client_request *r)
{
    return r->rules.direct == DIRECT_READ_DECIDED;
}

/* ---- whom to ask ---- */

/* A program that waits in each call runs no loop in which a late home could be cared for. */
static bool plain(const struct client *c, const struct client_request *r)
{
    if (r->rules.direct == DIRECT_NONE || r->needs_ring || r->via ||
        (r->flags & (KV_LOCAL | KV_THROUGH_NODE)))
        return false;
    if (writes(r) && ((c->waits && c->pending == 1) || blob_bytes(r->row.payload).len > WRITE_MAX_BYTES))
        return false;
    return c->ring_value.epoch && c->ring_value.phase == RING_STABLE && !c->ring_stale &&
           c->topology != TOPOLOGY_CENTRAL;
}

/* Can be asked now, and has owed no answer for longer than usual. */
static bool fit(const struct client *c, const struct client_node *p, uint64_t now_us,
                struct client_request *r)
{
    if (!p || p->state != NODE_READY || !p->takes_rows || p->silent || !client_node_room(p) ||
        (now_us < p->away_until_us && !writes(r)))
        return false;
    uint64_t since_us = p->heard_us > p->asked_us ? p->heard_us : p->asked_us;
    bool late = p->in_flight && now_us > since_us + client_node_hedge_us(p, 0);
    return !late && list_empty(&p->queued) && (reads_value(r) || r->kind->objection(c, r, p) == KV_OK);
}

static uint32_t distance(const struct client_node *p)
{
    return cost_rank(client_node_load(p));
}

/* Moves the nearest `wanted` to the front. */
static void nearest_first(struct client *c, struct client_node **homes, uint32_t count, uint32_t wanted)
{
    uint32_t offset = (uint32_t)prng_below(&c->prng, count);
    for (uint32_t i = 0; i < wanted; i++) {
        uint32_t best = i;
        for (uint32_t k = i; k < count; k++) {
            uint32_t other = i + (k - i + offset) % (count - i);
            if (k == i || distance(homes[other]) < distance(homes[best]))
                best = other;
        }
        struct client_node *p = homes[best];
        homes[best] = homes[i];
        homes[i] = p;
    }
}

/* Through nodes only the first homes would ever be dialled. */
static void open_connection(struct client *c, uint64_t now_us, struct client_node *p)
{
    if (p && p->state == NODE_IDLE && ++c->unconnected > DIAL_AFTER)
        client_node_want(c, now_us, p);
}

static uint32_t keep_local(const struct client *c, uint32_t *ids, uint32_t count)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < count; i++)
        if (client_member_is_local(c, ids[i]))
            ids[kept++] = ids[i];
    return kept;
}

/* The homes to be asked, and how many have to answer. False: not all that are needed can be asked. */
static bool choose(struct client *c, uint64_t now_us, struct client_request *r)
{
    struct coordination *d = &r->coordination;
    struct client_node **homes = d->asked.homes;
    const struct ring *ring = client_ring(c);
    uint32_t ids[REPLICAS_MAX], fits = 0;
    if (!ring || ring->value.epoch != c->ring_value.epoch)
        return false;
    uint32_t count = ring_homes(ring, ring_partition(ring, key_token(blob_bytes(r->key))), ids);
    d->local = client_request_is_confined(c, r) && client_spans_datacenters(c);
    if (client_request_is_confined(c, r) &&
        (c->locality.state != LOCALITY_FOUND || client_request_crosses_link(c, r)))
        return false;
    if (d->local)
        count = keep_local(c, ids, count);
    if (count == 0)
        return false;
    for (uint32_t i = 0; i < count; i++) {
        struct client_node *p = map_get(&c->members, ids[i]);
        if (p && p->member != ids[i])
            continue; /* another member answers at its address: it must not count for two */
        if (fit(c, p, now_us, r))
            homes[fits++] = p;
        else
            open_connection(c, now_us, p);
    }
    uint32_t read_size = !reads_value(r) || reads_decided(r) ? 0 : r->r;
    struct quorum_level level = {.access = writes(r) ? QUORUM_WRITE : QUORUM_READ,
                                 .scope = d->local ? ring_datacenter_of(ring, ids[0]) : SCOPE_GLOBAL,
                                 .size = writes(r) ? r->w : read_size};
    d->quorum = quorum_of_ring(ring, level);
    KV_ASSERT(d->quorum.homes == count);
    uint32_t quorum = d->quorum.needed;
    if (fits < (writes(r) ? count : quorum) || quorum > count)
        return false;
    if (!writes(r) && fits > quorum)
        nearest_first(c, homes, fits, quorum);
    if (!writes(r) && !reads_decided(r) && quorum > 1 && c->pending == 1 && client_node_crowded(homes[0]))
        return false;
    d->asked.count = (uint8_t)(writes(r) ? count : quorum);
    return true;
}

/* ---- asking ---- */

static struct message *ask(struct client *c, uint64_t now_us, struct client_request *r, uint32_t first,
                           uint32_t end, enum message_type type)
{
    struct client_node **homes = r->coordination.asked.homes;
    struct message *m = client_send(c, homes[first], type, client_id(c, r, 0));
    struct client_effect *e = container_of(m, struct client_effect, message);
    for (uint32_t i = first; i < end; i++) {
        if (i > first)
            e->more[e->more_count++] = homes[i]->slot;
        client_node_asked(homes[i], now_us);
        if (type == MSG_WRITE)
            client_settle_wrote(c, now_us, homes[i]);
        client_trace(r, now_us, KV_TRACE_ASK, homes[i], KV_OK);
    }
    return m;
}

static void ask_all(struct client *c, uint64_t now_us, struct client_request *r)
{
    uint32_t count = r->coordination.asked.count;
    struct bytes key = blob_bytes(r->key);
    bool local = r->coordination.local;
    if (writes(r)) {
        client_try_mint(c, now_us, r);
        struct msg_write write = {.key = key, .row = r->row, .began_hlc = r->row.stamp.hlc};
        write.offer =
            r->rules.direct == DIRECT_OFFER && quorum_is_majority(r->coordination.quorum.needed, count);
        uint32_t relays = local;
        if (relays < count)
            ask(c, now_us, r, relays, count, MSG_WRITE)->write = write;
        write.flags = WRITE_RELAY;
        if (relays)
            ask(c, now_us, r, 0, relays, MSG_WRITE)->write = write;
        return;
    }
    r->coordination.asked_hlc = client_try_note_question(c, now_us, r);
    uint32_t values = reads_value(r);
    bool is_plain = !values || !(reads_decided(r) || (r->flags & KV_STRICT));
    if (values)
        ask(c, now_us, r, 0, 1, MSG_READ)->read =
            (struct msg_read){.key = key,
                              .wants_state = r->rules.direct == DIRECT_READ_STATE,
                              .plain = is_plain,
                              .local_quorum = local};
    if (values < count)
        ask(c, now_us, r, values, count, MSG_READ)->read =
            (struct msg_read){.key = key, .stamp_only = true, .plain = is_plain, .local_quorum = local};
}

bool client_coordinate(struct client *c, uint64_t now_us, struct client_request *r)
{
    struct coordination *d = &r->coordination;
    struct asked_homes *asked = &d->asked;
    if (!plain(c, r) || !choose(c, now_us, r))
        return false;
    asked->waiting = (uint8_t)((1u << asked->count) - 1);
    asked->sent_us = now_us;
    d->epoch = c->ring_value.epoch;
    ask_all(c, now_us, r);
    r->sent++;
    uint64_t patience_us = 0;
    for (uint32_t i = 0; i < asked->count; i++) {
        uint64_t us = client_node_hedge_us(asked->homes[i], r->weight_bytes);
        patience_us = us > patience_us ? us : patience_us;
        client_request_allow_for(c, r, asked->homes[i]);
    }
    r->hedge_us = now_us + patience_us;
    client_request_move(r, REQUEST_ASKED);
    client_request_set_timer(c, r);
    return true;
}

/* ---- answers ---- */

void client_homes_end(struct client_request *r)
{
    row_release(&r->coordination.found);
    r->coordination.found = row_absent();
    r->coordination.asked.waiting = 0;
}

void client_homes_unanswered(struct client_request *r)
{
    struct coordination *d = &r->coordination;
    if (!d->asked.waiting && !d->acked)
        return;
    r->unanswered++;
    if (writes(r))
        client_request_doubt(r, FATE_UNKNOWN);
}

/* A node may have been asked already, because a home was slow. */
void client_turn_to_node(struct client *c, uint64_t now_us, struct client_request *r)
{
    client_homes_unanswered(r);
    client_homes_end(r);
    if (!client_request_tried(r))
        client_request_go(c, now_us, r);
}

static bool same_ring(const struct client *c, const struct coordination *d)
{
    MUTANT(direct_old_ring, return true);
    return !c->ring_stale && c->ring_value.epoch == d->epoch;
}

static void judge_put(struct client *c, uint64_t now_us, struct client_request *r,
                      const struct client_node *p)
{
    struct coordination *d = &r->coordination;
    struct votes votes = {.yes = d->acked, .pending = d->asked.waiting};
    enum quorum_result result = quorum_judge(&d->quorum, &votes);
    MUTANT(direct_counts_twice, if (2 * position_count(d->acked) >= d->quorum.needed) result = QUORUM_WON);
    bool open = d->acked == 0 && d->asked.waiting; /* if the others refuse too, nothing was applied */
    if ((result == QUORUM_LOST && !open) || !same_ring(c, d))
        client_turn_to_node(c, now_us, r);
    else if (result == QUORUM_WON)
        r->kind->judge_quorum(c, now_us, r, p);
}

/* A home that has another ring may have written the row all the same. */
static void put_answered(struct client *c, uint64_t now_us, struct client_request *r,
                         const struct client_node *p, position_set voter, const struct msg_write_ack *ack)
{
    struct coordination *d = &r->coordination;
    int status = ack->status;
    verdict_votes_add(&d->verdicts, voter,
                      status == KV_OK && r->rules.direct == DIRECT_OFFER ? ack->verdict : PUT_UNJUDGED);
    if (status == KV_OK) {
        d->acked |= voter;
        client_clock_receive(&c->clock, r->row.stamp.hlc); /* A stored timestamp must not be retracted. */
    } else if (status == KV_E_WRONG_RING) {
        client_request_doubt(r, FATE_UNKNOWN);
    }
    judge_put(c, now_us, r, p);
}

static void read_answered(struct client *c, uint64_t now_us, struct client_request *r, struct client_node *p,
                          position_set voter, const struct msg_read_reply *m)
{
    struct coordination *d = &r->coordination;
    bool wrapped = !stamp_is_zero(m->ballot);
    struct stamp stored = wrapped ? m->ballot : m->row.stamp;
    client_clock_receive(&c->clock, stored.hlc);
    bool differs = d->acked && reads_value(r) && stamp_cmp(d->seen, stored) != 0;
    /* Only a coordinator can wait for a lock, and trace the visible version of each replica. */
    if (reads_value(r) && (m->locked || (wrapped && r->flags & KV_EXPLAIN))) {
        client_turn_to_node(c, now_us, r);
        return;
    }
    if (m->behind && reads_value(r)) { /* a node finds the others to ask */
        p->away_until_us = now_us + AWAY_US;
        client_turn_to_node(c, now_us, r);
        return;
    }
    MUTANT(direct_any_answer, differs = false);
    if (m->status != KV_OK || differs || !same_ring(c, d)) {
        client_turn_to_node(c, now_us, r);
        return;
    }
    if (reads_value(r) && client_transfer_drops(c, now_us, r, &m->row))
        return;
    d->acked |= voter;
    d->seen = stored;
    d->ballot = m->ballot;
    d->guarded = m->guarded;
    if (p == d->asked.homes[0] && reads_value(r))
        d->found = row_ref(&m->row);
    if (!quorum_is_won_by(&d->quorum, d->acked))
        return;
    MUTANT(expiry_late_in_client, d->asked_hlc = client_clock_peek(&c->clock, now_us));
    if (reads_value(r) && row_is_absent(&d->found) && !quorum_proves_absence(&d->quorum, d->acked))
        client_turn_to_node(c, now_us, r); /* the other homes have to be asked */
    else
        r->kind->judge_quorum(c, now_us, r, p);
}

position_set client_homes_settle(struct asked_homes *asked, const struct client_node *p)
{
    for (uint32_t i = 0; asked->waiting >> i; i++) {
        if (asked->homes[i] != p || !(asked->waiting & 1u << i))
            continue;
        asked->waiting &= (uint8_t)~(1u << i);
        return position_bit(i);
    }
    return 0;
}

static int status_of(const struct message *m)
{
    return m->type == MSG_WRITE_ACK ? m->write_ack.status : m->read_reply.status;
}

static void answered(struct client *c, uint64_t now_us, struct client_request *r, struct client_node *p,
                     position_set voter, const struct message *m)
{
    bool write = m->type == MSG_WRITE_ACK;
    int status = status_of(m);
    if (write || !reads_value(r) || stamp_is_zero(m->read_reply.ballot))
        client_trace_answer(r, now_us, p, status, write ? r->row.stamp : m->read_reply.row.stamp);
    if (write)
        put_answered(c, now_us, r, p, voter, &m->write_ack);
    else
        read_answered(c, now_us, r, p, voter, &m->read_reply);
}

/* The request was given up and begun anew under the next ring, and this is the answer to the first question. */
static bool is_overtaken(const struct client_request *r, const struct message *m)
{
    return r && status_of(m) == KV_OK && m->ring_epoch != r->coordination.epoch;
}

void client_homes_answer(struct client *c, uint64_t now_us, struct client_node *p, const struct message *m)
{
    struct client_slot *slot = client_id_number(m->id) == 0 ? client_id_slot(c, m->id) : NULL;
    struct client_request *r = slot ? slot->request : NULL;
    struct late_put *late = slot ? slot->late : NULL;
    struct asked_homes *asked = r ? &r->coordination.asked : late ? &late->asked : NULL;
    bool write = m->type == MSG_WRITE_ACK;
    p->in_flight -= p->in_flight > 0;
    bool expected = asked && write == (late || writes(r)) && !is_overtaken(r, m);
    position_set voter = expected ? client_homes_settle(asked, p) : 0;
    if (voter) {
        client_node_answered(p, now_us - asked->sent_us);
        if (late)
            client_late_answer(c, late, m->write_ack.status);
        else
            answered(c, now_us, r, p, voter, m);
    }
    client_node_flush(c, now_us, p);
}

static void lost(struct client *c, uint64_t now_us, struct client_request *r, const struct client_node *p)
{
    client_trace(r, now_us, KV_TRACE_LOST, p, KV_OK);
    r->unanswered++;
    if (!writes(r)) {
        client_turn_to_node(c, now_us, r);
        return;
    }
    client_request_doubt(r, FATE_UNKNOWN);
    judge_put(c, now_us, r, p);
}

void client_homes_lost(struct client *c, uint64_t now_us, const struct client_node *p)
{
    for (uint32_t i = 0; i < c->slot_count; i++) {
        const struct client_slot *slot = &c->slots[i];
        if (slot->late && client_homes_settle(&slot->late->asked, p))
            client_late_answer(c, slot->late, KV_E_UNAVAILABLE);
        else if (slot->request && client_homes_settle(&slot->request->coordination.asked, p))
            lost(c, now_us, slot->request, p);
    }
}

void client_homes_avoid(struct client_request *r)
{
    const struct asked_homes *asked = &r->coordination.asked;
    for (uint32_t i = 0; asked->waiting >> i; i++)
        if (asked->waiting & 1u << i)
            client_route_note_tried(r, asked->homes[i]);
}

bool client_homes_silent(struct client *c, uint64_t now_us, const struct asked_homes *asked,
                         uint64_t since_us)
{
    bool silent = false;
    for (uint32_t i = 0; asked->waiting >> i; i++) {
        if (!(asked->waiting & 1u << i) || asked->homes[i]->heard_us > since_us)
            continue;
        client_node_silent(c, now_us, asked->homes[i]);
        silent = true;
    }
    return silent;
}
