/* What kvcli --json tells of the cluster, and what Prometheus reads. */
#include "report/json.h"
#include "gate/http/http.h"

#define HEALTH_TIMEOUT_MS 1000u

static void on_status(const struct kv_status *s, void *arg)
{
    if (s->status == KV_OK)
        http_answer_json(arg, MHD_HTTP_OK, json_status(s));
    else
        http_fail(arg, s->status, s->message, NULL);
}

void http_status(struct http_request *q)
{
    http_sent(q, kv_status(q->gate->kv, NULL, on_status, q));
}

static void on_ring(const struct kv_ring *r, void *arg)
{
    if (r->status == KV_OK)
        http_answer_json(arg, MHD_HTTP_OK, json_ring(r));
    else
        http_fail(arg, r->status, r->message, NULL);
}

void http_ring(struct http_request *q)
{
    http_sent(q, kv_ring(q->gate->kv, NULL, on_ring, q));
}

static void on_where(const struct kv_where *w, void *arg)
{
    struct http_request *q = arg;
    if (w->status == KV_OK)
        http_answer_json(q, MHD_HTTP_OK, json_where(buf_bytes(&q->rest), w));
    else
        http_fail(q, w->status, w->message, NULL);
}

void http_where(struct http_request *q)
{
    http_sent(q, kv_where(q->gate->kv, q->rest.data, q->rest.len, NULL, on_where, q));
}

static void on_stats(const struct kv_stats *s, void *arg)
{
    if (s->status == KV_OK)
        http_answer_json(arg, MHD_HTTP_OK, json_stats(s));
    else
        http_fail(arg, s->status, s->message, NULL);
}

/* Of the gate's own node, unless the path names another. */
void http_stats(struct http_request *q)
{
    struct kv_request request = {.via = q->gate->own_node};
    if (q->rest.len && buf_append_byte(&q->rest, 0) == KV_OK)
        request.via = (const char *)q->rest.data;
    http_sent(q, kv_stats(q->gate->kv, &request, on_stats, q));
}

/* ---- whether requests have a chance ---- */

static void on_health(const struct kv_status *s, void *arg)
{
    if (s->status == KV_OK)
        http_answer(arg, MHD_HTTP_OK, "text/plain", bytes_str("ok\n"));
    else
        http_fail(arg, s->status, s->message, NULL);
}

void http_health(struct http_request *q)
{
    struct kv_request request = {.timeout_ms = HEALTH_TIMEOUT_MS};
    http_sent(q, kv_status(q->gate->kv, &request, on_health, q));
}

/* ---- /metrics: the gate's own, and those of its node if that answers ---- */

static void on_node_stats(const struct kv_stats *s, void *arg)
{
    struct http_request *q = arg;
    struct buf text = {0};
    int rc = metrics_write(q->gate, &text);
    rc = rc ? rc : metrics_write_node(s, &text);
    if (rc == KV_OK)
        http_answer(q, MHD_HTTP_OK, "text/plain; version=0.0.4; charset=utf-8", buf_bytes(&text));
    else
        http_fail(q, rc, kv_error_text(rc), NULL);
    buf_deinit(&text);
}

void http_metrics(struct http_request *q)
{
    struct kv_request request = {.via = q->gate->own_node, .timeout_ms = HEALTH_TIMEOUT_MS};
    http_sent(q, kv_stats(q->gate->kv, &request, on_node_stats, q));
}
