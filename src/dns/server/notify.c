/* Notifies the secondaries of changed zones (RFC 1996). A NOTIFY is repeated until the secondary answers it. */
#include <netinet/in.h>
#include <stdlib.h>
#include <sys/random.h>
#include <unistd.h>

#include "base/backoff.h"
#include "base/hash.h"
#include "base/prng.h"
#include "dns/server/kvdns.h"
#include "app/address.h"
#include "kv_error.h"

#define SPACING_MS   500u /* The least time between two messages about one zone to one secondary. */
#define RETRY_MIN_MS 1000u
#define RETRY_MAX_MS 64000u
#define FLAG_AA      0x04u
#define FLAG_QR      0x80u

struct secondary {
    struct server *server;
    const struct sockaddr *address;
    struct bytes key_name; /* Empty if NOTIFY is not signed. */
    uv_udp_t socket;
    bool bound;
    bool failing;             /* The last failure was logged, and no NOTIFY has succeeded since. */
    struct map notifications; /* By the hash of the zone's name. */
    uint8_t answer[DNS_UDP_MOST];
};

/* The state of one zone at one secondary. Its timer is active while an answer is outstanding. */
struct notification {
    uv_timer_t timer;
    struct secondary *secondary;
    uint16_t id; /* Each change gets a new ID, so that a late answer cannot acknowledge a later change. */
    uint64_t retry_ms, sent_ms;
    struct tsig_request signature; /* Of the last message sent. */
    size_t name_len;
    uint8_t name[];
};

struct notify {
    struct server *server;
    struct prng random;
    struct secondary secondaries[DNS_SECONDARY_MAX];
};

static socklen_t address_length(const struct sockaddr *at)
{
    return at->sa_family == AF_INET6 ? sizeof(struct sockaddr_in6) : sizeof(struct sockaddr_in);
}

static in_port_t port_of(const struct sockaddr *at)
{
    return at->sa_family == AF_INET6 ? ((const struct sockaddr_in6 *)at)->sin6_port
                                     : ((const struct sockaddr_in *)at)->sin_port;
}

static void report_failure(const struct notification *n, const char *reason)
{
    struct secondary *to = n->secondary;
    char zone[DNS_NAME_TEXT_MAX], address[ADDRESS_TEXT_MAX] = "";
    dns_name_print(bytes_of(n->name, n->name_len), zone);
    (void)address_text(to->address, address);
    log_line(&to->server->log, to->failing ? LOG_DEBUG : LOG_WARN,
             "event=notify_failed secondary=%s zone=\"%s\" reason=\"%s\"", address, zone, reason);
    to->failing = true;
}

/* ---- answers ---- */

static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *out)
{
    struct secondary *secondary = handle->data;
    (void)suggested;
    *out = uv_buf_init((char *)secondary->answer, sizeof secondary->answer);
}

static struct notification *find_answered(const struct secondary *secondary, struct bytes in)
{
    uint8_t name[DNS_NAME_MAX];
    size_t at = DNS_HEADER_BYTES;
    if (in.len < DNS_HEADER_BYTES || in.data[2] >> 3 != (FLAG_QR >> 3 | DNS_OP_NOTIFY))
        return NULL;
    size_t len = be16_get(in.data + 4) == 1 ? dns_name_read(in, &at, name) : 0;
    dns_name_lower(name, len);
    struct notification *n = len ? map_get(&secondary->notifications, hash64(bytes_of(name, len))) : NULL;
    return n && n->id == be16_get(in.data) ? n : NULL;
}

