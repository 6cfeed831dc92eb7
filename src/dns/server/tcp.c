/* Questions over TCP (RFC 7766): each behind its length, any number on a connection. */
#include <linux/sockios.h>
#include <stdlib.h>
#include <sys/ioctl.h>

#include "base/buf.h"
#include "base/hash.h"
#include "base/list.h"
#include "dns/server/kvdns.h"
#include "dns/server/transfers.h"
#include "app/descriptors.h"
#include "kv_error.h"

#define LENGTH_BYTES 2u
#define READ_BYTES   4096u
#define IDLE_MS      10000u     /* then a connection is closed */
#define STALLED_MS   60000u     /* A transfer ends when the client has accepted no byte for this long. */
#define UNREAD_MAX   (1u << 20) /* answers that a client does not read; until it does, no question of it is */
#define BACKLOG      256
#define TRANSFER_MAX (64u << 20) /* bytes of whole zones on their way, of all clients together */

_Static_assert(DNS_TRANSFER_MESSAGE_MAX + TSIG_ROOM <= DNS_MESSAGE_MAX,
               "a signature fits behind every message");

struct tcp {
    uv_tcp_t listener;
    struct server *server;
    struct list conns; /* open ones, the oldest first */
    uint32_t count;    /* of them */
    uint32_t users;    /* they, those that are being closed, and the listener */
    uint64_t queries;  /* Seeds the rotation of addresses. */
};

enum conn_state {
    CONN_READING,
    CONN_PAUSED,   /* The client has too many unread answers. */
    CONN_DRAINING, /* The client has closed its side, and gets its remaining answers. */
    CONN_CLOSING,
};

struct conn {
    uv_tcp_t tcp;
    uv_timer_t idle;
    struct list link;
    struct tcp *door;
    struct buf in;
    struct sockaddr_storage from;
    enum conn_state state;
    uint32_t updates;              /* Their answers are not there yet. */
    uint64_t queued, acknowledged; /* Bytes of answers: all, and those that the client had at `active_ms`. */
    uint64_t active_ms;
    struct transfer_receipt receipt; /* Of the last transfer, until the client has acknowledged all of it. */
    uint32_t users;                  /* handles that are not closed yet, and answers that are not there yet */
};

/* What could not be written at once. */
struct reply {
    uv_write_t write;
    struct buf data;
};

static void leave(struct tcp *door)
{
    if (--door->users == 0)
        free(door);
}

static void conn_leave(struct conn *c)
{
    if (--c->users > 0)
        return;
    leave(c->door);
    buf_deinit(&c->in);
    free(c);
}

static void on_handle_closed(uv_handle_t *handle)
{
    conn_leave(handle->data);
}

static void conn_close(struct conn *c)
{
    if (c->state == CONN_CLOSING)
        return;
    c->state = CONN_CLOSING;
    list_remove(&c->link);
    c->door->count--;
    uv_close((uv_handle_t *)&c->tcp, on_handle_closed);
    uv_close((uv_handle_t *)&c->idle, on_handle_closed);
}

/* The bytes that the client has not acknowledged, in libuv's queue and in the kernel's. */
static uint64_t unacknowledged(const struct conn *c)
{
    uv_os_fd_t fd;
    int in_kernel = 0;
    if (uv_fileno((const uv_handle_t *)&c->tcp, &fd) == 0)
        (void)ioctl(fd, SIOCOUTQ, &in_kernel);
    return c->tcp.write_queue_size + (uint64_t)in_kernel;
}

/* Called when the client goes on in an orderly way. A client that abandons a transfer resets the connection instead. */
static void confirm_transfer(struct conn *c)
{
    if (c->receipt.checkpoint == 0 || unacknowledged(c) > 0)
        return;
    dns_journal_confirm(&c->door->server->journal, c->receipt.checkpoint, c->receipt.peer);
    c->receipt.checkpoint = 0;
}

static void close_if_drained(struct conn *c)
{
    if (c->state == CONN_DRAINING && c->updates == 0 && c->tcp.write_queue_size == 0)
        conn_close(c);
}

/* One write can hold a whole zone, so progress is measured in acknowledged bytes and not in completed writes. */
static void on_idle(uv_timer_t *timer)
{
    struct conn *c = timer->data;
    uint64_t now = uv_now(timer->loop), waiting = unacknowledged(c), acknowledged = c->queued - waiting;
    if (c->updates > 0 || (waiting > 0 && acknowledged != c->acknowledged))
        c->active_ms = now;
    c->acknowledged = acknowledged;
    if (now - c->active_ms < (waiting > 0 && c->receipt.checkpoint ? STALLED_MS : IDLE_MS)) {
        uv_timer_start(timer, on_idle, IDLE_MS, 0);
        return;
    }
    confirm_transfer(c);
    conn_close(c);
}

static void mark_active(struct conn *c)
{
    c->active_ms = uv_now(c->tcp.loop);
    uv_timer_start(&c->idle, on_idle, IDLE_MS, 0);
}

