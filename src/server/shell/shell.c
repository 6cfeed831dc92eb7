/* The clockwork of the shell: one turn after another; see shell.h. */
#include "server/shell/shell.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/log.h"
#include "kv_error.h"
#include "server/node/risk.h"

uint64_t shell_now_us(void)
{
    return uv_hrtime() / 1000;
}

struct now shell_now(const struct shell *s)
{
    uv_timeval64_t t = {0};
    uv_gettimeofday(&t);
    int64_t wall_ms = t.tv_sec * 1000 + t.tv_usec / 1000 + s->options.clock_skew_ms + s->faults.skew_ms;
    struct timespec boot = {0};
    (void)clock_gettime(CLOCK_BOOTTIME, &boot);
    return (struct now){.mono_us = shell_now_us(),
                        .wall_ms = wall_ms > 0 ? (uint64_t)wall_ms : 0,
                        .boot_ms = (uint64_t)boot.tv_sec * 1000 + (uint64_t)boot.tv_nsec / 1000000};
}

void shell_log(struct shell *s, enum log_level level, const char *format, ...)
{
    char text[1024];
    va_list args;
    va_start(args, format);
    (void)log_format(text, sizeof text, format, args);
    va_end(args);
    log_line(&s->options.log, level, "%s", text);
}

/* The place of a complaint, or one whose minute is over. NULL: too many hosts send malformed bytes, which
 * with datagrams takes no more than forged addresses. */
static struct complaint *complaint_of(struct shell *s, const char *host, const char *user, const char *event,
                                      uint64_t now_us)
{
    struct complaint *oldest = &s->complaints[0];
    for (uint32_t i = 0; i < COMPLAINTS_MAX; i++) {
        struct complaint *it = &s->complaints[i];
        if (it->event && strcmp(it->host, host) == 0 && strcmp(it->user, user) == 0 &&
            strcmp(it->event, event) == 0)
            return it;
        if (it->last_us < oldest->last_us)
            oldest = it;
    }
    if (oldest->last_us && now_us - oldest->last_us < COMPLAINT_EVERY_US)
        return NULL;
    *oldest = (struct complaint){.event = event, .suppressed = s->complaints_lost};
    s->complaints_lost = 0;
    snprintf(oldest->host, sizeof oldest->host, "%s", host);
    snprintf(oldest->user, sizeof oldest->user, "%s", user);
    return oldest;
}

static void complain(struct shell *s, const char *host, const char *user, const char *event, int rc,
                     const char *text)
{
    uint64_t now_us = shell_now_us();
    struct complaint *it = complaint_of(s, host, user, event, now_us);
    s->complaints_lost += it == NULL;
    if (!it || !log_allowed(now_us, &it->last_us, &it->suppressed))
        return;
    if (*user)
        shell_log(s, LOG_WARN, "event=%s host=%s user=\"%s\" status=%s suppressed=%llu text=\"%s\"", event,
                  host, user, kv_error_word(rc), (unsigned long long)it->suppressed, text);
    else
        shell_log(s, LOG_WARN, "event=%s host=%s status=%s suppressed=%llu text=\"%s\"", event, host,
                  kv_error_word(rc), (unsigned long long)it->suppressed, text);
    it->suppressed = 0;
}

void shell_complain(struct shell *s, const char *host, const char *event, int rc, const char *text)
{
    complain(s, host, "", event, rc, text);
}

void shell_complain_about(struct shell *s, const struct conn *c, const char *event, int rc, const char *text)
{
    char host[HOST_MAX_BYTES + 1];
    complain(s, tcp_remote_host(c, host), c->stream.tls ? tls_claimed_name(c->stream.tls) : "", event, rc,
             text);
}

/* ---- stepping ---- */

static bool on_storage_done(struct storage_job *job, void *arg)
{
    struct shell *s = arg;
    step_job(s, job);
    storage_job_release(job);
    return !s->ended && s->turn_output_bytes < TURN_OUTPUT_MAX_BYTES;
}

