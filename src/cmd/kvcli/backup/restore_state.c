#include "cmd/kvcli/backup/restore_state.h"

#include <stdlib.h>

#include "report/json_causal.h"
#include "model/causal/causal.h"

struct run {
    struct restore_state_job job;
    /* The backup's key. */
    struct causal_state saved;
    enum kv_kind kind;
    struct kv_bytes *values; /* Siblings or distinct members, which point into the backup. */
    size_t value_count;
    /* The progress. */
    struct kv_stamp before; /* The key's version before the merge. */
    struct buf replacement;
};

static void finish(struct run *run, enum restore_state_outcome outcome, int status, const char *message)
{
    run->job.done(outcome, status, message, run->job.arg);
    causal_state_deinit(&run->saved);
    buf_deinit(&run->replacement);
    free(run->values);
    free(run);
}

static void fail(struct run *run, const struct kv_result *r)
{
    finish(run, RESTORE_STATE_FAILED, r->status, r->message);
}

static void submit(struct run *run, struct kv_causal_op op, kv_causal_fn then)
{
    struct bytes key = run->job.row->key;
    int rc = kv_causal(run->job.kv, key.data, key.len, &op, &run->job.request, then, run);
    if (rc != KV_OK)
        finish(run, RESTORE_STATE_FAILED, rc, kv_reason());
}

/* ---- the backup's values ---- */

/* Bytes that are no row yield the absent row. */
static struct row_view view_of_state(struct bytes state)
{
    struct row_view row = {0};
    if (row_peek(state, &row.head) == KV_OK)
        row.payload = bytes_of(state.data + ROW_HEADER_BYTES, state.len - ROW_HEADER_BYTES);
    return row;
}

static int decode(struct run *run)
{
    struct row_view row = view_of_state(run->job.row->value);
    int rc = row_is_mergeable(&row.head) ? causal_decode(row, &run->saved) : KV_E_CORRUPT;
    if (rc != KV_OK)
        return rc;
    const struct causal_state *s = &run->saved;
    run->kind = s->kind == ROW_COUNTER ? KV_KIND_COUNTER : s->kind == ROW_SET ? KV_KIND_SET : KV_KIND_CAUSAL;
    run->values = calloc(s->value_count + 1, sizeof *run->values);
    if (!run->values)
        return KV_E_NO_MEMORY;
    if (run->kind == KV_KIND_CAUSAL && s->reset.is_sibling)
        run->values[run->value_count++] = (struct kv_bytes){s->reset.value.data, s->reset.value.len};
    for (size_t i = 0; i < s->value_count; i++)
        if (run->kind != KV_KIND_SET || i == 0 || !bytes_eq(s->values[i].bytes, s->values[i - 1].bytes))
            run->values[run->value_count++] =
                (struct kv_bytes){s->values[i].bytes.data, s->values[i].bytes.len};
    return KV_OK;
}

static bool is_same_value(struct kv_bytes saved, const struct kv_causal_value *live)
{
    return bytes_eq(bytes_of(saved.data, saved.len), bytes_of(live->data, live->len));
}

/* Siblings come in another order than in the backup, and may repeat. They are few, so counting them is cheap. */
static bool has_sibling_as_often(const struct run *run, const struct kv_causal_result *r,
                                 const struct kv_causal_value *sibling)
{
    size_t saved = 0, live = 0;
    for (size_t i = 0; i < r->value_count; i++) {
        saved += is_same_value(run->values[i], sibling);
        live += is_same_value((struct kv_bytes){r->values[i].data, r->values[i].len}, sibling);
    }
    return saved == live;
}

static bool equals_backup(const struct run *run, const struct kv_causal_result *r)
{
    if (r->kind != run->kind)
        return false;
    if (r->kind == KV_KIND_COUNTER)
        return r->total == causal_counter_value(&run->saved);
    bool equal = r->value_count == run->value_count;
    for (size_t i = 0; equal && i < r->value_count; i++)
        equal = r->kind == KV_KIND_SET ? is_same_value(run->values[i], &r->values[i])
                                       : has_sibling_as_often(run, r, &r->values[i]);
    return equal;
}

/* ---- replacing the key ---- */

static void on_replaced(const struct kv_causal_result *r, void *arg)
{
    if (r->result.status == KV_OK)
        finish(arg, RESTORE_STATE_RESTORED, KV_OK, "");
    else
        fail(arg, &r->result);
}

