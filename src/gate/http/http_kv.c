/* /kv: values by their keys. A value's stamp is its ETag, so If-Match and If-None-Match are conditional
 * writes. */
#include <stdlib.h>

#include "report/json_causal.h"
#include "report/trace.h"
#include "app/utf8.h"
#include "base/collection_magic.h"
#include "gate/http/http.h"
#include "gate/http/http_tag.h"
#include "kv_gateway.h"
#include "kv_update.h"
#include "model/collection/collection.h"

#define TTL_MAX_S (UINT64_C(3600) * 24 * 365 * 100)
#define FOR_EVER  UINT64_MAX

/* ?r=, ?w=, ?strict=1, ?local_quorum=1, over what the gate was told; ?via=n2 asks that node only; ?explain=1: the answer is the request's
 * story. False after an answer. */
bool http_take_request(struct http_request *q, struct kv_request *out)
{
    const struct gate_options *o = q->gate->o;
    uint64_t r, w, strict, local, explain;
    if (!http_number(q, "r", 7, o->r, &r) || !http_number(q, "w", 7, o->w, &w) ||
        !http_number(q, "strict", 1, o->strict, &strict) ||
        !http_number(q, "local_quorum", 1, gate_uses_local_quorums(o), &local) ||
        !http_number(q, "explain", 1, 0, &explain))
        return false;
    *out =
        (struct kv_request){.r = (uint8_t)r,
                            .w = (uint8_t)w,
                            .flags = (strict ? KV_STRICT : KV_SLOPPY) | (explain ? KV_EXPLAIN : 0) |
                                     (local ? KV_LOCAL_QUORUM : KV_GLOBAL_QUORUM),
                            .via = MHD_lookup_connection_value(q->connection, MHD_GET_ARGUMENT_KIND, "via")};
    return true;
}

/* http_take_request has checked the parameter, so this function never answers. */
static bool explains(struct http_request *q)
{
    uint64_t explain;
    return http_number(q, "explain", 1, 0, &explain) && explain;
}

/* As kvcli --json explain prints it. */
static void tell(struct http_request *q, const struct kv_result *r, json_t *o)
{
    json_object_set_new(o, "message",
                        json_string(r->status == KV_E_NOT_FOUND && !r->proven ? HTTP_UNPROVEN : r->message));
    json_object_set_new(o, "trace", json_trace(r));
    http_answer_json(q, MHD_HTTP_OK, o);
}

void http_add_etag(struct http_request *q, struct kv_stamp stamp)
{
    char tag[TAG_MAX_BYTES];
    if (stamp.hlc)
        http_header(q, MHD_HTTP_HEADER_ETAG, tag_write(stamp, tag));
}

bool http_take_condition(struct http_request *q)
{
    bool match = http_field(q, MHD_HTTP_HEADER_IF_MATCH, &q->match),
         none = http_field(q, MHD_HTTP_HEADER_IF_NONE_MATCH, &q->none_match);
    if ((!match || tag_is_list(buf_bytes(&q->match))) && (!none || tag_is_list(buf_bytes(&q->none_match))))
        return true;
    http_fail(q, KV_E_INVALID,
              "If-Match and If-None-Match must be * or a list of ETags, including their quotes", NULL);
    return false;
}

bool http_condition_holds(const struct http_request *q, struct kv_stamp there)
{
    return tag_match(buf_bytes(&q->match), there) && tag_none_match(buf_bytes(&q->none_match), there);
}

/* ---- GET ---- */

static void answer_siblings(struct http_request *q, const struct kv_causal_result *r)
{
    http_answer_json(q, MHD_HTTP_MULTIPLE_CHOICES,
                     json_pack("{s:o, s:o, s:s}", "key", json_bytes(q->rest.data, q->rest.len), "siblings",
                               json_siblings(r), "context", r->context));
}

static void add_collection_header(struct http_request *q, const struct kv_causal_result *read)
{
    enum collection_kind collection =
        collection_kind_of(bytes_of(read->result.value, read->result.value_len));
    if (!kind_is_mergeable(read->kind) && collection != COLLECTION_NONE)
        http_header(q, "Gureum-Collection", collection_name(collection));
}

