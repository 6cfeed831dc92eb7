/* What a connection has to say, and how much of it may wait.
 *
 * Invariant: shell->output_bytes is the sum of what all open clients' connections have queued. */
#include <linux/sockios.h>
#include <sys/ioctl.h>

#include "base/assert.h"
#include "kv_error.h"
#include "server/shell/shell.h"

/* ---- bounds ---- */

/* Values that may be queued. */
static size_t values_max(const struct conn *c)
{
    return c->member ? MEMBER_VALUES_MAX_BYTES
                     : CONN_VALUES_MAX_BYTES + 4 * (size_t)c->shell->options.value_max_bytes;
}

/* A member may have as much coming to it as a coordinator can have in flight. */
static size_t queue_max(const struct conn *c)
{
    return c->member ? INFLIGHT_MAX_BYTES : values_max(c) + CONN_QUEUE_EXTRA_BYTES;
}

void conn_bound_answer(struct conn *c, struct message *m)
{
    struct row *row = m->type == MSG_RESPONSE ? &m->response.row : &m->read_reply.row;
    if ((m->type != MSG_RESPONSE && m->type != MSG_READ_REPLY) || !row->payload)
        return;
    /* Dropping the result of a write costs a retry, which a value as short as a counter's is not worth. */
    bool may_have_written = m->type == MSG_RESPONSE && !m->response.changed_nothing;
    if (may_have_written && row->payload->len <= DEED_VALUE_BYTES)
        return;
    /* A wrapped row can exceed the bound by itself, and must still be readable. */
    if (conn_queued(c) + (row_is_wrapped(row) ? 0 : row->payload->len) <= values_max(c))
        return;
    c->shell->counters.answers_refused++;
    row_release(row);
    if (m->type == MSG_RESPONSE)
        m->response.status = may_have_written ? KV_E_TIMEOUT : KV_E_OVERLOADED;
    else
        m->read_reply.status = KV_E_OVERLOADED;
}

static bool exceeds_window(const struct conn *c, uint32_t requests)
{
    return requests > CONN_WINDOW_MIN && (uint64_t)requests * c->answer_bytes > CONN_WINDOW_BYTES;
}

/* Requests that wait for a lock do not count, because the request that releases the lock may be behind them. */
static bool owes_too_much(const struct conn *c)
{
    if (!exceeds_window(c, c->unanswered))
        return false;
    uint32_t waiting = node_lock_waiters(c->shell->node, c->self.conn);
    return waiting < c->unanswered && exceeds_window(c, c->unanswered - waiting);
}

/* Clients only: if members did that to each other, both might wait for ever. */
bool conn_crowded(const struct conn *c)
{
    if (!c->accepted || c->member)
        return false;
    size_t queued_max = c->paused ? CONN_PAUSE_BYTES / 2 : CONN_PAUSE_BYTES;
    return conn_queued(c) > queued_max || owes_too_much(c) || keeper_holds_clients(c->shell);
}

static bool is_refusal(const struct message *m)
{
    int32_t status = m->type == MSG_RESPONSE ? m->response.status : m->scan_page.status;
    return status != KV_OK && status != KV_E_NOT_FOUND;
}

/* The largest answer is forgotten by a quarter with each smaller one. Refusals are left out: if they counted
 * as small answers, a client that is refused large values would be allowed to ask for more of them. */
static void count_answer(struct conn *c, const struct message *m, size_t bytes)
{
    if (m->type != MSG_RESPONSE && m->type != MSG_SCAN_PAGE)
        return;
    c->unanswered -= c->unanswered > 0;
    if (is_refusal(m))
        return;
    uint32_t faded = c->answer_bytes - c->answer_bytes / 4;
    c->answer_bytes = bytes > faded ? (uint32_t)bytes : faded;
}

void conn_write_count(struct conn *c)
{
    uint64_t now = c->state == CONN_OPEN && !c->member ? conn_queued(c) : 0;
    c->shell->output_bytes += now;
    KV_ASSERT(c->shell->output_bytes >= c->counted_bytes);
    c->shell->output_bytes -= c->counted_bytes;
    c->counted_bytes = now;
}

static void close_slow_reader(struct conn *c)
{
    char host[HOST_MAX_BYTES + 1];
    c->shell->counters.slow_readers++;
    shell_complain(c->shell, tcp_remote_host(c, host), "slow_reader", KV_E_OVERLOADED,
                   "the connection was closed because the peer does not read its responses");
    conn_close(c);
}

