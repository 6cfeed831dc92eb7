/* A small node that runs in a thread of the test, for libkv's shell: real sockets, and every manner to answer. */
#ifndef UNIT_CLIENT_SHELL_H
#define UNIT_CLIENT_SHELL_H

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <uv.h>

#include "base/map.h"
#include "kv.h"
#include "model/key.h"
#include "wire/wire.h"

enum manner { WELL, IN_PIECES, GARBAGE, HUGE_FRAME, WRONG_VERSION, HANGS_UP, MUTE };

static struct {
    uv_thread_t thread;
    uv_loop_t loop;
    uv_tcp_t listener;
    uv_async_t stop;
    uv_sem_t ready;
    uint16_t port;
    atomic_int manner;
    atomic_int connections;
    void (*_Atomic before_welcome)(void); /* It runs in the node's thread. */
    uint64_t hlc;
    struct map rows; /* token -> struct row * */
} node;

struct link {
    uv_tcp_t tcp;
    struct buf in;
    char chunk[65536];
};

struct sending {
    uv_write_t request;
    struct buf bytes;
};

static void on_sent(uv_write_t *request, int status)
{
    struct sending *s = request->data;
    (void)status;
    buf_deinit(&s->bytes);
    free(s);
}

static void on_link_closed(uv_handle_t *handle)
{
    struct link *l = handle->data;
    buf_deinit(&l->in);
    free(l);
}

static void hang_up(struct link *l)
{
    if (!uv_is_closing((uv_handle_t *)&l->tcp))
        uv_close((uv_handle_t *)&l->tcp, on_link_closed);
}

static void send_bytes(struct link *l, const void *data, size_t len)
{
    struct sending *s = calloc(1, sizeof *s);
    buf_append(&s->bytes, bytes_of(data, len));
    s->request.data = s;
    uv_buf_t b = uv_buf_init((char *)s->bytes.data, (unsigned)len);
    if (uv_write(&s->request, (uv_stream_t *)&l->tcp, &b, 1, on_sent) != 0)
        on_sent(&s->request, 0);
}

static void reply(struct link *l, const struct message *m)
{
    struct buf out = {0};
    struct wire_frame frame;
    wire_encode(m, &out, &frame);
    for (uint32_t i = 0; i < frame.payload_count; i++)
        buf_append(&out, blob_bytes(frame.payloads[i]));
    size_t step = node.manner == IN_PIECES ? 7 : out.len;
    /* TCP may join the pieces again; with NODELAY and one write each most stay apart. */
    for (size_t at = 0; at < out.len; at += step)
        send_bytes(l, out.data + at, out.len - at < step ? out.len - at : step);
    buf_deinit(&out);
}

static void serve_request(struct link *l, const struct message *q, struct message *m)
{
    uint64_t token = key_token(q->request.key);
    struct row *row = map_get(&node.rows, token);
    (void)l;
    m->type = MSG_RESPONSE;
    m->response.coordinator = 1;
    m->response.asked = m->response.needed = m->response.acked = 1;
    if (q->request.op == OP_PUT) {
        node.hlc = q->request.row.stamp.hlc > node.hlc ? q->request.row.stamp.hlc : node.hlc;
        if (!row) {
            row = calloc(1, sizeof *row);
            map_set(&node.rows, token, row);
        }
        if (row_wins(&q->request.row, row)) {
            row_release(row);
            *row = row_ref(&q->request.row);
        }
    } else if (!row || (row->flags & ROW_TOMBSTONE)) {
        m->response.status = KV_E_NOT_FOUND;
    } else {
        m->response.row = row_ref(row);
    }
}

static void serve(struct link *l, const struct message *q)
{
    static const uint8_t garbage[] =
        "HTTP/1.1 400 Bad Request\r\nContent-Length: 0\r\n\r\n and more of the same";
    struct message m = {.id = q->id, .cluster = 5, .hlc = node.hlc};
    switch ((enum manner)atomic_load(&node.manner)) {
    case GARBAGE: send_bytes(l, garbage, sizeof garbage); return;
    case HUGE_FRAME: {
        uint8_t header[WIRE_HEADER_BYTES] = {0};
        be32_put(header, 0x7fffffff);
        header[4] = PROTOCOL_VERSION;
        header[5] = MSG_RESPONSE;
        send_bytes(l, header, sizeof header);
        return;
    }
    case WRONG_VERSION: {
        uint8_t header[WIRE_HEADER_BYTES] = {0};
        be32_put(header, WIRE_HEADER_BYTES - 4);
        header[4] = PROTOCOL_VERSION + 1;
        header[5] = MSG_WELCOME;
        send_bytes(l, header, sizeof header);
        return;
    }
    case HANGS_UP: hang_up(l); return;
    case MUTE: return;
    default: break;
    }
    if (q->type == MSG_HELLO) {
        if (node.before_welcome)
            node.before_welcome();
        m.type = MSG_WELCOME;
        m.welcome = (struct msg_welcome){.cluster = "c",
                                         .name = "n1",
                                         .member_id = 1,
                                         .release = RELEASE_OWN,
                                         .wall_ms = UINT64_C(1700000000000) + uv_hrtime() / 1000000,
                                         .value_max_bytes = VALUE_MAX_BYTES};
    } else if (q->type == MSG_RING_GET) {
        m.type = MSG_RING;
    } else if (q->type == MSG_REQUEST) {
        serve_request(l, q, &m);
    } else {
        hang_up(l);
        return;
    }
    reply(l, &m);
    message_release(&m);
}

