/* The life of a put or a delete (docs/internals/requests.md#ordered-writes).
 *
 *     NEW --> [READING] --> STORING --> [STORED] --> [CONFIRMING] --> done
 *                 |                                                    ^
 *                 +-------> PROPOSING ---------------------------------+
 *
 * A put first waits for earlier puts of its key (put_queue.h) and for its window. It is then *offered*: the replicas store the
 * row, and each says whether it is in order. If a majority says so, the put is done. Otherwise the key's proposer confirms it in
 * a Paxos round. In a healthy cluster the engine asks the replicas itself (client/coordinator.c), and calls only judge_quorum.
 * Otherwise, and for a round, it asks a node, and calls fill and judge.
 *
 * Invariants:
 *   - A put that W nodes have stored keeps its version, until a round gives it a higher one.
 *   - Such a put cannot fail any more, unless it is strict. If it cannot be ordered, it succeeds as an unordered write.
 *   - A put does not end while a round that it has lost sight of may still apply it. */
#include "base/assert.h"
#include "base/mutant.h"
#include "client/kinds/keyed.h"
#include "model/value.h"

#define BULK_BYTES (256U << 10)

/* ---- Stages ---- */

#define FROM(stage) (1U << (stage))

static const struct {
    unsigned from;
    struct request_rules rules;
} STAGES[] = {
    [PUT_READING] = {FROM(PUT_NEW), {ROUTE_FIRST_REPLICA, REPEAT_FREELY, EFFECT_PREPARES, DIRECT_VERSION}},
    [PUT_STORING] = {FROM(PUT_NEW) | FROM(PUT_READING),
                     {ROUTE_FIRST_REPLICA, REPEAT_FREELY, EFFECT_WRITES, DIRECT_OFFER}},
    [PUT_STORED] = {FROM(PUT_STORING), {ROUTE_FIRST_REPLICA, REPEAT_FREELY, EFFECT_REWRITES, DIRECT_OFFER}},
    [PUT_CONFIRMING] = {FROM(PUT_STORING) | FROM(PUT_STORED),
                        {ROUTE_PROPOSER, REPEAT_DEDUPLICATED, EFFECT_REWRITES}},
    [PUT_PROPOSING] = {FROM(PUT_READING), {ROUTE_PROPOSER, REPEAT_DEDUPLICATED, EFFECT_WRITES}},
};

/* Whether the put's quorum can order it. */
static bool is_offered(const struct client_request *r)
{
    return r->w != 1 && !client_wants_local_quorum(r);
}

static bool is_stored(const struct client_request *r)
{
    return r->put.stage == PUT_STORED || r->put.stage == PUT_CONFIRMING;
}

static bool is_in_round(const struct client_request *r)
{
    return r->put.stage == PUT_CONFIRMING || r->put.stage == PUT_PROPOSING;
}

static void move(struct client_request *r, enum put_stage to)
{
    KV_ASSERT(STAGES[to].from & FROM(r->put.stage));
    r->put.stage = to;
    r->rules = STAGES[to].rules;
    if (r->rules.direct == DIRECT_OFFER && !is_offered(r))
        r->rules.direct = DIRECT_WRITE;
    KV_ASSERT(!is_stored(r) || !stamp_is_zero(r->row.stamp));
    KV_ASSERT(!is_in_round(r) || !r->detour);
}

static void succeed(struct client *c, uint64_t now_us, struct client_request *r, bool ordered)
{
    KV_ASSERT(r->put.stage >= PUT_STORING && !stamp_is_zero(r->row.stamp));
    r->done.result.unordered = !ordered;
    client_request_finish(c, now_us, r, KV_OK);
}

/* ---- Before its turn ---- */

/* Values are compressed here, once, which saves their bytes on the network and the nodes' time. */
static int init(struct client *c, struct client_request *r, const struct client_order *o)
{
    int rc = keyed_check_write(c, o, o->key, o->value);
    if (rc == KV_OK && o->op == CLIENT_PUT)
        rc = value_pack(o->value, &r->row);
    r->row.kind = ROW_REGISTER;
    r->row.flags |= o->op == CLIENT_DEL ? ROW_TOMBSTONE : 0;
    r->ttl_ms = o->request ? o->request->ttl_ms : 0;
    return rc;
}