/* ---- queueing ---- */

static void frame_queued(struct conn *c)
{
    conn_write_count(c);
    if (!list_linked(&c->dirty))
        list_push_back(&c->shell->dirty, &c->dirty);
    if (conn_queued(c) > queue_max(c)) {
        close_slow_reader(c);
        return;
    }
    struct conn *most = c->shell->output_bytes > OUTPUT_MAX_BYTES ? tcp_slowest_client(c->shell) : NULL;
    if (most)
        close_slow_reader(most);
}

void conn_send_delayed(struct conn *c, struct bytes frame)
{
    if (c->state != CONN_OPEN || c->close_when_flushed)
        return;
    c->open_batch_bytes = 0;
    if (buf_append(&c->stream.out.bytes, frame) != KV_OK) {
        conn_close(c);
        return;
    }
    c->shell->turn_output_bytes += frame.len;
    frame_queued(c);
}

static void count_frame(struct conn *c, const struct message *m, size_t bytes)
{
    c->shell->counters.frames_out++;
    traffic_out(&c->shell->counters, m, bytes);
    if (c->member)
        node_count_traffic(c->shell->node, c->member, bytes, 0);
    count_answer(c, m, bytes);
}

static void send_over_link(struct conn *c, const struct message *m, struct verdict v)
{
    size_t bytes = v.drop ? 0 : delay_send(c->shell, c, m, v.delay_ms);
    count_frame(c, m, bytes);
}

static int queue_message(struct conn *c, const struct message *m)
{
    struct output *out = &c->stream.out;
    if (c->takes_batches && batch_takes(m))
        return batch_append(m, &out->bytes, &c->open_batch_bytes);
    struct wire_frame frame;
    size_t head = out->bytes.len;
    c->open_batch_bytes = 0;
    int rc = wire_encode(m, &out->bytes, &frame);
    return rc ? rc : output_add_payloads(out, head, frame.payloads, frame.payload_count);
}

void conn_send(struct conn *c, const struct message *m)
{
    if (c->state != CONN_OPEN || c->close_when_flushed)
        return;
    struct verdict v = {0};
    wan_judge_sent(c->shell, c, m, &v);
    if (v.drop || v.delay_ms) {
        send_over_link(c, m, v);
        return;
    }
    size_t before = output_size(&c->stream.out);
    int rc = queue_message(c, m);
    if (rc != KV_OK) {
        shell_log(c->shell, LOG_ERROR, "event=unsendable type=%s status=%s", message_name(m->type),
                  kv_error_word(rc));
        conn_close(c); /* half a frame must never be followed by another */
        return;
    }
    size_t bytes = output_size(&c->stream.out) - before;
    count_frame(c, m, bytes);
    c->shell->turn_output_bytes += bytes;
    frame_queued(c);
}

void conn_announce_exit(struct conn *c)
{
    struct message m = {.type = MSG_REFUSED,
                        .cluster = node_cluster_hash(c->shell->node),
                        .refused = {.status = KV_E_UNAVAILABLE,
                                    .text = "this node has stopped",
                                    .unread_hlc = c->causal_hlc + 1}};
    if (!c->accepted || !c->hears_exit)
        return;
    conn_send(c, &m);
    conn_close_when_flushed(c);
}

bool conn_has_unsent(const struct conn *c)
{
    uv_os_fd_t fd;
    int in_kernel = 0;
    if (uv_fileno((const uv_handle_t *)&c->stream.tcp, &fd) == 0)
        (void)ioctl(fd, SIOCOUTQNSD, &in_kernel);
    return c->state == CONN_OPEN && (conn_queued(c) > 0 || in_kernel > 0);
}

/* ---- writing ---- */

void conn_flush(struct conn *c)
{
    struct shell *s = c->shell;
    list_remove(&c->dirty);
    if (c->state != CONN_OPEN)
        return;
    c->open_batch_bytes = 0;
    int rc = stream_flush(&c->stream);
    conn_write_count(c);
    if (rc != 0 || (c->close_when_flushed && !s->ended && conn_queued(c) == 0)) {
        conn_close(c);
    } else if (c->paused && !conn_crowded(c)) {
        c->paused = false;
        list_remove(&c->pause);
        list_push_back(&s->resumed, &c->waiting);
        s->feed_wanted = true;
    }
}

void conn_written(struct stream *stream, int status)
{
    (status < 0 ? conn_close : conn_flush)(conn_of(stream));
}