static void on_value(const struct kv_causal_result *read, void *arg)
{
    const struct kv_result *r = &read->result;
    struct http_request *q = arg;
    struct bytes value = bytes_of(r->value, r->value_len);
    if (!http_reserve_response(q, read->state.len ? read->state.len : value.len))
        return;
    if (explains(q)) {
        tell(q, r, json_causal_result(buf_bytes(&q->rest), read, gate_now_ms(q->gate)));
        add_collection_header(q, read);
        return;
    }
    if (r->status != KV_OK) {
        http_fail(q, r->status, r->message, r);
        return;
    }
    if (read->kind == KV_KIND_CAUSAL &&
        read->value_count > 1) /* Conditions apply only to a 2xx (RFC 9110, 13.2.1). */
        answer_siblings(q, read);
    else if (!tag_match(buf_bytes(&q->match), r->stamp))
        http_fail(q, KV_E_CONDITION, "the key's current version does not satisfy the condition", r);
    else if (!tag_none_match(buf_bytes(&q->none_match), r->stamp))
        http_answer_unchanged(q, value.len);
    else
        http_answer(q, MHD_HTTP_OK, utf8_ok(value) ? "text/plain; charset=utf-8" : "application/octet-stream",
                    value);
    http_add_etag(q, r->stamp);
    if (read->kind == KV_KIND_CAUSAL)
        http_header(q, HTTP_HEADER_CONTEXT, read->context);
    add_collection_header(q, read);
    if (r->ttl_ms)
        http_number_header(q, "Gureum-TTL-Ms", r->ttl_ms);
}

void http_get(struct http_request *q)
{
    struct kv_request request;
    if (http_take_request(q, &request) && http_take_condition(q))
        http_sent(q,
                  gate_get_state(q->gate, buf_bytes(&q->rest), KV_CAUSAL_GET, &request, NULL, on_value, q));
}

/* ---- PUT and DELETE ---- */

static void on_written(const struct kv_result *r, void *arg)
{
    struct http_request *q = arg;
    bool deletes = q->route->run == http_delete;
    q->gate->metrics.unordered_writes += r->unordered;
    if (explains(q)) {
        tell(q, r, json_result(buf_bytes(&q->rest), r, false, 0));
        return;
    }
    if (r->status != KV_OK && !(deletes && r->status == KV_E_NOT_FOUND)) {
        http_fail(q, r->status, r->message, r);
        http_add_etag(q, r->status == KV_E_CONDITION ? r->stamp : (struct kv_stamp){0});
        return;
    }
    http_answer(q, MHD_HTTP_NO_CONTENT, NULL, (struct bytes){NULL, 0});
    if (r->unordered)
        http_header(q, "Gureum-Unordered", "1");
    if (!deletes)
        http_add_etag(q, r->stamp);
}

/* The http_request.state of a write with If-Match or If-None-Match. */
struct conditional_write {
    struct kv_update update;
    struct kv_request request;
    uint32_t tries;
};

static void on_updated(const struct kv_result *r, void *arg);

static void update(struct http_request *q, enum kv_condition condition, struct kv_stamp stamp)
{
    struct conditional_write *w = q->state;
    w->update.condition = condition;
    w->update.stamp = stamp;
    gate_use_session(q->gate, q->kv_session);
    http_sent(q, kv_update(q->gate->kv, q->rest.data, q->rest.len, &w->update, &w->request, on_updated, q));
    gate_use_session(q->gate, NULL);
}

/* A step is on one condition, and a list has many. One that failed tells what is there: if the request is meant for that
 * too, the next step is for exactly that. */
static void on_updated(const struct kv_result *r, void *arg)
{
    struct http_request *q = arg;
    struct conditional_write *w = q->state;
    if (r->status == KV_E_CONDITION && w->tries++ < HTTP_CONDITION_TRIES_MAX &&
        http_condition_holds(q, r->stamp))
        update(q, r->stamp.hlc ? KV_IF_STAMP : KV_IF_ABSENT, r->stamp);
    else
        on_written(r, q);
}

static void update_if(struct http_request *q, struct kv_update u, struct kv_request request)
{
    struct bytes match = buf_bytes(&q->match), none = buf_bytes(&q->none_match);
    struct kv_stamp stamp;
    struct conditional_write *w = q->state = malloc(sizeof *w);
    if (!w) {
        http_fail(q, KV_E_NO_MEMORY, HTTP_NO_MEMORY, NULL);
        return;
    }
    *w = (struct conditional_write){.update = u, .request = request};
    if (tag_is_any(match) && !none.len)
        update(q, KV_IF_PRESENT, (struct kv_stamp){0});
    else if (tag_is_any(none) && !match.len)
        update(q, KV_IF_ABSENT, (struct kv_stamp){0});
    else if (tag_first(match, &stamp) && http_condition_holds(q, stamp))
        update(q, KV_IF_STAMP, stamp);
    else
        update(q, KV_IF_STAMP, HTTP_NO_VERSION); /* which tells what is there */
}

static void on_causal_write(const struct kv_causal_result *r, void *arg)
{
    on_written(&r->result, arg);
}

