/* This node's own rows: what coordinators (itself included), scans and hand-overs ask of it. Each request
 * becomes one storage operation and is answered by its completion, so an acknowledgement always means that
 * the row is where --sync wants it.
 *
 * Rows are checked before they reach the engine, so that its merge can never fail; stamps are not: a member's
 * coordinator has done that, and a row that was acknowledged elsewhere must not be refused for its stamp.
 *
 * Invariants (replica_check): an operation is either free and on the free list, or waits for exactly one
 * completion, an offer for two; `bytes` is the sum of what active ones have booked. */
#include "base/mutant.h"
#include "server/node/internal.h"

#include <stdlib.h>

#include "model/causal/flatten.h"

#define OPS_FIRST   256u
#define OP_SLOT(id) ((uint32_t)id_serial(id) & (REPLICA_OPS_MAX - 1))

static int grow(struct replica *r)
{
    if (r->cap == REPLICA_OPS_MAX)
        return KV_E_OVERLOADED;
    uint32_t cap = r->cap ? 2 * r->cap : OPS_FIRST;
    struct replica_op *ops = realloc(r->ops, cap * sizeof *ops);
    if (!ops)
        return KV_E_NO_MEMORY;
    for (uint32_t i = cap; i-- > r->cap;) {
        ops[i] = (struct replica_op){.next_free = r->first_free};
        r->first_free = i + 1;
    }
    r->ops = ops;
    r->cap = cap;
    return KV_OK;
}

static uint64_t op_id(const struct replica *r, const struct replica_op *op)
{
    return id_make(ID_REPLICA, (uint64_t)op->serial * REPLICA_OPS_MAX + (uint64_t)(op - r->ops));
}

/* Books an operation. KV_E_OVERLOADED, KV_E_NO_MEMORY. */
static int begin(struct node *n, struct endpoint from, const struct message *m, struct replica_op **out)
{
    struct replica *r = &n->replica;
    size_t bytes = message_weight(m);
    if (requests_bytes(n) + bytes > INFLIGHT_MAX_BYTES)
        return KV_E_OVERLOADED;
    if (!r->first_free) {
        int rc = grow(r);
        if (rc != KV_OK)
            return rc;
    }
    struct replica_op *op = &r->ops[r->first_free - 1];
    r->first_free = op->next_free;
    *op = (struct replica_op){.type = m->type,
                              .from = from,
                              .id = m->id,
                              .began_us = n->now.mono_us,
                              .epoch = adopt_epoch(n),
                              .serial = op->serial + 1,
                              .key = op->key,
                              .bytes = (uint32_t)bytes};
    r->active++;
    r->began_us = n->now.mono_us;
    r->bytes += bytes;
    *out = op;
    return KV_OK;
}

static void end(struct replica *r, struct replica_op *op)
{
    r->active--;
    r->hinting -= op->hint_count > 0;
    r->bytes -= op->bytes;
    free(op->asked);
    op->asked = NULL;
    op->key.len = 0;
    op->type = MSG_NONE;
    op->next_free = r->first_free;
    r->first_free = (uint32_t)(op - r->ops) + 1;
}

/* The operation a completion is for. */
static struct replica_op *completed(struct replica *r, uint64_t id)
{
    KV_ASSERT(OP_SLOT(id) < r->cap);
    struct replica_op *op = &r->ops[OP_SLOT(id)];
    KV_ASSERT(op->type != MSG_NONE && op_id(r, op) == id);
    return op;
}

/* What came under one ring and was finished under the next is answered WRONG_RING, though a row may have been
 * written: the coordinator sends the same again. So what is acknowledged under an epoch was in the store
 * before the next was adopted, and a new home that takes the partition over reads it there. */
static int status_now(struct node *n, const struct replica_op *op, int status)
{
    MUTANT(overtaken_ack, return status);
    if (op->epoch == adopt_epoch(n))
        return status;
    n->replica.wrong_ring++;
    return KV_E_WRONG_RING;
}

/* ---- Messages that the acceptor holds ---- */

/* The latest large row on its way to the disk, or 0. Writes end in their order. */
static uint64_t last_large_write(const struct replica *r)
{
    const struct replica_op *last = NULL;
    for (uint32_t i = 0, seen = 0; seen < r->active; i++) {
        const struct replica_op *op = &r->ops[i];
        seen += op->type != MSG_NONE;
        if (op->type == MSG_WRITE && op->bytes >= TRANSFER_MIN_BYTES &&
            (!last || op->began_us >= last->began_us))
            last = op;
    }
    return last ? op_id(r, last) : 0;
}

