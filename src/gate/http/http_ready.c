/* GET /readyz: whether this gateway can serve reads and writes with its configured quorums. A load balancer should use
 * this route; /healthz only shows that the gateway is running and reaches some node. */
#include <stdlib.h>

#include "report/evaluate.h"
#include "gate/http/http.h"
#include "gate/peers/peers.h"
#include "gate/readiness.h"

#define READY_TIMEOUT_MS 1000u

/* A strict gateway needs the ring as well, and the status is gone when the ring arrives. */
struct strict_check {
    struct http_request *request;
    uint32_t count;
    uint32_t usable[];
};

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

static void on_ring(const struct kv_ring *ring, void *arg)
{
    struct strict_check *check = arg;
    const struct gate_options *o = check->request->gate->o;
    if (ring->status != KV_OK)
        answer_failure(check->request, ring->status);
    else if (!quorums_serve_strict(ring, check->usable, check->count, (struct demand){.r = o->r, .w = o->w}))
        answer(check->request, "some partitions have no quorum for strict requests");
    else
        answer(check->request, NULL);
    free(check);
}

static void check_strict(struct http_request *q, const struct kv_status *s)
{
    struct kv_request request = {.timeout_ms = READY_TIMEOUT_MS};
    struct strict_check *check = calloc(1, sizeof *check + s->count * sizeof *check->usable);
    if (!check) {
        answer(q, "the gateway is out of memory");
        return;
    }
    check->request = q;
    for (uint32_t i = 0; i < s->count; i++)
        if (quorums_usable(s, i, KV_PROBLEM_UNREACHABLE | KV_PROBLEM_DISK_FULL))
            check->usable[check->count++] = s->members[i].id;
    int rc = kv_ring(q->gate->kv, &request, on_ring, check);
    if (rc != KV_OK) {
        free(check);
        answer(q, kv_error_text(rc));
    }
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
        check_strict(q, s);
    else
        answer(q, NULL);
    buf_deinit(&why);
}

void http_ready(struct http_request *q)
{
    struct kv_request request = {.timeout_ms = READY_TIMEOUT_MS};
    if (q->gate->peers && peers_self(q->gate->peers)->state == PEER_DRAINING)
        answer(q, "the gateway is stopping");
    else
        http_sent(q, kv_status(q->gate->kv, &request, on_status, q));
}
