/* Applies the operations of one batch, each at most once, and answers them. */
#include <stdlib.h>

#include "model/causal/causal.h"
#include "server/node/mergeable/internal.h"

/* Each operation encodes the whole state. A batch ends after this many bytes, so that other keys get their turn. */
#define BATCH_WORK_MAX_BYTES (2u << 20)
#define LOGGED_KEY_BYTES     64u

static_assert((int)OPERATION_PUT == CAUSAL_PUT && (int)OPERATION_ADD == CAUSAL_ADD &&
                  (int)OPERATION_REMOVE == CAUSAL_REMOVE && (int)OPERATION_DELETE == CAUSAL_DELETE,
              "the verbs on the wire are those of the model");

void actor_op_free(struct actors *a, struct actor_op *op)
{
    a->pending--;
    a->pending_bytes -= sizeof *op + op->request.raw_size;
    list_remove(&op->link);
    row_release(&op->request);
    free(op);
}

void batch_trace(struct actor_key *k, struct trace_line line)
{
    if (!k->trace)
        k->trace = malloc(TRACE_MAX * sizeof *k->trace);
    if (k->trace && k->trace_count == TRACE_MAX)
        k->trace_count--; /* The last line is the decision, which matters most. */
    if (k->trace)
        k->trace[k->trace_count++] = line;
}

static void count_answer(struct actor_counters *c, const struct msg_response *r)
{
    if (r->status == KV_OK)
        c->ok++;
    else if (r->status == KV_E_TIMEOUT || (r->asked && r->status != KV_E_UNAVAILABLE))
        c->unknown++;
    else if (r->refusal)
        c->refused++;
    else
        c->unavailable++;
}

/* Takes over the row of `response`, and frees the operation. */
static struct msg_response *answer(struct node *n, struct actor_op *op, struct msg_response response)
{
    struct msg_response *r = &outbox_send(n->out, op->client, MSG_RESPONSE, op->client_id)->response;
    *r = response;
    r->coordinator = n->self;
    r->us = (uint32_t)(n->now.mono_us - op->arrived_us);
    count_answer(&n->actors.counters, r);
    actor_op_free(&n->actors, op);
    return r;
}

/* Answers with the numbers and the trace of the coordinator's last answer. */
static void answer_traced(struct node *n, const struct actor_key *k, struct actor_op *op,
                          struct msg_response response)
{
    struct trace_line *lines =
        k->trace_count ? arena_alloc(&n->out->arena, k->trace_count * sizeof *lines) : NULL;
    response.trace = lines;
    response.trace_count = lines ? k->trace_count : 0;
    for (uint32_t i = 0; i < response.trace_count; i++) {
        lines[i] = k->trace[i];
        lines[i].at_us += (uint32_t)(k->trace_us - op->arrived_us);
    }
    answer(n, op, response);
}

static bool shares_put(const struct actor_op *a, const struct actor_op *b)
{
    return a->r == b->r && a->w == b->w && a->flags == b->flags && !(a->flags & REQ_EXPLAIN);
}

/* The operations of one connection keep their order. Those of different connections are concurrent, and may overtake. */
static bool waits_behind_own(const struct actor_key *k, const struct actor_op *op)
{
    for (struct list *it = k->queue.next; it != &op->link; it = it->next)
        if (actor_op_of(it)->client.conn == op->client.conn)
            return true;
    return false;
}

void batch_take(struct node *n, struct actor_key *k)
{
    const struct actor_op *first = NULL;
    uint32_t taken = 0;
    k->trace_count = 0;
    k->trace_us = n->now.mono_us;
    list_each_safe (it, &k->queue) {
        struct actor_op *op = actor_op_of(it);
        if (taken++ == ACTOR_BATCH_MAX)
            return;
        if (first && (!shares_put(first, op) || waits_behind_own(k, op)))
            continue;
        if (n->now.mono_us >= op->deadline_us) {
            answer(n, op, (struct msg_response){.status = KV_E_OVERLOADED});
            continue;
        }
        first = first ? first : op;
        list_remove(it);
        list_push_back(&k->batch, it);
    }
}

/* Applying one operation. */

/* Splits a list of members. `out` may be NULL, to count them. Returns 0 for a malformed list. */
static size_t split_members(struct bytes list, struct bytes *out)
{
    size_t count = 0;
    for (size_t at = 0; at < list.len; count++) {
        if (list.len - at < OPERATION_LENGTH_BYTES)
            return 0;
        size_t len = be32_get(list.data + at);
        at += OPERATION_LENGTH_BYTES;
        if (len > list.len - at)
            return 0;
        if (out)
            out[count] = bytes_of(list.data + at, len);
        at += len;
    }
    return count;
}