static int hold(struct node *n, struct endpoint from, const struct message *m, bool counts)
{
    struct held_message held = {.message = *m, .since_us = n->now.mono_us, .from = from, .counts = counts};
    if (m->type == MSG_READ && transfers_active(n))
        held.behind_op = last_large_write(&n->replica);
    return acceptor_hold(n->acceptor, &held);
}

static void resume(void *node, struct held_message *held, bool has_expired)
{
    struct node *n = node;
    if (!has_expired)
        replica_message(n, held->from, &held->message, held->counts);
    else if (transfers_active(n)) /* A proposer that gets progress reports does not ask again by itself. */
        outbox_send(n->out, held->from, MSG_READ_REPLY, held->message.id)->read_reply.status = KV_E_AGAIN;
}

/* A prepare does not age behind the large rows that came before it, because a new prepare would wait for them too. Later
 * rows are no excuse, or steady traffic would suspend the limit. */
void replica_resume(struct node *n)
{
    for (struct held_message *h = NULL; (h = acceptor_next_held(n->acceptor, h));) {
        if (!h->behind_op)
            continue;
        const struct replica_op *op = &n->replica.ops[OP_SLOT(h->behind_op)];
        if (op->type != MSG_WRITE || op_id(&n->replica, op) != h->behind_op)
            h->behind_op = 0;
        h->since_us = n->now.mono_us;
    }
    acceptor_resume(n->acceptor, ACCEPTOR_STEP(n), resume, n);
}

/* ---- WRITE ---- */

static void ack(struct node *n, struct endpoint to, uint64_t id, int status)
{
    outbox_send(n->out, to, MSG_WRITE_ACK, id)->write_ack.status = status;
}

/* Purging relies on it that nothing older than this is ever applied (server/repair/purge.h). */
bool replica_too_old(const struct node *n, uint64_t began_hlc)
{
    return hlc_is_older(began_hlc, hlc_now(n), n->row_age_max_ms);
}

static int check_write(struct node *n, const struct acceptor_step *at, const struct msg_write *w)
{
    if (!key_ok(w->key) || w->hint_count > HOLDERS_MAX)
        return KV_E_INVALID;
    int rc = row_check(&w->row, VALUE_MAX_CEILING_BYTES);
    if (rc != KV_OK)
        return rc;
    if (hlc_is_older(w->began_hlc, at->hlc, n->row_age_max_ms)) {
        n->replica.stale++;
        return KV_E_STALE;
    }
    return acceptor_admit(n->acceptor, at, w);
}

/* The members for which a hint has to be kept: not this node itself, which has the row. */
static void take_hints(const struct node *n, const struct msg_write *w, struct replica_op *op)
{
    MUTANT(forget_hint, return);
    for (uint8_t i = 0; i < w->hint_count; i++)
        if (w->hints[i] != n->self && w->hints[i] != 0)
            op->hints[op->hint_count++] = w->hints[i];
}

static uint32_t hint_bytes(const struct msg_write *w)
{
    return (uint32_t)(w->key.len + blob_bytes(w->row.payload).len);
}

/* A member that leaves the ring takes no more hints, nor one that came with a change that may yet be undone:
 * it could not hand them over any more. */
static bool takes_hints(const struct node *n, uint64_t bytes)
{
    return adopt_stays(n) && hints_room(n->hints, n->now, bytes);
}

static void read_store(struct node *n, const struct replica_op *op, struct bytes key, bool stamp_only)
{
    struct effect *e = outbox_add(n->out, EF_STORE_READ);
    e->op = op_id(&n->replica, op);
    e->read.key = key;
    e->read.stamp_only = stamp_only;
    e->read.with_write = op->type == MSG_WRITE;
}

static void acknowledge(struct node *n, const struct acceptor_step *at, struct replica_op *op)
{
    struct msg_write_ack result = op->ack;
    bool judged = op->offer != OFFER_NONE && result.status == KV_OK;
    result.verdict = judged ? (uint8_t)acceptor_verdict(n->acceptor, at, &op->write) : PUT_UNJUDGED;
    result.status = status_now(n, op, result.status);
    n->asked.puts_ok += op->counts && result.status == KV_OK;
    outbox_send(n->out, op->from, MSG_WRITE_ACK, op->id)->write_ack = result;
    end(&n->replica, op);
}

