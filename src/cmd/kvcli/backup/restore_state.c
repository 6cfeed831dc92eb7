#include "cmd/kvcli/backup/restore_state.h"

#include <stdlib.h>

#include "kv_gateway.h"
#include "report/json_causal.h"
#include "cmd/kvcli/backup/saved_state.h"

struct run {
    struct restore_state_job job;
    struct saved_state saved;
    struct kv_stamp before; /* The key's version before the merge. */
    struct buf replacement;
};

static void finish(struct run *run, enum restore_state_outcome outcome, int status, const char *message)
{
    run->job.done(outcome, status, message, run->job.arg);
    saved_state_deinit(&run->saved);
    buf_deinit(&run->replacement);
    free(run);
}

static void fail(struct run *run, const struct kv_result *r)
{
    finish(run, RESTORE_STATE_FAILED, r->status, r->message);
}

static void submit(struct run *run, struct kv_causal_op op, kv_causal_fn then)
{
    struct bytes key = run->job.row->key;
    /* The key may have become a collection, whose pages are of no interest. */
    run->job.request.flags |= KV_PAGED | KV_BEFORE_WRITE;
    int rc = kv_causal(run->job.kv, key.data, key.len, &op, &run->job.request, then, run);
    if (rc != KV_OK)
        finish(run, RESTORE_STATE_FAILED, rc, kv_reason());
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
    struct row_view row = saved_state_row(bytes_of(r->state.data, r->state.len));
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
    int rc = causal_supersede(live_row(r), saved_state_row(run->job.row->value), &row);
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
    else if (run->job.replace && !saved_state_equals(&run->saved, r))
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
    bool may = r->kind != run->saved.kind || (causal_decode(live_row(r), &live) == KV_OK &&
                                              !causal_floors_overlap(&run->saved.decoded, &live));
    causal_state_deinit(&live);
    return may;
}

static void on_first_read(const struct kv_causal_result *r, void *arg)
{
    struct run *run = arg;
    const struct kv_result *result = &r->result;
    struct bytes state = run->job.row->value;
    bool has_other_type = result->status == KV_OK && r->kind != run->saved.kind;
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
    int rc = saved_state_init(&run->saved, job->row->value);
    if (rc == KV_OK)
        submit(run, (struct kv_causal_op){.action = KV_CAUSAL_GET}, on_first_read);
    else
        finish(run, RESTORE_STATE_FAILED, rc,
               rc == KV_E_NO_MEMORY ? kv_error_text(rc) : "the saved state is damaged");
}