static uint32_t state_max_bytes(const struct node *n)
{
    /* The frames between nodes must also hold the merge of several states that are each at the limit. */
    uint32_t share = n->value_max_bytes / 8;
    return share < CAUSAL_STATE_MAX_BYTES ? share : CAUSAL_STATE_MAX_BYTES;
}

static int merge_saved(struct node *n, const struct row *own, struct bytes saved, struct causal_outcome *out)
{
    *out = (struct causal_outcome){0};

    int status = row_decode(saved, &out->row);
    if (status == KV_OK)
        status = row_is_mergeable(&out->row) ? causal_check(row_view_of(&out->row)) : KV_E_INVALID;
    if (status == KV_OK && !clock_accepts(&n->clock, n->now.wall_ms, out->row.stamp.hlc))
        status = KV_E_INVALID;
    if (status == KV_OK)
        status = row_merge(&out->row, own, NULL);
    if (status == KV_OK && (!row_is_mergeable(&out->row) || out->row.raw_size <= n->value_max_bytes))
        return KV_OK;
    row_release(&out->row);
    if (status == KV_E_NO_MEMORY)
        return status;
    out->refusal = status == KV_OK ? CAUSAL_STATE_TOO_LARGE : CAUSAL_BAD_OPERATION;
    out->number = n->value_max_bytes;
    return status == KV_OK ? KV_E_TOO_LARGE : KV_E_INVALID;
}

static int apply(struct node *n, const struct actor_key *k, const struct actor_op *op,
                 const struct row *observed, struct causal_outcome *out)
{
    const struct operation *o = &op->operation;
    struct bytes payload = op->request.payload ? blob_bytes(op->request.payload) : bytes_str("");
    struct bytes argument = bytes_of(payload.data + o->context_len, payload.len - o->context_len);
    if (o->verb == OPERATION_MERGE)
        return merge_saved(n, &k->own, argument, out);

    struct causal_op causal = {.kind = o->kind,
                               .verb = o->verb,
                               .key = actor_key_bytes(k),
                               .context = bytes_of(payload.data, o->context_len),
                               .values = &argument,
                               .value_count = o->verb == OPERATION_PUT,
                               .amount = o->amount};
    struct bytes *members = NULL;
    size_t count = o->kind == ROW_SET && o->verb != OPERATION_DELETE ? split_members(argument, NULL) : 0;
    if (count > 0) {
        members = malloc(count * sizeof *members);
        if (!members)
            return KV_E_NO_MEMORY;
        causal.values = members;
        causal.value_count = split_members(argument, members);
    }
    struct causal_author author = {n->self, actor_nonce(&n->actors, k), hlc_now(n), state_max_bytes(n),
                                   k->read_hlc};
    int status = causal_apply(&k->own, observed, &causal, &author, out);
    if (out->refusal == CAUSAL_STATE_TOO_LARGE)
        out->number = author.state_max_bytes;
    free(members);
    return status;
}

static void warn_of_siblings(struct node *n, const struct actor_key *k, int64_t siblings)
{
    char text[LOGGED_KEY_BYTES + 1] = {0};
    n->actors.counters.sibling_warnings++;
    if (!log_may(n, &n->actors.sibling_warning))
        return;
    for (uint32_t i = 0; i < k->key_len && i < LOGGED_KEY_BYTES; i++) {
        uint8_t c = k->key[i];
        text[i] = (char)(c >= ' ' && c <= '~' && c != '"' && c != '\\' ? c : '?');
    }
    outbox_log(
        n->out, LOG_WARN,
        "event=many_siblings key=\"%s\" siblings=%lld limit=%u text=\"clients write this key without the "
        "context of a read\"",
        text, (long long)siblings, CAUSAL_SIBLINGS_MAX);
}

/* The header tells the client which kind the key has. */
static struct row kind_only(const struct row *own, const struct row *observed)
{
    const struct row *newest = observed && stamp_cmp(observed->stamp, own->stamp) > 0 ? observed : own;
    if (row_is_absent(newest))
        return row_absent();
    return (struct row){.kind = ROW_REGISTER,
                        .flattened_from = row_is_mergeable(newest) ? newest->kind : 0,
                        .stamp = newest->stamp};
}

