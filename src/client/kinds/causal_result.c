/* Turns the row of an answer into a struct kv_causal_result. */
#include <stdlib.h>

#include "base/number.h"
#include "client/kinds/keyed.h"
#include "model/causal/causal.h"
#include "model/value.h"

static_assert(KV_SIBLINGS_MAX == CAUSAL_SIBLINGS_MAX, "kv_causal.h states the limits of the model");
// NOLINTNEXTLINE(misc-redundant-expression): the two headers spell the limit alike
static_assert(KV_COUNTER_MAX == CAUSAL_COUNTER_MAX, "kv_causal.h states the limits of the model");

enum kv_kind client_kind_of(const struct row *row)
{
    switch (row->flattened_from ? row->flattened_from : row->kind) {
    case ROW_REGISTER: return KV_KIND_PLAIN;
    case ROW_CAUSAL: return KV_KIND_CAUSAL;
    case ROW_COUNTER: return KV_KIND_COUNTER;
    case ROW_SET: return KV_KIND_SET;
    default: return KV_KIND_NONE;
    }
}

static struct kv_dot public_dot(struct client *c, struct client_request *r, struct causal_actor actor,
                                uint64_t count)
{
    const char *node = client_member_name(c, actor.member_id, &r->arena);
    return (struct kv_dot){{node, actor.member_id, actor.born_hlc, actor.nonce}, count};
}

static struct kv_causal_value plain_value(struct bytes bytes, uint64_t hlc)
{
    return (struct kv_causal_value){.data = bytes.len ? (const void *)bytes.data : "",
                                    .len = bytes.len,
                                    .dot.actor.node = "",
                                    .hlc = hlc};
}

static int compare_age(const void *first, const void *second)
{
    const struct kv_causal_value *a = first, *b = second;
    int order = u64_cmp(a->hlc, b->hlc);
    order = order ? order : u64_cmp(a->dot.actor.born_hlc, b->dot.actor.born_hlc);
    order = order ? order : u64_cmp(a->dot.actor.nonce, b->dot.actor.nonce);
    return order ? order : u64_cmp(a->dot.count, b->dot.count);
}

static size_t list_values(struct client *c, struct client_request *r, const struct causal_state *s,
                          struct kv_causal_value *values)
{
    size_t count = 0;
    if (s->kind == ROW_CAUSAL && s->reset.is_sibling)
        values[count++] = plain_value(s->reset.value, s->reset.stamp.hlc);
    for (size_t i = 0; i < s->value_count; i++) {
        const struct causal_value *v = &s->values[i];
        bool repeated = s->kind == ROW_SET && i > 0 && bytes_eq(v->bytes, s->values[i - 1].bytes);
        if (repeated && v->hlc <= values[count - 1].hlc)
            continue;
        count -= repeated;
        values[count] = plain_value(v->bytes, v->hlc);
        values[count++].dot = public_dot(c, r, v->actor, v->count);
    }
    if (s->kind == ROW_CAUSAL)
        qsort(values, count, sizeof *values, compare_age);
    return count;
}

/* The lists of a large set do not fit into the request's arena, so they share one allocation with the context. */
static int fill_lists(struct client *c, struct client_request *r, const struct causal_state *s,
                      struct bytes context)
{
    struct kv_causal_result *out = &r->done.causal;
    size_t value_room = s->value_count + 1;
    struct kv_causal_value *values =
        malloc(value_room * sizeof *values + s->seen.len * sizeof(struct kv_dot) + context.len + 1);
    if (!values)
        return KV_E_NO_MEMORY;
    struct kv_dot *entries = (struct kv_dot *)(values + value_room);
    char *text = (char *)(entries + s->seen.len);
    for (size_t i = 0; i < s->seen.len; i++)
        entries[i] = public_dot(c, r, s->seen.entries[i].actor, s->seen.entries[i].count);
    if (context.len)
        memcpy(text, context.data, context.len);
    text[context.len] = '\0';
    r->causal.lists = values;
    out->values = values;
    out->value_count = list_values(c, r, s, values);
    out->vector =
        (struct kv_version_vector){entries, s->seen.len, s->seen.floor.born_hlc, s->seen.floor.count};
    out->context = text;
    return KV_OK;
}

static int context_of(const struct client_request *r, const struct row *row, struct buf *text)
{
    struct buf binary = {0};
    /* A causal write meets the stored row. If that is wrapped and not guarded, the context must cover its outer stamp. */
    struct row stored = {.kind = ROW_REGISTER, .stamp = r->causal.ballot};
    int rc =
        causal_context(blob_bytes(r->key),
                       row_view_of(row_is_absent(&stored) || r->causal.guarded ? row : &stored), &binary);
    if (rc == KV_OK)
        rc = causal_context_to_text(buf_bytes(&binary), text);
    buf_deinit(&binary);
    return rc;
}

static int encode_state(struct client_request *r, const struct row *row)
{
    struct bytes payload = blob_bytes(row->payload);
    struct blob *encoded = blob_create(ROW_HEADER_BYTES + payload.len);
    if (!encoded)
        return KV_E_NO_MEMORY;
    row_encode_header(row, encoded->data);
    if (payload.len)
        memcpy(encoded->data + ROW_HEADER_BYTES, payload.data, payload.len);
    r->causal.encoded = encoded;
    r->done.causal.state = (struct kv_bytes){encoded->data, encoded->len};
    return KV_OK;
}

