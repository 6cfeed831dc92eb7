/* One connection to one node: names are looked up, the socket connected, frames cut out of what is received,
 * and what a turn of the loop gathered is written in one go.
 *
 * Lengths are checked before anything is allocated.
 *
 * A closed connection stays allocated until libuv has called back for all its handles. */
#include <stdlib.h>
#include <unistd.h>

#include "base/assert.h"
#include "client/shell/host_process.h"
#include "client/shell/uv_handle.h"
#include "net/stream/dial.h"
#include "wire/batch.h"
#include "wire/input.h"

#define DIRECT_MIN_BYTES (16u << 10) /* a rest of payload above this is received in place */
#define KEEP_BYTES       (1u << 20)  /* an output buffer larger than this is given back when it is empty */

enum conn_state { CONN_OPENING, CONN_OPEN, CONN_CLOSED };

struct kv_conn {
    struct kv *kv;
    uint32_t node;
    enum conn_state state;
    struct addr addr;
    struct stream stream;
    uv_connect_t connect;
    struct dial *dial; /* Only while a host name is being dialled. */
    bool cut;          /* what goes through it is lost (uv_reach.c) */
    struct list dirty;
    struct input in;
    size_t open_batch_bytes; /* See batch_append. */
};

static struct kv_conn *conn_of(struct stream *stream)
{
    return container_of(stream, struct kv_conn, stream);
}

/* ---- the end of a connection ---- */

static void on_tcp_closed(uv_handle_t *handle)
{
    struct kv_conn *c = handle->data;
    struct kv *kv = c->kv;
    stream_deinit(&c->stream);
    input_deinit(&c->in);
    free(c);
    kv_conn_freed(kv);
}

static void shut(struct kv_conn *c)
{
    if (c->state == CONN_CLOSED)
        return;
    c->state = CONN_CLOSED;
    c->kv->conns[c->node] = NULL;
    list_remove(&c->dirty);
    uv_close((uv_handle_t *)&c->stream.tcp, on_tcp_closed);
    if (c->dial) /* libuv closes handles in reverse order, so the dial is freed before the connection. */
        dial_cancel(c->dial);
}

/* It ended by itself: the core is told. */
static void lost_tls(struct kv_conn *c, const char *reason, enum tls_failure failure)
{
    struct kv *kv = c->kv;
    if (c->state == CONN_CLOSED)
        return;
    uint32_t node = c->node;
    shut(c);
    client_lost_tls(kv->core, kv_now_us(), node, reason, failure);
    kv_effects(kv);
}

static void lost(struct kv_conn *c, const char *reason)
{
    lost_tls(c, reason, TLS_FAILURE_NONE);
}

/* It may have been cut: then not even that is heard. */
static void failed(struct stream *stream, int status)
{
    struct kv_conn *c = conn_of(stream);
    if (c->cut)
        return;
    enum tls_failure failure = stream->tls ? stream->all->tls->failure(stream->tls) : TLS_FAILURE_NONE;
    if (status == STREAM_E_TLS && stream->tls)
        lost_tls(c, stream->all->tls->why(stream->tls), failure);
    else
        lost_tls(c, status == UV_EOF ? "it closed the connection" : uv_strerror(status), failure);
}

void kv_conn_close(struct kv *kv, uint32_t node)
{
    if (node < kv->conn_cap && kv->conns[node])
        shut(kv->conns[node]);
}

/* ---- receiving ---- */

static int deliver_message(struct kv_conn *c, struct bytes body)
{
    struct kv *kv = c->kv;
    struct message m;
    arena_reset(&kv->arena);
    int rc = wire_decode(&c->in.header, body, c->in.payload, VALUE_MAX_CEILING_BYTES, &kv->arena, &m);
    if (rc)
        return rc;
    client_message(kv->core, kv->received_us, c->node, &m);
    message_release(&m);
    kv_effects(kv);
    return KV_OK;
}

/* `ahead` runs two messages before `rest`, so that each request is in the processor's cache when its answer is handled. */
static int deliver(struct kv_conn *c)
{
    struct bytes rest = c->in.whole, ahead = rest;
    int rc = KV_OK;
    (void)batch_next(&c->in.header, &ahead);
    do {
        (void)batch_next(&c->in.header, &ahead);
        if (ahead.len)
            client_expect(c->kv->core, batch_id(ahead));
        rc = deliver_message(c, batch_next(&c->in.header, &rest));
    } while (rc == KV_OK && rest.len && c->state == CONN_OPEN);
    input_reset(&c->in, KEEP_BYTES);
    return rc;
}

