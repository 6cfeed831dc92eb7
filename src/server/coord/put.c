/* Puts (Dynamo sections 4.5 and 4.6): the row goes to every holder, or to a fallback that stands in for it; W
 * acknowledgements are the answer; the rest is cared for afterwards. Holders are the homes, and while the
 * ring changes the homes before and after: of a slot that moves, both together are one acknowledgement.
 *
 * W counts distinct members, that is, disks. A fallback is sent the row for a slow home too, but counts only for
 * a home that is down or has refused (ring/quorum.h). Under strict only homes count. */
#include "base/mutant.h"
#include "server/coord/internal.h"

/* What is on its way covers a home until it has been silent for too long; what is held, until the deadline.
 */
static bool on_its_way(const struct request *r, const struct target *g, uint64_t now_us)
{
    if (g->state == TARGET_SENT)
        return !target_overdue(g, now_us);
    return g->state == TARGET_HELD && now_us < r->deadline_us;
}

/* Slots that are given up neither acknowledge nor have a home to stand in for. Where a sloppy put cannot do
 * without them, a fallback stands in for their twins, which do not count by themselves. */
static position_set vacant(const struct request *r)
{
    position_set gone = r->quorum.given_up & positions_below(r->quorum.homes);
    if (!gone || request_strict(r) || r->quorum.needed + position_count(gone) <= r->quorum.homes)
        return 0;
    return plan_heirs(&r->quorum, gone);
}

/* A redundant fallback counts again if it takes a hint for a holder that nobody counts for, even if that holder is covered. */
static void reuse_fallbacks(const struct request *r, uint64_t now_us, struct plan_view *v)
{
    if (!(v->carriers & v->fallbacks))
        return;
    struct votes votes = request_votes(r, now_us);
    struct copies copies = quorum_copies(&r->quorum, &votes);
    position_set spare = copies.redundant & v->carriers, unserved = v->holders & ~copies.counted;
    if (!spare || r->phase != PHASE_PUT || request_strict(r))
        return;
    for (uint32_t p = 0; p < r->quorum.width; p++) {
        const struct target *g = &r->targets[p];
        if (g->ok || on_its_way(r, g, now_us) || (v->idle & position_bit(p)))
            unserved &= ~position_bit(p);
        if ((v->fallbacks & position_bit(p)) && on_its_way(r, g, now_us))
            unserved &= ~g->hints_sent;
    }
    v->idle |= spare;
    v->vacant |= unserved;
}

static struct plan_view view_of(const struct coord *c, const struct request *r, uint64_t now_us)
{
    struct plan_view v = {.self = request_position(r, c->config.self), .holders = quorum_holders(&r->quorum)};
    position_set hinted = 0;
    for (uint32_t p = 0; p < r->quorum.width; p++) {
        const struct target *g = &r->targets[p];
        bool coming = on_its_way(r, g, now_us);
        if (target_open(r, g) && !g->ok)
            v.idle |= position_bit(p);
        if (target_open(r, g) && g->ok)
            v.carriers |= position_bit(p);
        if (g->barred)
            v.no_hints |= position_bit(p);
        if (coming)
            v.coming |= position_bit(p);
        hinted |= g->hints_kept | (coming ? g->hints_sent : 0u);
    }
    v.fallbacks = quorum_fallbacks(&r->quorum);
    v.moving = quorum_moves(&r->quorum) ? &r->quorum : NULL;
    v.covered = ((request_ok(r) | v.coming) & v.holders) | hinted;
    v.vacant = vacant(r) & ~hinted;
    reuse_fallbacks(r, now_us, &v);
    return v;
}

/* Sends until nothing is left that could be sent now. */
static void send_planned(struct coord *c, const struct step *t, struct request *r)
{
    position_set storage[POSITIONS_MAX];
    const position_set *neighbours = request_neighbours(c, r, storage);
    for (;;) {
        struct plan_view v = view_of(c, r, t->now.mono_us);
        v.neighbours = neighbours;
        struct plan plan = plan_write(&v);
        if (!plan.send)
            return;
        for (uint32_t p = 0; p < r->quorum.width; p++) {
            if (plan.send & position_bit(p))
                target_write(c, t, r, p, plan.hints[p], TRACE_ASK);
        }
    }
}

/* Every holder has the row, or a hint for it is kept. */
static bool settled(const struct request *r)
{
    position_set cared_for = request_ok(r);
    for (uint32_t p = 0; p < r->quorum.width; p++)
        cared_for |= r->targets[p].hints_kept;
    return !(quorum_holders(&r->quorum) & ~cared_for);
}

