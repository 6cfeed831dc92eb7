/* The sockets of Redis clients. */
#include <stdlib.h>

#include "app/descriptors.h"
#include "gate/peers/peers.h"
#include "gate/redis/cluster/cluster.h"
#include "gate/watch/key_watch.h"
#include "gate/redis/lua/eval.h"
#include "gate/redis/redis.h"
#include "round/known.h"

#define BACKLOG         511
#define KEEPALIVE_S     300u
#define KEPT_BYTES      65536u /* of an empty buffer, between commands */
#define GROW_MAX_BYTES  (10u << 20)
#define STUCK_MS        1000u
#define STUCK_MIN_BYTES 16384u
#define SHEDS_AT_ONCE   16u /* Each needs a pass over all connections. */
#define TIMER_MS        1000u
#define WARN_MS         60000u /* between lines about clients that are turned out */

static struct redis_conn *conn_of(struct stream *stream)
{
    return container_of(stream, struct redis_conn, stream);
}

/* ---- closing ---- */

static void free_conn(struct redis_conn *conn)
{
    stream_deinit(&conn->stream);
    backlog_discard(&conn->backlog);
    list_remove(&conn->backlog.resume.link);
    list_remove(&conn->turn.task.link);
    multi_deinit(&conn->multi);
    resp_deinit(&conn->resp);
    buf_deinit(&conn->in);
    buf_deinit(&conn->pushed);
    buf_deinit(&conn->withheld);
    free(conn->argv);
    free(conn);
}

/* libuv has let go of it, and no answer of the cluster is due that would come here. */
static void free_when_over(struct redis_conn *conn)
{
    if (conn->stream.tcp.data == NULL && list_empty(&conn->commands))
        free_conn(conn);
}

static void on_closed(uv_handle_t *handle)
{
    struct redis_conn *conn = handle->data;
    conn->redis->conn_count--;
    conn->gate->metrics.open--;
    conn->stream.tcp.data =
        NULL; /* Not through `handle`: its type differs, so the compiler may miss the store. */
    free_when_over(conn);
}

static void close_conn(struct redis_conn *conn)
{
    conn->closed = true;
    wait_leave(conn);
    if (uv_is_closing((uv_handle_t *)&conn->stream.tcp))
        return;
    (void)gate_waits(conn->gate, conn->counted_bytes, 0);
    conn->counted_bytes = session_charge(conn, 0);
    list_remove(&conn->link);
    list_remove(&conn->dirty);
    uv_close((uv_handle_t *)&conn->stream.tcp, on_closed);
    monitor_stop(conn);
    notify_forget(conn);
    track_forget(conn);
    if (pipeline_next_follower(conn)) /* It may be waiting for the client to read. */
        redis_advance_later(conn);
}

/* ---- limits ---- */

static bool is_short_of_memory(const struct gate *g)
{
    return g->waiting_bytes > (size_t)g->o->memory_mib << 20;
}

/* Besides the connection that asks for more, only one with unread replies or an unfinished command is closed, and only if it
 * holds more than the asker's commands do. One that holds little is spared unless its client has fallen silent. */
static bool may_shed(const struct redis_conn *conn, const struct redis_conn *asker)
{
    bool unfinished = stream_busy(&conn->stream) || output_size(&conn->backlog.plain) || conn->rest.len;
    bool stuck = unfinished && uv_now(conn->gate->loop) - conn->heard_ms > STUCK_MS;
    if (conn != asker && (!unfinished || conn->counted_bytes < asker->turn.charged_bytes))
        return false;
    return !conn->closed && conn->counted_bytes >= (stuck ? STUCK_MIN_BYTES : KEPT_BYTES * 2);
}