/* One of the write's storage operations has completed. */
static void advance(struct node *n, const struct acceptor_step *at, struct replica_op *op,
                    enum offer_phase reached)
{
    if (op->offer == OFFER_BEGUN)
        op->offer = reached;
    else
        acknowledge(n, at, op);
}

static int write(struct node *n, struct endpoint from, struct message *m, bool counts)
{
    struct msg_write *w = &m->write;
    const struct acceptor_step *at = ACCEPTOR_STEP(n);
    int rc = check_write(n, at, w);
    if (rc == ACCEPTOR_WAITS)
        return hold(n, from, m, counts);
    if (rc == KV_OK && w->hint_count &&
        !takes_hints(n, (uint64_t)hint_bytes(w) * w->hint_count + links_hint_reserve_bytes(n, w)))
        rc = KV_E_OVERLOADED;
    struct replica_op *op = NULL;
    if (rc == KV_OK)
        rc = begin(n, from, m, &op);
    if (rc != KV_OK)
        return rc;
    MUTANT(ack_before_sync, ack(n, from, m->id, KV_OK));
    take_hints(n, w, op);
    standin_note_write(n, m);
    op->counts = counts;
    uint64_t token = key_token(w->key);
    op->write = acceptor_write_begins(n->acceptor, at, token, w, lock_sweep_has(&n->lock_sweep, token));
    if (w->offer && row_is_put(&w->row)) {
        op->offer = OFFER_BEGUN;
        read_store(n, op, w->key, true);
    }
    op->deletes = (w->row.flags & ROW_TOMBSTONE) != 0;
    n->replica.hinting += op->hint_count > 0;
    if (w->flags & WRITE_RELAY)
        links_relay_when_stored(n, op_id(&n->replica, op), w);
    struct effect *e = node_write_row(n, op_id(&n->replica, op), w->key, &w->row);
    e->write.hint_count = op->hint_count;
    memcpy(e->write.hints, op->hints, sizeof e->write.hints);
    if (op->hint_count == 0)
        drop_wrote(n->drop, n->now, token);
    return KV_OK;
}

void replica_note_disk(struct node *n, int status)
{
    bool full = status == KV_E_FULL;
    if (full == n->replica.full)
        return;
    n->replica.full = full;
    if (full)
        outbox_log(n->out, LOG_ERROR,
                   "event=disk_full text=\"the store refuses writes because its disk is full, or because no "
                   "file descriptor is free (event out_of_files); reads continue\"");
    else
        outbox_log(n->out, LOG_INFO, "event=disk_has_space");
    if (!full) /* Fallback nodes have the writes that this node has refused. */
        catchup_begin(n, false);
}

void replica_written(struct node *n, const struct event *in)
{
    struct replica *r = &n->replica;
    struct replica_op *op = completed(r, in->written.op);
    int status = in->written.status;
    const struct acceptor_step *at = ACCEPTOR_STEP(n);
    acceptor_write_ended(n->acceptor, at, &op->write, status, in->written.unsure);
    if (status != KV_OK || !op->deletes)
        replica_note_disk(n, status);
    if (status == KV_OK) {
        r->rows_written++;
        r->durable = in->written.sequence > r->durable ? in->written.sequence : r->durable;
        /* No memory to count a hint: the write stands and is acknowledged, the hint is counted at the next
         * start. */
        for (uint8_t i = 0; i < op->hint_count; i++)
            (void)hints_added(n->hints, n->now, op->hints[i], op->bytes);
    }
    op->ack.status = in->written.unsure ? KV_E_TIMEOUT : status;
    op->ack.sequence = in->written.sequence;
    advance(n, at, op, OFFER_WRITTEN);
}

/* ---- READ, and a client's get --local ---- */

static int read_row(struct node *n, struct endpoint from, const struct message *m, struct bytes key,
                    bool stamp_only, struct replica_op **out)
{
    struct replica_op *op;
    int rc = begin(n, from, m, &op);
    if (rc != KV_OK)
        return rc;
    *out = op;
    op->wants_state = m->type == MSG_READ ? m->read.wants_state : m->request.wants_state;
    op->stamp_only = stamp_only;
    read_store(n, op, key, stamp_only);
    return KV_OK;
}