/* Takes what it can of one frame, and delivers it when it is whole. */
static int take_frame(struct kv_conn *c, struct bytes *in)
{
    int rc = input_take(&c->in, in);
    if (rc == INPUT_HEADER) {
        rc = wire_decode_header(c->in.header_bytes, client_frame_max_bytes(c->kv->core, c->node),
                                &c->in.header);
        if (rc == KV_OK)
            rc = input_begin(&c->in);
        if (rc == KV_OK)
            rc = input_take(&c->in, in);
    }
    return rc == INPUT_WHOLE ? deliver(c) : rc;
}

static uv_buf_t place(struct stream *stream)
{
    struct kv_conn *c = conn_of(stream);
    struct bytes rest = stream->tls ? (struct bytes){NULL, 0} : input_place(&c->in, DIRECT_MIN_BYTES);
    return rest.len ? uv_buf_init((char *)(uintptr_t)rest.data, (unsigned)rest.len)
                    : uv_buf_init((char *)c->kv->received, KV_RECEIVE_BYTES);
}

static bool heard(struct stream *stream, struct bytes came)
{
    (void)came;
    return !conn_of(stream)->cut;
}

static int take_frames(struct kv_conn *c, struct bytes in)
{
    int rc = KV_OK;
    while (rc == KV_OK && in.len > 0 && c->state == CONN_OPEN)
        rc = take_frame(c, &in);
    return rc;
}

static void use(struct kv_conn *c)
{
    c->state = CONN_OPEN;
    client_connected(c->kv->core, kv_now_us(), c->node);
    kv_effects(c->kv);
}

static void secured(struct stream *stream)
{
    if (stream->all->tls->peer(stream->tls)->role == IDENTITY_MEMBER)
        use(conn_of(stream));
    else
        lost_tls(conn_of(stream), "its certificate is not a node certificate", TLS_FAILURE_PEER_UNTRUSTED);
}

static void received(struct stream *stream, struct bytes plain)
{
    struct kv_conn *c = conn_of(stream);
    struct kv *kv = c->kv;
    int rc = KV_OK;
    if (stream->sealed.len && !list_linked(&c->dirty))
        list_push_back(&kv->dirty, &c->dirty);
    kv->received_us = kv_awake_us(kv);
    if (stream->tls || plain.data == kv->received)
        rc = take_frames(c, plain);
    else if (input_received(&c->in, plain.len) == INPUT_WHOLE)
        rc = deliver(c);
    if (c->state != CONN_OPEN)
        return;
    if (rc) {
        kv_log_line(kv, "node=%s event=bad_frame error=%s", client_node_label(kv->core, c->node),
                    kv_error_word(rc));
        lost(c, rc == KV_E_VERSION     ? "it uses another protocol or protocol version"
                : rc == KV_E_NO_MEMORY ? "this program has no memory for its message"
                                       : "it sent a malformed message");
    } else if (c->in.header_have > 0) {
        client_heard(kv->core, kv_now_us(), c->node, c->in.begun ? c->in.header.id : 0,
                     c->in.begun ? input_need(&c->in) : 0);
        kv_effects(kv);
    }
}

/* ---- sending ---- */

static int queue_message(struct kv_conn *c, const struct message *m)
{
    struct output *out = &c->stream.out;
    if (batch_takes(m))
        return batch_append(m, &out->bytes, &c->open_batch_bytes);
    struct wire_frame frame;
    size_t head = out->bytes.len;
    c->open_batch_bytes = 0;
    int rc = wire_encode(m, &out->bytes, &frame);
    return rc ? rc : output_add_payloads(out, head, frame.payloads, frame.payload_count);
}

void kv_conn_send(struct kv *kv, const struct client_effect *e)
{
    for (uint32_t i = 0; i <= e->more_count; i++) {
        uint32_t node = i ? e->more[i - 1] : e->node;
        struct kv_conn *c = node < kv->conn_cap ? kv->conns[node] : NULL;
        if (!c || c->state != CONN_OPEN)
            continue; /* it went down meanwhile, which the core hears or has heard */
        int rc = queue_message(c, &e->message);
        if (rc)
            kv_log_line(kv, "node=%s event=not_sent error=%s", client_node_label(kv->core, node),
                        kv_error_word(rc));
        else if (e->message.type == MSG_SETTLED) /* The loop may have no further turn. */
            kv_conn_flush(c);
        else if (!list_linked(&c->dirty))
            list_push_back(&kv->dirty, &c->dirty);
    }
}

