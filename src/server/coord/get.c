/* Gets, and the stamp round of strict puts: ask R, the nearest first; hedge; prove absence; and write the
 * newest back before it is the answer (ABD's second phase: Attiya, Bar-Noy, Dolev 1995).
 *
 * What is answered under strict is held by so many homes that every majority of them meets one that holds it,
 * whatever this reader's R was: a later reader, with another majority R, never sees anything older.
 *
 * R below a majority promises nothing of the kind: stale members are repaired, but not waited for.
 *
 * A member that was away, and has not got yet what others took in its place, says so (server/node/recovery/catchup.c). What it
 * has counts, but not that it has nothing newer: a sloppy get asks on until R others have answered too, and
 * takes its word only when there are no others. Strict gets look for what was acknowledged by homes, and that
 * it has.
 *
 * A member whose store is damaged refuses, and says what it has all the same. Under strict that is a refusal.
 * A sloppy get takes the row as if the member had been away: after a power cut all homes but one may be in
 * doubt (server/storage/engine/doubt.c), and that one the home which has missed the put.
 *
 * If an answer is a mergeable row, the newest row is the merge of all answers, and may be one that no member holds yet.
 *
 * While the ring changes, a slot that moves is read at one of its two homes, but holds the newest row only
 * when both do: the other is written to even when all that were asked agree, for it may be the one that is
 * read next, and may have missed a put that was never finished. */
#include "base/mutant.h"
#include "server/coord/internal.h"
#include "model/guarded.h"
#include "model/causal/flatten.h"
#include "model/garbage/expired.h"
#include "model/rank.h"

#define MOVING_DISTANCE 64u /* beyond every distance that is measured */

static uint64_t hedge_us(const struct coord_member *p)
{
    uint64_t us = p->read.p99_us ? p->read.p99_us : COORD_HEDGE_MAX_US;
    if (us < COORD_HEDGE_MIN_US)
        return COORD_HEDGE_MIN_US;
    uint64_t most_us = COORD_HEDGE_MAX_US + p->liveness.round_trip_us;
    return us < most_us ? us : most_us;
}

static bool reading(const struct target *g)
{
    return g->state == TARGET_SENT && !g->writing;
}

/* Slower than it usually is: another is asked beside it. */
static bool slow(const struct target *g, uint64_t now_us)
{
    return reading(g) && target_silent(g, now_us, hedge_us(g->peer));
}

/* So slow that a sloppy get asks a fallback too. The answer of the fallback counts only if the home is down. */
static bool silent(const struct target *g, uint64_t now_us)
{
    return target_overdue(g, now_us);
}

/* Members that answered, and know of all that they should. */
static position_set sure(const struct request *r)
{
    position_set ok = request_ok(r);
    for (uint32_t p = 0; !request_strict(r) && p < r->quorum.width; p++) {
        if (r->targets[p].was_away)
            ok &= ~position_bit(p);
    }
    return ok;
}

/* If a replica does not vouch for its row, the get asks another replica, which costs less than a round. */
static position_set conclusive(const struct request *r)
{
    position_set ok = sure(r);
    bool wants_decided = r->op == OP_GET && (request_strict(r) || request_needs_majority(r));
    for (uint32_t p = 0; wants_decided && p < r->quorum.width; p++)
        if (r->targets[p].verdict == PUT_REJECTED)
            ok &= ~position_bit(p);
    return ok;
}

/* Homes that have not answered: a fallback that is sent the row keeps hints for them. */
static position_set homes_missing(const struct request *r)
{
    return plan_heirs(&r->quorum, positions_below(r->quorum.homes) & ~request_ok(r));
}

/* Members that may still take the newest row. Strict waits for every member that was asked, sloppy not for
   the silent. */
static position_set pending(const struct request *r, uint64_t now_us)
{
    position_set waiting = 0;
    for (uint32_t p = 0; p < r->quorum.width; p++) {
        const struct target *g = &r->targets[p];
        bool may_come = g->state == TARGET_SENT && (request_strict(r) || !silent(g, now_us));
        if (may_come || g->state == TARGET_HELD)
            waiting |= position_bit(p);
    }
    return waiting;
}