/* A session may have made the put strict since `init`. */
static void enter(struct client *c, uint64_t now_us, struct client_request *r)
{
    enum put_stage first = r->flags & KV_STRICT ? PUT_READING : PUT_STORING;
    MUTANT(no_stamp_round, first = PUT_STORING);
    move(r, first);
    /* Later puts of the key wait only for a put that may get its version late, so any other must avoid the slower window. */
    bool leads = is_offered(r) || first == PUT_READING;
    if (r->weight_bytes >= BULK_BYTES && leads)
        r->window = &c->bulk_window;
    if (!put_queue_holds(c, now_us, r, leads))
        client_window_wait(c, now_us, r);
}

/* ---- The question of each stage ---- */

static void fill(struct client *c, uint64_t now_us, struct client_request *r, struct message *m)
{
    struct msg_request *q = &m->request;
    if (is_in_round(r)) {
        /* Unless the offer was rejected, a strict read may have returned the put, which must then not be applied anew. */
        bool may_be_seen = r->put.stage == PUT_CONFIRMING && r->put.verdict != PUT_REJECTED;
        struct update change = {.what = UPDATE_PUT,
                                .condition = may_be_seen ? UPDATE_IF_PRESENT : UPDATE_ALWAYS};
        update_fill_round(c, now_us, r, &change, q);
        uint64_t expires_hlc = hlc_add_ms(client_clock_peek(&c->clock, now_us), q->timeout_us / 1000);
        q->update.number = (int64_t)expires_hlc; /* A paused proposer must not apply the put later. */
        return;
    }
    keyed_fill(now_us, r, r->put.stage == PUT_READING ? OP_STAMP : OP_PUT, q);
    q->flags |= is_offered(r) ? REQ_OFFER : 0;
    if (r->put.stage == PUT_READING)
        q->r = 0; /* A majority. */
}

/* ---- READING ---- */

/* The answer has advanced the handle's clock beyond the key's version. An offer that races with a ring change may be left
 * without a verdict, which the coordinator announces as PUT_UNKNOWN. */
static void version_read(struct client *c, uint64_t now_us, struct client_request *r,
                         enum put_verdict forecast)
{
    move(r, forecast == PUT_UNKNOWN ? PUT_PROPOSING : PUT_STORING);
    client_request_next_round(c, now_us, r);
}

/* ---- STORING and STORED ---- */

/* W nodes have stored the row, and the result is filled in. */
static void offer_judged(struct client *c, uint64_t now_us, struct client_request *r,
                         enum put_verdict verdict)
{
    MUTANT(no_stamp_round, if (r->flags & KV_STRICT) verdict = PUT_IN_ORDER);
    if (verdict == PUT_IN_ORDER || verdict == PUT_UNJUDGED) {
        succeed(c, now_us, r, verdict == PUT_IN_ORDER);
        return;
    }
    MUTANT(order_unknown_applied, verdict = PUT_REJECTED);
    detour_end(r); /* An answer that was held back belongs to the offer, and confirms nothing. */
    move(r, PUT_CONFIRMING);
    r->put.verdict = verdict;
    r->fate = FATE_UNDONE; /* From here on, the fate is that of the confirmation. */
    if (r->distance_us != UINT64_MAX || client_is_patient(r)) /* A default timeout covers one round. */
        r->deadline_us = now_us + r->timeout_us;
    client_request_next_round(c, now_us, r);
}

/* This runs again for each further answer while the verdict is open. A confirmation takes care of late replicas itself. */
static void stored_by_replicas(struct client *c, uint64_t now_us, struct client_request *r,
                               const struct client_node *p)
{
    const struct coordination *d = &r->coordination;
    enum put_verdict verdict = quorum_verdict(&d->quorum, d->verdicts);
    if (r->put.stage == PUT_STORING) {
        keyed_result_quorum(now_us, r, p, KV_OK);
        r->done.result.stamp = client_public_stamp(r->row.stamp);
        r->done.result.ttl_ms = r->ttl_ms;
        move(r, PUT_STORED);
    }
    r->put.home_unheard = d->acked != positions_below(d->asked.count);
    struct votes votes = {.yes = d->acked, .pending = d->asked.waiting};
    if (d->verdicts.judged && quorum_verdict_is_open(&d->quorum, d->verdicts, &votes))
        return;
    /* A node may reach the replica whose verdict is missing, or have the memory to care for late replicas. */
    bool needs_node = verdict == PUT_UNKNOWN ? r->put.home_unheard
                                             : verdict != PUT_REJECTED && !client_late_begin(c, now_us, r);
    if (!needs_node)
        offer_judged(c, now_us, r, verdict);
    else
        client_turn_to_node(c, now_us, r);
}