void shell_message(struct shell *s, struct conn *c, struct message *m, struct bytes body)
{
    size_t header_bytes = body.data == c->in.whole.data ? WIRE_HEADER_BYTES : 0; /* A batch has only one. */
    size_t bytes = header_bytes + body.len + wire_payload_bytes(&c->in.header);
    s->counters.frames_in++;
    traffic_in(&s->counters, m->type, bytes);
    if (c->member)
        node_count_traffic(s->node, c->member, 0, bytes);
    struct verdict v = {0};
    if (s->faults.count)
        v = faults_judge(&s->faults, m->type == MSG_HELLO ? m->hello.member_id : c->member);
    wan_judge_received(s, c, m, &v);
    if (v.drop || !access_allows(s, c, m))
        return;
    audit_message(s, c, m);
    if (keeper_message(s, c, m))
        return;
    if (m->type == MSG_FAULT && c->accepted) {
        lab_order(s, c, m);
        return;
    }
    if (m->type == MSG_STATS_GET && m->stats_get.activity && c->accepted) {
        activity_reply(s, c, m);
        return;
    }
    if (m->type == MSG_REQUEST)
        storage_loop_wanted(s->storage);
    for (int i = 0; i < 1 + v.twice; i++) {
        if (v.delay_ms)
            delay_message(s, c, body, v.delay_ms);
        else
            step_queue_message(&s->stepper, c, m);
    }
}

static void refuse_version(struct shell *s, struct conn *c, const char *host)
{
    char text[96];
    snprintf(text, sizeof text, "this node speaks protocol version %u, not %u", PROTOCOL_VERSION,
             c->in.header.version);
    shell_complain(s, host, "foreign_version", KV_E_VERSION, text);
    struct message m = {.type = MSG_REFUSED,
                        .id = c->in.header.id,
                        .cluster = node_cluster_hash(s->node),
                        .refused = {.status = KV_E_VERSION, .text = text}};
    conn_send(c, &m);
    conn_flush(c);
}

void shell_refuse_frame(struct shell *s, struct conn *c, int rc)
{
    char host[HOST_MAX_BYTES + 1];
    s->counters.malformed++;
    tcp_remote_host(c, host);
    if (rc == KV_E_VERSION)
        refuse_version(s, c, host);
    else
        shell_complain(s, host, "malformed_frame", rc, kv_error_text(rc));
    conn_close(c);
}

/* ---- the clockwork ---- */

static void on_tick(void *context)
{
    struct shell *s = context;
    struct event e = {.type = EV_TICK,
                      .disk_full = storage_full(s->storage),
                      .table_repair = storage_table_repair(s->storage),
                      .census = &s->dead_rows.published};
    shell_step(s, &e);
}

static void on_again(uv_idle_t *idle)
{
    (void)idle;
}

/* Connections whose turn has come read on: first those that wait for memory, then those that were paused. */
static void feed(struct shell *s)
{
    uint32_t fed = 0;
    s->feed_wanted = false;
    for (size_t i = 0; i < sizeof s->pools / sizeof *s->pools; i++)
        for (; pool_ready(&s->pools[i]) && fed < FEED_MAX; fed++)
            conn_feed(container_of(s->pools[i].waiting.next, struct conn, waiting));
    for (; !list_empty(&s->resumed) && fed < FEED_MAX; fed++)
        conn_feed(container_of(s->resumed.next, struct conn, waiting));
    if (fed == FEED_MAX)
        s->feed_wanted = true;
}

/* A request that begins to wait for a lock makes room on its connection, although no answer is written. So does the end of
 * the wait for the access list. */