/* Who counts now: the homes, or the first N of the list that answered or still may. Another stands in for one
 * that was away, as if it still were. */
static position_set window(const struct request *r, uint64_t now_us)
{
    position_set good = 0;
    for (uint32_t p = 0; p < r->quorum.width; p++) {
        const struct target *g = &r->targets[p];
        bool may_come = g->state == TARGET_SENT && !silent(g, now_us);
        if (g->was_away && !request_strict(r))
            continue;
        if (g->ok || may_come || g->state == TARGET_HELD || target_open(r, g))
            good |= position_bit(p);
    }
    return plan_window(r->quorum.homes, good & quorum_eligible(&r->quorum) & ~r->quorum.given_up,
                       request_strict(r));
}

/* Whether the newest row has to be on enough members before it is the answer. */
static bool writes_back(const struct request *r)
{
    return r->op == OP_GET && quorum_is_majority(r->quorum.needed, r->quorum.homes);
}

/* In classes that double from half a millisecond, so that members that are about as near share the reads of
 * different keys, in the order of their lists. Slots that move come last where the row is written back: they
 * need a write even when nothing is stale. */
static void distances(const struct coord *c, const struct request *r, uint8_t out[PREFERENCE_MAX])
{
    memset(out, 0, PREFERENCE_MAX);
    for (uint32_t p = 0; p < r->quorum.homes; p++) {
        const struct coord_member *peer = r->targets[p].peer;
        if (peer->member == c->config.self)
            continue;
        out[p] = (uint8_t)(1 + cost_rank(peer->read.mean_us / 512));
    }
    for (uint32_t p = 0; writes_back(r) && quorum_moves(&r->quorum) && p < r->quorum.homes; p++) {
        if (r->quorum.twin[p])
            out[p] = (uint8_t)(out[p] + MOVING_DISTANCE);
    }
}

/* ---- the answer */

/* What was slow is learned even if no request waits for it: else it would seem as fast as ever. */
static void learn_from_silence(const struct step *t, const struct request *r)
{
    for (uint32_t p = 0; p < r->quorum.width; p++) {
        const struct target *g = &r->targets[p];
        if (slow(g, t->now.mono_us))
            latency_record(&g->peer->read, t->now.mono_us - g->sent_us);
    }
}

static void finish(struct coord *c, const struct step *t, struct request *r, int status, bool proven,
                   struct row owned)
{
    learn_from_silence(t, r);
    request_reply(c, t, r, status, proven, owned);
    request_end(c, r);
}

void get_fail(struct coord *c, const struct step *t, struct request *r, int status)
{
    finish(c, t, r, status, false, row_absent());
}

static void fail(struct coord *c, const struct step *t, struct request *r)
{
    get_fail(c, t, r, request_failure(r));
}

static bool holds_newest(const struct request *r, const struct target *g)
{
    return stamp_cmp(g->held, r->row.stamp) == 0;
}

/* Whether the newest row can be sent there. To a fallback only as a stand-in: else it would never be removed
 * from there. */
static bool can_take(const struct request *r, uint32_t p)
{
    const struct target *g = &r->targets[p];
    if (!target_open(r, g) || g->barred || holds_newest(r, g))
        return false;
    bool holder = quorum_holders(&r->quorum) & position_bit(p);
    return holder || (!request_strict(r) && homes_missing(r));
}

static void write_back_to(struct coord *c, const struct step *t, struct request *r, uint32_t p)
{
    bool holder = quorum_holders(&r->quorum) & position_bit(p);
    target_write(c, t, r, p, holder ? 0 : homes_missing(r), TRACE_WRITE_BACK);
}

/* Every member that answered with an older row is sent the newest, once. A fallback gets a large row only from `spread`. */
static void repair_stale(struct coord *c, const struct step *t, struct request *r)
{
    MUTANT(drop_write_back, return);
    for (uint32_t p = 0; p < r->quorum.width; p++) {
        const struct target *g = &r->targets[p];
        bool tried = g->writing && stamp_cmp(g->written, r->row.stamp) == 0;
        if (g->ok && !tried && can_take(r, p) &&
            (!request_has_large_row(r) || (quorum_holders(&r->quorum) & position_bit(p))))
            write_back_to(c, t, r, p);
    }
}

