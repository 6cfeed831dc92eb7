/* Bytes to frames, one at a time:
 *
 *     header --(checked, memory booked)--> body --> payload --> to the core
 *
 * What could not be looked at yet, because there is no memory for the frame (KV_E_AGAIN) or because a client
 * does not read its answers, is held; conn_feed goes on from there. Anything here may close the connection:
 * its memory stays until libuv has let go of it, and nothing is read from it after that. */
#include "base/assert.h"
#include "kv_error.h"
#include "model/handshake.h"
#include "server/shell/shell.h"

static uint32_t frame_max(const struct conn *c)
{
    uint32_t value_max_bytes = c->shell->options.value_max_bytes;
    if (!c->accepted)
        return STRANGER_MAX_BYTES;
    return (c->member ? wrapped_max_bytes(value_max_bytes) : value_max_bytes) + FRAME_EXTRA_MAX_BYTES;
}

/* ---- memory for frames ---- */

/* Answers never wait for the node's room, because they are what makes room. */
static bool frame_fits(const struct conn *c)
{
    const struct receive_pool *pool = c->pool;
    uint32_t need = input_need(&c->in);
    if (pool->used_bytes != 0 && pool->used_bytes + need > pool->max_bytes)
        return false;
    bool is_write = c->in.header.type == (c->member ? MSG_WRITE : MSG_REQUEST);
    return need <= TRANSFER_LARGE_BYTES || !is_write ||
           node_has_room(c->shell->node, c->member != 0, pool->used_bytes, need);
}

bool pool_ready(const struct receive_pool *pool)
{
    return !list_empty(&pool->waiting) && frame_fits(container_of(pool->waiting.next, struct conn, waiting));
}

/* False: not now; a connection never overtakes one that waits already. */
static bool pool_book(struct conn *c, uint32_t need)
{
    enum pool_kind kind = need > TRANSFER_LARGE_BYTES ? POOL_CLIENTS : POOL_CLIENTS_SHORT;
    if (c->member)
        kind = node_is_remote(c->shell->node, c->member) ? POOL_REMOTE_MEMBERS : POOL_MEMBERS;
    struct receive_pool *pool = &c->shell->pools[kind];
    c->pool = pool;
    if (!c->granted && (!list_empty(&pool->waiting) || !frame_fits(c)))
        return false;
    pool->used_bytes += need;
    c->booked_bytes = need;
    return true;
}

static void pool_release(struct conn *c)
{
    if (!c->booked_bytes)
        return;
    KV_ASSERT(c->pool->used_bytes >= c->booked_bytes);
    c->pool->used_bytes -= c->booked_bytes;
    c->booked_bytes = 0;
}

static void held_clear(struct conn *c)
{
    c->shell->held_bytes -= c->held.len;
    buf_deinit(&c->held);
}

static void frame_reset(struct conn *c)
{
    input_reset(&c->in, CONN_IDLE_KEEP_BYTES);
    c->granted = false;
    c->frame_since_us = 0;
    c->strides = 0;
    pool_release(c);
}

void conn_read_reset(struct conn *c)
{
    frame_reset(c);
    held_clear(c);
}

/* ---- the frame machine ---- */

/* What a stranger sends is counted by whole frames, so that no byte behind its HELLO is held against it. */
static int stranger_count(struct conn *c, uint32_t need)
{
    if (c->accepted)
        return KV_OK;
    c->stranger_bytes += WIRE_HEADER_BYTES + need;
    return c->stranger_bytes > STRANGER_MAX_BYTES ? KV_E_TOO_LARGE : KV_OK;
}

/* The header is whole: checks it, and books the memory that the rest needs. KV_E_AGAIN: no room now. */
static int frame_begin(struct conn *c, struct bytes in)
{
    if (!c->granted) {
        int rc = wire_decode_header(c->in.header_bytes, frame_max(c), &c->in.header);
        if (rc == KV_OK)
            rc = stranger_count(c, input_need(&c->in));
        if (rc != KV_OK)
            return rc;
    }
    uint32_t need = input_need(&c->in);
    if (need > FRAME_SMALL_BYTES && in.len < need && !pool_book(c, need))
        return KV_E_AGAIN;
    c->granted = false;
    return input_begin(&c->in);
}