static void on_data(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf);

static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *out)
{
    struct conn *c = handle->data;
    (void)suggested;
    bool room = buf_reserve(&c->in, READ_BYTES) == KV_OK;
    *out = uv_buf_init((char *)c->in.data + c->in.len, room ? READ_BYTES : 0);
}

static void reply_free(struct conn *c, struct reply *r)
{
    c->door->server->tcp_bytes -= r->data.len;
    buf_deinit(&r->data);
    free(r);
}

static void on_written(uv_write_t *write, int status)
{
    struct conn *c = write->handle->data;
    reply_free(c, write->data);
    if (status < 0)
        conn_close(c);
    close_if_drained(c);
    if (c->state != CONN_CLOSING)
        mark_active(c);
    if (c->state == CONN_PAUSED && c->tcp.write_queue_size < UNREAD_MAX / 2) {
        c->state = CONN_READING;
        uv_read_start((uv_stream_t *)&c->tcp, on_alloc, on_data);
    }
}

/* Takes over what is in `out`: messages, each behind its length. */
static int send_all(struct conn *c, struct buf *out)
{
    uv_buf_t whole = uv_buf_init((char *)out->data, (unsigned)out->len);
    int sent = c->tcp.write_queue_size ? 0 : uv_try_write((uv_stream_t *)&c->tcp, &whole, 1);
    sent = sent < 0 ? 0 : sent;
    c->queued += out->len;
    if ((size_t)sent == out->len)
        return 0;
    struct reply *r = calloc(1, sizeof *r);
    if (!r)
        return UV_ENOMEM;
    r->data = *out;
    r->write.data = r;
    *out = (struct buf){0};
    c->door->server->tcp_bytes += r->data.len;
    whole = uv_buf_init((char *)r->data.data + sent, (unsigned)r->data.len - (unsigned)sent);
    int rc = uv_write(&r->write, (uv_stream_t *)&c->tcp, &whole, 1, on_written);
    if (rc)
        reply_free(c, r);
    return rc;
}

/* Every message of a whole zone by itself. */
static int sign_all(struct tsig *tsig, struct buf *out)
{
    struct buf all = {0};
    int rc = KV_OK;
    for (size_t at = 0; rc == KV_OK && at < out->len;) {
        size_t len = be16_get(out->data + at), begin = all.len;
        rc = buf_append(&all, bytes_of(out->data + at, LENGTH_BYTES + len));
        if (rc == KV_OK && (rc = buf_reserve(&all, TSIG_ROOM)) == KV_OK) {
            uint8_t *message = all.data + begin;
            size_t whole = tsig_sign(tsig, message + LENGTH_BYTES, len, server_now_ms() / 1000);
            be16_put(message, whole);
            all.len = begin + LENGTH_BYTES + whole;
        }
        at += LENGTH_BYTES + len;
    }
    buf_deinit(out);
    *out = all;
    return rc;
}

/* What it gets at once. */
static int write_answer(struct conn *c, struct bytes in, struct dns_question *q, struct tsig *tsig,
                        struct buf *out)
{
    struct server *s = c->door->server;
    if (dns_is_transfer(q)) {
        if (!access_may_transfer(s, (const struct sockaddr *)&c->from, q, tsig))
            q->rcode = DNS_REFUSED;
        else if (s->tcp_bytes > TRANSFER_MAX)
            q->rcode = DNS_SERVFAIL; /* it comes again */
        else if (transfers_answer(s, (const struct sockaddr *)&c->from, in, q, tsig, out, &c->receipt) !=
                 KV_OK)
            return KV_E_NO_MEMORY;
        else
            return tsig->key ? sign_all(tsig, out) : KV_OK;
    }
    q->size = DNS_MESSAGE_MAX - TSIG_ROOM;
    int rc = buf_reserve(out, LENGTH_BYTES + DNS_MESSAGE_MAX);
    if (rc != KV_OK)
        return rc;
    size_t len = dns_answer(&s->zones, in, q, out->data + LENGTH_BYTES);
    len = tsig_sign(tsig, out->data + LENGTH_BYTES, len, server_now_ms() / 1000);
    be16_put(out->data, len);
    out->len = LENGTH_BYTES + len;
    return KV_OK;
}

static void on_later(struct bytes answer, void *arg)
{
    struct conn *c = arg;
    struct buf out = {0};
    uint8_t length[LENGTH_BYTES];
    be16_put(length, answer.len);
    if (c->state != CONN_CLOSING && (answer.len == 0 || buf_append(&out, bytes_of(length, LENGTH_BYTES)) ||
                                     buf_append(&out, answer) || send_all(c, &out)))
        conn_close(c);
    buf_deinit(&out);
    c->updates--;
    close_if_drained(c);
    conn_leave(c);
}

