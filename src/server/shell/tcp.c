/* Accepting clients and members, and dialling members: the connections, and the ids by which the core knows
   them. */
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/backoff.h"
#include "kv_error.h"
#include "server/shell/shell.h"

/* A member's connection is closed when the other host has ignored this many packets in a row, and for this long. */
#define UNACKNOWLEDGED_TRIES 4
#define UNACKNOWLEDGED_MS    5000u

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

void tcp_on_connection(uv_stream_t *listener, int status)
{
    struct shell *s = listener->data;
    if (status < 0) {
        shell_complain(s, "-", "accept_failed", KV_E_OVERLOADED, uv_strerror(status));
        return;
    }
    struct conn *c = malloc(sizeof *c);
    container_of((uv_tcp_t *)listener, struct listener, tcp)->accept_owed = c == NULL;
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

/* ---- dialled connections ---- */

static int peer_dial(struct dialled *p);

static void tell_lost(struct dialled *p)
{
    struct event e = {.type = EV_PEER_LOST, .peer = p->member};
    keeper_member_lost(p->shell, p->member);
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
    names_rotate(&s->names, p->addr.host, p->addr.port, p->place);
    p->place = 0;
    struct event e = {.type = EV_PEER_CONNECTED, .peer = p->member};
    shell_step(s, &e);
}

/* A member that does not answer is also sought at the addresses of other nodes, whose keys must not replace its own. */
static bool is_the_member(const struct shell *s, const struct dialled *p, const struct identity *who)
{
    const struct ring_value *ring = node_ring_value(s->node);
    const struct member *m = ring ? ring_value_find(ring, p->member) : NULL;
    return !m || strcmp(m->name, who->name) == 0;
}

void tcp_ready(struct shell *s, struct conn *c)
{
    uint8_t secret[TLS_SECRET_BYTES];
    struct dialled *p = c->self.conn ? NULL : map_get(&s->peers, c->self.peer);
    const struct identity *who = c->stream.tls ? tls_peer(c->stream.tls) : NULL;
    if (who && who->role == IDENTITY_MEMBER && (!p || is_the_member(s, p, who)) &&
        tls_secret(c->stream.tls, secret) == KV_OK)
        udp_key(s, p ? p->member : 0, secret, tls_peer_chain(c->stream.tls));
    else if (p && !c->stream.tls)
        sealers_forget(&s->seals, p->member); /* it may have started anew, without the key of before */
    if (p && p->conn == c)
        peer_ready(p, c);
}

/* KV_E_NO_NODE: its name is not known. It is tried again in any case. */
static int peer_dial(struct dialled *p)
{
    struct shell *s = p->shell;
    struct names_answer known;
    int rc = names_resolve(&s->names, p->addr.host, p->addr.port, &known);
    if (rc == KV_E_NO_NODE)
        shell_complain(s, p->addr.host, "name_unresolved", rc,
                       known.error == UV_EAI_AGAIN
                           ? "this host name cannot be looked up, because the resolver does not answer"
                           : "this host name is unknown; check DNS or /etc/hosts");
    struct conn *c = rc == KV_OK ? malloc(sizeof *c) : NULL;
    if (!c) {
        peer_retry_later(p);
        return rc;
    }
    conn_init(c, s);
    c->self = to_peer(p->member);
    p->conn = c;
    p->dialled_us = shell_now_us();
    const struct sockaddr *to = (const struct sockaddr *)&known.addrs[p->place % known.count];
    if (uv_tcp_connect(&c->connect_request, &c->stream.tcp, to, on_connect) != 0)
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
    struct names *names = &p->shell->names;
    struct names_answer known;
    if (!p->wanted || p->shell->ended || !names_peek(names, p->addr.host, p->addr.port, &known) ||
        ++p->place >= known.count) {
        p->place = 0;
        names_doubt(names, p->addr.host, p->addr.port);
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

/* A host that has changed its address sends no reset, and the kernel would retransmit for a quarter of an hour. A member that
 * is only paused or slow still acknowledges packets, so its connection stays. */
static bool leads_nowhere(const struct conn *c)
{
    struct tcp_info info;
    socklen_t len = sizeof info;
    uv_os_fd_t fd = -1;
    return c->member && c->state == CONN_OPEN && uv_fileno((const uv_handle_t *)&c->stream.tcp, &fd) == 0 &&
           getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) == 0 &&
           info.tcpi_retransmits + info.tcpi_probes >= UNACKNOWLEDGED_TRIES &&
           info.tcpi_last_ack_recv >= UNACKNOWLEDGED_MS;
}

static void check_conn(struct shell *s, struct conn *c, uint64_t now_us)
{
    stream_trim(&c->stream, CONN_IDLE_KEEP_BYTES);
    if (!conn_stalled(c, now_us) && !leads_nowhere(c))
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
    for (uint32_t i = 0; i < s->listeners.count; i++)
        if (s->listeners.all[i].accept_owed)
            tcp_on_connection((uv_stream_t *)&s->listeners.all[i].tcp, 0);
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

bool tcp_close_accepted(struct shell *s, bool spares_unsent)
{
    bool all_closed = true;
    for (uint32_t i = 0; i < s->conn_cap; i++) {
        struct conn *c = s->conns[i];
        if (c && spares_unsent && c->hears_exit && c->close_when_flushed && conn_has_unsent(c))
            all_closed = false;
        else if (c)
            conn_close(c);
    }
    return all_closed;
}

void tcp_close_all(struct shell *s)
{
    (void)tcp_close_accepted(s, true);
    map_each(&s->peers, close_peer, NULL);
}

void tcp_deinit(struct shell *s)
{
    map_deinit_freeing(&s->peers);
    free(s->conns);
    free(s->conn_free);
}