/* The connection may be in the middle of a command, so it is only marked here, and `serve` closes it. */
static void shed(struct redis_conn *conn)
{
    struct redis *redis = conn->redis;
    if (log_allowed(uv_hrtime() / 1000, &redis->shed_log.last_us, &redis->shed_log.suppressed)) {
        log_line(&conn->gate->log, LOG_WARN,
                 "event=client_closed id=%llu reason=memory bytes=%zu limit_mib=%u suppressed=%llu",
                 (unsigned long long)conn->id, conn->counted_bytes, conn->gate->o->memory_mib,
                 (unsigned long long)redis->shed_log.suppressed);
        redis->shed_log.suppressed = 0;
    }
    conn->closed = conn->deaf = true;
    (void)gate_waits(conn->gate, conn->counted_bytes, 0);
    conn->counted_bytes = 0;
    if (!list_linked(&conn->dirty))
        list_push_back(&redis->dirty, &conn->dirty);
}

/* Closes the connections that hold the most, so that a client is not punished for what others have left unread. */
static void shed_largest(struct redis_conn *asker)
{
    struct redis *redis = asker->redis;
    for (uint32_t i = 0; i < SHEDS_AT_ONCE && !asker->closed && is_short_of_memory(redis->gate); i++) {
        struct redis_conn *largest = NULL;
        list_each (it, &redis->conns) {
            struct redis_conn *conn = container_of(it, struct redis_conn, link);
            if (may_shed(conn, asker) && (!largest || conn->counted_bytes > largest->counted_bytes))
                largest = conn;
        }
        if (!largest)
            return;
        shed(largest);
    }
}

bool redis_count_bytes(struct redis_conn *conn)
{
    size_t untouched =
        conn->in.cap > GROW_MAX_BYTES ? conn->in.cap - conn->in.len : 0; /* See reserve_input. */
    size_t now = conn->in.cap - untouched + conn->stream.out.bytes.cap + conn->stream.writing.bytes.cap +
                 conn->stream.sealed.cap + conn->backlog.plain.bytes.cap + conn->pushed.cap +
                 conn->withheld.cap + conn->held_bytes + conn->argv_cap * sizeof *conn->argv +
                 conn->resp.cap * sizeof *conn->resp.words,
           before = conn->counted_bytes;
    if (conn->closed)
        return false;
    conn->counted_bytes = now = session_charge(conn, now);
    if (!gate_waits(conn->gate, before, now) &&
        (now >= KEPT_BYTES * 2 || conn->redis->shed_ms != uv_now(conn->gate->loop))) {
        conn->redis->shed_ms =
            uv_now(conn->gate->loop); /* Small connections pay for the search once a millisecond. */
        shed_largest(conn);
    }
    return !conn->closed;
}

/* Empty buffers are kept for the next command only while memory is plentiful. */
static void trim(struct redis_conn *conn)
{
    if (conn->argv_cap * sizeof *conn->argv > KEPT_BYTES && list_empty(&conn->commands)) {
        free(conn->argv);
        conn->argv = NULL;
        conn->argv_cap = 0;
    }
    if (conn->gate->waiting_bytes < ((size_t)conn->gate->o->memory_mib << 20) / 8)
        return;
    stream_trim(&conn->stream, STUCK_MIN_BYTES / 4);
    if (conn->rest.len == 0)
        buf_deinit(&conn->in);
}

/* ---- reading ---- */

/* Doubling a large buffer would hold up the loop with the copy. Such a buffer therefore gets the address space for the largest
 * command at once, and its pages are used only as bytes arrive. */
static int reserve_input(struct redis_conn *conn, size_t bytes)
{
    struct buf *in = &conn->in;
    bool huge = bytes > in->cap - in->len && in->len + bytes > GROW_MAX_BYTES;
    size_t largest = (size_t)conn->gate->o->request_max_mib << 20;
    return buf_reserve(in, huge && largest > bytes ? largest : bytes);
}