static void on_answer(uv_udp_t *socket, ssize_t len, const uv_buf_t *buf, const struct sockaddr *from,
                      unsigned flags)
{
    struct secondary *secondary = socket->data;
    (void)buf;
    (void)flags;
    if (len <= 0 || !address_same_host(secondary->address, from) ||
        port_of(secondary->address) != port_of(from))
        return;
    struct notification *n = find_answered(secondary, bytes_of(secondary->answer, (size_t)len));
    if (!n)
        return;
    unsigned rcode = secondary->answer[3] & 0xfU;
    if (rcode == DNS_SERVFAIL) /* A secondary that is still starting may accept the next attempt. */
        return;
    if (secondary->key_name.len &&
        !tsig_answers(&secondary->server->access->keys, &n->signature,
                      bytes_of(secondary->answer, (size_t)len), DNS_HEADER_BYTES + n->name_len + 4,
                      server_now_ms() / 1000)) {
        report_failure(n,
                       "the answer has no valid signature; check the secondary's zone, TSIG key and clock");
        return;
    }
    uv_timer_stop(&n->timer);
    if (rcode == DNS_NOERROR)
        secondary->failing = false;
    else
        report_failure(n,
                       "the secondary refused it; configure the zone there, with this server as a primary");
}

/* ---- the source address ---- */