static void reconsider_paused(struct shell *s)
{
    bool is_released = keeper_releases_clients(s);
    if (list_empty(&s->paused) || (s->lock_waits == node_lock_waits(s->node) && !is_released))
        return;
    s->lock_waits = node_lock_waits(s->node);
    list_each (it, &s->paused) {
        struct conn *c = container_of(it, struct conn, pause);
        if (!list_linked(&c->dirty) && !conn_crowded(c))
            list_push_back(&s->dirty, &c->dirty);
    }
}

/* The end of a turn: disk first, since its completions make more output, then one write per connection. */
static void end_turn(struct shell *s)
{
    uint32_t left = TURN_EVENTS_MAX, done = 1;
    for (uint32_t rounds = 0; done && rounds < TURN_ROUNDS_MAX && !s->ended; rounds++) {
        step_renew_time(&s->stepper);
        done = storage_flush(s->storage, left);
        left -= done;
    }
    for (uint32_t i = 0; i < POOLS; i++) /* Any step may have made room in the node. */
        s->feed_wanted |= !list_empty(&s->pools[i].waiting);
    if (s->feed_wanted && !s->ended)
        feed(s);
    reconsider_paused(s);
    struct list *node;
    while ((node = list_pop_front(&s->dirty)) != NULL)
        conn_flush(container_of(node, struct conn, dirty));
    s->turn_output_bytes = 0;
    if (s->ended)
        return;
    if (s->feed_wanted || storage_pending(s->storage))
        uv_idle_start(&s->again, on_again);
    else
        uv_idle_stop(&s->again);
}

static void on_prepare(uv_prepare_t *prepare)
{
    struct shell *s = container_of(prepare, struct shell, prepare);
    if (s->ended)
        return;
    activity_turn(s->activity);
    if (list_empty(&s->dirty) && storage_linger(s->storage))
        uv_idle_start(&s->again, on_again);
    else
        end_turn(s);
    if (!s->ended)
        alarm_set(&s->tick, node_deadline_us(s->node));
}

/* Stamps are made of wall time, so the operator should know when the clock was set. */
static void check_clock(struct shell *s)
{
    struct now now = shell_now(s);
    int64_t ahead_ms = (int64_t)now.wall_ms - (int64_t)(now.mono_us / 1000);
    int64_t jump_ms = ahead_ms - s->wall_ahead_ms;
    if (jump_ms > CLOCK_JUMP_WARN_MS || jump_ms < -CLOCK_JUMP_WARN_MS)
        shell_log(s, LOG_WARN,
                  "event=clock_jumped by_ms=%lld text=\"the system clock was changed, or the machine was "
                  "suspended\"",
                  (long long)jump_ms);
    s->wall_ahead_ms = ahead_ms;
}

/* Who looks for the reason why others called this node dead finds it here. */
static void check_loop(struct shell *s)
{
    uint64_t now_us = shell_now_us(), due_us = s->second_us + 1000000;
    s->second_us = now_us;
    if (now_us > due_us + LOOP_STALL_WARN_US)
        shell_log(
            s, LOG_WARN,
            "event=stalled ms=%llu text=\"the event loop did not run for this long; the process was paused, "
            "starved of CPU time, or blocked on disk I/O\"",
            (unsigned long long)(now_us - due_us) / 1000);
}

static void check_disk(struct shell *s, const struct storage_counters *c)
{
    if (c->slow_writes == s->slow_writes)
        return;
    s->slow_writes = c->slow_writes;
    if (!log_allowed(shell_now_us(), &s->slow_us, &s->slow_suppressed))
        return;
    shell_log(
        s, LOG_WARN,
        "event=slow_disk ms=%llu suppressed=%llu text=\"a batch of writes took this long to reach the disk, "
        "which delayed its requests\"",
        (unsigned long long)c->last_slow_us / 1000, (unsigned long long)s->slow_suppressed);
    s->slow_suppressed = 0;
}

