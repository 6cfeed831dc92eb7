/* A member that makes progress with a large transfer is not overdue (model/transfer.h). A write is excused when it is
 * sent. This file widens or ends that excuse, and grants it to the reads that seem to be large. Small rows have no excuse, so a member
 * with a slow disk is bypassed for them even while it reports progress.
 *
 * A member that reports nothing gets the usual timeouts. Despite its reports, a replica that lags
 * behind an answered write is replaced by a fallback node at COORD_LAG_MAX_US or COORD_LAG_MAX_BYTES, and a health report stops counting
 * it after 3 s (lag.h). After a restart, the first large gets are hedged like small ones. client/transfer.h has the client's side. */
#include "base/mutant.h"
#include "server/coord/internal.h"

/* A busy machine stops a process for some hundred milliseconds now and then, and a copy for a fallback would add to its load. */
static bool can_do_without_stalled(struct request *r, uint64_t now_us)
{
    position_set hoped = request_ok(r);
    for (uint32_t p = 0; p < r->quorum.width; p++) {
        struct target *g = &r->targets[p];
        g->excuse = g->excuse == EXCUSE_AMPLE ? EXCUSE_ANY : g->excuse;
        if (g->state == TARGET_SENT && !target_overdue(g, now_us))
            hoped |= position_bit(p);
    }
    return quorum_is_won_by(&r->quorum, hoped & quorum_holders(&r->quorum));
}

void put_excuse(const struct coord *c, struct request *r, uint64_t now_us)
{
    if (!request_has_large_row(r))
        return;
    bool is_answered = r->phase == PHASE_SETTLE;
    bool is_ample = is_answered || can_do_without_stalled(r, now_us);
    bool lags = is_answered && (c->bytes > COORD_LAG_MAX_BYTES || now_us >= r->arrived_us + COORD_LAG_MAX_US);
    for (uint32_t p = 0; p < r->quorum.width; p++) {
        struct target *g = &r->targets[p];
        if (lags && !g->hints_sent)
            g->excuse = EXCUSE_NONE;
        else if (is_ample && g->excuse == EXCUSE_ANY)
            g->excuse = EXCUSE_AMPLE;
    }
}

/* Until its first answer, a get is assumed to be as large as the previous one. A report does not show that a slow disk holds up
 * a read, so reports count only for the first half of the time, which leaves the second half for another replica. */
void get_excuse(struct coord *c, struct request *r, uint64_t now_us)
{
    MUTANT(transfer_hedged, return);
    if (r->op != OP_GET)
        return;
    if (!row_is_absent(&r->row))
        c->gets_are_large = blob_bytes(r->row.payload).len >= TRANSFER_LARGE_BYTES;
    bool is_early = 2 * now_us < r->arrived_us + r->deadline_us;
    enum excuse excuse = !c->gets_are_large ? EXCUSE_NONE : is_early ? EXCUSE_AMPLE : EXCUSE_ANSWER;
    for (uint32_t p = 0; p < r->quorum.width; p++)
        if (!r->targets[p].writing)
            r->targets[p].excuse = (uint8_t)excuse;
}

void coord_stood_still(struct coord *c, struct now now, uint64_t for_us)
{
    for (uint32_t i = 0; c->ring && i < c->ring->value.member_count; i++)
        transfer_signs_postpone(&c->by_index[i]->liveness.progress, now.mono_us, for_us);
}