static bool apply_new(struct node *n, struct actor_key *k, struct actor_op *op, const struct row *observed)
{
    struct causal_outcome out = {0};
    int status = apply(n, k, op, observed, &out);
    if (status != KV_OK && !out.refusal) {
        answer(
            n, op,
            (struct msg_response){.status = status == KV_E_NO_MEMORY ? KV_E_OVERLOADED : KV_E_UNAVAILABLE});
        return false;
    }
    outcomes_add(n->actors.outcomes, &(struct write_outcome){op->request.stamp, actor_nonce(&n->actors, k),
                                                             out.number, status, (uint8_t)out.refusal});
    if (status != KV_OK) {
        answer(n, op,
               (struct msg_response){.status = status,
                                     .refusal = (uint8_t)out.refusal,
                                     .number = out.number,
                                     .row = kind_only(&k->own, observed)});
        return false;
    }
    row_release(&k->own);
    k->own = out.row;
    op->number = out.number;
    if (op->operation.verb == OPERATION_PUT && out.number >= CAUSAL_SIBLINGS_WARN)
        warn_of_siblings(n, k, out.number);
    return true;
}

/* A write that was applied before joins the put, which replicates it again. The node's state is known to include the
 * write only while its actor has not retired. */
static bool replay(struct node *n, const struct actor_key *k, struct actor_op *op,
                   const struct write_outcome *known)
{
    n->actors.counters.resends++;
    if (known->status != KV_OK) {
        answer(n, op,
               (struct msg_response){
                   .status = known->status, .refusal = known->refusal, .number = known->number});
    } else if (known->nonce != actor_nonce(&n->actors, k)) {
        answer(n, op, (struct msg_response){.status = KV_E_TIMEOUT});
    } else {
        op->replayed = true;
        op->number = known->number;
        return true;
    }
    return false;
}

/* Returns whether the operation waits for the put. Otherwise it has been answered and freed. */
static bool apply_once(struct node *n, struct actor_key *k, struct actor_op *op, const struct row *observed)
{
    bool forgotten;
    const struct write_outcome *known = outcomes_find(n->actors.outcomes, op->request.stamp, &forgotten);
    MUTANT(resend_applies_again, known = NULL);
    if (known)
        return replay(n, k, op, known);
    if (forgotten) {
        answer(n, op, (struct msg_response){.status = op->again ? KV_E_TIMEOUT : KV_E_STALE});
    } else if (!observed && operation_needs_quorum(&op->operation)) {
        struct msg_response failure = k->answer;
        failure.status = KV_E_UNAVAILABLE;
        failure.row = row_absent();
        answer_traced(n, k, op, failure);
    } else if (k->read_status == KV_E_FULL && !operation_removes(&op->operation)) {
        reply_name_full(&n->out->arena, answer(n, op, (struct msg_response){.status = KV_E_OVERLOADED}),
                        n->self);
    } else {
        return apply_new(n, k, op, observed);
    }
    return false;
}

void batch_apply(struct node *n, struct actor_key *k, const struct row *observed)
{
    struct list rest, *link;
    list_init(&rest);
    list_splice(&rest, &k->batch);
    for (uint64_t work_bytes = 0; work_bytes <= BATCH_WORK_MAX_BYTES && (link = list_pop_front(&rest));) {
        if (apply_once(n, k, actor_op_of(link), observed))
            list_push_back(&k->batch, link);
        work_bytes += k->own.raw_size;
    }
    list_splice(&rest, &k->queue);
    list_splice(&k->queue, &rest);
    if (row_is_mergeable(&k->own))
        return;
    /* The operations found nothing to change, or a later plain write has replaced them. */
    list_each_safe (it, &k->batch) {
        struct actor_op *op = actor_op_of(it);
        answer(n, op,
               (struct msg_response){.status = op->replayed ? KV_E_TIMEOUT : KV_OK, .number = op->number});
    }
}

void batch_finish(struct node *n, struct actor_key *k)
{
    bool never_sent = k->answer.asked == 0;
    list_each_safe (it, &k->batch) {
        struct actor_op *op = actor_op_of(it);
        struct msg_response response = k->answer;
        response.number = op->number;
        response.row = response.status == KV_OK ? row_ref(&k->own) : row_absent();
        if (never_sent && !op->replayed)
            outcomes_remove(n->actors.outcomes, op->request.stamp);
        else if (response.status != KV_OK && response.status != KV_E_OVERLOADED)
            response.status = KV_E_TIMEOUT;
        MUTANT(unknown_is_refused, if (response.status) response = (struct msg_response){.status = KV_E_UNAVAILABLE});
        answer_traced(n, k, op, response);
    }
}
