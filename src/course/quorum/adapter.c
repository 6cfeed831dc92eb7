/* Lets the student's functions coordinate strict requests, in place of src/server/coord/put.c and src/server/coord/get.c.
 *
 * The table that the student sees is derived from the request's targets at every call. The production code can therefore
 * take a request over at any time, which it does for the cases that the assignment leaves out: sloppy quorums, partitions
 * that are moving, mergeable keys, hinted handoff after the answer, the replicas' verdicts on a put, and the rows of Paxos
 * rounds. */
#include "course/quorum/adapter.h"

#include <stdlib.h>

#include "base/map.h"
#include "client/state.h"
#include "server/coord/internal.h"
#include "course/harness/student.h"
#include "model/causal/flatten.h"
#include "ring/quorum.h"

static_assert(REPLICAS_MAX == QUORUM_REPLICAS_MAX, "the student's table has room for all replicas");

void __real_put_run(struct coord *c, const struct step *t, struct request *r);
void __real_get_run(struct coord *c, const struct step *t, struct request *r);
void __real_get_answered(struct coord *c, const struct step *t, struct request *r, uint32_t position,
                         uint32_t attempt, const struct message *m);
void __real_request_place(struct coord *c, struct request *r);
void __real_coord_destroy(struct coord *c);
bool __real_client_coordinate(struct client *c, uint64_t now_us, struct client_request *r);

/* libkv normally coordinates simple requests by itself, which would bypass the student's code in the nodes. */
bool __wrap_client_coordinate(struct client *c, uint64_t now_us, struct client_request *r)
{
    return !(r->flags & KV_STRICT) && __real_client_coordinate(c, now_us, r);
}

/* ---- Older rows. A request keeps only the newest row, but the student's code may choose any version of the table. */

struct reply_rows {
    struct row rows[POSITIONS_MAX];
};

/* The key is the address of a request. One thread runs all coordinators of a process. */
static struct map rows_by_request;

static void forget_rows(const struct request *r)
{
    struct reply_rows *kept = map_remove(&rows_by_request, (uintptr_t)r);
    for (uint32_t p = 0; kept && p < POSITIONS_MAX; p++)
        row_release(&kept->rows[p]);
    free(kept);
}

static void keep_row(const struct request *r, uint32_t position, const struct row *row)
{
    struct reply_rows *kept = map_get(&rows_by_request, (uintptr_t)r);
    if (!kept) {
        kept = calloc(1, sizeof *kept);
        KV_ASSERT(kept && map_set(&rows_by_request, (uintptr_t)r, kept) == KV_OK);
    }
    row_release(&kept->rows[position]);
    kept->rows[position] = row_ref(row);
}

/* Returns a borrowed row. */
static struct row row_of(const struct request *r, struct version version)
{
    struct stamp stamp = {version.timestamp, version.writer};
    const struct reply_rows *kept = map_get(&rows_by_request, (uintptr_t)r);
    for (uint32_t p = 0; kept && p < POSITIONS_MAX; p++)
        if (stamp_cmp(kept->rows[p].stamp, stamp) == 0)
            return kept->rows[p];
    return stamp_is_zero(stamp) ? row_absent() : r->row;
}

/* A request without targets is new in its slot. Unlike GNU ld, LLVM's linkers also wrap the call in request_place_again(). */
void __wrap_request_place(struct coord *c, struct request *r)
{
    if (!r->quorum.width)
        forget_rows(r);
    __real_request_place(c, r);
}

void __wrap_coord_destroy(struct coord *c)
{
    for (uint32_t i = 0; c && i < c->slot_count; i++)
        forget_rows(c->slots[i]);
    __real_coord_destroy(c);
}

void __wrap_get_answered(struct coord *c, const struct step *t, struct request *r, uint32_t position,
                         uint32_t attempt, const struct message *m)
{
    bool had_replied = r->targets[position].ok;
    __real_get_answered(c, t, r, position, attempt, m);
    if (request_strict(r) && !had_replied && r->targets[position].ok)
        keep_row(r, position, &m->read_reply.row);
}

/* ---- The student's table and step */

static bool is_for_student(const struct request *r)
{
    if (row_is_mergeable(&r->row) || row_is_wrapped(&r->row))
        return false;
    return request_strict(r) && !quorum_moves(&r->quorum) &&
           (r->phase == PHASE_PUT || r->phase == PHASE_READ);
}

static enum replica_status status_of(const struct request *r, const struct target *g)
{
    if (g->state == TARGET_SENT || g->state == TARGET_HELD)
        return REPLICA_BUSY;
    bool refused_repair = r->op != OP_PUT && g->barred;
    return target_open(r, g) && !refused_repair ? REPLICA_READY : REPLICA_DOWN;
}

