/* The answer to the client, with the numbers that coord.h explains. */
#include "server/coord/internal.h"
#include "model/guarded.h"

static enum coord_outcome outcome_of(int status)
{
    switch (status) {
    case KV_OK: return OUTCOME_OK;
    case KV_E_NOT_FOUND: return OUTCOME_NOT_FOUND;
    case KV_E_UNAVAILABLE: return OUTCOME_UNAVAILABLE;
    case KV_E_TIMEOUT: return OUTCOME_TIMEOUT;
    case KV_E_OVERLOADED: return OUTCOME_OVERLOADED;
    default: return OUTCOME_REFUSED;
    }
}

static void count(struct coord *c, uint8_t op, int status)
{
    uint64_t *by_outcome = op == OP_PUT ? c->counters.puts : c->counters.gets;
    by_outcome[outcome_of(status)]++;
}

/* Holders that do not have the row, but for which a hint is kept or on its way. */
static uint8_t hinted(const struct request *r)
{
    position_set hints = 0;
    for (uint32_t p = 0; p < r->quorum.width; p++) {
        const struct target *g = &r->targets[p];
        hints |= g->hints_kept;
        if (g->writing && g->state == TARGET_SENT)
            hints |= g->hints_sent;
    }
    return (uint8_t)position_count(hints & ~request_ok(r));
}

static void copy_trace(const struct request *r, struct arena *arena, struct msg_response *out)
{
    struct trace_line *lines = arena_alloc(arena, r->trace_count * sizeof *lines);
    if (!lines)
        return;
    memcpy(lines, r->trace, r->trace_count * sizeof *lines);
    out->trace = lines;
    out->trace_count = r->trace_count;
}

/* A failure names the nodes that count, so that the client can say where it is due to: TRACE_ANSWER did what
 * it was asked, TRACE_SKIP cannot be reached, TRACE_ASK is there. */
static void name_nodes(const struct request *r, struct arena *arena, struct msg_response *out)
{
    position_set counted = quorum_eligible(&r->quorum), ok = request_ok(r);
    struct trace_line *lines = arena_alloc(arena, position_count(counted) * sizeof *lines);
    for (uint32_t p = 0; lines && counted >> p; p++) {
        const struct coord_member *peer = r->targets[p].peer;
        enum trace_kind there = peer_reachable(peer) ? TRACE_ASK : TRACE_SKIP;
        bool damaged = r->targets[p].state == TARGET_REFUSED && r->targets[p].status == KV_E_CORRUPT;
        lines[out->trace_count++] =
            (struct trace_line){.kind = (uint8_t)(ok & position_bit(p) ? TRACE_ANSWER : there),
                                .member = peer->member,
                                .status = damaged ? KV_E_CORRUPT : KV_OK};
    }
    out->trace = lines;
}

void reply_name_full(struct arena *arena, struct msg_response *out, uint32_t member)
{
    struct trace_line *lines = arena_alloc(arena, (out->trace_count + 1u) * sizeof *lines);
    if (!lines)
        return;
    if (out->trace_count)
        memcpy(lines, out->trace, out->trace_count * sizeof *lines);
    lines[out->trace_count++] =
        (struct trace_line){.kind = TRACE_ANSWER, .member = member, .status = KV_E_FULL};
    out->trace = lines;
}

/* A replica whose answer was part of a get. The coordinator itself is preferred, because the client is connected to it. */
static uint32_t read_home(const struct coord *c, const struct request *r)
{
    uint32_t member = 0;
    for (uint32_t p = 0; r->op == OP_GET && p < r->quorum.homes; p++) {
        const struct target *g = &r->targets[p];
        /* A round may have decided against the replica's row, and that replica would not report the row again. */
        bool is_ahead = r->isolation.attempt && stamp_cmp(g->held, r->row.stamp) > 0;
        if (g->ok && !g->was_away && !is_ahead && (!member || g->peer->member == c->config.self))
            member = g->peer->member;
    }
    return member;
}