/* A read or write waits in the stepper's queue for those behind it. Any other message is stepped alone. */
static int take_message(struct conn *c, struct bytes body)
{
    struct shell *s = c->shell;
    struct stepper *p = &s->stepper;
    const struct wire_header *h = &c->in.header;
    bool may_wait = (h->type == WIRE_BATCH || h->type == MSG_READ || h->type == MSG_WRITE) &&
                    h->length <= FRAME_SMALL_BYTES;
    if (!may_wait)
        step_queued(s, c);
    if (!conn_is_heard(c))
        return KV_OK;
    if (p->message_count == 0)
        arena_reset(&s->receive_arena);
    struct message *m = &p->messages[p->message_count];
    int rc = wire_decode(h, body, c->in.payload, s->options.value_max_bytes, &s->receive_arena, m);
    if (rc != KV_OK)
        return rc;
    p->message_count++;
    m->from = c->member;
    c->unanswered += m->type == MSG_REQUEST || m->type == MSG_SCAN;
    if (m->type == MSG_HELLO)
        c->hears_exit = m->hello.role == ROLE_CLIENT && m->hello.fencing != SUPPORT_NONE;
    if (m->type == MSG_REQUEST && m->request.op == OP_CAUSAL && m->hlc > c->causal_hlc)
        c->causal_hlc = m->hlc;
    shell_message(s, c, m, body);
    if (!may_wait || p->message_count == STEP_EVENTS_MAX || s->receive_arena.used_bytes > CONN_SCRATCH_BYTES)
        step_queued(s, c);
    return KV_OK;
}

static int frame_end(struct conn *c)
{
    const struct wire_header *h = &c->in.header;
    struct bytes rest = c->in.whole;
    int rc = KV_OK;
    c->takes_batches |= h->type == WIRE_BATCH && c->accepted && !c->member;
    do
        rc = take_message(c, batch_next(h, &rest));
    while (rc == KV_OK && rest.len && conn_is_heard(c));
    frame_reset(c);
    return rc;
}

/* One step of the machine over `in`. KV_E_AGAIN: it has to wait for memory. */
static int frame_step(struct conn *c, struct bytes *in)
{
    int rc = input_take(&c->in, in);
    if (rc == INPUT_HEADER) {
        rc = frame_begin(c, *in);
        if (rc == KV_OK)
            rc = input_take(&c->in, in);
    }
    if (rc == INPUT_WHOLE)
        return frame_end(c);
    if (!c->frame_since_us) /* most frames are whole at once: no clock is read for them */
        c->frame_since_us = shell_now_us();
    return rc;
}

/* Keeps `in` for conn_feed. */
static int hold(struct conn *c, struct bytes in)
{
    int rc = buf_set(&c->held, in);
    c->shell->held_bytes += rc == KV_OK ? in.len : 0;
    return rc;
}

static int take_frames(struct conn *c, struct bytes in)
{
    /* A frame that had to wait may need no more bytes than are here already; nor may one of header only. */
    while (conn_is_heard(c) && (in.len > 0 || (c->in.header_have == WIRE_HEADER_BYTES && !c->in.begun))) {
        if (c->in.header_have == 0 && conn_crowded(c)) {
            c->paused = true;
            list_remove(&c->pause);
            list_push_back(&c->shell->paused, &c->pause);
            return hold(c, in);
        }
        int rc = frame_step(c, &in);
        if (rc == KV_E_AGAIN) {
            list_push_back(&c->pool->waiting, &c->waiting);
            return hold(c, in);
        }
        if (rc != KV_OK)
            return rc;
    }
    return KV_OK;
}

/* Notifies the node of a large frame that is not complete. A peer whose messages are dropped by a fault shows no progress. */
static void notice(struct conn *c, enum receiving what)
{
    struct shell *s = c->shell;
    if (!conn_is_heard(c) || !c->accepted || input_need(&c->in) < TRANSFER_MIN_BYTES)
        return;
    uint64_t now_us = shell_now_us();
    if (c->in.payload_have / FRAME_STRIDE_BYTES > c->strides) {
        c->strides = c->in.payload_have / FRAME_STRIDE_BYTES;
        c->stride_since_us = now_us;
    }
    if (what == RECEIVING_BYTES && (now_us < c->noticed_us + TRANSFER_NOTICE_US ||
                                    (s->faults.count && faults_judge(&s->faults, c->member).drop)))
        return;
    c->noticed_us = now_us;
    shell_step(s, &(struct event){.type = EV_RECEIVING, .receiving = {c->self, what}});
}

/* The messages before a malformed one take effect. */
static void end_input(struct conn *c, int rc)
{
    step_queued(c->shell, c);
    if (rc != KV_OK && c->state == CONN_OPEN)
        shell_refuse_frame(c->shell, c, rc);
}

static void consume(struct conn *c, struct bytes in)
{
    step_renew_time(&c->shell->stepper);
    end_input(c, take_frames(c, in));
    if (c->in.begun)
        notice(c, RECEIVING_BYTES);
    else if (c->in.header_have == WIRE_HEADER_BYTES)
        notice(c, RECEIVING_QUEUED);
}