/* First the winner was picked; only now is asked whether it is dead. The answers may be as old as the request, so a value that
 * has expired since then may have been renewed in time. */
void get_answer(struct coord *c, const struct step *t, struct request *r)
{
    struct row row = row_absent();
    int status = KV_OK;
    bool proven = false;
    if (r->op == OP_STAMP) {
        row = row_stamp_header(&r->row);
    } else {
        struct row visible = row_visible_header(&r->row, blob_bytes(r->row.payload));
        MUTANT(expiry_late_in_get, r->began_hlc = t->hlc);
        if (row_is_dead(&visible, r->began_hlc)) {
            row = r->wants_state ? row_ref(&r->row) : row_absent();
            status = KV_E_NOT_FOUND;
            proven = quorum_proves_absence(&r->quorum, sure(r));
        } else {
            row = row_ref(&r->row);
        }
    }
    /* Only the reply is flattened. Read repair must write the state, since a flattened row cannot merge. */
    if (!r->wants_state && row_flatten(&row) != KV_OK)
        status = KV_E_UNAVAILABLE;
    finish(c, t, r, status, proven, row);
}

/* A fallback node has only the rows that it was sent, and a replica that is catching up has not yet received all. A majority of
 * the replicas has every ordered write even then. The node's own reads prepare writes, which must stay available. */
static bool may_report_absence(const struct request *r)
{
    MUTANT(absence_without_holder, return true);
    for (uint32_t p = 0; p < r->quorum.width; p++)
        if (r->targets[p].ok && r->targets[p].holds_partition)
            return true;
    return !r->client.conn || quorum_proves_absence(&r->quorum, sure(r)) ||
           quorum_judge_majority(&r->quorum, &(struct votes){.yes = request_ok(r)}) == QUORUM_WON;
}

static bool is_expiry_in_doubt(const struct coord *c, const struct request *r)
{
    if (r->op != OP_GET || may_report_absence(r))
        return false;
    struct row visible = row_visible_header(&r->row, blob_bytes(r->row.payload));
    return row_may_have_expired(&visible, r->began_hlc, c->config.keep_expired_ms);
}

/* A read before a write accepts this answer, and needs an expired state as the context of that write. */
static void fail_without_holder(struct coord *c, const struct step *t, struct request *r)
{
    struct row state = r->wants_state ? row_ref(&r->row) : row_absent();
    request_reply(c, t, r, KV_E_UNAVAILABLE, false, state)->no_holder = true;
    request_end(c, r);
}

static void answer_row(struct coord *c, const struct step *t, struct request *r)
{
    if (r->op == OP_GET)
        repair_stale(c, t, r);
    if (is_expiry_in_doubt(c, r)) /* An answer that came during the write-back may have brought this row. */
        fail_without_holder(c, t, r);
    else
        get_answer(c, t, r);
}

/* ---- writing back */

/* The members that hold the newest row, those that are being sent it, and those that could be. */
struct holding {
    position_set has, coming, able;
};

static struct holding holding_of(const struct request *r, uint64_t now_us)
{
    struct holding h = {0};
    for (uint32_t p = 0; p < r->quorum.width; p++) {
        const struct target *g = &r->targets[p];
        if (holds_newest(r, g))
            h.has |= position_bit(p);
        else if (g->state == TARGET_SENT && g->writing && !silent(g, now_us))
            h.coming |= position_bit(p);
        else if (can_take(r, p))
            h.able |= position_bit(p);
    }
    return h;
}

/* Sends the row to as many more as are needed. */
static void spread(struct coord *c, const struct step *t, struct request *r)
{
    const struct quorum *s = &r->quorum;
    struct holding h = holding_of(r, t->now.mono_us);
    position_set open = window(r, t->now.mono_us);
    uint8_t distance[PREFERENCE_MAX];
    distances(c, r, distance);
    for (;;) {
        position_set will = quorum_whole(s, h.has | h.coming);
        position_set could = quorum_whole(s, h.has | h.coming | h.able) & ~will & open;
        if (quorum_settles(s, h.has | h.coming) || !could)
            return;
        position_set missing = quorum_unit(s, plan_reader(s->homes, could, distance)) & ~(h.has | h.coming);
        for (uint32_t p = 0; missing >> p; p++) {
            if (missing & position_bit(p))
                write_back_to(c, t, r, p);
        }
        h.coming |= missing;
    }
}