struct msg_response *request_reply(struct coord *c, const struct step *t, struct request *r, int status,
                                   bool proven, struct row owned)
{
    KV_ASSERT(!request_answered(r));
    struct stamp ballot = {0};
    if (row_is_wrapped(&owned) && r->client.conn) { /* The node's own actors need the stored row. */
        ballot = row_shows_state(row_view_of(&owned)) ? ballot : owned.stamp;
        status = row_unwrap(&owned) == KV_OK ? status : KV_E_UNAVAILABLE;
    }
    trace(r, t, TRACE_DECIDE, c->config.self, 0, status, owned.stamp);
    struct message *m = outbox_send(t->out, r->client, MSG_RESPONSE, r->client_id);
    struct msg_response *a = &m->response;
    uint64_t us = t->now.mono_us - r->arrived_us;
    struct votes votes = request_votes(r, t->now.mono_us);
    a->status = status;
    a->asked = (uint8_t)request_asked(r);
    a->acked = (uint8_t)quorum_acks(&r->quorum, &votes);
    a->needed = r->quorum.needed;
    a->hinted = r->op == OP_PUT ? hinted(r) : 0;
    a->reachable = (uint8_t)quorum_reachable(&r->quorum, &votes);
    a->proven = proven;
    a->read_home = read_home(c, r);
    a->coordinator = c->config.self;
    a->us = us < UINT32_MAX ? (uint32_t)us : UINT32_MAX;
    a->row = owned;
    a->ballot = ballot;
    a->guarded = !stamp_is_zero(ballot) && row_is_guarded(&r->row);
    if (r->op == OP_GET && status == KV_E_NOT_FOUND)
        a->dead_stamp = row_visible_stamp(&r->row);
    a->changed_nothing = r->op == OP_GET;
    a->minority = request_needs_majority(r) && quorum_judge_majority(&r->quorum, &votes) != QUORUM_WON;
    if (r->op == OP_GET && a->minority)
        a->plain_version = !stamp_is_zero(row_unabsorbed_put(row_view_of(&r->row)));
    if (r->op == OP_PUT && request_offers(r))
        a->verdict = (uint8_t)quorum_verdict(&r->quorum, request_verdicts(r));
    else if (r->op == OP_STAMP && (r->flags & REQ_OFFER))
        a->verdict = PUT_UNKNOWN;
    if (!row_is_wrapped(&owned))
        a->row.flags &= (uint8_t)~ROW_ROUND_FLAGS;
    if (r->trace_count)
        copy_trace(r, &t->out->arena, a);
    else if (status == KV_E_UNAVAILABLE || status == KV_E_TIMEOUT)
        name_nodes(r, &t->out->arena, a);
    for (uint32_t p = 0; p < r->quorum.width && status == KV_E_OVERLOADED && !r->trace_count; p++)
        if (r->targets[p].status == KV_E_FULL)
            reply_name_full(&t->out->arena, a, r->targets[p].peer->member);
    KV_ASSERT(a->acked <= a->asked);
    KV_ASSERT(c->unanswered > 0);
    c->unanswered--;
    if (r->reach != REACH_RELAYED && !request_reads_primary(r))
        count(c, r->op, status);
    return a;
}

void reply_refusal(struct coord *c, struct outbox *out, struct endpoint client, const struct message *m,
                   int status)
{
    struct message *answer = outbox_send(out, client, MSG_RESPONSE, m->id);
    answer->response.status = status;
    answer->response.coordinator = c->config.self;
    count(c, m->request.op, status);
}

/* "timeout" says that the outcome is unknown, so it is the answer unless every member that was asked has
 * refused, and none of them was ever lost on the way. */
int request_failure(const struct request *r)
{
    int word = KV_E_TIMEOUT;
    if (request_asked(r) == 0)
        return KV_E_UNAVAILABLE;
    if (r->asked_before)
        return KV_E_TIMEOUT;
    for (uint32_t p = 0; p < r->quorum.width; p++) {
        const struct target *g = &r->targets[p];
        if (!g->asked)
            continue;
        if (g->state != TARGET_REFUSED || g->ok || g->unsure)
            return KV_E_TIMEOUT;
        if (g->status == KV_E_OVERLOADED || g->status == KV_E_FULL)
            word = KV_E_OVERLOADED;
        else if (word == KV_E_TIMEOUT && (g->status == KV_E_INVALID || g->status == KV_E_TOO_LARGE ||
                                          g->status == KV_E_NOT_PERMITTED))
            word = g->status;
    }
    return word;
}