static uv_buf_t place(struct stream *stream)
{
    struct redis_conn *conn = conn_of(stream);
    struct redis *redis = conn->redis;
    if (conn->rest.len == 0 || stream->tls)
        return uv_buf_init((char *)redis->received, sizeof redis->received);
    /* A length that a client says makes room only as fast as bytes come. */
    size_t missing = resp_missing(&conn->resp, conn->rest.len), most = conn->in.len + sizeof redis->received;
    missing = missing < sizeof redis->received ? sizeof redis->received : missing < most ? missing : most;
    if (reserve_input(conn, missing) != KV_OK)
        return uv_buf_init(NULL, 0);
    conn->rest.data = conn->in.data + conn->in_at; /* it may have moved, and nothing may come */
    size_t room = conn->in.cap - conn->in.len;
    return uv_buf_init((char *)conn->in.data + conn->in.len, (unsigned)(room < (1u << 30) ? room : 1u << 30));
}

/* What no command has taken stays, in a buffer of the connection's own. */
static void keep_rest(struct redis_conn *conn)
{
    struct buf *in = &conn->in;
    bool own = in->data && conn->rest.data >= in->data && conn->rest.data <= in->data + in->len;
    if (conn->rest.len == 0) {
        buf_clear(in);
        if (in->cap > KEPT_BYTES)
            buf_deinit(in);
        conn->in_at = 0;
    } else if (!own) {
        conn->closed |= buf_set(in, conn->rest) != KV_OK;
        conn->in_at = 0;
    } else {
        conn->in_at = (size_t)(conn->rest.data - in->data);
        if (conn->in_at > in->len / 2) {
            memmove(in->data, conn->rest.data, conn->rest.len);
            in->len = conn->rest.len;
            conn->in_at = 0;
        }
    }
    conn->rest = in->len ? bytes_of(in->data + conn->in_at, in->len - conn->in_at) : (struct bytes){NULL, 0};
}

/* Its commands that are here whole are done all the same, as Redis does them. */
static void end_input(struct redis_conn *conn, bool deaf)
{
    conn->ended = true;
    conn->deaf |= deaf;
    redis_advance(conn);
}

/* What no command takes of it is copied. */
static void received(struct stream *stream, struct bytes plain)
{
    struct redis_conn *conn = conn_of(stream);
    if (plain.len == 0) {
        redis_touch(conn);
        return;
    }
    if (conn->rest.len && stream->tls)
        conn->closed |= reserve_input(conn, plain.len) != KV_OK || buf_append(&conn->in, plain) != KV_OK;
    else if (conn->rest.len)
        conn->in.len += plain.len; /* it is in place */
    conn->rest = conn->rest.len ? bytes_of(conn->in.data + conn->in_at, conn->in.len - conn->in_at) : plain;
    redis_advance(conn);
}

void redis_disconnect(struct redis_conn *conn, const char *why)
{
    struct redis *redis = conn->redis;
    uint64_t now = uv_now(conn->gate->loop);
    conn->closed = conn->deaf = true;
    if (redis->warned_ms && now - redis->warned_ms < WARN_MS)
        return;
    redis->warned_ms = now;
    log_line(&conn->gate->log, LOG_WARN, "event=client_closed id=%llu reason=\"%s\"",
             (unsigned long long)conn->id, why);
}

/* The first byte tells whether it speaks TLS. False: it has to, or must not, and the connection ends. */
static bool begin(struct redis_conn *conn, uint8_t first)
{
    struct sockaddr_storage peer;
    int len = sizeof peer;
    if (conn->begun)
        return true;
    conn->begun = true;
    if (tls_begins(first) && conn->gate->keys) {
        conn->stream.tls = tls_create_for_users(conn->gate->keys);
        return conn->stream.tls != NULL;
    }
    if (tls_begins(first))
        redis_disconnect(conn, "the client uses TLS, but this gateway has no --tls-dir");
    else if (conn->gate->keys &&
             (uv_tcp_getpeername(&conn->stream.tcp, (struct sockaddr *)&peer, &len) != 0 ||
              !address_is_loopback((struct sockaddr *)&peer)))
        redis_disconnect(conn, "a client on another machine must use TLS");
    return !conn->closed;
}