/* When something that is on its way will have been silent for too long; UINT64_MAX: nothing is. */
static uint64_t patience_ends_us(const struct request *r, uint64_t now_us)
{
    uint64_t at = UINT64_MAX;
    for (uint32_t p = 0; p < r->quorum.width; p++) {
        const struct target *g = &r->targets[p];
        uint64_t ends = target_overdue_us(g);
        if (g->state == TARGET_SENT && ends > now_us && ends < at)
            at = ends;
        if (g->state == TARGET_HELD && r->deadline_us > now_us && r->deadline_us < at)
            at = r->deadline_us;
    }
    return at;
}

static void answer(struct coord *c, const struct step *t, struct request *r, int status)
{
    request_reply(c, t, r, status, false, row_absent());
    r->phase = PHASE_SETTLE;
}

static bool awaits_verdicts(const struct request *r, const struct votes *votes, uint64_t now_us)
{
    MUTANT(quorum_off_by_one, return false);
    MUTANT(strict_counts_fallbacks, if (request_strict(r)) return false);
    return request_offers(r) && now_us < r->deadline_us &&
           quorum_verdict_is_open(&r->quorum, request_verdicts(r), votes);
}

/* W is reached, or cannot be any more, or the time is up. When it cannot, the answers that are on their way
 * are awaited all the same: if they are refusals too, nothing was applied, and the client learns more than
 * from "timeout". It is certain: nothing is on its way then, so the request ends, and nothing is applied
 * later. */
static void judge(struct coord *c, const struct step *t, struct request *r)
{
    struct votes votes = request_votes(r, t->now.mono_us);
    enum quorum_result result = quorum_judge(&r->quorum, &votes);
    bool hopeless = result == QUORUM_LOST && !request_expects(r, t->now.mono_us);
    MUTANT(quorum_off_by_one, if (quorum_acks(&r->quorum, &votes) + 1 == r->quorum.needed) result = QUORUM_WON);
    if (result == QUORUM_WON && awaits_verdicts(r, &votes, t->now.mono_us))
        return;
    if (result == QUORUM_WON)
        answer(c, t, r, KV_OK);
    else if (hopeless || t->now.mono_us >= r->deadline_us)
        answer(c, t, r, request_failure(r));
}

/* An answered put stays in its slot until every holder has the row or a hint, nothing more can be done, or
 * its time is up. A large row may need longer than the client has waited. */
static void settle(struct coord *c, const struct step *t, struct request *r)
{
    uint64_t last = (request_has_large_row(r) ? r->arrived_us + TIMEOUT_PUT_MAX_US : r->deadline_us) +
                    COORD_WRITE_PATIENCE_US;
    uint64_t next = patience_ends_us(r, t->now.mono_us);
    MUTANT(request_never_ends, request_wake(c, r, t->now.mono_us + 1000000); return);
    if (settled(r) || next == UINT64_MAX || t->now.mono_us >= last)
        request_end(c, r);
    else
        request_wake(c, r, next < last ? next : last);
}

void put_run(struct coord *c, const struct step *t, struct request *r)
{
    put_excuse(c, r, t->now.mono_us);
    send_planned(c, t, r);
    if (r->phase == PHASE_PUT)
        judge(c, t, r);
    if (r->phase == PHASE_PUT) {
        uint64_t next = patience_ends_us(r, t->now.mono_us), look = request_watch_overdue(c, t, r);
        next = look < next ? look : next;
        request_wake(c, r, next < r->deadline_us ? next : r->deadline_us);
    } else if (r->phase == PHASE_SETTLE) {
        settle(c, t, r);
    }
}

void put_answered(struct coord *c, const struct step *t, struct request *r, uint32_t position,
                  uint32_t attempt, const struct message *m)
{
    struct target *g = &r->targets[position];
    int status = m->write_ack.status;
    bool latest = attempt == g->attempt;
    trace(r, t, TRACE_ANSWER, g->peer->member, 0, status, r->row.stamp);
    if (status != KV_OK) {
        if (latest && status == KV_E_WRONG_RING)
            target_wrong_ring(c, t, r, g, m->ring_epoch);
        else if (latest)
            target_refused(r, g, status);
        return;
    }
    MUTANT(double_ack, if (g->ok && r->quorum.needed > 1) r->quorum.needed--);
    /* Also an acknowledgement of a former attempt says that the row is there; only the latest can say it of
     * the hints. */
    g->ok = true;
    if (g->verdict == PUT_UNJUDGED)
        g->verdict = m->write_ack.verdict;
    /* Not earlier, because a put that every replica refuses must have no effect. */
    if (r->reach == REACH_LOCAL && !r->relayed && c->config.relay) {
        r->relayed = true;
        c->config.relay(c->config.settle_arg, buf_bytes(&r->key), &r->row, r->began_hlc);
    }
    if (g->peer->member == c->config.self && row_is_mergeable(&r->row) && c->config.stored)
        c->config.stored(c->config.settle_arg, r->token, r->row.stamp);
    if (latest) {
        c->counters.hinted += position_count(g->hints_sent & ~g->hints_kept);
        g->hints_kept |= g->hints_sent;
    }
    target_done(g, latest);
}