static void hand_over(struct coord *c, const struct step *t, struct request *r)
{
    if (!r->client.conn && r->wants_state) { /* An actor needs the states of a majority, and no order. */
        answer_row(c, t, r);
        return;
    }
    uint64_t now_us = t->now.mono_us;
    struct message m = {.type = MSG_REQUEST, .id = r->client_id};
    m.request.op = OP_UPDATE;
    m.request.flags = r->flags & REQ_PATIENT;
    m.request.update.what = UPDATE_READ;
    m.request.wants_state = r->wants_state;
    m.request.key = buf_bytes(&r->key);
    m.request.timeout_us = r->deadline_us > now_us ? (uint32_t)(r->deadline_us - now_us) : 1;
    learn_from_silence(t, r);
    c->unanswered--;
    c->config.settle(c->config.settle_arg, t, r->client, &m);
    request_end(c, r);
}

/* Only a round can wait for a lock, whose transaction may have committed, or decide a row for which no majority vouches. */
static bool needs_round(const struct coord *c, const struct request *r)
{
    position_set doubting = 0, vouching = 0;
    if (r->op != OP_GET || !request_strict(r) || !c->config.settle)
        return false;
    for (uint32_t p = 0; p < r->quorum.width; p++)
        if (holds_newest(r, &r->targets[p]))
            *(r->targets[p].verdict > PUT_IN_ORDER ? &doubting : &vouching) |= position_bit(p);
    return (doubting && !quorum_settles(&r->quorum, vouching)) || row_is_locked(&r->row);
}

/* A replica that has promised a later ballot refuses the row of an earlier round, although nothing has failed. */
static bool is_preempted(const struct request *r)
{
    for (uint32_t p = 0; p < r->quorum.width && (r->row.flags & ROW_ROUND_FLAGS); p++)
        if (r->targets[p].status == KV_E_AGAIN)
            return true;
    return false;
}

/* A sloppy get that finds no member to take the row answers all the same: it promises no more. */
static void write_back(struct coord *c, const struct step *t, struct request *r)
{
    uint64_t now_us = t->now.mono_us;
    position_set has = 0;
    if (isolation_begin(c, t, r)) /* A late answer may have brought another row. */
        return;
    for (uint32_t p = 0; p < r->quorum.width; p++)
        has |= holds_newest(r, &r->targets[p]) ? position_bit(p) : 0;
    repair_stale(c, t, r);
    bool covered = quorum_settles(&r->quorum, has),
         from_round = (r->row.flags & ROW_ROUND_FLAGS) && !row_shows_state(row_view_of(&r->row));
    if (needs_round(c, r) || (!covered && from_round && request_strict(r) && c->config.settle)) {
        hand_over(c, t, r);
        return;
    }
    if (covered) {
        answer_row(c, t, r);
        return;
    }
    spread(c, t, r);
    bool over = !quorum_settles(&r->quorum, has | pending(r, now_us)) || now_us >= r->deadline_us;
    if (over && !request_strict(r))
        answer_row(c, t, r);
    else if (over && c->config.settle && is_preempted(r))
        hand_over(c, t, r);
    else if (over)
        fail(c, t, r);
}

/* ---- reading */

static position_set readers(const struct request *r, uint64_t now_us)
{
    position_set s = 0;
    for (uint32_t p = 0; p < r->quorum.width; p++) {
        const struct target *g = &r->targets[p];
        if (g->state == TARGET_IDLE && !g->ok && target_open(r, g))
            s |= position_bit(p);
    }
    return s & window(r, now_us);
}

