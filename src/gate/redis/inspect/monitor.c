#include "gate/redis/inspect/monitor.h"

#include <sys/time.h>

#include "gate/redis/redis.h"

#define UNREAD_MAX_BYTES (8u << 20) /* A monitor that falls further behind is disconnected. */
#define TRACE_MAX_BYTES  (1u << 20) /* A longer trace is sent before its step ends. */

static bool describe(const struct command *c, const struct bytes *argv, uint32_t argc, struct buf *line)
{
    struct timeval now;
    gettimeofday(&now, NULL);
    return buf_printf(line, "+%lld.%06ld [%u %s]", (long long)now.tv_sec, (long)now.tv_usec, c->database,
                      part_in_script(c) ? "lua" : c->conn->session.address.text) == KV_OK &&
           excerpt_quote(argv, argc, command_has(c, CMD_SECRET), line) == KV_OK &&
           buf_append(line, bytes_str("\r\n")) == KV_OK;
}

static void send_line(struct redis_conn *conn, struct bytes line)
{
    struct buf *out = redis_push(conn);
    if (out->len + line.len > UNREAD_MAX_BYTES || buf_append(out, line) != KV_OK)
        redis_disconnect(conn, "the client does not read the output of MONITOR fast enough");
    (void)redis_count_bytes(conn);
    if (!conn->turning) /* redis_touch moves the input buffer, into which a running command points. */
        redis_touch(conn);
}

static void broadcast(struct monitors *all, struct bytes lines, const struct redis_conn *except)
{
    if (all->count == 0 || lines.len == 0)
        return;
    list_each (it, &all->conns) {
        struct redis_conn *conn = container_of(it, struct redis_conn, monitor_link);
        if ((!except || conn != except) && !conn->closed &&
            session_is_operator(conn)) /* AUTH can change its user. */
            send_line(conn, lines);
    }
}

size_t monitor_position(const struct monitor_trace *trace)
{
    return trace->sent + trace->lines.len;
}

void monitor_rewind(struct monitor_trace *trace, size_t position)
{
    if (position < monitor_position(trace))
        trace->lines.len = position > trace->sent ? position - trace->sent : 0;
}

void monitor_flush(struct redis *redis, struct monitor_trace *trace)
{
    broadcast(&redis->monitors, buf_bytes(&trace->lines), NULL);
    trace->sent += trace->lines.len;
    trace->lines.len = 0;
}

static void report(const struct command *c, const struct bytes *argv, uint32_t argc)
{
    struct redis *redis = c->conn->redis;
    struct buf line = {0};
    if (redis->monitors.count && describe(c, argv, argc, &line)) {
        struct monitor_trace *trace = c->cell ? &part_host(c)->trace : NULL;
        if (!trace || list_linked(&c->conn->monitor_link)) /* A trace would also reach its own author. */
            broadcast(&redis->monitors, buf_bytes(&line), c->conn);
        else if (buf_append(&trace->lines, buf_bytes(&line)) == KV_OK && trace->lines.len > TRACE_MAX_BYTES)
            monitor_flush(redis, trace);
    }
    buf_deinit(&line);
}

void monitor_report_exec(const struct command *c)
{
    struct bytes name = bytes_str("EXEC");
    report(c, &name, 1);
}

void monitor_report(const struct command *c)
{
    const struct multi *m = &c->conn->multi;
    bool runs_later = m->on && (command_has(c, CMD_EXEC) || !command_has(c, CMD_NO_QUEUE));
    if (c->conn->redis->monitors.count == 0 || (runs_later && !c->cell))
        return;
    report(c, c->argv, c->argc);
    if (c->released && m->unstarted == 0)
        monitor_report_exec(c);
}

void monitor_stop(struct redis_conn *conn)
{
    conn->redis->monitors.count -= list_linked(&conn->monitor_link);
    list_remove(&conn->monitor_link);
}

void run_monitor(struct command *c)
{
    struct monitors *all = &c->conn->redis->monitors;
    if (!command_require_operator(c, "monitor"))
        return;
    if (!list_linked(&c->conn->monitor_link)) {
        list_push_back(&all->conns, &c->conn->monitor_link);
        all->count++;
    }
    command_ok(c);
}