static int read(struct node *n, struct endpoint from, const struct message *m, bool counts)
{
    struct replica_op *op;
    bool promise = !stamp_is_zero(m->read.promise);
    int rc = promise ? acceptor_prepare(n->acceptor, ACCEPTOR_STEP(n), &m->read) : KV_OK;
    if (rc == ACCEPTOR_WAITS)
        return hold(n, from, m, counts);
    if (rc == KV_OK && promise)
        hlc_heard(n, m->read.promise.hlc);
    if (rc == KV_OK)
        rc = read_row(n, from, m, m->read.key, m->read.stamp_only, &op);
    if (rc != KV_OK)
        return rc;
    op->counts = counts;
    op->promised = promise;
    op->local = m->read.local_quorum;
    op->token = key_token(m->read.key);
    op->strict = !m->read.plain && !op->local;
    if (op->strict && !promise)
        (void)buf_set(&op->key, m->read.key);
    op->asked = m->read.deed_count ? calloc(m->read.deed_count, sizeof *op->asked) : NULL;
    op->asked_count = op->asked ? m->read.deed_count : 0;
    if (op->asked)
        memcpy(op->asked, m->read.deeds, op->asked_count * sizeof *op->asked);
    for (uint32_t i = 0; i < op->asked_count; i++)
        acceptor_withdraw(n->acceptor, ACCEPTOR_STEP(n), op->token, &op->asked[i]);
    return KV_OK;
}

/* Of the reply that was just made, and the row in it. */
static void recall(struct node *n, const struct replica_op *op)
{
    struct msg_read_reply *r = &n->out->effects[n->out->count - 1].send.message.read_reply;
    struct deed *deeds =
        op->asked_count ? arena_alloc(&n->out->arena, op->asked_count * sizeof *deeds) : NULL;
    if (!deeds || r->status != KV_OK)
        return;
    memcpy(deeds, op->asked, op->asked_count * sizeof *deeds);
    acceptor_recall(n->acceptor, op->token, &r->row, deeds, op->asked_count);
    r->deeds = deeds;
    r->deed_count = op->asked_count;
}

static bool is_client(const struct node *n, struct endpoint to)
{
    const struct inbound *c = to.conn ? conns_find(n, to.conn) : NULL;
    return c && !c->member;
}

static struct msg_read_reply *reply_read(struct node *n, struct endpoint to, uint64_t id, int status,
                                         const struct row *row, bool promised, bool full)
{
    struct message *m = outbox_send(n->out, to, MSG_READ_REPLY, id);
    m->read_reply.promised = promised;
    m->read_reply.behind = catchup_behind(n);
    m->read_reply.full = promised && full;
    m->read_reply.status = status;
    if (row && (status == KV_OK || status == KV_E_CORRUPT)) /* all that a damaged store has; see get.c */
        m->read_reply.row = row_ref(row);
    if (m->read_reply.row.flags & ROW_UPDATED && is_client(n, to))
        m->read_reply.row.flags &= (uint8_t)~ROW_ROUND_FLAGS;
    return &m->read_reply;
}

static struct msg_response *reply_local(struct node *n, struct endpoint to, uint64_t id, int status,
                                        const struct row *row, bool wants_state, uint64_t us)
{
    struct message *m = outbox_send(n->out, to, MSG_RESPONSE, id);
    bool answered = status == KV_OK;
    /* A renewal may have been stored during the read, so the expiry must precede the request. */
    if (answered && row_is_dead(row, hlc_now(n) - hlc_from_ms(us / 1000)))
        status = KV_E_NOT_FOUND;
    m->response = (struct msg_response){
        .status = status == KV_E_CORRUPT || status == KV_E_IO ? KV_E_UNAVAILABLE : status,
        .asked = 1,
        .acked = answered,
        .needed = 1,
        .reachable = 1,
        .coordinator = n->self,
        .us = (uint32_t)us,
        .changed_nothing = true,
    };
    if (status == KV_OK || (answered && wants_state))
        m->response.row = row_ref(row);
    else if (answered && !row_is_absent(row)) /* A watcher must tell a deleted key from a lost one. */
        m->response.row = (struct row){.kind = row->kind,
                                       .flattened_from = row->flattened_from,
                                       .flags = ROW_TOMBSTONE,
                                       .stamp = row->stamp};
    m->response.row.flags &= (uint8_t)~ROW_ROUND_FLAGS;
    return &m->response;
}

void replica_local_get(struct node *n, struct endpoint from, const struct message *m)
{
    struct replica_op *op;
    int rc = read_row(n, from, m, m->request.key, false, &op);
    if (rc != KV_OK)
        reply_local(n, from, m->id, rc, NULL, false, 0);
}

static void count_get(struct node *n, const struct row *row)
{
    if (row_is_absent(row) || row_is_dead(row, hlc_now(n)))
        n->asked.gets_not_found++;
    else
        n->asked.gets_ok++;
}