/* The address that the routing table prefers towards `to`. Connecting a UDP socket sends nothing. */
static struct sockaddr_storage routed_source(const struct sockaddr *to)
{
    struct sockaddr_storage source = {0};
    socklen_t len = sizeof source;
    int fd = socket(to->sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return source;
    if (connect(fd, to, address_length(to)) == 0)
        (void)getsockname(fd, (struct sockaddr *)&source, &len);
    close(fd);
    return source;
}

/* A secondary accepts NOTIFY only from the address of a primary (RFC 1996, 3.10). Of several listening addresses, the
 * one that the routing table prefers wins, and otherwise the first one of the secondary's scope. */
static struct sockaddr_storage choose_source(const struct dns_options *o, const struct sockaddr *to)
{
    const struct sockaddr_storage any = {.ss_family = to->sa_family}, routed = routed_source(to);
    struct sockaddr_storage best = any, listening;
    const struct sockaddr *at = (const struct sockaddr *)&listening;
    int best_rank = 0;
    for (uint32_t i = 0; i < o->listen_count; i++) {
        if (address_parse(o->listen[i], &listening) != KV_OK || at->sa_family != to->sa_family)
            continue;
        int rank = address_is_loopback(at) ? 0 : 1;
        if (address_same_host(at, (const struct sockaddr *)&any) ||
            address_same_host(at, (const struct sockaddr *)&routed))
            rank = 3;
        else if (address_is_loopback(at) == address_is_loopback(to))
            rank = 2;
        if (rank > best_rank) {
            best = listening;
            best_rank = rank;
        }
    }
    if (best.ss_family == AF_INET6)
        ((struct sockaddr_in6 *)&best)->sin6_port = 0;
    else
        ((struct sockaddr_in *)&best)->sin_port = 0;
    return best;
}

static int bind_socket(struct secondary *secondary)
{
    struct sockaddr_storage source = choose_source(secondary->server->o, secondary->address);
    int rc = uv_udp_bind(&secondary->socket, (const struct sockaddr *)&source, 0);
    secondary->bound = rc == 0;
    return rc ? rc : uv_udp_recv_start(&secondary->socket, on_alloc, on_answer);
}

/* ---- sending ---- */

static int send_notify(struct notification *n)
{
    struct secondary *to = n->secondary;
    uint8_t out[DNS_HEADER_BYTES + DNS_NAME_MAX + 4 + TSIG_ROOM] = {
        (uint8_t)(n->id >> 8), (uint8_t)n->id, DNS_OP_NOTIFY << 3 | FLAG_AA, 0, 0, 1};
    memcpy(out + DNS_HEADER_BYTES, n->name, n->name_len);
    memcpy(out + DNS_HEADER_BYTES + n->name_len, (uint8_t[]){0, DNS_SOA, 0, DNS_CLASS_IN}, 4);
    size_t len = DNS_HEADER_BYTES + n->name_len + 4;
    if (to->key_name.len) {
        n->signature.key = tsig_keys_find(&to->server->access->keys, to->key_name);
        if (!n->signature.key) {
            report_failure(n, "its TSIG key is no longer in the file of --update-keys");
            return 0;
        }
        len = tsig_sign_request(&n->signature, out, len, server_now_ms() / 1000);
    }
    uv_buf_t message = uv_buf_init((char *)out, (unsigned)len);
    int rc = to->bound ? 0 : bind_socket(to);
    return rc ? rc : uv_udp_try_send(&to->socket, &message, 1, to->address);
}

static void on_due(uv_timer_t *timer)
{
    struct notification *n = timer->data;
    const struct dns_zones *zones = &n->secondary->server->zones;
    if (!zones
             ->complete) { /* The secondary would be denied the transfer, and then wait for its retry time. */
        uv_timer_start(timer, on_due, SPACING_MS, 0);
        return;
    }
    if (!dns_zones_get(zones, bytes_of(n->name, n->name_len)))
        return;
    int rc = send_notify(n);
    if (rc < 0 && rc != UV_EAGAIN)
        report_failure(n, uv_strerror(rc));
    else if (n->retry_ms == RETRY_MAX_MS)
        report_failure(n, "no answer; the NOTIFY is repeated");
    n->sent_ms = uv_now(timer->loop);
    uv_timer_start(timer, on_due, n->retry_ms, 0);
    n->retry_ms = backoff_delay(n->retry_ms, 1, RETRY_MAX_MS);
}

static struct notification *notification_of(struct secondary *secondary, struct bytes name)
{
    struct notification *n = map_get(&secondary->notifications, hash64(name));
    if (n)
        return n;
    n = calloc(1, sizeof *n + name.len);
    if (!n || map_set(&secondary->notifications, hash64(name), n) != KV_OK) {
        free(n);
        return NULL;
    }
    n->secondary = secondary;
    n->timer.data = n;
    n->name_len = name.len;
    memcpy(n->name, name.data, name.len);
    uv_timer_init(secondary->server->loop, &n->timer);
    return n;
}

void notify_changed(struct notify *all, const struct dns_zone *zone)
{
    uint64_t now = uv_now(all->server->loop);
    if (!dns_zone_soa(zone))
        return;
    for (uint32_t i = 0; i < all->server->o->secondary_count; i++) {
        struct notification *n = notification_of(&all->secondaries[i], dns_node_name(zone->apex));
        if (!n)
            return; /* Without memory, the zone's refresh time has to do. */
        n->id = (uint16_t)(n->id + 1 + prng_below(&all->random, UINT16_MAX));
        n->retry_ms = RETRY_MIN_MS;
        uint64_t earliest = n->sent_ms + SPACING_MS;
        uv_timer_start(&n->timer, on_due, earliest > now ? earliest - now : 0, 0);
    }
}

int notify_open(struct server *s, struct notify **out)
{
    uint64_t seed;
    if (getrandom(&seed, sizeof seed, 0) != sizeof seed)
        return KV_E_IO;
    struct notify *all = calloc(1, sizeof *all);
    if (!all)
        return KV_E_NO_MEMORY;
    all->server = s;
    prng_init(&all->random, seed);
    for (uint32_t i = 0; i < s->o->secondary_count; i++) {
        struct secondary *secondary = &all->secondaries[i];
        secondary->server = s;
        secondary->address = (const struct sockaddr *)&s->o->secondaries[i];
        secondary->key_name = bytes_of(s->o->notify_keys[i].name, s->o->notify_keys[i].name_len);
        secondary->socket.data = secondary;
        uv_udp_init(s->loop, &secondary->socket);
    }
    *out = all;
    return KV_OK;
}

void notify_close(struct notify *all)
{
    for (uint32_t i = 0; i < all->server->o->secondary_count; i++) {
        map_deinit_freeing(&all->secondaries[i].notifications);
    }
    free(all);
}