void conn_feed(struct conn *c)
{
    list_remove(&c->waiting);
    if (c->state != CONN_OPEN)
        return;
    if (c->in.header_have == WIRE_HEADER_BYTES && !c->in.begun) {
        c->granted = true;
        c->frame_since_us = shell_now_us(); /* the time in the line was not its own */
        notice(c, RECEIVING_ADMITTED);
    }
    struct buf held = c->held;
    c->held = (struct buf){0};
    c->shell->held_bytes -= held.len;
    consume(c, buf_bytes(&held));
    buf_deinit(&held);
    conn_read_update(c);
}

/* ---- reading from the socket ---- */

static uv_buf_t place(struct stream *stream)
{
    struct conn *c = conn_of(stream);
    struct bytes rest = stream->tls ? (struct bytes){NULL, 0} : input_place(&c->in, CONN_DIRECT_MIN_BYTES);
    if (rest.len)
        return uv_buf_init((char *)(uintptr_t)rest.data, (unsigned)rest.len);
    bool scarce = c->shell->held_bytes > HELD_MAX_BYTES && !c->member;
    return uv_buf_init((char *)c->shell->scratch, scarce ? CONN_READ_SHORT_BYTES : CONN_SCRATCH_BYTES);
}

static void received(struct stream *stream, struct bytes plain)
{
    struct conn *c = conn_of(stream);
    struct shell *s = c->shell;
    if (stream->sealed.len && !list_linked(&c->dirty))
        list_push_back(&s->dirty, &c->dirty);
    if (stream->tls || plain.data == s->scratch) {
        if (plain.len)
            consume(c, plain);
        conn_read_update(c);
    } else if (input_received(&c->in, plain.len) == INPUT_WHOLE) {
        step_renew_time(&s->stepper);
        end_input(c, frame_end(c));
    } else {
        notice(c, RECEIVING_BYTES);
    }
}

/* ---- keys ---- */

/* The other side has no key that is good here, or we have none that is good there. It is told: by TLS, or in the clear. */
static void refuse_keys(struct conn *c, const char *text)
{
    struct message m = {.type = MSG_REFUSED,
                        .cluster = node_cluster_hash(c->shell->node),
                        .refused = {.status = KV_E_NOT_PERMITTED, .text = text}};
    shell_complain_about(c->shell, c, "not_let_in", KV_E_NOT_PERMITTED, text);
    if (!c->stream.tls)
        conn_send(c, &m);
    conn_close_when_flushed(c);
}

/* A browser, or curl: "GET ". */
static bool speaks_http(struct bytes came)
{
    size_t letters = 0;
    while (letters < came.len && came.data[letters] >= 'A' && came.data[letters] <= 'Z')
        letters++;
    return letters >= 3 && letters < came.len && came.data[letters] == ' ';
}

static void refuse_http(struct conn *c)
{
    static char answer[] = "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\nConnection: close\r\n\r\n"
                           "This port serves nodes, kvcli and libkv. Send HTTP requests to kvgate.\n";
    char host[HOST_MAX_BYTES + 1];
    uv_buf_t buf = uv_buf_init(answer, sizeof answer - 1);
    (void)uv_try_write((uv_stream_t *)&c->stream.tcp, &buf, 1);
    c->shell->counters.malformed++;
    shell_complain(c->shell, tcp_remote_host(c, host), "malformed_frame", KV_E_CORRUPT,
                   "a client sent HTTP to the node port; HTTP is served by kvgate");
    conn_close(c);
}

/* The first byte tells whether it speaks TLS. False: the connection is closed. */
static bool heard(struct stream *stream, struct bytes came)
{
    struct conn *c = conn_of(stream);
    struct shell *s = c->shell;
    if (c->begun)
        return true;
    c->begun = true;
    if (!c->stream.tls && speaks_http(came)) {
        refuse_http(c);
        return false;
    }
    if (c->stream.tls || !s->options.keys)
        return true;
    if (tls_begins(came.data[0])) {
        c->stream.tls = tls_create(s->options.keys, true);
        if (!c->stream.tls)
            conn_close(c);
        return c->stream.tls != NULL;
    }
    if (!s->options.open) {
        refuse_keys(c, "this cluster requires a TLS certificate; use --tls-dir or KV_TLS_DIR");
        return false;
    }
    c->clear = true;
    s->counters.clear++;
    return true;
}

static void secured(struct stream *stream)
{
    tcp_ready(conn_of(stream)->shell, conn_of(stream));
}

static void ended(struct stream *stream, int status)
{
    if (status == STREAM_E_TLS && stream->tls)
        refuse_keys(conn_of(stream), tls_why(stream->tls));
    else
        conn_close(conn_of(stream));
}

const struct stream_calls conn_calls = {place, heard, secured, received, ended, conn_written};

void conn_read_update(struct conn *c)
{
    bool wanted = !c->paused && !list_linked(&c->waiting) && !c->close_when_flushed;
    if (c->state == CONN_OPEN && stream_read(&c->stream, wanted) != 0)
        conn_close(c);
}
