/* Operations on mergeable keys, and the limits that apply to them. */
#include "model/causal/causal_internal.h"

#include "kv_error.h"
#include "model/causal/flatten.h"
#include "model/clock.h"
#include "model/lock.h"

#include <stdckdint.h>
#include <stdlib.h>

/* A context may come from a node whose clock is ahead. Beyond this lead, it would drag the key into the future. */
#define CONTEXT_LEAD_MAX_MS 60000u

/* One operation in progress. `state` borrows from `context`, and from the rows and the operation of the caller. */
struct change {
    const struct causal_op *op;
    const struct causal_author *author;
    struct causal_state state;
    struct causal_state context;
    struct causal_actor actor; /* born_hlc is 0 until a new actor makes its first operation */
    uint64_t before_hlc;       /* The time of a row of another kind, which the reset may understate. */
    struct causal_outcome *out;
};

static int refuse(struct change *c, enum causal_refusal why)
{
    c->out->refusal = why;
    switch (why) {
    case CAUSAL_WRONG_TYPE: return KV_E_WRONG_TYPE;
    case CAUSAL_TOO_MANY_SIBLINGS: return KV_E_SIBLINGS;
    case CAUSAL_STATE_TOO_LARGE:
    case CAUSAL_OUT_OF_RANGE: return KV_E_TOO_LARGE;
    default: return KV_E_INVALID;
    }
}

static bool op_is_valid(const struct causal_op *op)
{
    if (op->kind < ROW_CAUSAL || op->kind > ROW_SET || (op->context.len && op->kind != ROW_CAUSAL))
        return false;
    switch (op->verb) {
    case CAUSAL_PUT: return op->kind == ROW_CAUSAL && op->value_count == 1;
    case CAUSAL_ADD: return op->kind == ROW_COUNTER || (op->kind == ROW_SET && op->value_count > 0);
    case CAUSAL_REMOVE: return op->kind == ROW_SET && op->value_count > 0;
    default: return op->verb == CAUSAL_DELETE;
    }
}

static uint64_t latest_hlc(const struct causal_state *s)
{
    return hlc_merge(vector_sum(&s->seen, UINT64_MAX).last_hlc, s->reset.stamp.hlc);
}

static int merge_context(struct change *c)
{
    if (c->op->context.len == 0)
        return KV_OK;
    int status = context_decode(c->op->key, c->op->context, &c->context);
    if (status == KV_E_NO_MEMORY)
        return status;
    uint64_t limit = hlc_merge(hlc_add_ms(c->author->hlc, CONTEXT_LEAD_MAX_MS), latest_hlc(&c->state));
    if (status != KV_OK || c->context.kind > ROW_CAUSAL || latest_hlc(&c->context) > limit)
        return refuse(c, CAUSAL_BAD_CONTEXT);
    return state_merge(&c->state, &c->context);
}

/* The latest entry of the author's actors in its own row; a count of 0 if there is none. */
static int own_entry(const struct row *own, const struct change *c, bool is_merged, struct causal_entry *out)
{
    struct causal_state decoded = {0};
    int status = is_merged && own->kind == c->op->kind ? causal_decode(row_view_of(own), &decoded) : KV_OK;
    const struct causal_vector *seen = is_merged ? &decoded.seen : &c->state.seen;
    *out = (struct causal_entry){0};
    for (size_t i = 0; i < seen->len; i++) {
        const struct causal_entry *e = &seen->entries[i];
        if (e->actor.member_id == c->author->member_id && e->actor.nonce == c->author->nonce)
            *out = *e;
    }
    causal_state_deinit(&decoded);
    return status;
}

/* Counts `count` operations for the actor, at a time later than everything in the state. NULL: out of memory. */
static struct causal_entry *advance(struct change *c, uint64_t count)
{
    struct causal_vector *seen = &c->state.seen;
    uint64_t hlc = hlc_merge(c->author->hlc, hlc_merge(latest_hlc(&c->state), c->before_hlc) + 1);
    if (c->actor.born_hlc == 0) {
        c->actor = (struct causal_actor){hlc, c->author->nonce, c->author->member_id};
        struct causal_entry first = {.actor = c->actor};
        if (vector_merge(seen, &(struct causal_vector){.entries = &first, .len = 1}) != KV_OK)
            return NULL;
    }
    struct causal_entry *e = vector_find(seen, &c->actor);
    e->count += count;
    e->last_hlc = hlc;
    return e;
}