/* Replaces a stored row by what a client may see of it. */
static int prepare_for_client(const struct replica_op *op, struct row *row)
{
    if (!row->payload) /* The client has asked only for the version. */
        *row = row_stamp_header(row);
    return op->wants_state ? row_unwrap(row) : row_flatten(row);
}

/* A full disk misses writes just as an absent node does. */
static bool holds_partition(const struct node *n, const struct replica_op *op)
{
    uint32_t homes[REPLICAS_MAX], partition = ring_partition(n->ring, op->token);
    bool holds = standin_holds(n, partition);
    for (uint32_t i = ring_homes(n->ring, partition, homes); i-- > 0;)
        holds |= homes[i] == n->self;
    MUTANT(absence_while_catching_up, return holds);
    return holds && !n->replica.full && !catchup_is_under_way(n, op->local);
}

/* A plain get relies on the order of a row only in the cases of server/coord/isolation.h. */
static bool must_vouch(const struct node *n, const struct replica_op *op, const struct row *row)
{
    bool is_plain = op->type == MSG_READ && !op->local && !op->promised;
    return op->strict || (is_plain && (row->flags & ROW_UPDATED) &&
                          (row_is_locked(row) || row_may_be_refused(row, hlc_now(n))));
}

static void answer_read(struct node *n, struct replica_op *op, const struct event *in)
{
    struct replica *r = &n->replica;
    struct row row = row_ref(&in->read.row);
    int status = in->read.status;
    bool rejected = status == KV_OK && must_vouch(n, op, &row) &&
                    !acceptor_vouch(n->acceptor, ACCEPTOR_STEP(n), op->token, &row, op->began_us);
    if (rejected && op->key.len)
        rewrite_ask(n, buf_bytes(&op->key), &row);
    bool for_client = op->type != MSG_READ || is_client(n, op->from);
    bool locked = for_client && (rejected || row_is_locked(&row));
    if (for_client && row_shows_state(row_view_of(&row)) && row_unwrap(&row) != KV_OK)
        status = KV_E_UNAVAILABLE;
    if (op->stamp_only) { /* The store returns an overlaid row whole. */
        blob_unref(row.payload);
        row.payload = NULL;
    }
    bool converts = for_client && (rejected || row_is_mergeable(&row) || row_is_wrapped(&row));
    bool guarded = converts && row_is_guarded(&row);
    struct stamp ballot = converts && row_is_wrapped(&row) ? row.stamp : (struct stamp){0};
    if (converts && prepare_for_client(op, &row) != KV_OK)
        status = KV_E_UNAVAILABLE;
    r->reads++;
    if (op->counts && status == KV_OK)
        count_get(n, &row);
    if (op->type == MSG_READ) {
        struct msg_read_reply *reply =
            reply_read(n, op->from, op->id, status_now(n, op, status), &row, op->promised, in->read.full);
        reply->ballot = ballot;
        reply->guarded = guarded;
        reply->locked = locked;
        reply->rejected = rejected;
        reply->holds = !for_client && holds_partition(n, op);
        /* With a locked row, clients then ask a coordinator, which knows about locks. */
        reply->behind = locked || r->full || catchup_behind_for(n, op->local);
        recall(n, op);
    } else {
        struct msg_response *response =
            reply_local(n, op->from, op->id, status, &row, op->wants_state, n->now.mono_us - op->began_us);
        response->ballot = ballot;
        response->guarded = guarded;
    }
    row_release(&row);
    end(r, op);
}

void replica_read(struct node *n, const struct event *in)
{
    struct replica_op *op = completed(&n->replica, in->read.op);
    if (op->type == MSG_WRITE) {
        const struct acceptor_step *at = ACCEPTOR_STEP(n);
        if (in->read.status == KV_OK)
            acceptor_offer_read(n->acceptor, at, &op->write, &in->read.row);
        advance(n, at, op, OFFER_READ);
    } else {
        answer_read(n, op, in);
    }
}

/* ---- RANGE ---- */

