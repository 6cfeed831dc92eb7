/* The queue and the phases of each key that has operations. See actor.h. */
#include <stdlib.h>

#include "model/causal/causal.h"
#include "model/guarded.h"
#include "server/node/mergeable/internal.h"

/* A key advances only while the outbox has this much room, which covers the answers of a batch and the next put. */
#define ROOM_MIN (OUT_MAX / 4)

/* The longest wait for a read quorum that only completes the node's view, and that no operation depends on. */
#define OPTIONAL_READ_US UINT64_C(250000)

#define LOCK_WAIT_SPARE_ROUND_TRIPS UINT64_C(8)

void actors_init(struct actors *a, uint64_t seed)
{
    uint8_t bytes[8];
    be64_put(bytes, seed);
    a->process = hash64(bytes_of(bytes, sizeof bytes)) | 1;
    list_init(&a->ready);
    list_init(&a->idle);
}

/* Keys. */

static uint64_t idle_bytes(const struct actor_key *k)
{
    return (uint64_t)k->key_len + k->unsaved.raw_size;
}

static void leave_idle(struct actors *a, struct actor_key *k)
{
    list_remove(&k->link);
    a->idle_count--;
    a->idle_bytes -= idle_bytes(k);
}

static void key_free(struct actors *a, struct actor_key *k)
{
    list_splice(&k->queue, &k->batch);
    list_each_safe (it, &k->queue)
        actor_op_free(a, actor_op_of(it));
    map_remove(&a->keys, actor_key_id(k->token, k->lane));
    row_release(&k->own);
    row_release(&k->unsaved);
    row_release(&k->answer.row);
    free(k->trace);
    free(k);
}

static void evict(struct node *n, struct actor_key *k)
{
    actor_retire_token(n, k->token);
    leave_idle(&n->actors, k);
    key_free(&n->actors, k);
}

static struct actor_key *oldest_idle(const struct actors *a)
{
    return container_of(a->idle.next, struct actor_key, link);
}

static uint64_t idle_ends_us(const struct actor_key *k)
{
    return k->asked_us + ACTOR_IDLE_US;
}

static void rest(struct node *n, struct actor_key *k)
{
    struct actors *a = &n->actors;
    if (row_is_absent(&k->unsaved)) {
        key_free(a, k);
        return;
    }
    k->phase = ACTOR_IDLE;
    k->asked_us = n->now.mono_us;
    list_push_back(&a->idle, &k->link);
    a->idle_count++;
    a->idle_bytes += idle_bytes(k);
    while (a->idle_count > ACTOR_IDLE_MAX || a->idle_bytes > ACTOR_IDLE_MAX_BYTES)
        evict(n, oldest_idle(a));
}

/* Phases. */

static void begin_read(struct node *n, struct actor_key *k)
{
    k->phase = ACTOR_READING;
    k->read_hlc = hlc_now(n);
    /* An old state could bring back values whose tombstone has been collected. */
    if (!row_is_absent(&k->unsaved) && hlc_is_older(k->unsaved_hlc, k->read_hlc, n->row_age_max_ms / 4)) {
        row_release(&k->unsaved);
        actor_retire_token(n, k->token);
    }
    struct effect *e = outbox_add(n->out, EF_STORE_READ);
    e->op = actor_key_id(k->token, k->lane);
    e->read.key = actor_key_bytes(k);
}

static void end_batch(struct node *n, struct actor_key *k)
{
    row_release(&k->own);
    row_release(&k->answer.row);
    if (list_empty(&k->queue))
        rest(n, k);
    else
        begin_read(n, k);
}

/* The batch has as much time as its most patient operation. */
static uint32_t time_left_us(const struct node *n, const struct actor_key *k)
{
    uint64_t deadline_us = n->now.mono_us + 1;
    list_each (it, &k->batch)
        if (actor_op_of(it)->deadline_us > deadline_us)
            deadline_us = actor_op_of(it)->deadline_us;
    return (uint32_t)(deadline_us - n->now.mono_us);
}

static void ask_coordinator(struct node *n, struct actor_key *k, enum op op, uint32_t timeout_us)
{
    const struct actor_op *first = actor_op_of(k->batch.next);
    struct message m = {.type = MSG_REQUEST, .id = actor_key_id(k->token, k->lane)};
    m.hlc = row_is_absent(&k->unsaved) ? k->read_hlc : k->unsaved_hlc;
    m.request = (struct msg_request){.op = (uint8_t)op,
                                     .flags = first->flags,
                                     .r = first->r,
                                     .w = first->w,
                                     .wants_state = op != OP_PUT,
                                     .timeout_us = timeout_us,
                                     .key = actor_key_bytes(k),
                                     .row = op == OP_PUT ? k->own : row_absent()};

    k->phase = op == OP_PUT ? ACTOR_WRITING : ACTOR_OBSERVING;
    k->asked_us = n->now.mono_us;
    if (op != OP_UPDATE) {
        coord_request(n->coord, step_of(n), to_peer(n->self), &m);
        return;
    }
    m.request.update.what = UPDATE_READ; /* A read in a Paxos round ends when the lock is gone. */
    m.request.flags = m.request.r = m.request.w = 0;
    if (!forward_request(n, to_peer(n->self), &m))
        updates_request(n->updates, step_of(n), to_peer(n->self), &m);
}

