/* GET /vnodes: the virtual nodes of the ring. */
#include <stdio.h>

#include "report/vnodes.h"
#include "gate/lab/lab.h"

static void on_ring(const struct kv_ring *ring, void *arg)
{
    struct http_request *q = arg;
    if (ring->status != KV_OK) {
        http_fail(q, ring->status, ring->message, NULL);
        return;
    }
    json_t *answer;
    int status = vnodes_json(ring, &answer);
    if (status == KV_OK) {
        http_answer_json(q, MHD_HTTP_OK, answer);
    } else if (status == KV_E_TOO_LARGE) {
        char text[120];
        (void)snprintf(text, sizeof text,
                       "the ring has more than %u virtual nodes; use /where/KEY to locate a key", VNODES_MAX);
        http_fail(q, status, text, NULL);
    } else {
        http_fail(q, status, kv_error_text(status), NULL);
    }
}

void http_vnodes(struct http_request *q)
{
    http_sent(q, kv_ring(q->gate->kv, NULL, on_ring, q));
}