static int range(struct node *n, struct endpoint from, const struct message *m)
{
    const struct msg_range *q = &m->range;
    if (q->after.key.len > KEY_MAX_BYTES || q->prefix.len > KEY_MAX_BYTES)
        return KV_E_INVALID;
    if (q->pages && orphans_range(n, from, m))
        return KV_OK;
    struct replica_op *op;
    int rc = begin(n, from, m, &op);
    if (rc != KV_OK)
        return rc;
    op->local = q->local_quorum;
    op->ordered = q->ordered;
    uint32_t limit = q->limit == 0 || q->limit > SCAN_PAGE_MAX ? SCAN_PAGE_MAX : q->limit;
    struct effect *e = outbox_add(n->out, q->ordered ? EF_STORE_ORDERED : EF_STORE_RANGE);
    e->op = op_id(&n->replica, op);
    if (q->ordered) {
        e->ordered = (struct range_request){q->range, limit, q->live_hlc};
        return KV_OK;
    }
    e->range.after = q->after;
    e->range.prefix = q->prefix;
    e->range.keys = q->pages ? KEYS_OF_PAGES : KEYS_OF_USERS;
    e->range.until_token = q->until_token;
    e->range.limit = limit;
    return KV_OK;
}

void replica_page(struct node *n, const struct event *in)
{
    struct replica *r = &n->replica;
    struct replica_op *op = completed(r, in->page.op);
    struct scan_entry *entries = arena_alloc(&n->out->arena, (in->page.count + 1) * sizeof *entries);
    int status = status_now(n, op, entries ? in->page.status : KV_E_NO_MEMORY);
    r->pages++;
    if (status != KV_OK) {
        outbox_send(n->out, op->from, MSG_RANGE_PAGE, op->id)->range_page.status = status;
        end(r, op);
        return;
    }
    uint32_t count = 0;
    for (uint32_t i = 0; i < in->page.count; i++) {
        const struct page_entry *entry = &in->page.entries[i];
        bool absent = row_is_absent(&entry->row); /* The stored row wraps an absent key. */
        if (absent && !entry->row.under_lock)
            continue;
        entries[count] = (struct scan_entry){entry->key, absent ? row_locked_absence() : entry->row};
        entries[count].row.flags &= (uint8_t)~ROW_GUARDED;
        entries[count++].row.payload = NULL; /* a page of keys: values are fetched one by one */
    }
    outbox_send(n->out, op->from, MSG_RANGE_PAGE, op->id)->range_page = (struct msg_range_page){
        .done = in->page.done,
        .behind = catchup_behind_for(n, op->local),
        .ordered = op->ordered,
        .next = in->page.next,
        .count = count,
        .entries = entries,
    };
    end(r, op);
}

/* ---- dispatch ---- */

/* Whether this node may answer for rows at all, and under the ring that the sender has in mind. */
static int standing(struct node *n, const struct message *m)
{
    if (!n->self)
        return KV_E_NOT_MEMBER;
    MUTANT(stale_epoch, return KV_OK);
    if (m->ring_epoch == adopt_epoch(n))
        return recover_running(n) ? KV_E_UNAVAILABLE : KV_OK;
    n->replica.wrong_ring++;
    return KV_E_WRONG_RING;
}

void replica_message(struct node *n, struct endpoint from, struct message *m, bool counts)
{
    int rc = standing(n, m);
    switch (m->type) {
    case MSG_WRITE:
        if (rc == KV_OK)
            rc = write(n, from, m, counts);
        else if (rc == KV_E_WRONG_RING)
            acceptor_overhear(n->acceptor, &m->write);
        if (rc != KV_OK)
            ack(n, from, m->id, rc);
        break;
    case MSG_READ:
        if (rc == KV_OK)
            rc = key_ok(m->read.key) ? read(n, from, m, counts) : KV_E_INVALID;
        if (rc != KV_OK)
            reply_read(n, from, m->id, rc, NULL, false, false);
        break;
    default:
        if (rc == KV_OK)
            rc = range(n, from, m);
        if (rc != KV_OK)
            outbox_send(n->out, from, MSG_RANGE_PAGE, m->id)->range_page.status = rc;
        break;
    }
    if (rc != KV_OK)
        n->replica.refused++;
}

void replica_check(const struct node *n)
{
    const struct replica *r = &n->replica;
    uint32_t active = 0, hinting = 0;
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < r->cap; i++) {
        if (r->ops[i].type == MSG_NONE)
            continue;
        active++;
        hinting += r->ops[i].hint_count > 0;
        bytes += r->ops[i].bytes;
    }
    KV_ASSERT(active == r->active && hinting == r->hinting && bytes == r->bytes);
}

void replica_deinit(struct node *n)
{
    for (uint32_t i = 0; i < n->replica.cap; i++) {
        free(n->replica.ops[i].asked);
        buf_deinit(&n->replica.ops[i].key);
    }
    free(n->replica.ops);
}
