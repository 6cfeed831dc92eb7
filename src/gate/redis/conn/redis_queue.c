/* The order of a connection's commands. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/hash.h"
#include "base/prefetch.h"
#include "gate/peers/peers.h"
#include "gate/redis/cluster/cluster.h"
#include "gate/redis/redis.h"
#include "gate/redis/refusal.h"
#include "gate/redis/atomic/step.h"
#include "gate/word.h"

#define SPARE_MAX        1024u
#define TURN_US          1000u /* For one connection, in one iteration of the loop. */
#define VALUES_PER_REPLY (CHARGED_MAX_BYTES / REDIS_OUTPUT_BYTES) /* Scales a written value to the window. */
#define DEFER_MIN_BYTES  (1u << 20)
#define ADOPT_MIN_BYTES  (10u << 20)
#define ARENA_MIN_BYTES  4096u /* An arena that is in use has at least this much memory. */
#define CHARGED_MAX_BYTES \
    (16u << 20) /* While a connection's commands hold this much, its next command waits. */

/* ---- commands ---- */

static struct command *make_command(struct redis_conn *conn)
{
    struct redis *redis = conn->redis;
    struct list *link = list_pop_front(&redis->spare);
    struct command *c = link ? container_of(link, struct command, link) : malloc(sizeof *c);
    if (!c)
        return NULL;
    redis->spare_count -= link != NULL;
    if (redis->spare_count)
        prefetch(container_of(redis->spare.next, struct command, link), COMMAND_HOT_BYTES);
    memset(c, 0, COMMAND_HOT_BYTES);
    c->conn = conn;
    c->gate = conn->gate;
    c->database = conn->database;
    c->begun_us = uv_hrtime() / 1000;
    arena_init(&c->arena, COMMAND_ARENA_BYTES);
    list_push_back(&conn->commands, &c->link);
    conn->command_count++;
    return c;
}

static void release(struct command *c)
{
    struct redis *redis = c->conn->redis;
    list_remove(&c->link);
    c->conn->command_count--;
    charge_clear(&c->charge);
    if (c->multi)
        multi_deinit(c->multi);
    arena_deinit(&c->arena);
    buf_deinit(&c->own);
    buf_deinit(&c->scratch);
    buf_deinit(&c->input);
    free(c->input_argv);
    if (redis->spare_count >= SPARE_MAX) {
        free(c);
        return;
    }
    list_push_front(&redis->spare, &c->link);
    redis->spare_count++;
}

/* Returns where the reply of the connection's oldest command belongs. */
static struct buf *output_of(const struct command *c)
{
    struct redis_conn *conn = c->conn;
    return c->precedes_exec || conn->withheld.len ? &conn->withheld : &conn->stream.out.bytes;
}

struct reply *command_reply(struct command *c)
{
    bool first = c->conn->commands.next == &c->link && !c->conn->closed;
    c->reply = (struct reply){.to = first ? output_of(c) : &c->own,
                              .resp3 = part_in_script(c) ? !part_host(c)->resp2 : c->conn->resp3};
    c->reply_from = c->reply.to->len;
    return &c->reply;
}

bool command_keep(struct command *c)
{
    if (c->argv == c->input_argv)
        return true;
    struct bytes *argv = arena_alloc(&c->arena, c->argc * sizeof *argv);
    for (uint32_t i = 0; argv && i < c->argc; i++) {
        argv[i] = c->argv[i].len ? arena_copy(&c->arena, c->argv[i]) : bytes_of("", 0);
        if (!argv[i].data)
            argv = NULL;
    }
    if (!argv) {
        command_overloaded(c, "out of memory");
        return false;
    }
    c->argv = argv;
    return true;
}

void *command_state(struct command *c, size_t size)
{
    c->state = arena_alloc(&c->arena, size);
    if (c->state)
        memset(c->state, 0, size);
    else
        command_overloaded(c, "out of memory");
    return c->state;
}