static void apply_and_put(struct node *n, struct actor_key *k, const struct row *observed)
{
    batch_apply(n, k, observed);
    if (list_empty(&k->batch)) {
        end_batch(n, k);
        return;
    }
    hlc_heard(n, k->own.stamp.hlc);
    if (actor_op_of(k->batch.next)->flags & REQ_EXPLAIN)
        batch_trace(k, (struct trace_line){.at_us = (uint32_t)(n->now.mono_us - k->trace_us),
                                           .kind = TRACE_APPLY,
                                           .member = n->self,
                                           .stamp = k->own.stamp});
    else
        k->trace_count = 0;
    n->actors.counters.batches++;
    k->own_is_stored = false;
    ask_coordinator(n, k, OP_PUT, time_left_us(n, k));
}

static bool is_home(const struct node *n, const struct actor_key *k)
{
    uint32_t homes[REPLICAS_MAX];
    uint32_t count = ring_homes(n->ring, ring_partition(n->ring, k->token), homes);
    for (uint32_t i = 0; i < count; i++)
        if (homes[i] == n->self)
            return true;
    return false;
}

/* A new counter or set replaces a value of another kind, which the other replicas may have acknowledged without this one. */
static bool may_replace_unseen(const struct actor_key *k)
{
    bool creates = false;
    list_each (it, &k->batch)
        creates = creates || actor_op_of(it)->operation.kind != ROW_CAUSAL;
    return creates && row_is_dead(&k->own, k->read_hlc);
}

/* Whether the node's own row is likely to hold the key's recent writes. */
static bool is_informed(const struct node *n, const struct actor_key *k)
{
    uint8_t flags = actor_op_of(k->batch.next)->flags;
    bool behind = catchup_behind_for(n, (flags & REQ_LOCAL_QUORUM) && !(flags & REQ_STRICT));
    return is_home(n, k) && !behind && (k->read_status == KV_OK || k->read_status == KV_E_FULL);
}

/* Replaces a row by the value that operations apply to. Waiting is pointless once a state has displaced the lock. */
static int take_value(struct actor_key *k, struct row *row)
{
    struct lock lock;
    if (k->lock == ACTOR_LOCK_NONE && row_is_guarded(row) && row_lock(row, &lock) &&
        lock.intent == LOCK_INTENT_PUT && !(lock.displaced && row_shows_state(row_view_of(row))))
        k->lock = ACTOR_LOCK_SEEN;
    return row_unguard(row);
}

/* The oldest operation must keep enough time for its read and its put, and so must those in the queue. */
static uint32_t lock_wait_us(const struct node *n, const struct actor_key *k)
{
    uint64_t deadline_us = actor_op_of(k->batch.next)->deadline_us;
    uint64_t from_us = n->now.mono_us + LOCK_WAIT_SPARE_ROUND_TRIPS * timing_farthest_us(n);
    return 1 + (uint32_t)(deadline_us > from_us ? (deadline_us - from_us) / 4 * 3 : 0);
}

static void observe(struct node *n, struct actor_key *k)
{
    bool needs_quorum = false;
    if (k->lock == ACTOR_LOCK_SEEN && !list_empty(&k->batch)) {
        k->lock = ACTOR_LOCK_AWAITED;
        ask_coordinator(n, k, OP_UPDATE, lock_wait_us(n, k));
        return;
    }
    list_each (it, &k->batch)
        needs_quorum = needs_quorum || operation_needs_quorum(&actor_op_of(it)->operation);
    if (list_empty(&k->batch) || (!needs_quorum && is_informed(n, k) && !may_replace_unseen(k))) {
        apply_and_put(n, k, NULL);
        return;
    }
    uint32_t timeout_us = time_left_us(n, k) / 2 + 1;
    if (!needs_quorum && timeout_us > OPTIONAL_READ_US)
        timeout_us = OPTIONAL_READ_US;
    ask_coordinator(n, k, OP_GET, timeout_us);
}

