/* See transfers.h. */
#include "base/mutant.h"
#include "base/number.h"
#include "server/node/internal.h"

#define REPORTS_LAST_US TIMEOUT_PUT_MAX_US
#define DISK_STALL_US   UINT64_C(2000000)

void transfers_init(struct transfers *all)
{
    list_init(&all->conns);
    all->due_us = UINT64_MAX;
}

static uint64_t disk_bytes(const struct node *n)
{
    return n->replica.bytes + acceptor_status(n->acceptor).held_bytes;
}

/* ---- progress reports ---- */

bool transfers_active(const struct node *n)
{
    return n->transfers.due_us != UINT64_MAX;
}

static void wake(struct node *n)
{
    struct transfers *all = &n->transfers;
    if (transfers_active(n))
        return;
    all->due_us = n->now.mono_us + TRANSFER_REPORT_US;
    all->written_us = n->now.mono_us;
    all->batch_bytes = n->replica.bytes;
}

static void follow(struct node *n, struct inbound *c)
{
    c->transfer.large_us = n->now.mono_us;
    if (!list_linked(&c->transfer.link))
        list_push_back(&n->transfers.conns, &c->transfer.link);
}

static void report(struct node *n, struct inbound *c)
{
    MUTANT(transfer_unreported, return);
    if (!c->hears_rings || outbox_room(n->out) < OUT_MAX / 4)
        return;
    c->transfer.reported_us = n->now.mono_us;
    outbox_send(n->out, to_conn(c->id), MSG_RING, 0);
}

static bool reaches_most(const struct node *n)
{
    MUTANT(transfer_hides_partition, return true);
    return n->coord && peers_most_answer(n);
}

/* A sender may lose patience before the next tick, so the first report after a quiet time leaves at once. */
static void report_soon(struct node *n, struct inbound *c)
{
    wake(n);
    if (n->now.mono_us < c->transfer.reported_us + 2 * TRANSFER_REPORT_US)
        return;
    if (c->member ? !n->transfers.disk_stalled : reaches_most(n))
        report(n, c);
}

void transfers_receiving(struct node *n, struct endpoint from, enum receiving what)
{
    if (!from.conn) {
        if (n->coord && peers_find(n, from.peer))
            coord_peer_progresses(n->coord, n->now, from.peer, true);
        return;
    }
    struct inbound *c = conns_find(n, from.conn);
    if (!c || c->guest)
        return;
    follow(n, c);
    c->transfer.frame = what == RECEIVING_QUEUED ? FRAME_QUEUED : FRAME_ARRIVING;
    if (what == RECEIVING_QUEUED)
        c->transfer.queued_us = n->now.mono_us;
    report_soon(n, c);
}

static bool expects_large(const struct node *n)
{
    MUTANT(transfer_unforeseen, return false);
    return n->now.mono_us < n->transfers.large_until_us;
}

/* On a busy machine the handshake uses up a new client's patience, so a report after its first get would be too late. */
void transfers_welcomed(struct node *n, struct inbound *c)
{
    if (!c->member && expects_large(n) && reaches_most(n))
        report(n, c);
}

static void note_value(struct node *n, const struct row *row, bool is_served)
{
    if (row->payload && row->payload->len >= TRANSFER_LARGE_BYTES) {
        n->transfers.large_until_us = n->now.mono_us + REPORTS_LAST_US;
        if (n->coord)
            coord_expect_value(n->coord, row->payload->len);
    } else if (row->payload && is_served) {
        n->transfers.large_until_us = 0;
    }
}

void transfers_message(struct node *n, struct inbound *c, const struct message *m)
{
    struct transfer_conn *t = &c->transfer;
    t->waited_us = t->queued_us ? n->now.mono_us - t->queued_us : 0;
    t->queued_us = 0;
    if (m->type != MSG_REQUEST && m->type != MSG_READ && m->type != MSG_WRITE)
        return;
    if (m->type != MSG_READ)
        note_value(n, m->type == MSG_WRITE ? &m->write.row : &m->request.row, false);
    if (expects_large(n) && (m->type == MSG_READ || (m->type == MSG_REQUEST && m->request.op == OP_GET)))
        follow(n, c);
    if (list_linked(&t->link) && n->now.mono_us < t->large_us + REPORTS_LAST_US)
        report_soon(n, c);
    else
        list_remove(&t->link);
}

static void await_disk(struct node *n, struct endpoint from)
{
    struct inbound *c = from.conn ? conns_find(n, from.conn) : NULL;
    if (c && list_linked(&c->transfer.link))
        c->transfer.awaits_disk = true;
}

/* Marks the connections that wait for the disk, and judges whether the disk still works. */
static void look_at_disk(struct node *n)
{
    struct transfers *all = &n->transfers;
    const struct replica *r = &n->replica;
    uint64_t oldest_us = UINT64_MAX;
    for (struct held_message *h = NULL; (h = acceptor_next_held(n->acceptor, h));) {
        await_disk(n, h->from);
        oldest_us = min_u64(oldest_us, h->since_us);
    }
    bool is_writing = oldest_us <= n->now.mono_us - TRANSFER_REPORT_US;
    for (uint32_t i = 0, seen = 0; seen < r->active; i++) {
        const struct replica_op *op = &r->ops[i];
        if (op->type == MSG_NONE)
            continue;
        seen++;
        is_writing |= op->type == MSG_WRITE && op->began_us + TRANSFER_REPORT_US <= n->now.mono_us;
        await_disk(n, op->from);
    }
    if (!is_writing || r->rows_written != all->rows_written) {
        all->written_us = n->now.mono_us;
        all->batch_bytes = r->bytes;
    }
    all->rows_written = r->rows_written;
    /* The rows of a batch complete together, so a large batch shows no progress for a long time. */
    uint64_t limit_us =
        min_u64(DISK_STALL_US + (all->batch_bytes * TIMEOUT_PER_MIB_US >> 20), COORD_LAG_MAX_US);
    all->disk_stalled = n->now.mono_us >= all->written_us + limit_us;
    MUTANT(transfer_hides_stall, all->disk_stalled = false);
}

