/* JSON bodies as editors and PowerShell save them. A value in the body of PUT /kv/KEY never passes through here. */
#include "app/text.h"
#include "gate/http/http.h"
#include "report/json_scalars.h"

/* The body is parsed into a tree, which takes many times its size. No set can hold more than this anyway. */
#define CHANGE_MAX_BYTES (1u << 20)

#define AMOUNT_USAGE "the body must be {\"add\": N}, where N is an integer"

#define WIDE_MAX_BYTES (8U << 20) /* The conversion takes one turn of the event loop. */

bool http_decode_body(struct http_request *q)
{
    size_t before = q->body.cap;
    int rc = text_to_utf8(&q->body, WIDE_MAX_BYTES);
    if (!gate_waits(q->gate, before, q->body.cap) && q->body.cap > before)
        rc = KV_E_NO_MEMORY;
    if (rc == KV_E_TOO_LARGE)
        http_fail(q, rc, "a body in UTF-16 or UTF-32 is limited to 8 MiB; send it in UTF-8", NULL);
    else if (rc == KV_E_MALFORMED)
        http_fail(q, KV_E_INVALID,
                  "the body is neither UTF-8 nor valid UTF-16 with a byte-order mark; send it in UTF-8",
                  NULL);
    else if (rc != KV_OK)
        http_fail(q, KV_E_NO_MEMORY, HTTP_NO_MEMORY, NULL);
    return rc == KV_OK;
}

json_t *http_parse_change(struct http_request *q, const char *usage, bool as_text)
{
    if (q->body.len > CHANGE_MAX_BYTES) {
        http_fail(q, KV_E_TOO_LARGE, "the body of a PATCH is limited to 1 MiB", NULL);
        return NULL;
    }
    if (!http_decode_body(q))
        return NULL;
    const size_t flags = JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES;
    json_t *change = as_text ? json_load_scalars_as_text(buf_bytes(&q->body), NULL, flags, NULL)
                             : json_loadb((const char *)q->body.data, q->body.len, flags, NULL);
    if (json_object_size(change) == 1)
        return change;
    json_decref(change);
    http_fail(q, KV_E_INVALID, usage, NULL);
    return NULL;
}

bool http_take_amount(struct http_request *q, int64_t *out)
{
    json_t *change = http_parse_change(q, AMOUNT_USAGE, false);
    const json_t *amount = json_object_get(change, "add");
    bool is_valid = json_is_integer(amount);
    if (change && !is_valid)
        http_fail(q, KV_E_INVALID, AMOUNT_USAGE, NULL);
    *out = json_integer_value(amount);
    json_decref(change);
    return is_valid;
}
