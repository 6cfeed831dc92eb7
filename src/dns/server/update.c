/* Receives dynamic updates (RFC 2136) and answers them. An update without prerequisites is stored with a put, which works
 * on both sides of a network partition. An update with prerequisites needs a majority, and goes to its zone's queue. */
#include <stdlib.h>

#include "dns/server/kvdns.h"
#include "dns/server/source.h"
#include "dns/server/update_part.h"
#include "dns/server/update_queue.h"
#include "kv_error.h"

#define UNSETTLED_MS 2000u /* An update without prerequisites waits this long for its zone. */
#define AGAIN_MS     100u
#define ANSWER_BYTES (DNS_UDP_LEAST + TSIG_ROOM)

struct update {
    struct server *server;
    struct buf in;
    struct sockaddr_storage from;
    bool allowed;
    struct dns_question q;
    struct tsig tsig;
    struct queued_update request;
    struct dns_zone *zone;
    answer_fn done;
    void *arg;
    struct buf part;
    uint64_t arrived_ms;
    uv_timer_t again;
};

static void on_again_closed(uv_handle_t *handle)
{
    struct update *u = handle->data;
    buf_deinit(&u->in);
    buf_deinit(&u->part);
    free(u);
}

static void finish(struct update *u, unsigned rcode)
{
    uint8_t out[ANSWER_BYTES];
    struct dns_question q = u->q;
    q.rcode = (uint8_t)rcode;
    q.size = DNS_UDP_LEAST;
    size_t len = dns_answer(&u->server->zones, buf_bytes(&u->in), &q, out);
    len = tsig_sign(&u->tsig, out, len, server_now_ms() / 1000);
    metrics_count(u->server->metrics, &q, out);
    if (u->allowed)
        access_log_update(u->server, (const struct sockaddr *)&u->from, buf_bytes(&u->in), &q, &u->tsig,
                          rcode);
    u->done(bytes_of(out, len), u->arg);
    uv_close((uv_handle_t *)&u->again, on_again_closed);
}

static void on_decided(struct queued_update *request, unsigned rcode)
{
    finish(container_of(request, struct update, request), rcode);
}

/* ---- without prerequisites ---- */

static void on_stored(const struct kv_result *r, void *arg)
{
    struct update *u = arg;
    finish(u, update_part_finish(u->server, buf_bytes(&u->part), r));
}

static void store(struct update *u)
{
    struct dns_change change = {.zone = u->zone};
    int rc = update_part_add(u->server, &u->request.wish, &change);
    if (rc == KV_OK)
        rc = update_part_write(u->server, &change, &u->part);
    dns_change_deinit(&change);
    if (rc == KV_E_NOT_FOUND)
        finish(u, DNS_NOERROR);
    else if (rc != KV_OK || update_part_put(u->server, buf_bytes(&u->part), on_stored, u) != KV_OK)
        finish(u, DNS_SERVFAIL);
}

/* A zone is usually unsettled for only a few reads, so the update waits for a while before it fails. */
static void store_when_settled(uv_timer_t *timer)
{
    struct update *u = timer->data;
    if (source_elapsed_ms(u->server) - u->arrived_ms >= UNSETTLED_MS)
        finish(u, DNS_SERVFAIL);
    else if (source_is_unsettled(u->server, u->zone))
        uv_timer_start(timer, store_when_settled, AGAIN_MS, 0);
    else
        store(u);
}

/* ---- beginning ---- */

static unsigned begin(struct update *u, const struct sockaddr *from)
{
    struct server *s = u->server;
    u->allowed = access_may_update(s, from, buf_bytes(&u->in), &u->q, &u->tsig);
    if (!u->allowed)
        return DNS_REFUSED;
    u->zone = dns_zones_get(&s->zones, dns_question_name(&u->q));
    if (!u->zone)
        return source_is_unsettled(s, NULL) ? DNS_SERVFAIL : DNS_NOTAUTH;
    unsigned rcode = dns_wish_read(buf_bytes(&u->in), &u->q, &u->request.wish);
    if (rcode)
        return rcode;
    return s->zones.complete ? DNS_NOERROR : DNS_SERVFAIL;
}

void update_begin(struct server *s, const struct sockaddr *from, struct bytes in,
                  const struct dns_question *q, const struct tsig *tsig, answer_fn done, void *arg)
{
    struct update *u = calloc(1, sizeof *u);
    if (!u || buf_set(&u->in, in) != KV_OK) {
        free(u);
        done((struct bytes){0}, arg);
        return;
    }
    u->server = s;
    memcpy(&u->from, from,
           from->sa_family == AF_INET6 ? sizeof(struct sockaddr_in6) : sizeof(struct sockaddr_in));
    u->q = *q;
    u->tsig = *tsig;
    u->done = done;
    u->arg = arg;
    u->request.done = on_decided;
    u->arrived_ms = source_elapsed_ms(s);
    u->again.data = u;
    uv_timer_init(s->loop, &u->again);
    unsigned rcode = begin(u, from);
    if (rcode)
        finish(u, rcode);
    else if (u->request.wish.condition_count)
        update_queue_push(s, u->zone, &u->request);
    else
        store_when_settled(&u->again);
}