static struct quorum_step ask_student(const struct request *r, enum quorum_operation operation)
{
    struct quorum_request table = {.n = r->quorum.homes, .quorum = r->quorum.needed};
    for (uint32_t i = 0; i < table.n; i++) {
        const struct target *g = &r->targets[i];
        table.replicas[i] = (struct replica){status_of(r, g), g->ok, {g->held.hlc, g->held.origin}};
    }
    student_works_on_key(bytes_of(r->key.data, r->key.len));
    return quorum_next_step(&table, operation);
}

static bool has_failed(const struct quorum_step *step, const struct step *t, const struct request *r)
{
    return step->outcome == QUORUM_FAIL || t->now.mono_us >= r->deadline_us;
}

static void fail(struct coord *c, const struct step *t, struct request *r)
{
    request_reply(c, t, r, request_failure(r), false, row_absent());
    request_end(c, r);
}

void __wrap_put_run(struct coord *c, const struct step *t, struct request *r)
{
    if (!is_for_student(r)) {
        __real_put_run(c, t, r);
        return;
    }
    struct quorum_step step = ask_student(r, OPERATION_WRITE);
    for (uint32_t i = 0; i < r->quorum.homes; i++)
        if (step.send[i] == SEND_WRITE)
            target_write(c, t, r, i, 0, TRACE_ASK);
    if (step.outcome == QUORUM_SUCCEED) {
        /* With a quorum, the production code answers, because it may have to wait for another verdict. */
        if (!quorum_is_won_by(&r->quorum, request_ok(r))) {
            request_reply(c, t, r, KV_OK, false, row_absent());
            r->phase = PHASE_SETTLE;
        }
        __real_put_run(c, t, r);
    } else if (has_failed(&step, t, r)) {
        fail(c, t, r);
    } else {
        request_wake(c, r, r->deadline_us);
    }
}

static void write_back(struct coord *c, const struct step *t, struct request *r, uint32_t position,
                       struct row row)
{
    struct row newest = r->row;
    r->row = row; /* target_write() sends the request's row. */
    target_write(c, t, r, position, 0, TRACE_WRITE_BACK);
    r->row = newest;
}

static void answer_read(struct coord *c, const struct step *t, struct request *r, struct row row)
{
    if (r->op == OP_STAMP) {
        request_reply(c, t, r, KV_OK, false, row_stamp_header(&row));
    } else if (row_is_dead(&row, t->hlc)) {
        bool proven = quorum_proves_absence(&r->quorum, request_ok(r));
        request_reply(c, t, r, KV_E_NOT_FOUND, proven, row_absent());
    } else {
        request_reply(c, t, r, KV_OK, false, row_ref(&row));
    }
    request_end(c, r);
}

static bool repairs(const struct quorum_step *step, const struct request *r)
{
    for (uint32_t i = 0; i < r->quorum.homes; i++)
        if (step->send[i] == SEND_WRITE)
            return true;
    return false;
}

static bool is_rejected(const struct request *r, const struct row *row)
{
    for (uint32_t i = 0; i < r->quorum.homes; i++)
        if (r->targets[i].verdict > PUT_IN_ORDER && stamp_cmp(r->targets[i].held, row->stamp) == 0)
            return true;
    return false;
}

void __wrap_get_run(struct coord *c, const struct step *t, struct request *r)
{
    if (!is_for_student(r)) {
        __real_get_run(c, t, r);
        return;
    }
    bool linearizable = r->op == OP_GET && r->quorum.needed >= majority_of(r->quorum.homes);
    struct quorum_step step = ask_student(r, linearizable ? OPERATION_LINEARIZABLE_READ : OPERATION_READ);
    struct row row = row_of(r, step.version);
    /* Only Paxos may complete a conditional write, or order a put that a replica has rejected. */
    bool needs_paxos = (repairs(&step, r) && row.flags & ROW_ROUND_FLAGS) ||
                       (step.outcome == QUORUM_SUCCEED && r->op == OP_GET && is_rejected(r, &row));
    /* A small R needs more replies to prove that a key is absent. */
    bool needs_proof =
        step.outcome == QUORUM_SUCCEED && r->op == OP_GET && !linearizable && row_is_absent(&row);
    if (needs_paxos || needs_proof) {
        __real_get_run(c, t, r);
        return;
    }
    for (uint32_t i = 0; i < r->quorum.homes; i++) {
        if (step.send[i] == SEND_READ)
            target_read(c, t, r, i, false);
        else if (step.send[i] == SEND_WRITE)
            write_back(c, t, r, i, row);
    }
    if (step.outcome == QUORUM_SUCCEED)
        answer_read(c, t, r, row);
    else if (has_failed(&step, t, r))
        fail(c, t, r);
    else
        request_wake(c, r, r->deadline_us);
}
