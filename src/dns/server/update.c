/* Zones changed by messages (RFC 2136). What only adds and removes is put, which works on both sides of a cut. What depends
 * on what is there is decided by a majority: a key of each zone, its *head*, has the last such update, and who replaces it
 * by its own has seen all before. */
#include <stdlib.h>
#include <sys/random.h>

#include "dns/server/kvdns.h"
#include "dns/server/source.h"
#include "dns/zone/update.h"
#include "kv_error.h"
#include "kv_update.h"

#define HEAD_PREFIX   DNS_PREFIX "/" /* no zone's name is empty */
#define HEAD_TAGS     32u            /* the newest, of which the last one's part follows */
#define TRIES_MAX     20u /* when others replace it first, or what they did is not known here yet */
#define AGAIN_MS      100u
#define HEAD_FRESH_MS 8000u /* less than the time between two compactions */
#define ANSWER_BYTES  (DNS_UDP_LEAST + TSIG_ROOM)

struct update {
    struct server *server;
    struct buf in;
    struct sockaddr_storage from;
    bool allowed;
    struct dns_question q;
    struct tsig tsig;
    struct dns_wish wish;
    struct dns_zone *zone;
    answer_fn done;
    void *arg;
    struct buf part, key, head_key, head;
    struct kv_stamp stamp; /* of the head that was seen; zero: there was none */
    uint64_t head_asked_ms;
    unsigned tries;
    uv_timer_t again;
};