static void after_observation(struct node *n, struct actor_key *k)
{
    bool found = (k->answer.status == KV_OK || k->answer.status == KV_E_NOT_FOUND) &&
                 take_value(k, &k->answer.row) == KV_OK;
    bool again = k->lock == ACTOR_LOCK_SEEN || (k->lock == ACTOR_LOCK_AWAITED && !found);
    if (k->lock == ACTOR_LOCK_AWAITED)
        k->lock = ACTOR_LOCK_PASSED;
    if (again) {
        observe(n, k);
        return;
    }
    /* Pruning seals the rows of the replicas, and cannot see a state that another node has only in memory. */
    if (!row_is_absent(&k->unsaved) && !is_home(n, k) && !(found && k->answer.read_home))
        actor_retire_token(n, k->token);
    MUTANT(removal_reads_no_quorum, row_release(&k->answer.row));
    apply_and_put(n, k, found ? &k->answer.row : NULL);
}

static void after_put(struct node *n, struct actor_key *k)
{
    batch_finish(n, k);
    if (k->answer.asked > 0) { /* Otherwise the new state never left this node, and is simply dropped. */
        MUTANT(actor_forgets_unsaved, k->own_is_stored = true);
        row_release(&k->unsaved);
        k->unsaved = k->own_is_stored ? row_absent() : row_ref(&k->own);
        k->unsaved_hlc = k->read_hlc;
    }
    end_batch(n, k);
}

static void advance(struct node *n, struct actor_key *k)
{
    switch (k->phase) {
    case ACTOR_READING:
        batch_take(n, k);
        observe(n, k);
        break;
    case ACTOR_OBSERVING: after_observation(n, k); break;
    case ACTOR_WRITING: after_put(n, k); break;
    case ACTOR_IDLE: KV_ASSERT(false);
    }
}

static void run_ready(struct node *n)
{
    struct actors *a = &n->actors;
    while (!list_empty(&a->ready) && outbox_room(n->out) > ROOM_MIN)
        advance(n, container_of(list_pop_front(&a->ready), struct actor_key, link));
}

/* Events. */

static int allocate_tables(struct actors *a)
{
    if (!a->outcomes)
        a->outcomes = calloc(1, sizeof *a->outcomes);
    if (a->outcomes && !a->retired_hlc)
        a->retired_hlc = calloc(ACTOR_BUCKETS, sizeof *a->retired_hlc);
    return a->retired_hlc ? KV_OK : KV_E_NO_MEMORY;
}

/* Returns NULL if memory is short, or if another key with the same id has operations. */
static struct actor_key *key_for(struct node *n, struct bytes key, enum actor_lane lane)
{
    struct actors *a = &n->actors;
    uint64_t token = key_token(key);
    struct actor_key *k = map_get(&a->keys, actor_key_id(token, lane));
    bool same = k && bytes_eq(actor_key_bytes(k), key);
    if (k && k->phase != ACTOR_IDLE)
        return same ? k : NULL;
    if (same) {
        leave_idle(a, k);
        return k;
    }
    if (k)
        evict(n, k);
    k = malloc(sizeof *k + key.len);
    if (!k || map_set(&a->keys, actor_key_id(token, lane), k) != KV_OK) {
        free(k);
        return NULL;
    }
    *k = (struct actor_key){.phase = ACTOR_IDLE, .lane = lane, .token = token, .key_len = (uint32_t)key.len};
    memcpy(k->key, key.data, key.len);
    list_init(&k->queue);
    list_init(&k->batch);
    return k;
}

static enum actor_lane lane_of(const struct node *n, const struct msg_request *q)
{
    bool local = (q->flags & REQ_LOCAL_QUORUM) && !(q->flags & REQ_STRICT);
    return local && links_exist(n) ? LANE_LOCAL : LANE_GLOBAL;
}

static int admit(struct node *n, const struct msg_request *q)
{
    if (q->row.kind != ROW_REGISTER || q->row.flags || q->row.expires_hlc ||
        q->operation.context_len > q->row.raw_size)
        return KV_E_INVALID;
    /* A birth time must lie above every pruned floor. Pruning has seen this node's persistent clock pass the floor, but
     * only a peer can rule out that the disk was rolled back since. A local quorum must not depend on such a peer. */
    if ((!hlc_is_confirmed(n) || wake_lacks_time(n)) && lane_of(n, q) == LANE_GLOBAL)
        return KV_E_UNAVAILABLE;
    if (n->ring->value.phase == RING_SWITCH && adopt_leaving(n) && !(q->flags & REQ_AGAIN))
        return KV_E_WRONG_RING; /* This node is about to exit, which would leave the outcome unknown. */
    return allocate_tables(&n->actors) == KV_OK ? KV_OK : KV_E_OVERLOADED;
}