bool command_charge(struct command *c, size_t extra_bytes)
{
    size_t arena_bytes = c->arena.used_bytes ? c->arena.used_bytes + ARENA_MIN_BYTES : 0;
    size_t input_bytes = c->input_argv ? c->input.len + c->argc * sizeof *c->argv : 0;
    return charge_set(&c->charge, c->conn,
                      sizeof *c + arena_bytes + c->scratch.cap + input_bytes + extra_bytes);
}

/* A client that asks for many large values at once gets them a few at a time. */
static void adjust_window(struct redis_conn *conn, size_t answer_bytes)
{
    if (answer_bytes > REDIS_OUTPUT_BYTES / REDIS_WINDOW_MAX) {
        uint32_t fit = (uint32_t)(REDIS_OUTPUT_BYTES / answer_bytes);
        conn->window = fit ? fit : 1;
    } else if (conn->window < REDIS_WINDOW_MAX) {
        conn->window++;
    }
}

void command_done(struct command *c)
{
    struct redis_conn *conn = c->conn;
    KV_ASSERT(!c->done);
    c->done = true;
    if (c->cell) {
        if (c->resume)
            task_defer(&conn->redis->tasks, c->resume);
        return;
    }
    line_leave(&c->place);
    struct metrics_call *call = c->info ? metrics_call(&c->gate->metrics, "redis", c->info->name) : NULL;
    if (c->released && call)
        call->released++;
    if (c->failed) {
        errors_record(c, call);
        exec_adapt_error(c);
    }
    if (c->waiter)
        wait_over(c);
    size_t reply_bytes = c->reply.to->len - c->reply_from, value_bytes = c->scratch.len / VALUES_PER_REPLY;
    value_bytes = value_bytes > c->value_weight ? value_bytes : c->value_weight;
    adjust_window(conn, reply_bytes > value_bytes ? reply_bytes : value_bytes);
    buf_deinit(&c->scratch);
    if (c->charge.bytes)
        (void)command_charge(c, 0);
    conn->held_bytes += c->own.cap;
    conn->closed |= c->reply.failed; /* an answer is cut short: no other can follow it */
    if (conn->closed || !redis_count_bytes(conn)) {
        conn->held_bytes -= c->own.cap;
        buf_deinit(&c->own);
    }
    uint64_t duration_us = uv_hrtime() / 1000 - c->begun_us;
    slow_commands_end(c, duration_us);
    metrics_add(&c->gate->metrics, call, duration_us, c->failed);
    redis_advance(conn);
}

/* ---- what commands have in common ---- */

struct kv_request command_request(const struct command *c)
{
    const struct redis_conn *conn = c->conn;
    if (c->form == FORM_VALIDATED)
        return (struct kv_request){.r = conn->r > c->gate->majority ? conn->r : 0,
                                   .flags = (uint32_t)KV_STRICT | KV_MAJORITY | KV_ABSENT_VERSION |
                                            KV_PATIENT | KV_PAGED};
    uint32_t flags = (conn->strict ? KV_STRICT : KV_SLOPPY) | (c->until ? KV_UNTIL : 0);
    return (struct kv_request){.r = conn->r, .w = conn->w, .flags = flags | KV_PATIENT | KV_PAGED};
}

void command_sent(struct command *c, int rc)
{
    if (rc != KV_OK)
        command_fail_status(c, rc, false, kv_reason());
}

void command_fail_status(struct command *c, int status, bool unknown, const char *message)
{
    if (status == KV_E_NOT_PERMITTED)
        session_audit(c->conn, AUDIT_DENIED,
                      audit_details("command=%s reason=gateway_certificate", c->info->name));
    struct reply_error start = refusal_of_status(status);
    if (!unknown && cluster_invites_retry(c, status))
        start.text = "TRYAGAIN ";
    bool said = strstr(message, "the outcome is unknown") != NULL;
    command_refuse(c, start.refusal, "%s%s%s", start.text, message,
                   unknown && !said ? "; it may have been applied" : "");
}

void command_fail(struct command *c, const struct kv_result *r)
{
    command_fail_status(c, r->status, r->unknown, r->message);
}

void command_refuse(struct command *c, enum refusal refusal, const char *format, ...)
{
    char text[512];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    c->failed = true;
    reply_refuse(command_reply(c), refusal, "%s", text);
    command_done(c);
}

