/* See isolation.h. */
#include "base/mutant.h"
#include "model/guarded.h"
#include "server/coord/internal.h"

/* A question outlasts its get, so that the end of the time is never taken for a lack of replicas. */
#define QUESTION_SPARE_US UINT64_C(1000000)

static struct message question(const struct step *t, struct request *r, enum phase phase, enum op op,
                               struct bytes key)
{
    uint64_t left_us = r->deadline_us > t->now.mono_us ? r->deadline_us - t->now.mono_us : 0;
    r->phase = (uint8_t)phase;
    r->isolation.attempt = ++r->attempts;
    struct message m = {.type = MSG_REQUEST, .id = request_id(r, r->isolation.attempt)};
    m.request = (struct msg_request){
        .op = (uint8_t)op, .key = key, .timeout_us = (uint32_t)(left_us + QUESTION_SPARE_US)};
    return m;
}

/* ---- Locks ---- */

static bool meets_hidden_write(const struct request *r, struct lock *lock)
{
    MUTANT(get_ignores_lock, return false);
    return !request_reads_primary(r) && !r->isolation.reads_again && row_hides_write(&r->row, lock);
}

static bool meets_commit_record(const struct request *r)
{
    struct lock lock;
    bool matters = request_reads_primary(r) ? row_lock(&r->row, &lock) : meets_hidden_write(r, &lock);
    return matters && lock.state == LOCK_COMMITTED;
}

static void answer_write(struct coord *c, const struct step *t, struct request *r, const struct lock *lock)
{
    struct row write;
    if (lock_intended_row(lock, &write) != KV_OK) {
        get_fail(c, t, r, KV_E_OVERLOADED);
        return;
    }
    write.stamp = lock->id;
    request_hold(c, r, write);
    get_answer(c, t, r);
}

static void judge_lock(struct coord *c, const struct step *t, struct request *r)
{
    struct lock lock;
    if (!meets_hidden_write(r, &lock) || (lock_is_primary(&lock) && lock.state != LOCK_COMMITTED)) {
        get_answer(c, t, r);
    } else if (lock_is_primary(&lock)) {
        answer_write(c, t, r, &lock);
    } else {
        struct message m = question(t, r, PHASE_PRIMARY, OP_GET, lock.primary);
        m.request.wants_state = true;
        coord_request(c, t, to_peer(c->config.self), &m);
    }
}

static void read_again(struct coord *c, const struct step *t, struct request *r)
{
    MUTANT(get_skips_second_read, get_answer(c, t, r); return);
    r->isolation.reads_again = true;
    r->phase = PHASE_READ;
    request_hold(c, r, row_absent());
    request_place(c, r);
    request_run(c, t, r);
}

/* Without the primary key's majority the outcome cannot be known, and the get is as stale as any other without a majority. */
static void primary_answered(struct coord *c, const struct step *t, struct request *r,
                             const struct msg_response *m)
{
    struct lock own, primary;
    bool is_locked = row_lock(&r->row, &own);
    KV_ASSERT(is_locked && !lock_is_primary(&own));
    MUTANT(get_takes_unrecorded, if (row_lock(&m->row, &primary) && primary.state == LOCK_COMMITTED) { answer_write(c, t, r, &own); return; });
    if (!m->minority && m->status != KV_OK && m->status != KV_E_NOT_FOUND)
        get_fail(c, t, r, m->status);
    else if (!m->minority && (!row_lock(&m->row, &primary) || stamp_cmp(primary.id, own.primary_id) != 0))
        read_again(c, t, r);
    else if (!m->minority && lock_secondaries_include(primary.secondaries, own.id))
        answer_write(c, t, r, &own);
    else
        get_answer(c, t, r);
}

/* ---- Undecided rows ---- */

static bool must_be_decided(const struct step *t, const struct request *r)
{
    struct lock lock;
    MUTANT(get_takes_undecided_commit, if (meets_commit_record(r)) return false);
    if (request_reads_primary(r))
        return meets_commit_record(r);
    MUTANT(get_takes_undecided_row, return meets_hidden_write(r, &lock));
    return meets_hidden_write(r, &lock) ||
           (row_may_be_refused(&r->row, t->hlc) && !row_shows_state(row_view_of(&r->row)));
}

/* The rule of a strict read. Only answers to the read count, because a replica also acknowledges a repair that it ignores. */
static bool is_decided(const struct request *r)
{
    position_set vouching = 0;
    for (uint32_t p = 0; p < r->quorum.width; p++) {
        const struct target *g = &r->targets[p];
        if (g->ok && !g->writing && g->verdict != PUT_REJECTED && stamp_cmp(g->held, r->row.stamp) == 0)
            vouching |= position_bit(p);
    }
    return !row_is_overlaid(&r->row) && quorum_settles(&r->quorum, vouching & quorum_holders(&r->quorum));
}

static bool blames_full_disks(const struct msg_response *m)
{
    return m->status == KV_E_OVERLOADED && m->trace_count > 0;
}

/* If no round can run, no write can be refused or commit meanwhile, and the get goes on with what it has read. Only a commit
 * record then leaves it without a safe answer. After any other failure the client asks again. */
static void round_answered(struct coord *c, const struct step *t, struct request *r,
                           const struct msg_response *m)
{
    if (m->status == KV_OK || m->status == KV_E_NOT_FOUND) {
        request_hold(c, r, row_ref(&m->row));
        judge_lock(c, t, r);
    } else if (m->status != KV_E_UNAVAILABLE && !blames_full_disks(m)) {
        get_fail(c, t, r, KV_E_AGAIN);
    } else if (meets_commit_record(r)) {
        get_fail(c, t, r, KV_E_UNAVAILABLE);
    } else {
        judge_lock(c, t, r);
    }
}

/* ---- Events ---- */

/* The node's actors read states, which have no order. */
static bool applies(const struct coord *c, const struct step *t, const struct request *r)
{
    if (r->op != OP_GET || !(r->row.flags & (ROW_UPDATED | ROW_LOCKED)) || request_strict(r) ||
        !request_needs_majority(r) || !c->config.settle || !(r->client.conn || request_reads_primary(r)))
        return false;
    struct votes votes = request_votes(r, t->now.mono_us);
    return quorum_judge_majority(&r->quorum, &votes) == QUORUM_WON;
}

bool isolation_begin(struct coord *c, const struct step *t, struct request *r)
{
    struct lock lock;
    if (!applies(c, t, r))
        return false;
    if (must_be_decided(t, r) && !is_decided(r)) {
        struct message m = question(t, r, PHASE_ROUND, OP_UPDATE, buf_bytes(&r->key));
        m.request.update = (struct update){.what = UPDATE_READ, .number = UPDATE_READ_STORED};
        c->config.settle(c->config.settle_arg, t, to_peer(c->config.self), &m);
        return true;
    }
    /* The reader of a primary key needs no repair, because it returns nothing of that key. */
    if (!meets_hidden_write(r, &lock) && !request_reads_primary(r))
        return false;
    judge_lock(c, t, r);
    return true;
}

void isolation_answered(struct coord *c, const struct step *t, struct request *r, uint32_t attempt,
                        const struct msg_response *m)
{
    if (!request_awaits_question(r) || attempt != r->isolation.attempt)
        return;
    if (r->phase == PHASE_ROUND)
        round_answered(c, t, r, m);
    else
        primary_answered(c, t, r, m);
    if (request_awaits_question(r))
        request_run(c, t, r);
}