static int put(struct change *c, size_t siblings_before)
{
    struct causal_state *s = &c->state;
    size_t siblings = causal_size(s) + 1;
    if (siblings > CAUSAL_SIBLINGS_MAX && siblings > siblings_before)
        return refuse(c, CAUSAL_TOO_MANY_SIBLINGS);
    struct causal_value *values = realloc(s->values, (s->value_count + 1) * sizeof *values);
    if (values)
        s->values = values;
    const struct causal_entry *e = values ? advance(c, 1) : NULL;
    if (!e)
        return KV_E_NO_MEMORY;
    struct causal_value v = {c->op->values[0], e->actor, e->count, e->last_hlc};
    size_t i = s->value_count++;
    for (; i > 0 && value_cmp(&values[i - 1], &v) > 0; i--)
        values[i] = values[i - 1];
    values[i] = v;
    c->out->number = (int64_t)siblings;
    return KV_OK;
}

static bool counter_is_in_range(int64_t n)
{
    return n >= -CAUSAL_COUNTER_MAX && n <= CAUSAL_COUNTER_MAX;
}

/* A concurrent plain write makes the state forget what deletes have cancelled, so a total that goes on growing must not contain
 * deleted additions. If all of it is cancelled, both entries restart at zero. Otherwise a new actor takes over. */
static void shed_cancelled(struct change *c)
{
    struct causal_entry *cancelled = c->actor.born_hlc ? vector_find(&c->state.cancelled, &c->actor) : NULL;
    if (!cancelled || cancelled->total == 0)
        return;
    if (cancelled->count == vector_find(&c->state.seen, &c->actor)->count) {
        struct causal_entry *e = advance(c, 1);
        e->total = 0;
        *cancelled = *e;
    } else {
        c->actor = (struct causal_actor){0};
    }
}

/* Concurrent additions can leave a counter beyond its range. An addition that leads back is then still accepted. */
static int add_to_counter(struct change *c)
{
    int64_t before = causal_counter_value(&c->state), amount = c->op->amount, after;
    if (!counter_is_in_range(amount) || ckd_add(&after, before, amount) ||
        (amount > 0 && after > CAUSAL_COUNTER_MAX) || (amount < 0 && after < -CAUSAL_COUNTER_MAX))
        return refuse(c, CAUSAL_OUT_OF_RANGE);
    shed_cancelled(c);
    struct causal_entry *e = advance(c, 1);
    if (!e)
        return KV_E_NO_MEMORY;
    e->total += (uint64_t)amount;
    c->out->number = after;
    return KV_OK;
}

static int member_cmp(const void *a, const void *b)
{
    return bytes_cmp(*(const struct bytes *)a, *(const struct bytes *)b);
}

/* The operation's members in order and without repetitions. NULL: out of memory. */
static struct bytes *sorted_members(const struct causal_op *op, size_t *count)
{
    struct bytes *members = malloc(op->value_count * sizeof *members);
    if (!members)
        return NULL;
    memcpy(members, op->values, op->value_count * sizeof *members);
    qsort(members, op->value_count, sizeof *members, member_cmp);
    *count = 1;
    for (size_t i = 1; i < op->value_count; i++)
        if (!bytes_eq(members[i], members[*count - 1]))
            members[(*count)++] = members[i];
    return members;
}

/* Both verbs remove the observed dots of their members. An addition then gives each member a new dot, which no
 * concurrent removal can have observed; that is why the addition wins. */
static int change_set(struct change *c)
{
    struct causal_state *s = &c->state;
    bool adds = c->op->verb == CAUSAL_ADD;
    size_t count = 0, len = 0, present = 0, i = 0;
    struct bytes *members = sorted_members(c->op, &count);
    struct causal_value *values = malloc((s->value_count + c->op->value_count) * sizeof *values);
    const struct causal_entry *e = members && values && adds ? advance(c, count) : NULL;
    if (!members || !values || (adds && !e)) {
        free(members);
        free(values);
        return KV_E_NO_MEMORY;
    }
    for (size_t m = 0; m < count; m++) {
        while (i < s->value_count && bytes_cmp(s->values[i].bytes, members[m]) < 0)
            values[len++] = s->values[i++];
        size_t first = i;
        while (i < s->value_count && bytes_eq(s->values[i].bytes, members[m]))
            i++;
        present += i > first;
        if (adds)
            values[len++] =
                (struct causal_value){members[m], e->actor, e->count - count + 1 + m, e->last_hlc};
    }
    while (i < s->value_count)
        values[len++] = s->values[i++];
    free(members);
    free(s->values);
    s->values = values;
    s->value_count = len;
    c->out->number = (int64_t)(adds ? count - present : present);
    return adds || present == 0 || advance(c, 1) ? KV_OK : KV_E_NO_MEMORY;
}