/* After a reset, the node's last messages can still be read, and reading then ends the connection. */
static void write_failed(struct stream *stream, int status)
{
    if (!stream->reading || (status != UV_EPIPE && status != UV_ECONNRESET))
        failed(stream, status);
}

void kv_conn_flush(struct kv_conn *c)
{
    list_remove(&c->dirty);
    c->open_batch_bytes = 0;
    if (c->cut)
        stream_discard(&c->stream);
    int rc = c->cut || c->state == CONN_CLOSED ? 0 : stream_flush(&c->stream);
    if (rc != 0)
        write_failed(&c->stream, rc);
}

static void written(struct stream *stream, int status)
{
    if (status < 0)
        write_failed(stream, status);
    kv_conn_flush(conn_of(stream));
}

void kv_conns_init(struct kv *kv)
{
    static const struct stream_calls calls = {place, heard, secured, received, failed, written};
    kv->streams = (struct streams){.calls = &calls, .keep_bytes = KEEP_BYTES};
}

struct kv_conn *kv_conn_of_dirty(struct list *link)
{
    return container_of(link, struct kv_conn, dirty);
}

void kv_conn_reach(struct kv *kv, uint32_t node)
{
    struct kv_conn *c = kv->conns[node];
    if (!c)
        return;
    bool was = c->cut;
    c->cut = !kv_reaches(kv, &c->addr);
    if (was && !c->cut)
        lost(c, "an injected fault blocks the connection");
}

/* ---- connecting ---- */

static void connected(struct kv_conn *c, int status)
{
    if (c->state == CONN_CLOSED || c->cut)
        return;
    if (status == 0)
        status = uv_tcp_nodelay(&c->stream.tcp, 1);
    if (status == 0)
        status = stream_read(&c->stream, true);
    if (status < 0) {
        lost(c, uv_strerror(status));
        return;
    }
    if (!c->kv->keys) {
        use(c);
        return;
    }
    c->stream.tls = c->kv->streams.tls->create(c->kv->keys, false);
    if (c->stream.tls)
        stream_greet(&c->stream);
    else
        lost(c, "out of memory");
}

static void on_connect(uv_connect_t *request, int status)
{
    connected(container_of(request, struct kv_conn, connect), status);
}

static void on_dialled(int socket, void *arg)
{
    struct kv_conn *c = arg;
    c->dial = NULL;
    int status = socket < 0 ? socket : uv_tcp_open(&c->stream.tcp, socket);
    if (socket >= 0 && status < 0)
        (void)close(socket);
    connected(c, status);
}

static void start_connecting(struct kv_conn *c)
{
    struct sockaddr_storage to;
    int rc = 0;
    if (names_numeric(c->addr.host, c->addr.port, &to))
        rc = uv_tcp_connect(&c->connect, &c->stream.tcp, (struct sockaddr *)&to, on_connect);
    else if (!(c->dial = dial_start(&c->kv->names, c->addr.host, c->addr.port, on_dialled, c)))
        rc = UV_ENOMEM;
    if (rc < 0)
        lost(c, uv_strerror(rc));
}

static int reserve(struct kv *kv, uint32_t node)
{
    if (node < kv->conn_cap)
        return KV_OK;
    uint32_t cap = kv->conn_cap ? kv->conn_cap : 8;
    while (cap <= node)
        cap *= 2;
    struct kv_conn **conns = realloc(kv->conns, cap * sizeof(struct kv_conn *));
    if (!conns)
        return KV_E_NO_MEMORY;
    memset(conns + kv->conn_cap, 0, (cap - kv->conn_cap) * sizeof(struct kv_conn *));
    kv->conns = conns;
    kv->conn_cap = cap;
    return KV_OK;
}

void kv_conn_dial(struct kv *kv, uint32_t node, const struct addr *addr)
{
    kv_conn_close(kv, node);
    struct kv_conn *c = reserve(kv, node) == KV_OK ? calloc(1, sizeof *c) : NULL;
    if (!c) {
        client_lost(kv->core, kv_now_us(), node, "out of memory");
        return;
    }
    host_process_reserve_stdio();
    c->kv = kv;
    c->node = node;
    c->addr = *addr;
    c->cut = !kv_reaches(kv, addr);
    stream_init(&c->stream, &kv->streams, kv->loop);
    uv_unref((uv_handle_t *)&c->stream.tcp); /* only requests keep the loop alive */
    c->stream.tcp.data = c;
    kv->conns[node] = c;
    kv->conn_count++;
    if (!c->cut) /* Otherwise it gets no answer. */
        start_connecting(c);
}