/* Of a plain key, only the version matters. */
static struct row_view live_row(const struct kv_causal_result *r)
{
    struct row_view row = view_of_state(bytes_of(r->state.data, r->state.len));
    if (row_is_absent(&row.head))
        row.head = (struct row){.kind = ROW_REGISTER,
                                .flags = ROW_TOMBSTONE,
                                .stamp = {r->result.stamp.hlc, r->result.stamp.origin}};
    return row;
}

static void replace_key(struct run *run, const struct kv_causal_result *r)
{
    struct row row;
    uint8_t header[ROW_HEADER_BYTES];
    int rc = causal_supersede(live_row(r), view_of_state(run->job.row->value), &row);
    row_encode_header(&row, header);
    if (rc == KV_OK)
        rc = buf_set(&run->replacement, bytes_of(header, sizeof header));
    if (rc == KV_OK)
        rc = buf_append(&run->replacement, blob_bytes(row.payload));
    row_release(&row);
    struct kv_causal_op op = {.action = KV_STATE_MERGE,
                              .value = {run->replacement.data, run->replacement.len}};
    if (rc == KV_OK)
        submit(run, op, on_replaced);
    else
        finish(run, RESTORE_STATE_FAILED, rc, kv_error_text(rc));
}

/* ---- read, merge, and read again ---- */

static void on_read_after_merge(const struct kv_causal_result *r, void *arg)
{
    struct run *run = arg;
    const struct kv_result *result = &r->result;
    bool unchanged = result->stamp.hlc == run->before.hlc && result->stamp.origin == run->before.origin;
    if (result->status == KV_E_NOT_FOUND)
        replace_key(run, r);
    else if (result->status != KV_OK)
        fail(run, result);
    else if (run->job.replace && !equals_backup(run, r))
        replace_key(run, r);
    else
        finish(run, unchanged && !run->job.replace ? RESTORE_STATE_KEPT : RESTORE_STATE_RESTORED, KV_OK, "");
}

static void on_merged(const struct kv_causal_result *r, void *arg)
{
    if (r->result.status == KV_OK)
        submit(arg, (struct kv_causal_op){.action = KV_CAUSAL_GET}, on_read_after_merge);
    else
        fail(arg, &r->result);
}

/* A backup does not name its cluster. If it is another cluster's, a merge of pruned vectors could drop values. */
static bool may_merge(const struct run *run, const struct kv_causal_result *r)
{
    struct causal_state live = {0};
    bool may = r->kind != run->kind ||
               (causal_decode(live_row(r), &live) == KV_OK && !causal_floors_overlap(&run->saved, &live));
    causal_state_deinit(&live);
    return may;
}

static void on_first_read(const struct kv_causal_result *r, void *arg)
{
    struct run *run = arg;
    const struct kv_result *result = &r->result;
    struct bytes state = run->job.row->value;
    bool has_other_type = result->status == KV_OK && r->kind != run->kind;
    run->before = result->stamp;
    if (result->status != KV_OK && result->status != KV_E_NOT_FOUND)
        fail(run, result);
    else if (result->status == KV_E_NOT_FOUND && !result->proven && !run->job.trusts_absence)
        finish(run, RESTORE_STATE_UNPROVEN, KV_OK, "");
    else if (has_other_type && run->job.replace)
        replace_key(run, r);
    else if (has_other_type)
        finish(run, RESTORE_STATE_KEPT, KV_OK, "");
    else if (!may_merge(run, r))
        on_read_after_merge(r, run);
    else
        submit(run, (struct kv_causal_op){.action = KV_STATE_MERGE, .value = {state.data, state.len}},
               on_merged);
}

void restore_state_begin(const struct restore_state_job *job)
{
    struct run *run = calloc(1, sizeof *run);
    if (!run) {
        job->done(RESTORE_STATE_FAILED, KV_E_NO_MEMORY, kv_error_text(KV_E_NO_MEMORY), job->arg);
        return;
    }
    run->job = *job;
    int rc = decode(run);
    if (rc == KV_OK)
        submit(run, (struct kv_causal_op){.action = KV_CAUSAL_GET}, on_first_read);
    else
        finish(run, RESTORE_STATE_FAILED, rc,
               rc == KV_E_NO_MEMORY ? kv_error_text(rc) : "the saved state is damaged");
}