int actors_request(struct node *n, struct endpoint client, const struct message *m)
{
    const struct msg_request *q = &m->request;
    int status = admit(n, q);
    if (status != KV_OK)
        return status;
    struct actor_op *op = malloc(sizeof *op);
    struct actor_key *k = op ? key_for(n, q->key, lane_of(n, q)) : NULL;
    if (!k) {
        free(op);
        return KV_E_OVERLOADED;
    }
    *op = (struct actor_op){.client = client,
                            .client_id = m->id,
                            .arrived_us = n->now.mono_us,
                            .deadline_us = n->now.mono_us + q->timeout_us,
                            .request = row_ref(&q->row),
                            .operation = q->operation,
                            .flags = q->flags & (REQ_STRICT | REQ_EXPLAIN | REQ_LOCAL_QUORUM),
                            .r = q->r,
                            .w = q->w,
                            .again = (q->flags & REQ_AGAIN) != 0};
    list_push_back(&k->queue, &op->link);
    n->actors.pending++;
    n->actors.pending_bytes += sizeof *op + op->request.raw_size;
    if (k->phase == ACTOR_IDLE)
        begin_read(n, k);
    return KV_OK;
}

void actors_read(struct node *n, const struct event *in)
{
    struct actor_key *k = map_get(&n->actors.keys, in->read.op);
    KV_ASSERT(k && k->phase == ACTOR_READING);
    k->own = row_ref(&k->unsaved);
    k->lock = ACTOR_LOCK_NONE;
    k->read_status = in->read.status == KV_OK ? row_merge(&k->own, &in->read.row, NULL) : in->read.status;
    if (k->read_status == KV_OK)
        k->read_status = take_value(k, &k->own);
    if (k->read_status != KV_OK)
        actor_retire_token(n, k->token);
    else if (in->read.full)
        k->read_status = KV_E_FULL;
    list_push_back(&n->actors.ready, &k->link);
    run_ready(n);
}

void actors_answer(struct node *n, const struct message *m)
{
    const struct msg_response *r = &m->response;
    struct actor_key *k = map_get(&n->actors.keys, m->id);
    KV_ASSERT(k && (k->phase == ACTOR_OBSERVING || k->phase == ACTOR_WRITING));
    row_release(&k->answer.row);
    k->answer = *r;
    k->answer.row = row_ref(&r->row);
    k->answer.trace = NULL;
    for (uint32_t i = 0; i < r->trace_count; i++) {
        struct trace_line line = r->trace[i];
        line.at_us += (uint32_t)(k->asked_us - k->trace_us);
        if (line.kind != TRACE_DECIDE || k->phase == ACTOR_WRITING)
            batch_trace(k, line);
    }
    list_push_back(&n->actors.ready, &k->link);
    run_ready(n);
}

static void note_stored(struct actors *a, uint64_t token, enum actor_lane lane, struct stamp stamp)
{
    struct actor_key *k = map_get(&a->keys, actor_key_id(token, lane));
    if (k && k->phase == ACTOR_WRITING && stamp_cmp(k->own.stamp, stamp) == 0)
        k->own_is_stored = true;
    /* In the other phases `unsaved` must stay, because the current read may have preceded the write. */
    if (k && k->phase == ACTOR_IDLE && stamp_cmp(k->unsaved.stamp, stamp) == 0) {
        leave_idle(a, k);
        key_free(a, k);
    }
}

void actors_stored(void *node, uint64_t token, struct stamp stamp)
{
    struct actors *a = &((struct node *)node)->actors;
    note_stored(a, token, LANE_GLOBAL, stamp);
    note_stored(a, token, LANE_LOCAL, stamp);
}

void actors_tick(struct node *n)
{
    struct actors *a = &n->actors;
    run_ready(n);
    while (a->idle_count > 0 && idle_ends_us(oldest_idle(a)) <= n->now.mono_us)
        evict(n, oldest_idle(a));
}

uint64_t actors_deadline_us(const struct node *n)
{
    const struct actors *a = &n->actors;
    if (!list_empty(&a->ready))
        return n->now.mono_us;
    return a->idle_count > 0 ? idle_ends_us(oldest_idle(a)) : UINT64_MAX;
}

void actors_check(const struct node *n)
{
    const struct actors *a = &n->actors;
    size_t busy = map_count(&a->keys) - a->idle_count;
    KV_ASSERT(a->idle_count <= ACTOR_IDLE_MAX && list_empty(&a->idle) == (a->idle_count == 0));
    KV_ASSERT(busy <= a->pending && (busy == 0) == (a->pending == 0));
    KV_ASSERT((a->pending == 0) == (a->pending_bytes == 0));
}

static void free_entry(uint64_t id, void *key, void *actors)
{
    (void)id;
    key_free(actors, key);
}

void actors_deinit(struct node *n)
{
    struct actors *a = &n->actors;
    map_each(&a->keys, free_entry, a);
    map_deinit(&a->keys);
    free(a->retired_hlc);
    free(a->outcomes);
}