/* Returns whether the connection still waits for this node. */
static bool serve(struct node *n, struct inbound *c, bool reaches_members)
{
    struct transfer_conn *t = &c->transfer;
    bool waits = t->frame != FRAME_NONE || t->awaits_disk || c->requests > 0;
    bool helps = c->member || t->awaits_disk ? !n->transfers.disk_stalled : reaches_members;
    if (waits && helps)
        report(n, c);
    if (t->frame == FRAME_ARRIVING)
        t->frame = FRAME_NONE;
    t->awaits_disk = false;
    return waits;
}

void transfers_tick(struct node *n)
{
    struct transfers *all = &n->transfers;
    if (n->now.mono_us < all->due_us)
        return;
    if (n->coord && n->now.mono_us > all->due_us + TRANSFER_REPORT_US)
        coord_stood_still(n->coord, n->now, n->now.mono_us - all->due_us);
    look_at_disk(n);
    bool reaches_members = reaches_most(n), busy = all->disk_stalled;
    list_each (it, &all->conns)
        busy |= serve(n, container_of(it, struct inbound, transfer.link), reaches_members);
    if (n->coord && n->self && (n->replica.active || acceptor_status(n->acceptor).held) && !all->disk_stalled)
        coord_peer_progresses(n->coord, n->now, n->self, false);
    busy |= disk_bytes(n) >= TRANSFER_LARGE_BYTES;
    all->due_us = busy ? n->now.mono_us + TRANSFER_REPORT_US : UINT64_MAX;
}

uint64_t transfers_deadline_us(const struct node *n)
{
    return n->transfers.due_us;
}

/* ---- flow control ---- */

/* Requests that may wait for a lock do not count, because the request that releases the lock may be in the queue. */
static uint64_t window_bytes(const struct node *n)
{
    const struct transfers *all = &n->transfers;
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < all->request_count; i++)
        if (node_lock_waiters(n, all->requests[i].conn) == 0)
            bytes += all->requests[i].bytes;
    return bytes;
}

bool node_has_room(const struct node *n, bool for_member, uint64_t receiving_bytes, uint32_t frame_bytes)
{
    MUTANT(transfer_unbounded, return true);
    /* A stalled disk would block the connections for good. A refusal lets the senders turn to other nodes. */
    if (disk_bytes(n) >= (for_member ? 2 : 1) * TRANSFERS_DISK_BYTES && !n->transfers.disk_stalled)
        return false;
    if (for_member)
        return true;
    uint64_t unanswered_bytes = window_bytes(n), used_bytes = receiving_bytes + unanswered_bytes;
    if (unanswered_bytes && coord_bytes_in_flight(n->coord) >= unanswered_bytes + TRANSFERS_LAG_BYTES)
        return false;
    return used_bytes == 0 || used_bytes + frame_bytes <= TRANSFERS_WINDOW_BYTES;
}

/* The bound on the wait protects a request that has hardly waited from an estimate that is out of date. */
static bool is_too_late(const struct transfers *all, uint64_t timeout_us, uint64_t waited_us)
{
    MUTANT(transfer_served_late, return false);
    return timeout_us <= waited_us + min_u64(waited_us, 2 * (uint64_t)all->service.mean_us);
}

int transfers_admit(struct node *n, const struct inbound *c, struct message *m)
{
    struct transfers *all = &n->transfers;
    struct msg_request *q = &m->request;
    size_t bytes = blob_bytes(q->row.payload).len;
    if (bytes < TRANSFER_LARGE_BYTES || c->member)
        return KV_OK;
    if (q->timeout_us && is_too_late(all, q->timeout_us, c->transfer.waited_us))
        return KV_E_OVERLOADED;
    if (q->timeout_us > c->transfer.waited_us)
        q->timeout_us -= (uint32_t)c->transfer.waited_us;
    /* A transaction's step may wait for a lock at another node, which this node cannot see. */
    bool is_step = q->op == OP_UPDATE && update_is_lock_verb(q->update.what);
    if (!is_step && all->request_count < TRANSFERS_REQUESTS_MAX)
        all->requests[all->request_count++] =
            (struct large_request){c->id, m->id, n->now.mono_us, (uint32_t)bytes};
    return KV_OK;
}

void transfers_answered(struct node *n, uint64_t conn, const struct message *m)
{
    struct transfers *all = &n->transfers;
    if (m->type != MSG_RESPONSE && m->type != MSG_READ_REPLY)
        return;
    const struct row *row = m->type == MSG_RESPONSE ? &m->response.row : &m->read_reply.row;
    struct inbound *c = blob_bytes(row->payload).len >= TRANSFER_LARGE_BYTES ? conns_find(n, conn) : NULL;
    if (c)
        follow(n, c);
    note_value(n, row, true);
    for (uint32_t i = 0; m->type == MSG_RESPONSE && i < all->request_count; i++) {
        struct large_request *r = &all->requests[i];
        if (r->conn != conn || r->id != m->id)
            continue;
        latency_record(&all->service, n->now.mono_us - r->began_us);
        *r = all->requests[--all->request_count];
        return;
    }
}

/* The connection's requests keep their room, because they go on and are answered all the same. */
void transfers_closed(struct inbound *c)
{
    list_remove(&c->transfer.link);
}