static void write_causal_key(struct http_request *q, const struct kv_update *u,
                             const struct kv_request *request, const char *context)
{
    const struct kv_causal_op op = {.action = u->what == KV_SET ? KV_CAUSAL_PUT : KV_CAUSAL_DEL,
                                    .value = {u->value, u->value_len},
                                    .context = context};
    if (u->ttl_ms || q->match.len || q->none_match.len)
        http_fail(q, KV_E_INVALID, "a causal write cannot have ttl, If-Match or If-None-Match", NULL);
    else if (context && !*context)
        http_fail(q, KV_E_INVALID, HTTP_HEADER_CONTEXT " is empty; to write without a context, use ?causal=1",
                  NULL);
    else
        http_sent(q, kv_causal(q->gate->kv, q->rest.data, q->rest.len, &op, request, on_causal_write, q));
}

bool http_refuse_abandoned(struct http_request *q)
{
    const union MHD_ConnectionInfo *info =
        MHD_get_connection_info(q->connection, MHD_CONNECTION_INFO_CONNECTION_FD);
    if (!info || !stall_outlasted_client(&q->gate->stall, info->connect_fd))
        return false;
    http_fail(q, KV_E_UNAVAILABLE, "the client hung up while the gateway was paused; nothing was written",
              NULL);
    return true;
}

static void write_key(struct http_request *q, struct kv_update u, const struct kv_causal_result *found);

/* A failed read must not stop the delete, which may still find its quorum. */
static void on_type_read(const struct kv_causal_result *found, void *arg)
{
    struct http_request *q = arg;
    struct gate *g = q->gate;
    if (!g->kv) {
        http_fail(q, KV_E_CLOSED, kv_error_text(KV_E_CLOSED), NULL);
        return;
    }
    gate_use_session(g, q->kv_session);
    write_key(q, (struct kv_update){.what = KV_REMOVE}, found);
    gate_use_session(g, NULL);
}

/* `found` is NULL until a delete has read the key's type. */
static void write_key(struct http_request *q, struct kv_update u, const struct kv_causal_result *found)
{
    struct kv_request request;
    struct kv *kv = q->gate->kv;
    struct bytes key = buf_bytes(&q->rest);
    const char *context = http_request_header(q, HTTP_HEADER_CONTEXT);
    uint64_t causal;
    if (!http_take_request(q, &request) || !http_take_condition(q) ||
        !http_number(q, "causal", 1, context != NULL, &causal))
        return;
    if (u.what == KV_SET || found)
        reads_note_size(q->gate, key, u.value_len);
    if (http_refuse_abandoned(q))
        return;
    if (causal) {
        write_causal_key(q, &u, &request, context);
    } else if (context) {
        http_fail(q, KV_E_INVALID, "causal=0 contradicts the header " HTTP_HEADER_CONTEXT, NULL);
    } else if (q->match.len || q->none_match.len) {
        /* A failed condition needs only the version of a collection. Without the flag, libkv refuses roots and pages. */
        if (!collection_is_page_key(key) && !collection_is_root(bytes_of(u.value, u.value_len)))
            request.flags |= KV_PAGED;
        update_if(q, u, request);
    } else if (u.what == KV_REMOVE && !found) {
        request = delete_type_read(request);
        http_sent(q, gate_get_state(q->gate, key, KV_CAUSAL_GET, &request, NULL, on_type_read, q));
    } else if (found && found->kind == KV_KIND_COUNTER) {
        request.r = request.w;
        http_sent(q, kv_causal(kv, key.data, key.len, &(struct kv_causal_op){.action = KV_COUNTER_DEL},
                               &request, on_causal_write, q));
    } else if ((request.flags & KV_STRICT) && !explains(q)) {
        http_sent(q, kv_update(kv, key.data, key.len, &u, &request, on_written, q));
    } else if (u.what == KV_SET) {
        request.ttl_ms = u.ttl_ms;
        http_sent(q, kv_put(kv, key.data, key.len, u.value, u.value_len, &request, on_written, q));
    } else {
        http_sent(q, kv_del(kv, key.data, key.len, &request, on_written, q));
    }
}

bool http_take_ttl(struct http_request *q, uint64_t *out_ms)
{
    uint64_t ttl_s;
    if (!http_number(q, "ttl", TTL_MAX_S, FOR_EVER, &ttl_s))
        return false;
    if (ttl_s == 0)
        http_fail(q, KV_E_INVALID, "ttl must be at least 1 second; omit it to store the value without a TTL",
                  NULL);
    *out_ms = ttl_s == FOR_EVER ? 0 : ttl_s * 1000;
    return ttl_s != 0;
}

void http_put(struct http_request *q)
{
    struct kv_update put = {.what = KV_SET, .value = q->body.data, .value_len = q->body.len};
    if (http_request_header(q, MHD_HTTP_HEADER_CONTENT_RANGE))
        http_fail(q, KV_E_INVALID, "Content-Range is not supported; send the whole value", NULL);
    else if (http_take_ttl(q, &put.ttl_ms))
        write_key(q, put, NULL);
}

void http_delete(struct http_request *q)
{
    write_key(q, (struct kv_update){.what = KV_REMOVE}, NULL);
}