/* With a context, the delete must be recorded even if this row has nothing to remove: another replica may have. */
static int delete_key(struct change *c, bool was_live)
{
    struct causal_state *s = &c->state;
    c->out->number = was_live;
    if (c->op->context.len == 0) {
        if (!was_live)
            return KV_OK;
        s->value_count = 0;
        s->reset = (struct causal_reset){.stamp = s->reset.stamp};
    }
    if (!advance(c, 1))
        return KV_E_NO_MEMORY;
    return s->kind == ROW_COUNTER ? vector_merge(&s->cancelled, &s->seen) : KV_OK;
}

static bool is_live(const struct change *c, const struct row *row)
{
    struct row visible = row_visible_header(row, blob_bytes(row->payload));
    return !row_is_dead(&visible, c->author->read_hlc);
}

/* An operation never silently replaces a live value of another kind that its node can see. */
static bool is_wrong_type(const struct change *c, const struct row *before)
{

    if (before->kind == c->op->kind || !is_live(c, before))
        return false;
    if (row_is_mergeable(before) || c->op->kind != ROW_CAUSAL)
        return true;
    bool deletes_all = c->op->verb == CAUSAL_DELETE && c->op->context.len == 0;
    return !deletes_all && !c->state.reset.is_sibling && latest_hlc(&c->context) < before->stamp.hlc;
}

static int run(struct change *c, const struct row *own, const struct row *before, bool is_merged)
{
    struct causal_entry mine;
    size_t size_before = causal_size(&c->state);
    int status = own_entry(own, c, is_merged, &mine);
    if (status == KV_OK)
        status = merge_context(c);
    if (status != KV_OK)
        return status;
    if (is_wrong_type(c, before))
        return refuse(c, CAUSAL_WRONG_TYPE);
    /* If another row or a context knows more of the actor than the node's own row, the node has forgotten something. */
    const struct causal_entry *known = mine.count ? vector_find(&c->state.seen, &mine.actor) : NULL;
    if (known && known->count == mine.count && mine.actor.born_hlc > c->state.sealed_hlc)
        c->actor = mine.actor;

    if (c->op->verb == CAUSAL_DELETE)
        return delete_key(c, is_live(c, before));
    if (c->op->kind == ROW_CAUSAL)
        return put(c, size_before);
    return c->op->kind == ROW_COUNTER ? add_to_counter(c) : change_set(c);
}

static size_t value_bytes(const struct causal_state *s)
{
    size_t bytes = s->reset.value.len;
    for (size_t i = 0; i < s->value_count; i++)
        bytes += s->values[i].bytes.len;
    return bytes;
}

int causal_apply(const struct row *own, const struct row *observed, const struct causal_op *op,
                 const struct causal_author *author, struct causal_outcome *out)
{
    *out = (struct causal_outcome){0};
    struct change c = {.op = op, .author = author, .out = out};
    if (!op_is_valid(op))
        return refuse(&c, CAUSAL_BAD_OPERATION);
    struct row before = row_ref(own);
    enum merge_result merged = MERGE_FIRST;
    int status = observed ? row_merge(&before, observed, &merged) : KV_OK;
    if (status == KV_OK)
        status = causal_decode_as(row_view_of(&before), op->kind, &c.state);
    c.before_hlc = before.kind == op->kind ? 0 : before.stamp.hlc;
    size_t bytes_before = value_bytes(&c.state);
    uint64_t hlc_before = latest_hlc(&c.state);
    if (status == KV_OK && hlc_merge(hlc_before, author->hlc) >= UINT64_MAX - 1)
        status = refuse(&c, CAUSAL_BAD_OPERATION);
    if (status == KV_OK)
        status = run(&c, own, &before, merged != MERGE_FIRST);
    if (status == KV_OK && latest_hlc(&c.state) == hlc_before)
        out->row = row_ref(&before);
    else if (status == KV_OK)
        status = state_to_row(&c.state, &out->row);
    /* A write that adds no bytes is always accepted, so a state that merges have made too large can be resolved. */
    if (status == KV_OK && out->row.raw_size > author->state_max_bytes &&
        (value_bytes(&c.state) > bytes_before || (op->verb == CAUSAL_PUT && op->context.len == 0))) {
        row_release(&out->row);
        status = refuse(&c, CAUSAL_STATE_TOO_LARGE);
    }
    causal_state_deinit(&c.state);
    causal_state_deinit(&c.context);
    row_release(&before);
    return status;
}