int client_result_flattened(struct client_request *r, const struct row *row)
{
    if (!row_is_mergeable(row))
        return keyed_result_value(r, row);
    struct row flat = row_absent();
    int rc = causal_flatten(row_view_of(row), &flat);
    if (rc == KV_OK)
        rc = keyed_result_value(r, &flat);
    row_release(&flat);
    return rc;
}

static int take_mergeable(struct client *c, struct client_request *r, bool wants_value, struct bytes context)
{
    const struct row *row = &r->causal.state;
    struct causal_state s;
    int rc = causal_decode(row_view_of(row), &s);
    if (rc != KV_OK)
        return rc;
    r->causal.inflated = blob_ref(s.inflated);
    if (s.kind == ROW_COUNTER)
        r->done.causal.total = causal_counter_value(&s);
    rc = fill_lists(c, r, &s, context);
    causal_state_deinit(&s);
    if (rc == KV_OK)
        rc = encode_state(r, row);
    return rc == KV_OK && wants_value ? client_result_flattened(r, row) : rc;
}

static int take_plain(struct client *c, struct client_request *r, bool wants_value, struct bytes context)
{
    int rc = wants_value ? keyed_result_value(r, &r->causal.state) : KV_OK;
    struct causal_state s = {
        .kind = ROW_CAUSAL,
        .reset = {.stamp = r->causal.state.stamp, .is_sibling = wants_value, .value = blob_bytes(r->value)},
    };
    return rc == KV_OK ? fill_lists(c, r, &s, context) : rc;
}

void client_causal_release(struct causal_request *causal)
{
    row_release(&causal->state);
    blob_unref(causal->encoded);
    blob_unref(causal->inflated);
    free(causal->lists);
    causal->encoded = causal->inflated = NULL;
    causal->lists = NULL;
}

static void forget_result(struct client_request *r)
{
    client_causal_release(&r->causal);
    blob_unref(r->value);
    r->value = NULL;
    r->done.causal = (struct kv_causal_result){.result = r->done.result, .context = ""};
}

int client_causal_result(struct client *c, struct client_request *r, const struct row *row, int *status)
{
    struct kv_causal_result *out = &r->done.causal;
    const struct operation *op = &r->causal.operation;
    bool found = r->done.op == CLIENT_GET && *status == KV_OK;
    if (found && op->kind && row->kind != op->kind)
        *status = KV_E_WRONG_TYPE;
    if (*status != KV_OK && *status != KV_E_NOT_FOUND) {
        out->kind = client_kind_of(row);
        return KV_OK;
    }
    struct buf context = {0};
    r->causal.state = row_ref(row);
    bool has_context = *status == KV_OK || (row->kind != ROW_COUNTER && row->kind != ROW_SET);
    int rc = has_context ? context_of(r, row, &context) : KV_OK;
    if (rc == KV_OK)
        rc = (row_is_mergeable(row) ? take_mergeable : take_plain)(c, r, found, buf_bytes(&context));
    buf_deinit(&context);
    if (rc != KV_OK) {
        forget_result(r);
        return rc;
    }
    out->kind = client_kind_of(row);
    if (r->causal.action == KV_COUNTER_ADD)
        out->total = r->causal.number;
    else if (r->done.op == CLIENT_CAUSAL && op->verb != OPERATION_PUT)
        out->changed = (uint64_t)r->causal.number;
    return KV_OK;
}

static const char *wrong_type(struct client_request *r)
{
    static const char *const NAMES[] = {"a value of another kind", "a plain value", "a causal value",
                                        "a counter", "a set"};
    if (r->done.causal.kind == KV_KIND_PLAIN && r->causal.operation.kind == ROW_CAUSAL)
        return "the key's plain value cannot become a sibling, because it has a TTL or exceeds 128 KiB, or "
               "is a paged collection; "
               "delete it first";
    return arena_printf(&r->arena, "the key holds %s, not %s", NAMES[r->done.causal.kind],
                        NAMES[client_kind_of(&(struct row){.kind = r->causal.operation.kind})]);
}

const char *client_causal_why(struct client_request *r, int status)
{
    if (status == KV_E_WRONG_TYPE)
        return wrong_type(r);
    switch ((enum causal_refusal)r->causal.refusal) {
    case CAUSAL_BAD_OPERATION:
        return r->causal.action == KV_STATE_MERGE
                   ? "the saved state is damaged, or its timestamp is ahead of the cluster's clock"
                   : "the node does not accept this operation";
    case CAUSAL_BAD_CONTEXT:
        return "the context is damaged, or does not belong to this key; read the key again";
    case CAUSAL_TOO_MANY_SIBLINGS:
        return arena_printf(
            &r->arena,
            "the key has reached the limit of %u siblings; read it, and write the merged value with the "
            "context of that read",
            CAUSAL_SIBLINGS_MAX);
    case CAUSAL_STATE_TOO_LARGE:
        return arena_printf(
            &r->arena, "the key's values and metadata together would exceed %lld bytes; nothing was changed",
            (long long)r->causal.number);
    case CAUSAL_OUT_OF_RANGE:
        return arena_printf(&r->arena, "a counter must stay between -%lld and %lld; nothing was changed",
                            (long long)CAUSAL_COUNTER_MAX, (long long)CAUSAL_COUNTER_MAX);
    default: return NULL;
    }
}
