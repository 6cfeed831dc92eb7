/* JSON bodies as editors and PowerShell save them. A value in the body of PUT /kv/KEY never passes through here. */
#include "app/text.h"
#include "gate/http/http.h"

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