static void check_descriptors(struct shell *s)
{
    uint64_t failures = store_descriptor_failures();
    if (failures != s->descriptor_failures)
        shell_complain(s, "-", "out_of_files", KV_E_OVERLOADED,
                       "the store cannot open a file because no file descriptor is free; it refuses writes, "
                       "as on a full "
                       "disk, until some are free; raise the limit of open files");
    s->descriptor_failures = failures;
}

static void on_second(uv_timer_t *timer)
{
    struct shell *s = container_of(timer, struct shell, second);
    tcp_check(s);
    wan_tick(s);
    check_clock(s);
    check_loop(s);
    keys_look(s, s->second_us);
    keeper_tick(s);
    struct storage_counters c = storage_counters(s->storage);
    check_disk(s, &c);
    check_descriptors(s);
    storage_use_memory(s->storage, s->options.memory_bytes);
    indexing_poll(s->storage, &(struct indexing_poll){.mode = s->options.index,
                                                      .now_hlc = node_now_hlc(s->node),
                                                      .log = &s->options.log});
    rowcount_poll(&s->rows, s->loop, &c);
    dead_rows_poll(&s->dead_rows, s->storage, &s->rows, shell_now(s).wall_ms);
    storage_look_for_garbage(s->storage);
    if (s->stopping && shell_now_us() - s->stop_us > STOP_GRACE_US) {
        shell_log(s, LOG_WARN, "event=stop_grace_over");
        shell_end(s, 0);
    }
}

static void on_signal(uv_signal_t *signal, int number)
{
    struct shell *s = signal->data;
    if (s->stopping) {
        shell_log(s, LOG_WARN, "event=second_signal signal=%d", number);
        shell_end(s, 0);
        return;
    }
    s->stopping = true;
    s->stop_us = shell_now_us();
    shell_log(s, LOG_INFO, "event=stopping signal=%d", number);
    struct event e = {.type = EV_STOP};
    shell_step(s, &e);
}

static void start_signal(struct shell *s, uv_signal_t *signal, int number)
{
    uv_signal_init(s->loop, signal);
    signal->data = s;
    uv_signal_start(signal, on_signal, number);
}

/* Reads whose requests are over may hang on a slow disk. All that was acknowledged is written. */
static void on_leave(uv_timer_t *timer)
{
    struct shell *s = container_of(timer, struct shell, second);
    bool is_late = shell_now_us() - s->end_us > LEAVE_GRACE_US, all_closed = tcp_close_accepted(s, !is_late);
    if (all_closed && !storage_reads(s->storage) && !s->rows.running) {
        uv_close((uv_handle_t *)timer, NULL);
    } else if (is_late) {
        shell_log(s, LOG_WARN,
                  "event=stopped status=%d text=\"the node exits without waiting for disk reads that are "
                  "still in progress\"",
                  s->exit_status);
        _exit(s->exit_status);
    }
}

void shell_end(struct shell *s, int status)
{
    if (s->ended)
        return;
    s->ended = true;
    s->exit_status = status;
    for (uint32_t i = 0; i < s->conn_cap; i++)
        if (s->conns[i])
            conn_announce_exit(s->conns[i]);
    struct list *node;
    while ((node = list_pop_front(&s->dirty)) != NULL)
        conn_flush(container_of(node, struct conn, dirty)); /* the last answers */
    /* The sockets close before the last disk writes, which can be slow. A request that arrived meanwhile would get no answer,
     * and a client that is not told of the exit cannot repeat a mergeable write at another node. */
    (void)names_end(&s->names, NULL);
    listeners_close(&s->listeners);
    tcp_close_all(s);
    rowcount_stop(&s->rows);
    storage_stop(s->storage);
    delay_deinit(s);
    uv_handle_t *const handles[] = {(uv_handle_t *)&s->tick.timer, (uv_handle_t *)&s->prepare,
                                    (uv_handle_t *)&s->again,      (uv_handle_t *)&s->sigterm,
                                    (uv_handle_t *)&s->sigint,     (uv_handle_t *)&s->sighup};
    for (size_t i = 0; i < sizeof handles / sizeof *handles; i++)
        uv_close(handles[i], NULL);
    s->end_us = shell_now_us();
    uv_timer_start(&s->second, on_leave, LEAVE_POLL_MS, LEAVE_POLL_MS);
    on_leave(&s->second);
}

