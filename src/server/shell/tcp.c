/* Accepting clients and members, and dialling members: the connections, and the ids by which the core knows
   them. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/backoff.h"
#include "kv_error.h"
#include "server/shell/shell.h"

/* ---- accepted connections: id = serial << 20 | place + 1, so an id never comes back ---- */

#define PLACE_BITS 20

static uint32_t place_of(struct endpoint e)
{
    return (uint32_t)(e.conn & ((1u << PLACE_BITS) - 1)) - 1;
}

static int place_take(struct shell *s, struct conn *c)
{
    if (s->conn_free_count == 0) {
        uint32_t cap = s->conn_cap ? 2 * s->conn_cap : 64;
        if (cap >> PLACE_BITS)
            return KV_E_OVERLOADED;
        struct conn **conns = realloc(s->conns, cap * sizeof *conns);
        if (!conns)
            return KV_E_NO_MEMORY;
        s->conns = conns;
        uint32_t *free_places = realloc(s->conn_free, cap * sizeof *free_places);
        if (!free_places)
            return KV_E_NO_MEMORY;
        s->conn_free = free_places;
        for (uint32_t i = cap; i-- > s->conn_cap;) {
            s->conns[i] = NULL;
            s->conn_free[s->conn_free_count++] = i;
        }
        s->conn_cap = cap;
    }
    uint32_t place = s->conn_free[--s->conn_free_count];
    s->conns[place] = c;
    c->self = to_conn(c->serial << PLACE_BITS | (place + 1));
    return KV_OK;
}

struct conn *tcp_find(struct shell *s, struct endpoint e)
{
    struct conn *c = NULL;
    if (e.conn) {
        uint32_t place = place_of(e);
        c = place < s->conn_cap ? s->conns[place] : NULL;
        if (c && c->self.conn != e.conn)
            c = NULL;
    } else {
        struct dialled *p = map_get(&s->peers, e.peer);
        c = p ? p->conn : NULL;
    }
    return c && c->state == CONN_OPEN ? c : NULL;
}

const char *tcp_remote_host(const struct conn *c, char out[HOST_MAX_BYTES + 1])
{
    struct sockaddr_storage a;
    int len = sizeof a;
    snprintf(out, HOST_MAX_BYTES + 1, "unknown");
    if (uv_tcp_getpeername(&c->stream.tcp, (struct sockaddr *)&a, &len) == 0)
        uv_ip_name((struct sockaddr *)&a, out, HOST_MAX_BYTES + 1);
    return out;
}

/* All places taken: the stranger that has kept its own longest gives it up. Whoever has something to say says
 * HELLO at once, so members get in, however many strangers hold the door. */
static bool make_room(struct shell *s)
{
    bool has_descriptor =
        !s->options.connections_max || s->accepted_count + map_count(&s->peers) < s->options.connections_max;
    if (has_descriptor && s->accepted_count < s->options.clients_max + ACCEPT_EXTRA)
        return true;
    s->counters.refused_connections++;
    if (!has_descriptor)
        shell_complain(s, "-", "too_many_connections", KV_E_OVERLOADED,
                       "the node closes connections to keep file descriptors for its store; raise the limit "
                       "of open files");
    if (list_empty(&s->strangers))
        return false;
    conn_close(container_of(s->strangers.next, struct conn, stranger));
    return true;
}

static void on_connection(uv_stream_t *listener, int status)
{
    struct shell *s = container_of((uv_tcp_t *)listener, struct shell, listener);
    if (status < 0) {
        shell_complain(s, "-", "accept_failed", KV_E_OVERLOADED, uv_strerror(status));
        return;
    }
    struct conn *c = malloc(sizeof *c);
    s->accept_owed = c == NULL; /* libuv is deaf until this one is accepted: tried again in a second */
    if (!c)
        return;
    conn_init(c, s);
    if (uv_accept(listener, (uv_stream_t *)&c->stream.tcp) != 0 || s->stopping || !make_room(s) ||
        place_take(s, c) != KV_OK) {
        conn_close(c);
        return;
    }
    s->accepted_count++;
    s->counters.connections++;
    list_push_back(&s->strangers, &c->stranger);
    conn_open(c);
}