/* Whole frames at the front of what was received. */
static void take_frames(struct link *l)
{
    size_t at = 0;
    while (l->in.len - at >= WIRE_HEADER_BYTES && !uv_is_closing((uv_handle_t *)&l->tcp)) {
        struct wire_header h;
        struct message q;
        struct arena arena;
        if (wire_decode_header(l->in.data + at, VALUE_MAX_BYTES + FRAME_EXTRA_MAX_BYTES, &h) != KV_OK)
            break;
        if (l->in.len - at < h.length + 4u)
            break;
        const uint8_t *body = l->in.data + at + WIRE_HEADER_BYTES;
        struct blob *payload = blob_copy(bytes_of(body + h.body_size, wire_payload_bytes(&h)));
        arena_init(&arena, WIRE_ARENA_MAX_BYTES);
        if (wire_decode(&h, bytes_of(body, h.body_size), payload, VALUE_MAX_BYTES, &arena, &q) == KV_OK) {
            serve(l, &q);
            message_release(&q);
        }
        arena_deinit(&arena);
        blob_unref(payload);
        at += h.length + 4u;
    }
    memmove(l->in.data, l->in.data + at, l->in.len - at);
    l->in.len -= at;
}

static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *out)
{
    struct link *l = handle->data;
    (void)suggested;
    *out = uv_buf_init(l->chunk, sizeof l->chunk);
}

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *b)
{
    struct link *l = stream->data;
    if (n < 0) {
        hang_up(l);
        return;
    }
    buf_append(&l->in, bytes_of(b->base, (size_t)n));
    if (l->in.len)
        take_frames(l);
}

static void on_connection(uv_stream_t *listener, int status)
{
    struct link *l = calloc(1, sizeof *l);
    (void)status;
    uv_tcp_init(&node.loop, &l->tcp);
    l->tcp.data = l;
    uv_accept(listener, (uv_stream_t *)&l->tcp);
    uv_tcp_nodelay(&l->tcp, 1);
    uv_read_start((uv_stream_t *)&l->tcp, on_alloc, on_read);
    node.connections++;
}

static void close_one(uv_handle_t *handle, void *arg)
{
    (void)arg;
    if (!uv_is_closing(handle))
        uv_close(handle, handle == (uv_handle_t *)&node.listener || handle == (uv_handle_t *)&node.stop
                             ? NULL
                             : on_link_closed);
}

static void on_stop(uv_async_t *async)
{
    (void)async;
    uv_walk(&node.loop, close_one, NULL);
}

static void node_main(void *arg)
{
    struct sockaddr_in a;
    int len = sizeof a;
    (void)arg;
    uv_loop_init(&node.loop);
    uv_async_init(&node.loop, &node.stop, on_stop);
    uv_tcp_init(&node.loop, &node.listener);
    uv_ip4_addr("127.0.0.1", 0, &a);
    uv_tcp_bind(&node.listener, (struct sockaddr *)&a, 0);
    uv_listen((uv_stream_t *)&node.listener, 128, on_connection);
    uv_tcp_getsockname(&node.listener, (struct sockaddr *)&a, &len);
    node.port = ntohs(a.sin_port);
    uv_sem_post(&node.ready);
    uv_run(&node.loop, UV_RUN_DEFAULT);
    uv_loop_close(&node.loop);
}

static void free_row(uint64_t token, void *value, void *arg)
{
    (void)token;
    (void)arg;
    row_release(value);
    free(value);
}

static int start_node(void **state)
{
    map_init(&node.rows);
    uv_sem_init(&node.ready, 0);
    uv_thread_create(&node.thread, node_main, NULL);
    uv_sem_wait(&node.ready);
    return 0;
}

static int stop_node(void **state)
{
    uv_async_send(&node.stop);
    uv_thread_join(&node.thread);
    uv_sem_destroy(&node.ready);
    map_each(&node.rows, free_row, NULL);
    map_deinit(&node.rows);
    return 0;
}

/* What is answered is answered within that on any machine. */
enum { PATIENT_MS = 600000 };

static struct kv_options options_for(enum manner manner, const char *host)
{
    static char nodes[64];
    node.manner = manner;
    snprintf(nodes, sizeof nodes, "%s:%u", host, node.port);
    return (struct kv_options){.nodes = nodes, .timeout_ms = PATIENT_MS, .connect_timeout_ms = PATIENT_MS};
}

#endif
