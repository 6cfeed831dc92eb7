/* GET /kv?consistent=1: all keys of a prefix with their values, as they were at one instant.
 *
 * libkv holds up to KV_LISTING_MAX_BYTES for a running listing, and the size is known only at its end. The gateway therefore runs
 * only as many listings at once as would fill --memory, and the others wait in order. A response counts against --memory. */
#include <stdlib.h>

#include "base/number.h"
#include "gate/http/http.h"
#include "gate/http/txn_stream.h"
#include "kv_gateway.h"
#include "kv_prefix.h"

#define RUNNING_MIN     2U     /* One slow listing must not stop all others. */
#define DEFAULT_WAIT_MS 20000U /* As long as libkv lets a listing run. */

struct consistent_listing {
    struct http_request *q;
    struct list_query query;
    struct list link;
    uint64_t queued_ms;
};

static struct listing_queue *queue_of(const struct http_request *q)
{
    return &((struct http_api *)q->context)->listings;
}

static void listing_free(struct consistent_listing *l)
{
    list_query_deinit(&l->query);
    free(l);
}

static bool answer_listing(struct http_request *q, const struct kv_listing *listing, bool watcher)
{
    size_t bytes = 0;
    for (uint32_t i = 0; i < listing->count; i++)
        bytes += listing->entries[i].key.len + listing->entries[i].value_len;
    if (bytes > KV_TXN_SMALL_READS_BYTES && !http_has_room_for_responses(q->gate))
        return false;
    json_t *head =
        json_pack("{s:b, s:o*}", "consistent", 1, "renewed", watcher ? json_integer(listing->renewed) : NULL);
    return txn_stream_entries(q, head, "keys", listing->entries, listing->count);
}

static void start_waiting(struct listing_queue *queue, struct gate *g);

static void on_listing(const struct kv_listing *listing, void *arg)
{
    struct consistent_listing *l = arg;
    struct listing_queue *queue = queue_of(l->q);
    struct gate *g = l->q->gate;
    if (listing->status != KV_OK)
        http_fail(l->q, listing->status, listing->message, NULL);
    else if (!answer_listing(l->q, listing, l->query.watcher))
        http_fail(l->q, KV_E_NO_MEMORY, HTTP_NO_MEMORY, NULL);
    listing_free(l);
    queue->running--;
    start_waiting(queue, g);
}

/* Returns false after an answer. */
static bool start(struct consistent_listing *l, struct gate *g)
{
    uint32_t timeout_ms = g->o->timeout_ms;
    if (!g->kv) {
        http_fail(l->q, KV_E_CLOSED, kv_error_text(KV_E_CLOSED), NULL);
        return false;
    }
    if (uv_now(g->loop) - l->queued_ms > (timeout_ms ? timeout_ms : DEFAULT_WAIT_MS)) {
        http_fail(l->q, KV_E_OVERLOADED,
                  "the gateway is busy with other consistent listings; retry later, or raise kvgate --memory",
                  NULL);
        return false;
    }
    int rc = kv_list_consistent(g->kv, l->query.prefix.data, l->query.prefix.len,
                                l->query.watcher ? KV_LISTING_WATCHER : 0,
                                &(struct kv_request){.timeout_ms = timeout_ms}, on_listing, l);
    http_sent(l->q, rc);
    return rc == KV_OK;
}

static void start_waiting(struct listing_queue *queue, struct gate *g)
{
    uint64_t running_max = max_u64(RUNNING_MIN, ((uint64_t)g->o->memory_mib << 20) / KV_LISTING_MAX_BYTES);
    list_each_safe (it, &queue->waiting) {
        if (queue->running >= running_max)
            return;
        struct consistent_listing *l = container_of(it, struct consistent_listing, link);
        list_remove(it);
        if (start(l, g))
            queue->running++;
        else
            listing_free(l);
    }
}

void http_list_consistent(struct http_request *q, struct list_query query)
{
    struct consistent_listing *l = malloc(sizeof *l);
    if (!l) {
        list_query_deinit(&query);
        http_fail(q, KV_E_NO_MEMORY, HTTP_NO_MEMORY, NULL);
        return;
    }
    *l = (struct consistent_listing){.q = q, .query = query, .queued_ms = uv_now(q->gate->loop)};
    list_push_back(&queue_of(q)->waiting, &l->link);
    start_waiting(queue_of(q), q->gate);
}