static bool heard(struct stream *stream, struct bytes came)
{
    struct redis_conn *conn = conn_of(stream);
    conn->heard_ms = uv_now(conn->gate->loop);
    list_remove(&conn->link);
    list_push_back(&conn->redis->conns, &conn->link);
    bool is_link = !conn->begun && peers_accept(conn->gate->peers, &stream->tcp, came);
    bool welcome = !is_link && begin(conn, came.data[0]);
    if (!welcome)
        close_conn(conn);
    return welcome;
}

static void secured(struct stream *stream)
{
    conn_of(stream)->who = *tls_peer(stream->tls);
}

static void ended(struct stream *stream, int status)
{
    struct redis_conn *conn = conn_of(stream);
    if (status != STREAM_E_TLS || !stream->tls) {
        end_input(conn, status != UV_EOF);
        return;
    }
    session_audit(conn, AUDIT_HANDSHAKE_FAILED, audit_details("text=\"%s\"", tls_why(stream->tls)));
    conn->closing = true; /* when it has been told why */
    redis_touch(conn);
}

/* While a command waits for others, or for the client to read, what follows it stays in the socket. */
static void read_or_not(struct redis_conn *conn)
{
    bool want = !conn->closing && !conn->ended && (!conn->waits || conn->rest.len < KEPT_BYTES);
    (void)stream_read(&conn->stream, want);
}

/* ---- writing: once a turn of the loop ---- */

static void written(struct stream *stream, int status)
{
    struct redis_conn *conn = conn_of(stream);
    if (status < 0)
        end_input(conn, true);
    else
        redis_advance(conn);
}

/* All that will ever be said is in the stream. */
static bool is_over(const struct redis_conn *conn)
{
    return conn->closing && list_empty(&conn->commands) && !conn->multi.unstarted;
}

static void resume_flush(struct task *task)
{
    redis_advance(container_of(task, struct redis_conn, backlog.resume));
}

static void flush(struct redis_conn *conn)
{
    if (conn->withheld.len)
        withheld_before_write(conn);
    if (conn->deaf) {
        stream_discard(&conn->stream);
        backlog_discard(&conn->backlog);
        return;
    }
    conn->stream.last = is_over(conn);
    bool sliced = output_size(&conn->backlog.plain) > 0;
    if (backlog_flush(&conn->backlog, &conn->stream) != 0) {
        gate_stay_awake(conn->gate);
        end_input(conn, true);
    } else if ((sliced || output_size(&conn->backlog.plain)) && !stream_busy(&conn->stream)) {
        conn->backlog.resume.run = resume_flush;
        task_defer(&conn->redis->tasks, &conn->backlog.resume);
    }
}

void redis_touch(struct redis_conn *conn)
{
    if (uv_is_closing((uv_handle_t *)&conn->stream.tcp) || conn->stream.tcp.data == NULL) {
        free_when_over(conn);
        return;
    }
    keep_rest(conn);
    if (!list_linked(&conn->dirty))
        list_push_back(&conn->redis->dirty, &conn->dirty);
}

/* Answers go out; those that made room for others let these begin. */
static void serve(struct redis_conn *conn)
{
    bool full = output_size(&conn->stream.out) >= REDIS_OUTPUT_BYTES;
    if (conn->ended || conn->closing)
        wait_leave(conn);
    flush(conn);
    if (conn->closed ||
        (is_over(conn) && stream_queued(&conn->stream) + output_size(&conn->backlog.plain) == 0)) {
        close_conn(conn);
        return;
    }
    read_or_not(conn);
    trim(conn);
    if (!redis_count_bytes(conn))
        close_conn(conn);
    else if (full && output_size(&conn->stream.out) == 0) {
        gate_stay_awake(conn->gate);
        redis_advance(conn);
    }
}

static void on_prepare(uv_prepare_t *prepare)
{
    struct redis *redis = prepare->data;
    for (struct list *it; (it = list_pop_front(&redis->dirty)) != NULL;)
        serve(container_of(it, struct redis_conn, dirty));
}