/* Keeps as many reads going as answers are wanted, those that are slow not counted. */
static void ask(struct coord *c, const struct step *t, struct request *r)
{
    uint64_t now_us = t->now.mono_us;
    uint8_t distance[PREFERENCE_MAX];
    distances(c, r, distance);
    for (;;) {
        /* Here the prompt reads count as answered, so the quorum is pending only if it depends on a slow read. */
        struct votes hoped = {.yes = conclusive(r)};
        for (uint32_t p = 0; p < r->quorum.width; p++) {
            if (reading(&r->targets[p]) && !(hoped.yes & position_bit(p)))
                *(slow(&r->targets[p], now_us) ? &hoped.pending : &hoped.yes) |= position_bit(p);
        }
        hoped.silent = hoped.pending;
        enum quorum_result result = quorum_judge(&r->quorum, &hoped);
        if (result == QUORUM_WON && !r->probing)
            return;
        uint32_t p = plan_reader(r->quorum.homes, readers(r, now_us), distance);
        if (p == PLAN_NONE)
            return;
        target_read(c, t, r, p, result == QUORUM_PENDING);
    }
}

/* The farthest home is asked too, without waiting for it: a home that was slow once would never be measured
 * again. */
static void explore(struct coord *c, const struct step *t, struct request *r)
{
    uint8_t distance[PREFERENCE_MAX];
    position_set idle = readers(r, t->now.mono_us) & positions_below(r->quorum.homes);
    uint32_t farthest = PLAN_NONE;
    r->exploring = false;
    distances(c, r, distance);
    for (uint32_t p = 0; p < r->quorum.homes; p++) {
        if ((idle & position_bit(p)) && (farthest == PLAN_NONE || distance[p] > distance[farthest]))
            farthest = p;
    }
    if (farthest == PLAN_NONE)
        return;
    struct target *g = &r->targets[farthest];
    target_read(c, t, r, farthest, false);
    if (g->state == TARGET_SENT) {
        g->peer->probe_id = request_id(r, g->attempt);
        g->peer->probe_us = t->now.mono_us;
    }
}

/* What a member refuses now and would do a little later. A store that cannot be read is as good as away. */
static bool refused_for_now(const struct target *g)
{
    return g->state == TARGET_REFUSED && peer_reachable(g->peer) &&
           (g->status == KV_E_OVERLOADED || g->status == KV_E_NO_MEMORY);
}

/* R answers, and no row: absence is proven by the answers of `cover` homes; without them the rest of the N
 * is asked. A home that is only slow may be the one that has the row, so all answers are awaited, however
 * long it takes: a sloppy answer comes unproven only when homes cannot be reached. Replicas that are catching up prove
 * nothing, but they do complete the majority that has every ordered write, and then a silent replica is not awaited.
 * An expiry that is in doubt takes the same path, until an answer ends the doubt. */
static void prove_absence(struct coord *c, const struct step *t, struct request *r)
{
    position_set awaited = 0, busy = 0;
    bool has_majority = quorum_proves_absence(&r->quorum, request_ok(r));
    if (quorum_proves_absence(&r->quorum, sure(r))) {
        finish(c, t, r, KV_E_NOT_FOUND, true, row_absent());
        return;
    }
    if (!r->probing) {
        r->probing = true;
        ask(c, t, r);
    }
    for (uint32_t p = 0; p < r->quorum.width; p++) {
        const struct target *g = &r->targets[p];
        bool given_up = has_majority && silent(g, t->now.mono_us);
        if ((g->state == TARGET_SENT && !given_up) || g->state == TARGET_HELD)
            awaited |= position_bit(p);
        if (refused_for_now(g))
            busy |= position_bit(p);
    }
    if (awaited && t->now.mono_us < r->deadline_us)
        return;
    if (awaited || request_strict(r))
        fail(c, t, r);
    else if (busy & positions_below(r->quorum.homes))
        finish(c, t, r, KV_E_OVERLOADED, false, row_absent());
    else if (!may_report_absence(r))
        fail_without_holder(c, t, r);
    else
        finish(c, t, r, KV_E_NOT_FOUND, false, row_absent());
}

/* The replicas that are awaited would complete a majority, which has every ordered write. Or those that were away have
 * answered, and another that was not still may. */
