/* GET /readyz: whether this gateway can serve reads and writes with its configured quorums. A load balancer should use
 * this route; /healthz only shows that the gateway is running and reaches some node. */
#include "report/evaluate.h"
#include "gate/http/http.h"
#include "gate/peers/peers.h"
#include "gate/readiness.h"

#define READY_TIMEOUT_MS 1000u

static void answer(struct http_request *q, const char *why_not)
{
    struct buf text = {0};
    buf_printf(&text, why_not ? "not ready: %s\n" : "ready%s\n", why_not ? why_not : "");
    http_answer(q, why_not ? MHD_HTTP_SERVICE_UNAVAILABLE : MHD_HTTP_OK, "text/plain", buf_bytes(&text));
    buf_deinit(&text);
}

static void answer_failure(struct http_request *q, int status)
{
    bool silence = status == KV_E_TIMEOUT || status == KV_E_NO_NODE;
    answer(q, silence ? "no node answers" : kv_error_text(status));
}

static void on_strict_checked(int status, bool served, void *arg)
{
    if (status != KV_OK)
        answer_failure(arg, status);
    else
        answer(arg, served ? NULL : "some partitions have no quorum for strict requests");
}

static void on_status(const struct kv_status *s, void *arg)
{
    struct http_request *q = arg;
    const struct gate_options *o = q->gate->o;
    struct buf why = {0};
    if (s->status == KV_E_INVALID) /* The message names the data centres that exist. */
        answer(q, s->message);
    else if (s->status != KV_OK)
        answer_failure(q, s->status);
    else if (gate_readiness(q->gate, s, &why) != READY_FOR_BOTH)
        answer(q, buf_append_byte(&why, 0) == KV_OK ? (const char *)why.data : "too few nodes are up");
    else if (o->strict)
        gate_check_strict(q->gate, s, READY_TIMEOUT_MS, on_strict_checked, q);
    else
        answer(q, NULL);
    buf_deinit(&why);
}

void http_ready(struct http_request *q)
{
    struct kv_request request = {.timeout_ms = READY_TIMEOUT_MS};
    if (http_is_stopping(q) || (q->gate->peers && peers_self(q->gate->peers)->state == PEER_DRAINING))
        answer(q, "the gateway is stopping");
    else
        http_sent(q, kv_status(q->gate->kv, &request, on_status, q));
}