void command_syntax(struct command *c)
{
    command_error(c, "ERR syntax error");
}

void command_ok(struct command *c)
{
    reply_simple(command_reply(c), "OK");
    command_done(c);
}

void command_integer(struct command *c, int64_t number)
{
    reply_integer(command_reply(c), number);
    command_done(c);
}

bool command_number(struct command *c, uint32_t i, int64_t *out)
{
    if (word_integer(c->argv[i], out))
        return true;
    command_error(c, "ERR value is not an integer or out of range");
    return false;
}

void command_wrote(struct command *c, const struct kv_result *r)
{
    struct redis_conn *conn = c->conn;
    c->gate->metrics.unordered_writes += r->unordered;
    if (r->status != KV_OK || c->cell)
        return;
    if (conn->waited || conn->copies == 0 || r->acked < conn->copies)
        conn->copies = r->acked;
    conn->waited = false;
}

/* ---- advancing the queue ---- */

struct buf *redis_push(struct redis_conn *conn)
{
    return conn->members ? &conn->pushed : &conn->stream.out.bytes;
}

/* A released transaction has its answers one after the other (redis_multi.c). */
static void count_members(struct redis_conn *conn, const struct command *c)
{
    if (conn->members)
        publish_member_ended(c);
    if (conn->members && --conn->members == 0 && conn->pushed.len) {
        conn->closed |= buf_append(output_of(c), buf_bytes(&conn->pushed)) != KV_OK;
        buf_deinit(&conn->pushed);
    }
    conn->members += c->members;
}

static void send_answers(struct redis_conn *conn)
{
    while (!list_empty(&conn->commands)) {
        struct command *c = container_of(conn->commands.next, struct command, link);
        if (!c->done)
            break;
        conn->held_bytes -= c->own.cap;
        if (c->own.len && !conn->closed)
            conn->closed |= !step_move_reply(output_of(c), &c->own);
        count_members(conn, c);
        if (conn->withheld.len)
            withheld_after_reply(c);
        track_answered(c);
        release(c);
    }
}

bool redis_output_has_room(const struct redis_conn *conn, size_t held_bytes)
{
    return !pace_waits(&conn->pace) &&
           stream_queued(&conn->stream) + output_size(&conn->backlog.plain) + held_bytes < REDIS_OUTPUT_BYTES;
}

/* While memory is short, a connection has one command at a time. */
static bool has_room(const struct redis_conn *conn)
{
    const struct gate *g = conn->gate;
    bool crowded =
        conn->turn.charged_bytes >= CHARGED_MAX_BYTES || g->waiting_bytes > (size_t)g->o->memory_mib << 20;
    return conn->command_count < conn->window && !(crowded && conn->command_count) &&
           redis_output_has_room(conn, conn->held_bytes);
}

/* The commands of a released transaction come before the client's further input. */
static struct bytes *input_of(struct redis_conn *conn)
{
    return conn->multi.released.len ? &conn->multi.released : &conn->rest;
}

static void drop(struct redis_conn *conn, size_t used)
{
    struct bytes *input = input_of(conn);
    *input = bytes_of(input->data + used, input->len - used);
    conn->taken = 0;
}

static bool point_at_words(struct redis_conn *conn)
{
    if (conn->resp.count > conn->argv_cap) {
        struct bytes *argv = realloc(conn->argv, conn->resp.count * sizeof *argv);
        if (!argv)
            return false;
        conn->argv = argv;
        conn->argv_cap = conn->resp.count;
    }
    for (uint32_t i = 0; i < conn->resp.count; i++)
        conn->argv[i] = resp_word(&conn->resp, *input_of(conn), i);
    return true;
}

/* A huge command takes over the connection's buffers, since copying its arguments would hold up the loop. What follows the
 * command is copied instead, provided that it is shorter. */