/* ---- coming ---- */

static void refuse(uv_handle_t *handle)
{
    free(handle);
}

/* A client that is one too many is told so. */
static void turn_away(struct redis *redis, uv_stream_t *listener)
{
    static const char why[] = "-ERR max number of clients reached\r\n";
    uv_tcp_t *tcp = malloc(sizeof *tcp);
    uv_buf_t b = uv_buf_init((char *)why, sizeof why - 1);
    errors_record_connection(redis);
    if (!tcp)
        return;
    uv_tcp_init(redis->gate->loop, tcp);
    if (uv_accept(listener, (uv_stream_t *)tcp) == 0)
        (void)uv_try_write((uv_stream_t *)tcp, &b, 1);
    uv_close((uv_handle_t *)tcp, refuse);
}

/* Clients that never log in must not lock out those that do. */
static bool make_room(struct redis *redis)
{
    if (redis->conn_count < redis->gate->o->connections_max && !descriptors_are_low(&redis->gate->log))
        return true;
    struct redis_conn *oldest = session_displace(redis);
    if (oldest)
        close_conn(oldest);
    return oldest != NULL;
}

static void on_connection(uv_stream_t *listener, int status)
{
    struct redis *redis = listener->data;
    const struct gate_options *o = redis->gate->o;
    if (status < 0)
        return;
    struct redis_conn *conn = make_room(redis) ? calloc(1, sizeof *conn) : NULL;
    if (!conn) {
        turn_away(redis, listener);
        return;
    }
    conn->redis = redis;
    conn->gate = redis->gate;
    conn->id = ++redis->next_id;
    conn->mode = listener == (uv_stream_t *)&redis->listener            ? MODE_STANDALONE
                 : listener == (uv_stream_t *)&redis->sentinel_listener ? MODE_SENTINEL
                                                                        : MODE_CLUSTER;
    conn->r = o->r;
    conn->w = o->w;
    conn->strict = o->strict;
    conn->window = REDIS_WINDOW_FIRST;
    conn->begun_ms = conn->heard_ms = uv_now(redis->gate->loop);
    list_init(&conn->commands);
    list_init(&conn->followers);
    list_push_back(&redis->conns, &conn->link);
    redis->conn_count++;
    redis->gate->metrics.connections++;
    redis->gate->metrics.open++;
    stream_init(&conn->stream, &redis->streams, redis->gate->loop);
    conn->stream.tcp.data = conn;
    if (uv_accept(listener, (uv_stream_t *)&conn->stream.tcp) != 0) {
        close_conn(conn);
        return;
    }
    session_accepted(conn);
    uv_tcp_nodelay(&conn->stream.tcp, 1);
    uv_tcp_keepalive(&conn->stream.tcp, 1, KEEPALIVE_S);
    read_or_not(conn);
}

/* The first in the list was silent for longest. */
static void on_timer(uv_timer_t *timer)
{
    struct redis *redis = timer->data;
    uint64_t now = uv_now(redis->gate->loop), idle_ms = redis->gate->o->idle_s * UINT64_C(1000);
    waits_tick(redis);
    track_tick(redis);
    list_each (it, &redis->conns)
        watch_refresh(&redis->rounds, &container_of(it, struct redis_conn, link)->multi.watches);
    list_each_safe (it, &redis->conns) {
        struct redis_conn *conn = container_of(it, struct redis_conn, link);
        if (idle_ms == 0 || now - conn->heard_ms < idle_ms)
            break;
        if (list_empty(&conn->commands) && conn->subscribed_count == 0 && !list_linked(&conn->monitor_link))
            close_conn(conn);
    }
}

/* ---- the door ---- */

static int listen_on(uv_tcp_t *listener, const char *address)
{
    struct sockaddr_storage at;
    int rc = address_parse(address, &at) == KV_OK ? 0 : UV_EINVAL;
    rc = rc ? rc : uv_tcp_bind(listener, (struct sockaddr *)&at, 0);
    return rc ? rc : uv_listen((uv_stream_t *)listener, BACKLOG, on_connection);
}