/* ---- CONFIRMING and PROPOSING ---- */

static void round_decided(struct client *c, uint64_t now_us, struct client_request *r,
                          const struct msg_response *m)
{
    r->row.stamp = stamp_max(r->row.stamp, m->row.stamp);
    r->done.result.stamp = client_public_stamp(r->row.stamp);
    succeed(c, now_us, r, true);
}

/* ---- Answers ---- */

static void judge_quorum(struct client *c, uint64_t now_us, struct client_request *r,
                         const struct client_node *p)
{
    KV_ASSERT(!is_in_round(r));
    if (r->put.stage == PUT_READING)
        version_read(c, now_us, r, PUT_UNJUDGED);
    else
        stored_by_replicas(c, now_us, r, p);
}

static void judge(struct client *c, uint64_t now_us, const struct try *t, const struct message *answer)
{
    struct client_request *r = t->request;
    const struct msg_response *m = &answer->response;
    enum put_stage stage = r->put.stage;
    if (!keyed_is_answer(c, now_us, t, m, stage == PUT_CONFIRMING && update_is_decided(r, m)) ||
        (!is_in_round(r) && is_offered(r) && detour_begin(c, now_us, t, m)))
        return;
    detour_end(r);
    if (stage == PUT_READING) {
        client_trace_coordinator(c, t, m);
        version_read(c, now_us, r, m->verdict);
        return;
    }
    if (stage != PUT_CONFIRMING) { /* The result describes the quorum that has stored the row. */
        keyed_result_response(c, now_us, t, m, r->row.stamp);
        r->done.result.ttl_ms = r->ttl_ms;
    }
    if (m->status != KV_OK && stage == PUT_CONFIRMING)
        client_request_fail(c, now_us, r);
    else if (m->status != KV_OK)
        client_request_finish(c, now_us, r, m->status);
    else if (is_in_round(r))
        round_decided(c, now_us, r, m);
    else
        offer_judged(c, now_us, r, is_offered(r) ? m->verdict : PUT_UNJUDGED);
}

/* ---- The end ---- */

static void give_up(struct client *c, uint64_t now_us, struct client_request *r, int status)
{
    bool round_is_lost = is_in_round(r) && r->fate == FATE_UNKNOWN;
    if (status == KV_E_AGAIN) /* A put that has waited too long for a lock must not succeed unordered. */
        r->flags |= KV_STRICT;
    if (!is_stored(r) && !round_is_lost) {
        client_request_give_up(c, now_us, r, status);
        return;
    }
    client_request_end_tries(r);
    if (round_is_lost && now_us < r->deadline_us && !c->closed) {
        client_request_wait_out(c, r); /* The program's next write must not race with that round. */
    } else if (r->flags & KV_STRICT) {
        r->fate = FATE_UNKNOWN;
        client_request_finish(c, now_us, r, KV_E_TIMEOUT);
    } else {
        if (r->put.home_unheard) /* The node that was to bring the row to that replica has failed. */
            client_settle_fail(c, now_us);
        succeed(c, now_us, r, false);
    }
}

static void finish(struct client *c, uint64_t now_us, struct client_request *r)
{
    if (!r->done.result.coordinator)
        r->done.result.stamp = client_public_stamp(r->row.stamp);
    keyed_finish(c, now_us, r);
    put_queue_ended(c, now_us, r, is_in_round(r) && r->done.result.status == KV_OK);
}

const struct request_kind PUT_REQUEST = {
    .question = MSG_REQUEST,
    .answer = MSG_RESPONSE,
    .rules = {.route = ROUTE_FIRST_REPLICA, .effect = EFFECT_PREPARES}, /* STAGES has the later ones. */
    .init = init,
    .enter = enter,
    .overdue = put_queue_overdue,
    .objection = keyed_objection,
    .fill = fill,
    .judge = judge,
    .judge_quorum = judge_quorum,
    .give_up = give_up,
    .finish = finish,
};
