/* PATCH /kv/KEY: the linearizable increment of a plain key, which costs one conditional write. */
#include "base/collection_magic.h"
#include "gate/http/http.h"
#include "gate/word.h"
#include "kv_gateway.h"
#include "kv_update.h"
#include "report/json.h"

/* The nodes refuse an overflow and a value that is no integer with the same status, but they return the value. */
static void on_sum(const struct kv_result *r, void *arg)
{
    struct http_request *q = arg;
    int64_t number;
    bool is_integer = word_integer(bytes_of(r->value, r->value_len), &number);
    bool is_refused = r->status == KV_E_INVALID && r->asked; /* A node also refuses a timestamp as invalid. */
    /* Only a faulty node reports success without a sum, and the client must not repeat the increment then. */
    if (r->status == KV_OK && is_integer)
        http_answer_json(q, MHD_HTTP_OK,
                         json_pack("{s:o, s:I}", "key", json_bytes(q->rest.data, q->rest.len), "value",
                                   (json_int_t)number));
    else if (r->status == KV_OK)
        http_fail_with(q, KV_E_TIMEOUT, "the node's answer has no sum", json_pack("{s:b}", "unknown", true));
    else if (is_refused && is_integer)
        http_fail(q, KV_E_INVALID, "the sum would overflow 64 bits; nothing was changed", r);
    else if (is_refused)
        http_fail(q, KV_E_WRONG_TYPE, "the key's value is not a decimal 64-bit integer; nothing was changed",
                  r);
    else
        http_fail(q, r->status, r->message, r);
}

/* A client that sends one of these headers relies on it, so it must not be ignored. Returns true after an answer. */
static bool refuse_conditions(struct http_request *q)
{
    if (!http_request_header(q, MHD_HTTP_HEADER_IF_MATCH) &&
        !http_request_header(q, MHD_HTTP_HEADER_IF_NONE_MATCH) &&
        !http_request_header(q, HTTP_HEADER_CONTEXT))
        return false;
    http_fail(q, KV_E_INVALID, "an increment cannot have If-Match, If-None-Match or " HTTP_HEADER_CONTEXT,
              NULL);
    return true;
}

void http_increment(struct http_request *q)
{
    struct kv_update add = {.what = KV_ADD_WITH_TTL};
    struct kv_request request;
    if (refuse_conditions(q) || !http_take_request(q, &request) || !http_take_ttl(q, &add.ttl_ms) ||
        !http_take_amount(q, &add.number) || http_refuse_abandoned(q))
        return;
    /* The root of a large collection shows that it is no integer, so its pages need not be read. Without the flag, libkv refuses
     * the key of a page. */
    if (!collection_is_page_key(buf_bytes(&q->rest)))
        request.flags |= KV_PAGED;
    int rc = kv_update(q->gate->kv, q->rest.data, q->rest.len, &add, &request, on_sum, q);
    /* A client takes a status 5xx for an unknown outcome unless the answer denies it, and cannot repeat an increment then. */
    if (rc != KV_OK)
        http_fail_with(q, rc, kv_reason(), json_pack("{s:b}", "unknown", false));
}
