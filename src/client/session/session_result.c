/* See session_result.h. */
#include "client/session/session_result.h"

#include "base/question_time.h"
#include "client/state.h"
#include "model/causal/causal.h"

void session_result_copy(struct client_request *r, struct client_request *source)
{
    struct arena own = r->arena; /* The strings and the trace of the source lie in its arena. */
    r->arena = source->arena;
    source->arena = own;
    r->trace = source->trace;
    r->trace_count = source->trace_count;
    r->sent = source->sent;
    r->state = REQUEST_DONE;
    r->done.result = source->done.result;
    r->done.result.value = "";
    r->done.result.value_len = 0;
    r->done.result.stamp = (struct kv_stamp){0};
    r->done.result.ttl_ms = 0;
    r->done.result.kind = KV_KIND_NONE;
}

int session_result_read(struct client *c, struct client_request *r, const struct lookup_result *found,
                        uint64_t now_us)
{
    const struct row *row = &found->row;
    struct kv_result *out = &r->done.result;
    int status = row_is_dead(row, found->hlc) ? KV_E_NOT_FOUND : KV_OK, rc = KV_OK;
    session_result_copy(r, found->source);
    out->asked_mark = question_mark(found->asked_ms);
    r->causal.ballot = stamp_cmp(found->ballot, row->stamp) > 0 ? found->ballot : (struct stamp){0};
    r->causal.guarded = found->guarded;
    if (r->done.is_causal)
        rc = client_causal_result(c, r, row, &status);
    else if (status == KV_OK)
        rc = client_result_flattened(r, row);
    if (rc != KV_OK)
        return rc;
    if (status == KV_OK) {
        out->value = blob_bytes(r->value).data;
        out->value_len = blob_bytes(r->value).len;
        out->stamp = (struct kv_stamp){row->stamp.hlc, row->stamp.origin};
        out->ttl_ms = r->flags & KV_UNTIL ? hlc_to_ms(row->expires_hlc)
                                          : client_ttl_left_ms(c, row->expires_hlc, now_us);
    }
    /* Without a row, a lookup that went as far as single nodes has asked them all. */
    bool searched = (found->source->flags & ~r->flags & KV_LOCAL) != 0;
    out->proven =
        status == KV_E_NOT_FOUND && (out->proven || found->by_majority || (searched && row_is_absent(row)));
    client_result_end(c, now_us, r, status);
    return KV_OK;
}

void session_result_failure(struct client_request *r, int status, const char *why)
{
    bool applied = r->state == REQUEST_DONE && client_is_write(r);
    r->state = REQUEST_DONE;
    r->done.result = (struct kv_result){
        .status = applied ? KV_E_TIMEOUT : status,
        .message = arena_printf(
            &r->arena, "%s%s", applied ? "the write was stored, but the session cannot cover it: " : "", why),
        .unknown = applied,
        .value = "",
        .coordinator = "",
    };
    if (r->done.is_causal)
        r->done.causal = (struct kv_causal_result){.result = r->done.result, .context = ""};
}