static void on_again_closed(uv_handle_t *handle)
{
    struct update *u = handle->data;
    buf_deinit(&u->in);
    buf_deinit(&u->part);
    buf_deinit(&u->key);
    buf_deinit(&u->head_key);
    buf_deinit(&u->head);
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

static unsigned rcode_of(int status)
{
    return status == KV_OK ? DNS_NOERROR : DNS_SERVFAIL;
}

/* ---- storing ---- */

static void on_stored(const struct kv_result *r, void *arg)
{
    struct update *u = arg;
    struct server *s = u->server;
    if (r->status == KV_OK) {
        source_withdraw(s, buf_bytes(&u->part));
        source_apply(s, buf_bytes(&u->part)); /* who asks here next sees it */
    } else
        log_line(&s->log, LOG_WARN, "event=not_updated text=\"%s\"", r->message);
    finish(u, rcode_of(r->status));
}

static void store(struct update *u)
{
    if (kv_put(u->server->kv, u->key.data, u->key.len, u->part.data, u->part.len, NULL, on_stored, u) !=
        KV_OK)
        finish(u, DNS_SERVFAIL);
}

static void log_ignored_serial(const struct update *u, uint32_t serial)
{
    char name[DNS_NAME_TEXT_MAX];
    dns_name_print(dns_node_name(u->zone->apex), name);
    log_line(&u->server->log, LOG_WARN,
             "event=serial_ignored zone=%s serial=%u current=%u text=\"the SOA record of an update is "
             "ignored, because its serial is not greater\"",
             name, serial, dns_zone_serial(u->zone));
}

/* Makes the update out of the zone as it is now. KV_E_NOT_FOUND: it changes nothing. */
static int make_part(struct update *u)
{
    struct dns_change change = {.zone = u->zone};
    uint64_t origin;
    int rc = dns_wish_apply(&u->wish, &change);
    if (change.ignored_soa)
        log_ignored_serial(u, change.ignored_serial);
    if (rc == KV_OK && !dns_change_is_any(&change))
        rc = KV_E_NOT_FOUND;
    if (rc == KV_OK && getrandom(&origin, sizeof origin, 0) != sizeof origin)
        rc = KV_E_IO;
    if (rc == KV_OK) {
        uint64_t cluster_ms = kv_time_ms(u->server->kv); /* A tag with a wrong time costs only a read. */
        struct dns_tag tag = dns_zone_next_tag(u->zone, cluster_ms ? cluster_ms : server_now_ms(), origin);
        buf_clear(&u->part);
        buf_clear(&u->key);
        rc = dns_change_write(&change, tag, &u->part);
        if (rc == KV_OK)
            rc = dns_part_key(dns_node_name(u->zone->apex), tag, &u->key);
    }
    dns_change_deinit(&change);
    return rc;
}

/* ---- the head ---- */

static void attempt(struct update *u);

static void on_again(uv_timer_t *timer)
{
    attempt(timer->data);
}

static void try_again(struct update *u)
{
    if (++u->tries == TRIES_MAX)
        finish(u, DNS_SERVFAIL);
    else
        uv_timer_start(&u->again, on_again, AGAIN_MS, 0);
}

/* Whether all updates that the head names are known here. Its last one may have been left in the middle: then its key is
 * missing, and is put by us, too. */
static bool catch_up(struct update *u, struct bytes head)
{
    uint8_t count;
    struct bytes tags;
    struct dns_part part;
    if (bytes_take_byte(&head, &count) || bytes_take(&head, (size_t)count * DNS_TAG_BYTES, &tags) ||
        dns_part_read(head, &part) != KV_OK)
        return true; /* none of ours */
    if (!dns_zone_covers(u->zone, &part)) {
        struct buf key = {0};
        if (dns_part_key(part.zone, dns_part_tag(&part, 0), &key) == KV_OK)
            (void)kv_put(u->server->kv, key.data, key.len, head.data, head.len, NULL, NULL, NULL);
        buf_deinit(&key);
        source_apply(u->server, head);
    }
    part.updates = tags;
    part.update_count = count;
    return dns_zone_covers(u->zone, &part);
}

/* The new head: our tag, those before it, our part. */
static int write_head(struct update *u, struct bytes before)
{
    uint8_t count = 0;
    struct bytes tags = {0};
    struct dns_part part;
    int rc = dns_part_read(buf_bytes(&u->part), &part);
    if (rc || bytes_take_byte(&before, &count) || bytes_take(&before, (size_t)count * DNS_TAG_BYTES, &tags))
        count = 0;
    count = count < HEAD_TAGS ? count : HEAD_TAGS - 1;
    buf_clear(&u->head);
    if (rc || (rc = buf_append_byte(&u->head, (uint8_t)(count + 1))) ||
        (rc = buf_append(&u->head, part.updates)) ||
        (rc = buf_append(&u->head, bytes_of(tags.data, (size_t)count * DNS_TAG_BYTES))))
        return rc;
    return buf_append(&u->head, buf_bytes(&u->part));
}

/* Any server may store the head's part. After a long pause, that part may have been compacted and forgotten, and storing it
 * again would bring back records that were removed since. */
static bool head_is_fresh(const struct update *u)
{
    return source_elapsed_ms(u->server) - u->head_asked_ms < HEAD_FRESH_MS;
}

static void on_head_replaced(const struct kv_result *r, void *arg)
{
    struct update *u = arg;
    if (r->status == KV_OK && head_is_fresh(u))
        store(u);
    else if (r->status == KV_E_CONDITION)
        try_again(u);
    else
        finish(u, DNS_SERVFAIL);
}

static void on_head_read(const struct kv_result *r, void *arg)
{
    struct update *u = arg;
    struct bytes head = r->status == KV_OK ? bytes_of(r->value, r->value_len) : (struct bytes){0};
    if (r->status != KV_OK && r->status != KV_E_NOT_FOUND) {
        finish(u, DNS_SERVFAIL); /* no majority */
        return;
    }
    if (!head_is_fresh(u) || source_is_unsettled(u->server, u->zone) || !catch_up(u, head)) {
        try_again(u);
        return;
    }
    unsigned rcode = dns_wish_check(&u->wish, u->zone);
    int rc = rcode ? KV_OK : make_part(u);
    if (rcode || rc == KV_E_NOT_FOUND) {
        finish(u, rcode);
        return;
    }
    if (rc == KV_OK)
        rc = write_head(u, head);
    struct kv_update take = {.condition = r->status == KV_OK ? KV_IF_STAMP : KV_IF_ABSENT,
                             .stamp = r->stamp,
                             .value = u->head.data,
                             .value_len = u->head.len};
    if (rc != KV_OK || kv_update(u->server->kv, u->head_key.data, u->head_key.len, &take, NULL,
                                 on_head_replaced, u) != KV_OK)
        finish(u, DNS_SERVFAIL);
}

static void replace_head(struct update *u)
{
    static const struct kv_update READ = {.what = KV_READ};
    u->head_asked_ms = source_elapsed_ms(u->server);
    if (kv_update(u->server->kv, u->head_key.data, u->head_key.len, &READ, NULL, on_head_read, u) != KV_OK)
        finish(u, DNS_SERVFAIL);
}

/* ---- beginning ---- */

/* A zone is usually unsettled for only a few reads, so the update waits for a while before it fails. */
static void attempt(struct update *u)
{
    if (source_is_unsettled(u->server, u->zone)) {
        try_again(u);
    } else if (u->wish.condition_count) {
        replace_head(u);
    } else {
        int rc = make_part(u);
        if (rc == KV_OK)
            store(u);
        else
            finish(u, rc == KV_E_NOT_FOUND ? DNS_NOERROR : DNS_SERVFAIL);
    }
}

static unsigned begin(struct update *u, const struct sockaddr *from)
{
    struct server *s = u->server;
    char name[DNS_NAME_TEXT_MAX];
    u->allowed = access_may_update(s, from, buf_bytes(&u->in), &u->q, &u->tsig);
    if (!u->allowed)
        return DNS_REFUSED;
    u->zone = dns_zones_get(&s->zones, dns_question_name(&u->q));
    if (!u->zone)
        return source_is_unsettled(s, NULL) ? DNS_SERVFAIL : DNS_NOTAUTH;
    unsigned rcode = dns_wish_read(buf_bytes(&u->in), &u->q, &u->wish);
    if (rcode)
        return rcode;
    dns_name_print(dns_question_name(&u->q), name);
    return !s->zones.complete || buf_printf(&u->head_key, HEAD_PREFIX "%s", name) ? DNS_SERVFAIL
                                                                                  : DNS_NOERROR;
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
    u->again.data = u;
    uv_timer_init(s->loop, &u->again);
    unsigned rcode = begin(u, from);
    if (rcode)
        finish(u, rcode);
    else
        attempt(u);
}
