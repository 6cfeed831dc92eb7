/* POST /txn: a transaction over several keys. */
#include <stdlib.h>

#include "report/json_txn.h"
#include "gate/http/http.h"
#include "gate/http/txn_stream.h"
#include "kv_gateway.h"

static bool may_use(const struct http_request *q, bool writes, struct kv_key key)
{
    return identity_may(&q->who, writes, bytes_of(key.data, key.len));
}

static bool is_permitted(const struct http_request *q, const struct kv_txn *txn)
{
    bool permitted = true;
    if (!gate_asks_who(q->gate))
        return true;
    for (uint32_t i = 0; i < txn->condition_count; i++)
        permitted &= may_use(q, false, txn->conditions[i].key);
    for (uint32_t i = 0; i < txn->read_count; i++)
        permitted &= may_use(q, false, txn->reads[i]);
    for (uint32_t i = 0; i < txn->write_count; i++)
        permitted &= may_use(q, true, txn->writes[i].key);
    return permitted;
}

static void refuse(struct http_request *q, int status, const char *message)
{
    http_fail_with(q, status, message, json_pack("{s:s}", "outcome", txn_outcome_word(KV_TXN_NOT_APPLIED)));
}

/* Returns false, without an answer, if an allocation has failed. */
static bool answer_whole(struct http_request *q, const struct kv_txn_result *result, bool with_values)
{
    json_t *body = json_txn_result(result, with_values);
    char *text = body ? json_dumps(body, JSON_COMPACT) : NULL;
    json_decref(body);
    bool complete = !json_lost_memory() && text;
    if (complete) {
        size_t len = strlen(text);
        text[len++] = '\n';
        (void)gate_waits(q->gate, q->response_bytes, len);
        q->response_bytes = len;
        http_answer(q, result->status == KV_OK ? MHD_HTTP_OK : http_status_code(q, result->status),
                    "application/json", bytes_of(text, len));
    }
    free(text);
    return complete;
}

/* After a failed allocation, the response still has the true outcome. A commit gets neither 200, which promises all reads,
 * nor 503, which invites a retry. */
static void answer_briefly(struct http_request *q, const struct kv_txn_result *result)
{
    bool committed = result->outcome == KV_TXN_COMMITTED;
    char text[192];
    (void)snprintf(
        text, sizeof text,
        "{\"status\":\"%s\",\"outcome\":\"%s\",\"message\":\"the gateway has no memory for the result\","
        "\"values_omitted\":true}\n",
        kv_error_word(committed ? KV_E_NO_MEMORY : result->status), txn_outcome_word(result->outcome));
    http_answer(q, committed ? MHD_HTTP_INTERNAL_SERVER_ERROR : http_status_code(q, result->status),
                "application/json", bytes_str(text));
}

/* A transaction that has written is answered in full even if the memory has filled meanwhile, since it cannot be repeated. */
static void on_result(const struct kv_txn_result *result, void *arg)
{
    struct http_request *q = arg;
    size_t bytes = txn_result_bytes(result);
    bool small = bytes <= KV_TXN_SMALL_READS_BYTES, has_room = http_has_room_for_responses(q->gate), answered;
    if (small || result->outcome != KV_TXN_COMMITTED) {
        answered = answer_whole(q, result, small || (has_room && bytes <= KV_TXN_MAX_BYTES));
    } else if (has_room || result->version_count > 0) {
        answered = txn_stream_answer(q, result);
    } else {
        refuse(q, KV_E_NO_MEMORY, HTTP_NO_MEMORY);
        return;
    }
    if (!answered)
        answer_briefly(q, result);
    /* The fencing tokens of a lock follow the cluster's time, and a client has no other way to learn it. */
    uint64_t now_ms = kv_time_ms(q->gate->kv);
    if (result->status == KV_OK && now_ms)
        http_number_header(q, "Gureum-Time-Ms", now_ms);
}

void http_txn(struct http_request *q)
{
    struct kv_request request = {
        .via = MHD_lookup_connection_value(q->connection, MHD_GET_ARGUMENT_KIND, "via")};
    if (MHD_lookup_connection_value(q->connection, MHD_HEADER_KIND, "If-Match") ||
        MHD_lookup_connection_value(q->connection, MHD_HEADER_KIND, "If-None-Match")) {
        refuse(q, KV_E_INVALID,
               "a transaction has its conditions in the body, not in If-Match or If-None-Match");
        return;
    }
    if (!http_decode_body(q))
        return;
    struct txn_draft draft;
    txn_draft_init(&draft);
    int rc = json_txn_parse(buf_bytes(&q->body), &draft);
    const struct kv_txn txn = txn_draft_view(&draft);
    if (rc != KV_OK) {
        refuse(q, rc, draft.error);
    } else if (!is_permitted(q, &txn)) {
        refuse(q, KV_E_NOT_PERMITTED, "this user lacks permission for at least one of these keys");
    } else {
        if (txn.read_count > 0 && !http_has_room_for_responses(q->gate))
            request.flags = KV_TXN_SMALL_READS;
        rc = kv_txn(q->gate->kv, &txn, &request, on_result, q);
        if (rc != KV_OK)
            refuse(q, rc, kv_reason());
    }
    txn_draft_deinit(&draft);
}