void tcp_accept_client(struct shell *s, struct conn *c)
{
    if (s->client_count < s->options.clients_max) {
        s->client_count++;
        conn_accept(c, 0);
        return;
    }
    char host[HOST_MAX_BYTES + 1];
    s->counters.refused_connections++;
    static const char text[] = "this node has reached its limit of client connections";
    shell_complain(s, tcp_remote_host(c, host), "too_many_clients", KV_E_OVERLOADED, text);
    struct message m = {.type = MSG_REFUSED,
                        .cluster = node_cluster_hash(s->node),
                        .refused = {.status = KV_E_OVERLOADED, .text = text}};
    conn_send(c, &m);
    conn_close_when_flushed(c); /* the core's WELCOME is not sent any more */
}

struct conn *tcp_slowest_client(struct shell *s)
{
    struct conn *most = NULL;
    for (uint32_t i = 0; i < s->conn_cap; i++) {
        struct conn *c = s->conns[i];
        if (c && c->counted_bytes && (!most || c->counted_bytes > most->counted_bytes))
            most = c;
    }
    return most;
}

/* Whether this machine has the address. */
static bool is_ours(const struct sockaddr_storage *a)
{
    struct sockaddr_storage any_port = *a;
    if (a->ss_family == AF_INET)
        ((struct sockaddr_in *)&any_port)->sin_port = 0;
    else
        ((struct sockaddr_in6 *)&any_port)->sin6_port = 0;
    int fd = socket(a->ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    bool is = fd >= 0 && bind(fd, (struct sockaddr *)&any_port, sizeof any_port) == 0;
    if (fd >= 0)
        close(fd);
    return is;
}

int tcp_listen(struct shell *s, char error[256])
{
    struct sockaddr_storage found[NAMES_ADDRS_MAX];
    char text[ADDR_TEXT_MAX];
    addr_format(&s->options.listen, text);
    uint32_t count = names_resolve_now(s->loop, &s->options.listen, found);
    if (count == 0) {
        snprintf(error, 256, "cannot listen on %.200s: no such host", text);
        return KV_E_INVALID;
    }
    s->bound = found[0];
    for (uint32_t i = 0; i < count && count > 1; i++)
        if (is_ours(&found[i])) {
            s->bound = found[i];
            break;
        }
    uv_tcp_init(s->loop, &s->listener);
    int rc = uv_tcp_bind(&s->listener, (struct sockaddr *)&s->bound, 0);
    if (rc == 0)
        rc = uv_listen((uv_stream_t *)&s->listener, 1024, on_connection);
    if (rc != 0) {
        snprintf(error, 256, "cannot listen on %.200s: %s", text, uv_strerror(rc));
        return rc == UV_EADDRINUSE ? KV_E_BUSY : KV_E_IO;
    }
    return KV_OK;
}

/* ---- dialled connections ---- */

static int peer_dial(struct dialled *p);

static void tell_lost(struct dialled *p)
{
    struct event e = {.type = EV_PEER_LOST, .peer = p->member};
    if (!p->shell->ended)
        shell_step(p->shell, &e);
}

static void on_retry(uv_timer_t *timer)
{
    struct dialled *p = container_of(timer, struct dialled, retry);
    if (p->wanted && !p->conn && !p->shell->ended && peer_dial(p) == KV_E_NO_NODE)
        tell_lost(p); /* the core may know another address */
}

/* Who accepts connections only to refuse us is no reason to dial faster. */
static void peer_retry_later(struct dialled *p)
{
    if (p->shell->ended || !p->wanted)
        return;
    if (p->connected_us && shell_now_us() - p->connected_us > DIAL_BACKOFF_MAX_MS * UINT64_C(1000))
        p->backoff_ms = DIAL_BACKOFF_MIN_MS;
    p->connected_us = 0;
    uv_timer_start(&p->retry, on_retry, p->backoff_ms, 0);
    p->backoff_ms = backoff_next(DIAL_BACKOFF_MIN_MS, p->backoff_ms, DIAL_BACKOFF_MAX_MS);
}

static void on_connect(uv_connect_t *request, int status)
{
    struct conn *c = container_of(request, struct conn, connect_request);
    struct shell *s = c->shell;
    struct dialled *p = map_get(&s->peers, c->self.peer);
    if (c->state == CONN_CLOSING || status == UV_ECANCELED)
        return;
    if (status < 0 || !p || p->conn != c) {
        conn_close(c);
        return;
    }
    bool secure = s->options.keys && !p->in_the_clear;
    if (secure && !(c->stream.tls = tls_create(s->options.keys, false))) {
        conn_close(c);
        return;
    }
    c->begun = true;
    conn_open(c);
    if (c->state != CONN_OPEN)
        return;
    if (secure)
        stream_greet(&c->stream);
    else
        tcp_ready(s, c);
}

/* This node chose the peer; the answer to its HELLO is checked by the core. */
static void peer_ready(struct dialled *p, struct conn *c)
{
    struct shell *s = p->shell;
    conn_accept(c, p->member);
    p->connected_us = shell_now_us();
    names_found(&s->names, &p->addr, p->place);
    p->place = 0;
    struct event e = {.type = EV_PEER_CONNECTED, .peer = p->member};
    shell_step(s, &e);
}

void tcp_ready(struct shell *s, struct conn *c)
{
    uint8_t secret[TLS_SECRET_BYTES];
    struct dialled *p = c->self.conn ? NULL : map_get(&s->peers, c->self.peer);
    if (c->stream.tls && tls_secret(c->stream.tls, secret) == KV_OK &&
        tls_peer(c->stream.tls)->role == IDENTITY_MEMBER)
        udp_key(s, p ? &p->addr : NULL, secret, tls_peer_chain(c->stream.tls));
    else if (p && !c->stream.tls)
        sealers_forget(&s->seals, &p->addr); /* it may have started anew, without the key of before */
    if (p && p->conn == c)
        peer_ready(p, c);
}

/* KV_E_NO_NODE: its name is not known. It is tried again in any case. */
static int peer_dial(struct dialled *p)
{
    struct shell *s = p->shell;
    struct sockaddr_storage a;
    int rc = names_resolve(&s->names, &p->addr, p->place, &a);
    struct conn *c = rc == KV_OK ? malloc(sizeof *c) : NULL;
    if (!c) {
        peer_retry_later(p);
        return rc;
    }
    conn_init(c, s);
    c->self = to_peer(p->member);
    p->conn = c;
    p->dialled_us = shell_now_us();
    if (uv_tcp_connect(&c->connect_request, &c->stream.tcp, (struct sockaddr *)&a, on_connect) != 0)
        conn_close(c);
    return KV_OK;
}

/* What the core gives up it need not hear of. */
static void hang_up(struct dialled *p)
{
    p->given_up = true;
    conn_close(p->conn); /* dialled again when it is gone */
}

void tcp_want_peer(struct shell *s, uint32_t member, const struct addr *addr)
{
    struct dialled *p = map_get(&s->peers, member);
    if (!p) {
        if (addr->port == 0)
            return;
        p = calloc(1, sizeof *p);
        if (!p || map_set(&s->peers, member, p) != KV_OK) {
            free(p);
            shell_log(s, LOG_ERROR, "event=no_memory what=peer member=%u", member);
            return;
        }
        p->member = member;
        p->shell = s;
        uv_timer_init(s->loop, &p->retry);
    }
    bool same = addr_eq(&p->addr, addr);
    p->wanted = addr->port != 0;
    p->addr = *addr;
    p->place = same ? p->place : 0;
    p->backoff_ms = DIAL_BACKOFF_MIN_MS;
    if (p->conn && (!same || !p->wanted))
        hang_up(p);
    else if (!p->conn && p->wanted)
        (void)peer_dial(p);
}

void tcp_try_next(struct shell *s, uint32_t member, const struct addr *addr)
{
    struct dialled *p = map_get(&s->peers, member);
    if (!p || !p->wanted) {
        tcp_want_peer(s, member, addr);
        return;
    }
    p->addr = *addr;
    p->place = 0;
    if (p->conn)
        hang_up(p);
}

/* A name may mean several addresses: all are tried before the attempt has failed. */
static bool try_other_address(struct dialled *p)
{
    if (!p->wanted || p->shell->ended || ++p->place >= names_count(&p->shell->names, &p->addr)) {
        p->place = 0;
        names_doubt(&p->shell->names, &p->addr);
        return false;
    }
    return peer_dial(p) == KV_OK;
}

static void dialled_gone(struct dialled *p, bool was_there)
{
    bool given_up = p->given_up, failed = p->connected_us == 0;
    /* While the cluster gets its keys, one that wants none is called in the clear; and again with them next time. */
    p->in_the_clear = was_there && failed && !given_up && p->shell->options.open && !p->in_the_clear;
    p->conn = NULL;
    p->given_up = false;
    if (failed && !given_up && try_other_address(p))
        return;
    peer_retry_later(p);
    /* The core is told of failed attempts too: it may know where else the member may be. */
    if (!given_up)
        tell_lost(p);
}

/* The connection's memory is ours again; the core hears of it. */
void tcp_conn_gone(struct shell *s, struct conn *c)
{
    struct event e = {0};
    struct dialled *p = NULL;
    if (c->self.conn) {
        uint32_t place = place_of(c->self);
        s->conns[place] = NULL;
        s->conn_free[s->conn_free_count++] = place;
        s->accepted_count--;
        s->client_count -= c->accepted && !c->member;
        s->counters.connections--;
        s->counters.clear -= c->clear;
        e.type = EV_CONN_CLOSED;
        e.conn = c->self.conn;
    } else if (c->self.peer) {
        p = map_get(&s->peers, c->self.peer);
        KV_ASSERT(p && p->conn == c);
    }
    bool was_there = c->begun;
    conn_deinit(c);
    free(c);
    if (p)
        dialled_gone(p, was_there);
    else if (e.type && !s->ended)
        shell_step(s, &e);
}

static void check_conn(struct shell *s, struct conn *c, uint64_t now_us)
{
    stream_trim(&c->stream, CONN_IDLE_KEEP_BYTES);
    if (!conn_stalled(c, now_us))
        return;
    s->counters.stalled++;
    conn_close(c);
}

static void check_peer(uint64_t key, void *value, void *arg)
{
    (void)key;
    struct dialled *p = value;
    uint64_t now_us = *(uint64_t *)arg;
    if (p->conn && p->conn->state == CONN_DIALLING && now_us - p->dialled_us > DIAL_TIMEOUT_US)
        conn_close(p->conn);
    else if (p->conn)
        check_conn(p->shell, p->conn, now_us);
}

/* Once a second: closes connections that are too slow. */
void tcp_check(struct shell *s)
{
    uint64_t now_us = shell_now_us();
    for (uint32_t i = 0; i < s->conn_cap; i++)
        if (s->conns[i])
            check_conn(s, s->conns[i], now_us);
    map_each(&s->peers, check_peer, &now_us);
    if (s->accept_owed)
        on_connection((uv_stream_t *)&s->listener, 0);
}

static void close_if_revoked(struct conn *c)
{
    if (!c || c->state == CONN_CLOSING || !c->stream.tls || !tls_peer_is_revoked(c->stream.tls))
        return;
    audit_revoked(c->shell, c);
    conn_close(c);
}

static void close_peer_if_revoked(uint64_t key, void *value, void *arg)
{
    (void)key;
    (void)arg;
    close_if_revoked(((struct dialled *)value)->conn);
}

void tcp_close_revoked(struct shell *s)
{
    for (uint32_t i = 0; i < s->conn_cap; i++)
        close_if_revoked(s->conns[i]);
    map_each(&s->peers, close_peer_if_revoked, NULL);
}

static void close_peer(uint64_t key, void *value, void *arg)
{
    (void)key;
    (void)arg;
    struct dialled *p = value;
    p->wanted = false;
    if (p->conn)
        conn_close(p->conn);
    uv_close((uv_handle_t *)&p->retry, NULL);
}

void tcp_close_all(struct shell *s)
{
    for (uint32_t i = 0; i < s->conn_cap; i++)
        if (s->conns[i])
            conn_close(s->conns[i]);
    map_each(&s->peers, close_peer, NULL);
    uv_close((uv_handle_t *)&s->listener, NULL);
}

void tcp_deinit(struct shell *s)
{
    map_deinit_freeing(&s->peers);
    free(s->conns);
    free(s->conn_free);
}
