/* Questions over TCP (RFC 7766): each behind its length, any number on a connection. */
#include <stdlib.h>

#include "base/buf.h"
#include "base/list.h"
#include "cmd/kvdns/kvdns.h"
#include "cmd/shared/descriptors.h"
#include "kv_error.h"

#define LENGTH_BYTES 2u
#define READ_BYTES   4096u
#define IDLE_MS      10000u     /* then a connection is closed */
#define UNREAD_MAX   (1u << 20) /* answers that a client does not read; until it does, no question of it is */
#define BACKLOG      256
#define TRANSFER_MAX (64u << 20) /* bytes of whole zones on their way, of all clients together */

struct tcp {
    uv_tcp_t listener;
    struct server *server;
    struct list conns; /* open ones, the oldest first */
    uint32_t count;    /* of them */
    uint32_t users;    /* they, those that are being closed, and the listener */
};

struct conn {
    uv_tcp_t tcp;
    uv_timer_t idle;
    struct list link;
    struct tcp *door;
    struct buf in;
    struct sockaddr_storage from;
    bool paused, closing;
    uint32_t users; /* handles that are not closed yet, and answers that are not there yet */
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
    if (c->closing)
        return;
    c->closing = true;
    list_remove(&c->link);
    c->door->count--;
    uv_close((uv_handle_t *)&c->tcp, on_handle_closed);
    uv_close((uv_handle_t *)&c->idle, on_handle_closed);
}

static void on_idle(uv_timer_t *timer)
{
    conn_close(timer->data);
}

static void on_data(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf);

static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *out)
{
    struct conn *c = handle->data;
    (void)suggested;
    bool room = buf_reserve(&c->in, READ_BYTES) == KV_OK;
    *out = uv_buf_init((char *)c->in.data + c->in.len, room ? READ_BYTES : 0);
}

static void put_length(uint8_t *p, size_t len)
{
    p[0] = (uint8_t)(len >> 8);
    p[1] = (uint8_t)len;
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
    if (!c->closing)
        uv_timer_start(&c->idle, on_idle, IDLE_MS, 0); /* a whole zone takes its time */
    if (!c->closing && c->paused && c->tcp.write_queue_size < UNREAD_MAX / 2) {
        c->paused = false;
        uv_read_start((uv_stream_t *)&c->tcp, on_alloc, on_data);
    }
}

/* Takes over what is in `out`: messages, each behind its length. */
static int send_all(struct conn *c, struct buf *out)
{
    uv_buf_t whole = uv_buf_init((char *)out->data, (unsigned)out->len);
    int sent = c->tcp.write_queue_size ? 0 : uv_try_write((uv_stream_t *)&c->tcp, &whole, 1);
    sent = sent < 0 ? 0 : sent;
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
        size_t len = dns_be16(out->data + at), begin = all.len;
        rc = buf_append(&all, bytes_of(out->data + at, LENGTH_BYTES + len));
        if (rc == KV_OK && (rc = buf_reserve(&all, TSIG_ROOM)) == KV_OK) {
            uint8_t *message = all.data + begin;
            size_t whole = tsig_sign(tsig, message + LENGTH_BYTES, len, server_now_ms() / 1000);
            put_length(message, whole);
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
        else if (dns_transfer(&s->zones, in, q, out) != KV_OK)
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
    put_length(out->data, len);
    out->len = LENGTH_BYTES + len;
    return KV_OK;
}

static void on_later(struct bytes answer, void *arg)
{
    struct conn *c = arg;
    struct buf out = {0};
    uint8_t length[LENGTH_BYTES];
    put_length(length, answer.len);
    if (!c->closing && (answer.len == 0 || buf_append(&out, bytes_of(length, LENGTH_BYTES)) ||
                        buf_append(&out, answer) || send_all(c, &out)))
        conn_close(c);
    buf_deinit(&out);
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
    notify_seen(s->notify, &q, from);
    unsigned wrong = access_check_signature(s, from, in, &q, &tsig);
    q.rcode = wrong ? (uint8_t)wrong : q.rcode;
    if (!q.rcode && q.opcode == DNS_OP_UPDATE) {
        c->users++;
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
    while (rc == 0 && c->in.len - at >= LENGTH_BYTES) {
        size_t len = dns_be16(c->in.data + at);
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
    if (n > 0) {
        c->in.len += (size_t)n;
        uv_timer_start(&c->idle, on_idle, IDLE_MS, 0);
    }
    if (n < 0 || answer_all(c) != 0) {
        conn_close(c);
    } else if (c->tcp.write_queue_size > UNREAD_MAX) {
        c->paused = true;
        uv_read_stop(stream);
    }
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
    /* Of too many the one that came first goes: it has been answered, or is slow. */
    if (++door->count > door->server->o->connections_max ||
        (door->count > 1 && descriptors_are_low(&door->server->log)))
        conn_close(container_of(door->conns.next, struct conn, link));
    if (uv_accept(listener, (uv_stream_t *)&c->tcp) != 0) {
        conn_close(c);
        return;
    }
    int len = sizeof c->from;
    uv_tcp_getpeername(&c->tcp, (struct sockaddr *)&c->from, &len);
    uv_tcp_nodelay(&c->tcp, 1);
    uv_timer_start(&c->idle, on_idle, IDLE_MS, 0);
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