static bool another_may_answer(const struct request *r, const struct votes *votes, uint64_t now_us)
{
    if (request_needs_majority(r) && quorum_judge_majority(&r->quorum, votes) == QUORUM_PENDING)
        return true;
    for (uint32_t p = 0; p < r->quorum.listed && !quorum_is_won_by(&r->quorum, conclusive(r)); p++) {
        const struct target *g = &r->targets[p];
        if (g->state == TARGET_HELD || (reading(g) && !silent(g, now_us)))
            return true;
    }
    return false;
}

/* libkv leaves a strict get with a coordinator that answers pings, although another one may reach the replicas in time. */
static bool is_stalled(const struct request *r, struct votes votes, uint64_t now_us)
{
    if (r->op != OP_GET || !request_strict(r))
        return false;
    for (uint32_t p = 0; p < r->quorum.width; p++) {
        const struct target *g = &r->targets[p];
        MUTANT(late_peer_never_awaited, if (target_overdue(g, now_us) && g->peer->liveness.late_us) votes.pending &= ~position_bit(p));
        if (target_overdue(g, now_us) && g->sent_us + g->peer->liveness.late_us > r->deadline_us)
            votes.pending &= ~position_bit(p);
    }
    votes.pending &= ~votes.silent;
    votes.silent = 0;
    return quorum_judge(&r->quorum, &votes) == QUORUM_LOST;
}

static void judge(struct coord *c, const struct step *t, struct request *r)
{
    struct votes votes = request_votes(r, t->now.mono_us);
    enum quorum_result result = quorum_judge(&r->quorum, &votes);
    if (result != QUORUM_WON) {
        bool hopeless = (result == QUORUM_LOST || is_stalled(r, votes, t->now.mono_us)) &&
                        !request_expects(r, t->now.mono_us);
        if (hopeless || t->now.mono_us >= r->deadline_us)
            fail(c, t, r);
    } else if (another_may_answer(r, &votes, t->now.mono_us) && t->now.mono_us < r->deadline_us) {
        return;
    } else if ((row_is_absent(&r->row) && r->op == OP_GET) || is_expiry_in_doubt(c, r)) {
        prove_absence(c, t, r);
    } else if (needs_round(c, r)) {
        hand_over(c, t, r);
    } else if (!writes_back(r)) {
        answer_row(c, t, r);
    } else if (!isolation_begin(c, t, r)) {
        MUTANT(drop_write_back, answer_row(c, t, r); return);
        r->phase = PHASE_WRITE_BACK;
    }
}

/* ---- events */

static uint64_t next_wake_us(const struct request *r, uint64_t now_us)
{
    uint64_t at = r->deadline_us;
    for (uint32_t p = 0; p < r->quorum.width; p++) {
        const struct target *g = &r->targets[p];
        if (g->state != TARGET_SENT)
            continue;
        uint64_t hedge = target_silent_us(g, hedge_us(g->peer)), given_up = target_overdue_us(g);
        if (!g->writing && hedge > now_us && hedge < at)
            at = hedge;
        if (given_up > now_us && given_up < at)
            at = given_up;
    }
    return at;
}

void get_run(struct coord *c, const struct step *t, struct request *r)
{
    if (r->phase == PHASE_READ) {
        get_excuse(c, r, t->now.mono_us);
        ask(c, t, r);
        if (r->exploring)
            explore(c, t, r);
        judge(c, t, r);
    }
    if (r->phase == PHASE_WRITE_BACK)
        write_back(c, t, r);
    if (request_awaits_question(r) && t->now.mono_us >= r->deadline_us)
        get_fail(c, t, r, KV_E_TIMEOUT);
    if (r->phase == PHASE_FREE)
        return;
    uint64_t next = next_wake_us(r, t->now.mono_us), look = request_watch_overdue(c, t, r);
    request_wake(c, r, look < next ? look : next);
}

/* Stamps do not order rows with parts. All that matters is whether the member is known to hold the merge of all answers. */
static void note_held(const struct request *r, struct target *g, struct stamp stamp)
{
    if (row_has_parts(&r->row) ? !holds_newest(r, g) : stamp_cmp(stamp, g->held) > 0)
        g->held = stamp;
}