int shell_start(struct shell *s, uv_loop_t *loop, const struct shell_options *options, struct node *node,
                struct store *store, char error[256])
{
    memset(s, 0, sizeof *s);
    s->loop = loop;
    s->options = *options;
    s->node = node;
    s->streams = (struct streams){.calls = &conn_calls, .tls = &tls_calls, .keep_bytes = CONN_KEEP_BYTES};
    if (s->options.stall_us == 0)
        s->options.stall_us = FRAME_STALL_MAX_US;
    for (uint32_t i = 0; i < POOLS; i++) {
        s->pools[i].max_bytes = RECEIVE_MAX_BYTES - RECEIVE_CLIENTS;
        list_init(&s->pools[i].waiting);
    }
    s->pools[POOL_CLIENTS].max_bytes = RECEIVE_CLIENTS;
    s->pools[POOL_CLIENTS_SHORT].max_bytes = RECEIVE_CLIENTS_SHORT;
    struct list *const lists[] = {&s->dirty, &s->paused, &s->resumed, &s->strangers, &s->delayed};
    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++)
        list_init(lists[i]);
    map_init(&s->peers);
    names_init(&s->names, loop);
    arena_init(&s->receive_arena, WIRE_ARENA_MAX_BYTES);
    faults_init(&s->faults, shell_now_us());
    wan_init(s);
    s->activity = activity_create(options->slow_request_ms);
    int rc = s->activity ? outbox_init(&s->out) : KV_E_NO_MEMORY;
    if (rc == KV_OK)
        rc = keeper_start(s);
    if (rc == KV_OK)
        rc = listeners_open(s, error);
    if (rc != KV_OK)
        return rc;
    rc = storage_create(loop, store, options->sync, on_storage_done, s, &s->storage);
    if (rc != KV_OK) {
        snprintf(error, 256, "cannot start the storage thread");
        return rc;
    }
    storage_on_risk(s->storage, node_token_at_risk, node);
    storage_use_memory(s->storage, options->memory_bytes);
    if (store_journal_was_damaged(store))
        shell_log(s, LOG_WARN,
                  "event=journal_damaged text=\"a journal table was damaged, and the readable entries were "
                  "recovered; writes were lost only if a rows_lost event follows; check the disk\"");
    rowcount_init(&s->rows, s->storage);
    alarm_init(&s->tick, loop, on_tick, s);
    uv_timer_init(loop, &s->second);
    uv_timer_start(&s->second, on_second, 1000, 1000);
    struct now now = shell_now(s);
    s->wall_ahead_ms = (int64_t)now.wall_ms - (int64_t)(now.mono_us / 1000);
    s->second_us = now.mono_us;
    uv_prepare_init(loop, &s->prepare);
    uv_prepare_start(&s->prepare, on_prepare);
    uv_idle_init(loop, &s->again);
    start_signal(s, &s->sigterm, SIGTERM);
    start_signal(s, &s->sigint, SIGINT);
    keys_watch(s);
    struct event e = {.type = EV_START};
    shell_step(s, &e);
    return KV_OK;
}

void shell_deinit(struct shell *s)
{
    storage_destroy(s->storage);
    free(s->activity);
    keeper_destroy(s->keeper);
    tcp_deinit(s);
    names_deinit(&s->names);
    outbox_deinit(&s->out);
    arena_deinit(&s->receive_arena);
    buf_deinit(&s->udp_out);
    buf_deinit(&s->udp_sealed);
    buf_deinit(&s->udp_plain);
    streams_deinit(&s->streams);
    sealers_deinit(&s->seals);
}