int redis_start(struct gate *g, struct redis **out)
{
    struct redis *r = calloc(1, sizeof *r);
    if (!r)
        return UV_ENOMEM;
    *out = r;
    uint64_t seed = uv_hrtime();
    (void)uv_random(NULL, NULL, &seed, sizeof seed, 0, NULL);
    prng_init(&r->random, seed);
    static const struct stream_calls calls = {place, heard, secured, received, ended, written};
    r->gate = g;
    r->streams = (struct streams){.calls = &calls, .tls = &tls_calls, .keep_bytes = KEPT_BYTES};
    list_init(&r->conns);
    list_init(&r->dirty);
    list_init(&r->spare);
    list_init(&r->anonymous.conns);
    list_init(&r->anonymous.all);
    uv_tcp_init(g->loop, &r->listener);
    uv_tcp_init(g->loop, &r->sentinel_listener);
    uv_prepare_init(g->loop, &r->prepare);
    uv_timer_init(g->loop, &r->timer);
    r->listener.data = r->sentinel_listener.data = r->prepare.data = r->timer.data = r;
    uv_prepare_start(&r->prepare, on_prepare);
    uv_timer_start(&r->timer, on_timer, TIMER_MS, TIMER_MS);
    uv_unref((uv_handle_t *)&r->prepare);
    uv_unref((uv_handle_t *)&r->timer);
    r->rounds.port = &redis_round_port;
    r->rounds.conflicts_one_key = STEP_CONFLICTS_ONE_KEY;
    tasks_init(&r->tasks, g->loop);
    waits_start(r);
    tracks_init(r);
    list_init(&r->monitors.conns);
    slow_commands_init(&r->slow_commands, g->o->slow_ms);
    r->key_watches = key_watches_create(g);
    r->scripts = scripts_new(g);
    if (!r->key_watches || !r->scripts || notify_start(r) != KV_OK)
        return UV_ENOMEM;
    return listen_on(&r->listener, g->o->redis);
}

int redis_start_cluster(struct redis *r)
{
    r->cluster = cluster_create(r);
    return r->cluster ? listen_on(&r->cluster->listener, r->gate->o->redis_cluster) : UV_ENOMEM;
}

int redis_start_sentinel(struct redis *r)
{
    return listen_on(&r->sentinel_listener, r->gate->o->sentinel);
}

static void close_listener(uv_tcp_t *listener)
{
    if (!uv_is_closing((uv_handle_t *)listener))
        uv_close((uv_handle_t *)listener, NULL);
}

void redis_stop(struct redis *r)
{
    r->stopping = true;
    close_listener(&r->listener);
    close_listener(&r->sentinel_listener);
    if (r->cluster)
        close_listener(&r->cluster->listener);
    list_each_safe (it, &r->conns) {
        struct redis_conn *conn = container_of(it, struct redis_conn, link);
        conn->closing = true;
        redis_touch(conn);
    }
    waits_stop(r);
}

void redis_cut(struct redis *r)
{
    redis_stop(r);
    while (!list_empty(&r->conns))
        close_conn(container_of(r->conns.next, struct redis_conn, link));
}

bool redis_stopped(const struct redis *r)
{
    return r->conn_count == 0;
}

void redis_destroy(struct redis *r)
{
    tasks_drain(&r->tasks);
    for (struct list *it; (it = list_pop_front(&r->spare)) != NULL;)
        free(container_of(it, struct command, link));
    streams_deinit(&r->streams);
    scripts_free(r->scripts);
    paging_destroy(&r->paging);
    known_forget(&r->rounds);
    waits_destroy(r);
    tracks_deinit(r);
    slow_commands_deinit(&r->slow_commands);
    notify_destroy(r);
    key_watches_destroy(r->key_watches);
    free(r->cluster);
    free(r);
}