static void adopt_input(struct command *c)
{
    struct redis_conn *conn = c->conn;
    struct buf following = {0};
    if (c->released || conn->taken < ADOPT_MIN_BYTES || conn->rest.len - conn->taken > conn->taken ||
        buf_set(&following, bytes_of(conn->rest.data + conn->taken, conn->rest.len - conn->taken)) != KV_OK)
        return;
    c->input = conn->in;
    c->input_argv = conn->argv;
    conn->in = following;
    conn->in_at = conn->taken = 0;
    conn->rest = buf_bytes(&conn->in);
    conn->argv = NULL;
    conn->argv_cap = 0;
}

/* A SET is a conditional write on a strict connection, and if it may depend on the current value. */
static enum access access_of(const struct redis_conn *conn, const struct command_info *info)
{
    enum access access = info ? info->access : ACCESS_NONE;
    bool depends = info && (info->flags & CMD_SET_OPTIONS) && conn->resp.count > 3 &&
                   !(conn->resp.count == 5 && (word_is(conn->argv[3], "ex") || word_is(conn->argv[3], "px")));
    return access == ACCESS_PUT && (conn->strict || depends) ? ACCESS_CHANGE : access;
}

/* A browser that a page of another site has made speak to this port: each of its requests has one of the two.
 * Nothing behind it is a command. */
static bool speaks_http(struct bytes first)
{
    return word_is(first, "post") || (first.len >= 5 && word_is(bytes_of(first.data, 5), "host:"));
}

/* Begins the whole command at the front, if it may. */
static bool begin(struct redis_conn *conn)
{
    if (!point_at_words(conn)) {
        conn->closed = true;
        return false;
    }
    const struct command_info *info = command_find(conn->argv[0]);
    if (!info && speaks_http(conn->argv[0])) {
        redis_disconnect(conn, "the client sent HTTP to the Redis port; nothing was done");
        return false;
    }
    enum access access = access_of(conn, info);
    bool has_key = info && info->first && conn->resp.count > (uint32_t)info->first;
    uint64_t hash = has_key ? hash64(conn->argv[info->first]) : 0;
    enum start start = has_room(conn) ? pipeline_when_to_start(conn, info, access, hash) : START_LATER;
    if (start == START_LATER)
        return false;
    struct command *c = make_command(conn);
    if (!c) {
        conn->closed = true;
        return false;
    }
    c->info = info;
    c->access = access;
    c->key_hash = hash;
    c->argv = conn->argv;
    c->argc = conn->resp.count;
    c->start = start == START_IN_LINE && !has_key ? START_NOW : start;
    conn->last = info;
    conn->turn.waited_for_key = false;
    c->precedes_exec = multi_only_queues(&conn->multi, info);
    c->released = conn->multi.unstarted > 0;
    conn->multi.unstarted -= c->released;
    adopt_input(c);
    run_command(c);
    if (!c->done) /* libkv may hold a copy of the arguments. */
        (void)command_charge(c, conn->taken);
    if (!c->done && c->value_weight)
        adjust_window(conn, c->value_weight);
    if (conn->taken)
        drop(conn, conn->taken);
    resp_reset(&conn->resp);
    return true;
}

/* A large command takes long to copy, so it begins in the slice that all tasks share. If those of many connections began in
 * one iteration of the loop, the other gateways could miss this gateway's heartbeats, and close their links. */
static bool begin_or_defer(struct redis_conn *conn)
{
    if (conn->taken < DEFER_MIN_BYTES)
        return begin(conn);
    redis_advance_later(conn);
    return false;
}

/* An answer to what is no command. */
static void complain(struct redis_conn *conn, const char *format, const char *detail)
{
    char text[160];
    struct command *c = make_command(conn);
    if (!c) {
        conn->closed = true;
        return;
    }
    conn->multi.broken = true;
    (void)snprintf(text, sizeof text, format, detail);
    command_error(c, "%s", text);
}