static int merge_answer(struct coord *c, struct request *r, struct target *g, const struct row *row)
{
    struct row merged = row_ref(&r->row);
    MUTANT(read_takes_newest, row = row_wins(row, &merged) ? row : &r->row; row_release(&merged));
    int status = row_merge(&merged, row, NULL);
    request_hold(c, r, merged);
    if (status == KV_OK)
        note_held(r, g, row->stamp);
    return status;
}

static int row_came(struct coord *c, struct request *r, struct target *g, const struct row *row)
{
    MUTANT(resurrect_tombstone, if (row->flags & ROW_TOMBSTONE) return KV_OK);
    MUTANT(expiry_before_winner, if (row_is_dead(row, c->hlc)) return KV_OK);
    if (r->op == OP_GET && !rows_merge_by_stamp(row, &r->row))
        return merge_answer(c, r, g, row);
    if (stamp_cmp(row->stamp, g->held) > 0)
        g->held = row->stamp;
    if (!row_wins(row, &r->row))
        return KV_OK;
    struct row owned = row_ref(row);
    if (r->op == OP_STAMP) { /* what was not asked for is not kept */
        blob_unref(owned.payload);
        owned.payload = NULL;
    }
    request_hold(c, r, owned);
    return KV_OK;
}

static void read_answered(struct coord *c, const struct step *t, struct request *r, struct target *g,
                          bool latest, const struct message *m)
{
    const struct msg_read_reply *a = &m->read_reply;
    bool damaged = a->status == KV_E_CORRUPT && !row_is_absent(&a->row) && !request_strict(r);
    int status = damaged ? KV_OK : a->status;
    if (g->ok || g->state == TARGET_REFUSED)
        return;
    if (status == KV_OK && !row_is_absent(&a->row) && r->op == OP_GET)
        status = row_check(&a->row, c->config.value_max_bytes);
    if (status == KV_OK)
        status = row_came(c, r, g, &a->row);
    trace(r, t, TRACE_ANSWER, g->peer->member, 0, status,
          a->row.payload && status == KV_OK ? row_visible_stamp(&a->row) : a->row.stamp);
    latest = latest && !g->writing;
    if (latest && g->state == TARGET_SENT)
        latency_record(&g->peer->read, t->now.mono_us - g->sent_us);
    if (status == KV_OK) {
        g->ok = true;
        g->was_away = a->behind || damaged;
        g->holds_partition = a->holds && !damaged;
        if (a->rejected)
            g->verdict = PUT_REJECTED;
        target_done(g, latest);
    } else if (latest && status == KV_E_WRONG_RING) {
        target_wrong_ring(c, t, r, g, m->ring_epoch);
    } else if (latest) {
        target_refused(r, g, status);
    }
}

void get_answered(struct coord *c, const struct step *t, struct request *r, uint32_t position,
                  uint32_t attempt, const struct message *m)
{
    struct target *g = &r->targets[position];
    bool latest = attempt == g->attempt;
    if (request_awaits_question(r)) { /* The question is about the row that the get has now. */
        if (latest && g->state == TARGET_SENT)
            target_move(g, TARGET_IDLE);
    } else if (m->type == MSG_READ_REPLY) {
        read_answered(c, t, r, g, latest, m);
    } else if (latest && g->writing) {
        trace(r, t, TRACE_ANSWER, g->peer->member, 0, m->write_ack.status, g->written);
        if (m->write_ack.status == KV_E_WRONG_RING)
            target_wrong_ring(c, t, r, g, m->ring_epoch);
        else if (m->write_ack.status != KV_OK)
            target_refused(r, g, m->write_ack.status);
        if (m->write_ack.status != KV_OK)
            return;
        if (m->write_ack.verdict > PUT_IN_ORDER)
            g->verdict = m->write_ack.verdict;
        /* A replica with the ignored row rejects the read repair, and the round that follows would hide these bugs. */
        MUTANT(resurrect_tombstone, if (stamp_is_zero(g->held)) g->verdict = PUT_IN_ORDER);
        MUTANT(expiry_before_winner, if (stamp_is_zero(g->held)) g->verdict = PUT_IN_ORDER);
        note_held(r, g, g->written);
        target_done(g, true);
    }
}