static int answer(struct conn *c, struct bytes in)
{
    struct server *s = c->door->server;
    const struct sockaddr *from = (const struct sockaddr *)&c->from;
    struct dns_client client = server_client(from, true);
    struct dns_question q;
    struct tsig tsig;
    struct buf out = {0};
    if (!dns_question_read(in, &q))
        return UV_EINVAL;
    (void)dns_guard_judge(&s->guard, &client, &q); /* for its cookie */
    q.rotation = (uint32_t)hash64_mix(++c->door->queries);
    unsigned wrong = access_check_signature(s, from, in, &q, &tsig);
    q.rcode = wrong ? (uint8_t)wrong : q.rcode;
    if (!q.rcode && q.opcode == DNS_OP_UPDATE) {
        c->users++;
        c->updates++;
        update_begin(s, from, in, &q, &tsig, on_later, c);
        return 0;
    }
    int rc = write_answer(c, in, &q, &tsig, &out);
    if (rc == KV_OK)
        metrics_count(s->metrics, &q, out.data + LENGTH_BYTES);
    rc = rc == KV_OK ? send_all(c, &out) : UV_ENOMEM;
    buf_deinit(&out);
    return rc;
}

/* Answers all questions that are whole. */
static int answer_all(struct conn *c)
{
    size_t at = 0;
    int rc = 0;
    while (rc == 0 && c->state != CONN_CLOSING && c->in.len - at >= LENGTH_BYTES) {
        size_t len = be16_get(c->in.data + at);
        if (c->in.len - at < LENGTH_BYTES + len)
            break;
        rc = answer(c, bytes_of(c->in.data + at + LENGTH_BYTES, len));
        at += LENGTH_BYTES + len;
    }
    memmove(c->in.data, c->in.data + at, c->in.len - at);
    c->in.len -= at;
    return rc;
}

static void on_data(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf)
{
    struct conn *c = stream->data;
    (void)buf;
    server_date(c->door->server);
    if (n > 0 || n == UV_EOF)
        confirm_transfer(c);
    if (n > 0) {
        c->in.len += (size_t)n;
        mark_active(c);
    }
    if (n == UV_EOF) {
        c->state = CONN_DRAINING;
        close_if_drained(c);
    } else if (n < 0 || answer_all(c) != 0) {
        conn_close(c);
    } else if (c->state == CONN_READING && c->tcp.write_queue_size > UNREAD_MAX) {
        c->state = CONN_PAUSED;
        uv_read_stop(stream);
    }
}

/* The oldest connection has been answered, or is slow. A transfer is spared while there is another choice. */
static void evict(struct tcp *door, const struct conn *newest)
{
    list_each (at, &door->conns) {
        struct conn *c = container_of(at, struct conn, link);
        if (c != newest && (c->receipt.checkpoint == 0 || c->tcp.write_queue_size == 0)) {
            conn_close(c);
            return;
        }
    }
    conn_close(container_of(door->conns.next, struct conn, link));
}

static void on_client(uv_stream_t *listener, int status)
{
    struct tcp *door = listener->data;
    struct conn *c = status == 0 ? calloc(1, sizeof *c) : NULL;
    if (!c)
        return;
    c->door = door;
    c->tcp.data = c->idle.data = c;
    c->users = 2;
    uv_tcp_init(door->server->loop, &c->tcp);
    uv_timer_init(door->server->loop, &c->idle);
    list_push_back(&door->conns, &c->link);
    door->users++;
    if (++door->count > door->server->o->connections_max ||
        (door->count > 1 && descriptors_are_low(&door->server->log)))
        evict(door, c);
    if (uv_accept(listener, (uv_stream_t *)&c->tcp) != 0) {
        conn_close(c);
        return;
    }
    int len = sizeof c->from;
    uv_tcp_getpeername(&c->tcp, (struct sockaddr *)&c->from, &len);
    uv_tcp_nodelay(&c->tcp, 1);
    mark_active(c);
    uv_read_start((uv_stream_t *)&c->tcp, on_alloc, on_data);
}

int tcp_open(struct server *s, const struct sockaddr *at, struct tcp **out)
{
    struct tcp *t = calloc(1, sizeof *t);
    if (!t)
        return UV_ENOMEM;
    t->server = s;
    t->users = 1;
    t->listener.data = t;
    list_init(&t->conns);
    uv_tcp_init(s->loop, &t->listener);
    int rc = uv_tcp_bind(&t->listener, at, at->sa_family == AF_INET6 ? UV_TCP_IPV6ONLY : 0);
    if (rc == 0)
        rc = uv_listen((uv_stream_t *)&t->listener, BACKLOG, on_client);
    if (rc)
        tcp_close(t);
    else
        *out = t;
    return rc;
}

static void on_listener_closed(uv_handle_t *handle)
{
    leave(handle->data);
}

void tcp_close(struct tcp *t)
{
    while (!list_empty(&t->conns))
        conn_close(container_of(t->conns.next, struct conn, link));
    uv_close((uv_handle_t *)&t->listener, on_listener_closed);
}