/* Reads on and begins what may begin. False: nothing more can be done now. */
static bool go_on(struct redis_conn *conn)
{
    size_t used, limit = (size_t)conn->gate->o->request_max_mib << 20;
    char detail[80];
    if (pipeline_start_follower(conn))
        return true;
    if (list_linked(&conn->turn.task.link)) /* A follower has paused the connection. */
        return false;
    if (conn->closed || ((conn->closing || conn->redis->stopping) && !conn->multi.unstarted))
        return false;
    if (conn->taken)
        return begin(conn);
    if (pipeline_is_blocked(conn))
        return false;
    multi_advance(&conn->multi);
    if (input_of(conn)->len == 0) {
        conn->closing = conn->ended;
        return false;
    }
    conn->resp.stranger = gate_asks_who(conn->gate) && conn->who.role == IDENTITY_NONE;
    switch (resp_next(&conn->resp, *input_of(conn), conn->multi.unstarted ? SIZE_MAX : limit, &used)) {
    case RESP_MORE: conn->closing = conn->ended; return false;
    case RESP_SKIP:
        drop(conn, used);
        conn->closing = conn->ended;
        return false;
    case RESP_COMMAND:
        if (conn->resp.count) {
            conn->taken = used;
            return begin_or_defer(conn);
        }
        break; /* an empty line, which redis-cli --pipe sends */
    case RESP_REFUSED:
        (void)snprintf(detail, sizeof detail, "%u MiB", conn->gate->o->request_max_mib);
        complain(conn, "UNSUPPORTED string exceeds maximum allowed size: a command is limited to %s", detail);
        break;
    case RESP_BROKEN:
        complain(conn, "ERR Protocol error: %s", conn->resp.why);
        conn->closing = true;
        return false;
    }
    drop(conn, used);
    resp_reset(&conn->resp);
    return true;
}

static void resume(struct task *task)
{
    struct redis_conn *conn = container_of(task, struct redis_conn, turn.task);
    conn->turn.used_us = 0;
    redis_advance(conn);
}

void redis_advance_later(struct redis_conn *conn)
{
    conn->turn.task.run = resume;
    task_defer(&conn->redis->tasks, &conn->turn.task);
}

void redis_pause(struct redis_conn *conn, struct list *tasks)
{
    conn->turn.task.run = resume;
    list_push_back(tasks, &conn->turn.task.link);
}

void redis_turn_spend(struct redis_conn *conn, uint64_t us)
{
    struct conn_turn *turn = &conn->turn;
    uint64_t loop_ms = uv_now(conn->gate->loop);
    turn->used_us = (turn->loop_ms == loop_ms ? turn->used_us : 0) + us;
    turn->loop_ms = loop_ms;
}

bool redis_turn_is_over(const struct redis_conn *conn)
{
    return conn->turn.used_us >= TURN_US && conn->turn.loop_ms == uv_now(conn->gate->loop);
}

/* Begins commands until the connection has to wait or has used up its time. */
static void take_turn(struct redis_conn *conn)
{
    for (uint64_t since_us = uv_hrtime() / 1000; go_on(conn);) {
        send_answers(conn);
        uint64_t now_us = uv_hrtime() / 1000;
        redis_turn_spend(conn, now_us - since_us);
        since_us = now_us;
        if (redis_turn_is_over(conn)) {
            redis_advance_later(conn);
            return;
        }
    }
}

static void drop_if_abandoned(struct redis_conn *conn)
{
    uv_os_fd_t fd;
    if ((conn->rest.len || pipeline_next_follower(conn)) && !conn->closed && !conn->multi.unstarted &&
        uv_fileno((uv_handle_t *)&conn->stream.tcp, &fd) == 0 &&
        stall_outlasted_client(&conn->gate->stall, fd))
        redis_disconnect(
            conn, "the client hung up while the gateway was paused; its waiting commands were dropped");
}

void redis_advance(struct redis_conn *conn)
{
    if (conn->turning)
        return;
    conn->turning = true;
    drop_if_abandoned(conn);
    send_answers(conn);
    bool joined =
        peers_joined(conn->gate->peers); /* sentinel.c resumes the connections that wait for this. */
    if (joined && !list_linked(&conn->turn.task.link))
        take_turn(conn);
    send_answers(conn);
    conn->waits = !joined || conn->taken || pipeline_is_blocked(conn) || list_linked(&conn->turn.task.link);
    conn->turning = false;
    redis_touch(conn);
}
