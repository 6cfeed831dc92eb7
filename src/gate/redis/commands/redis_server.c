/* Commands about the connection, the gate and its cluster. */
#include <stdio.h>
#include <stdlib.h>

#include "gate/redis/pubsub/pubsub.h"
#include "gate/redis/redis.h"
#include "gate/redis/refusal.h"
#include "gate/word.h"

/* ---- the connection ---- */

void run_ping(struct command *c)
{
    if (c->argc > 2) {
        command_error(c, "ERR wrong number of arguments for 'ping' command");
        return;
    }
    if (notify_pong(c))
        return;
    if (c->argc == 2)
        reply_bytes(command_reply(c), c->argv[1]);
    else
        reply_simple(command_reply(c), "PONG");
    command_done(c);
}

void run_echo(struct command *c)
{
    reply_bytes(command_reply(c), c->argv[1]);
    command_done(c);
}

void run_quit(struct command *c)
{
    c->conn->closing = true;
    command_ok(c);
}

static void forget_what_was_said(struct redis_conn *conn)
{
    const struct gate_options *o = conn->gate->o;
    conn->r = o->r;
    conn->w = o->w;
    conn->strict = o->strict;
    conn->resp3 = false;
    conn->name[0] = 0;
    conn->database = 0;
    conn->copies = 0;
}

void run_reset(struct command *c)
{
    forget_what_was_said(c->conn);
    multi_reset(c->conn);
    notify_forget(c->conn);
    track_forget(c->conn);
    monitor_stop(c->conn);
    session_reset(c->conn);
    reply_simple(command_reply(c), "RESET");
    command_done(c);
}

/* A name that CLIENT LIST can print. False after an answer. */
static bool take_name(struct command *c, struct bytes word, const char *what, char out[REDIS_NAME_MAX + 1])
{
    bool ok = true;
    for (size_t i = 0; ok && i < word.len; i++)
        ok = word.data[i] > ' ' && word.data[i] < 127;
    if (!ok)
        command_error(c, "ERR %s cannot contain spaces, newlines or special characters.", what);
    else if (word.len > REDIS_NAME_MAX)
        command_unsupported(c, "%s are limited to %u bytes", what, REDIS_NAME_MAX);
    else {
        memcpy(out, word.data, word.len);
        out[word.len] = 0;
        return true;
    }
    return false;
}

static void reply_hello(struct command *c)
{
    struct reply *reply = command_reply(c);
    bool has_role = c->conn->mode != MODE_SENTINEL;
    reply_map(reply, has_role ? 7 : 6);
    reply_text(reply, "server");
    reply_text(reply, "redis"); /* redis-py looks */
    reply_text(reply, "version");
    reply_text(reply, REDIS_VERSION);
    reply_text(reply, "proto");
    reply_integer(reply, c->conn->resp3 ? 3 : 2);
    reply_text(reply, "id");
    reply_integer(reply, (int64_t)c->conn->id);
    reply_text(reply, "mode");
    reply_text(reply, redis_mode_name(c->conn->mode));
    if (has_role) {
        reply_text(reply, "role");
        reply_text(reply, "master");
    }
    reply_text(reply, "modules");
    reply_array(reply, 0);
    command_done(c);
}

struct hello {
    int64_t version;
    char name[REDIS_NAME_MAX + 1];
    uint32_t auth; /* the word AUTH; 0: there is none */
};

/* False after an answer. */
static bool parse_hello(struct command *c, struct hello *h)
{
    *h = (struct hello){.version = c->conn->resp3 ? 3 : 2};
    memcpy(h->name, c->conn->name, sizeof h->name);
    if (c->argc > 1 && (!word_integer(c->argv[1], &h->version) || h->version < 2 || h->version > 3)) {
        command_error(c, "NOPROTO unsupported protocol version");
        return false;
    }
    for (uint32_t i = 2; i < c->argc; i += 2) {
        if (i + 1 < c->argc && word_is(c->argv[i], "setname")) {
            if (!take_name(c, c->argv[i + 1], "Client names", h->name))
                return false;
        } else if (i + 2 < c->argc && word_is(c->argv[i], "auth")) {
            h->auth = i++;
        } else {
            command_error(c, "ERR Syntax error in HELLO option '%.*s'",
                          (int)(c->argv[i].len < 64 ? c->argv[i].len : 64), (const char *)c->argv[i].data);
            return false;
        }
    }
    return true;
}

static void finish_hello(struct command *c)
{
    struct hello h;
    if (!parse_hello(c, &h))
        return;
    memcpy(c->conn->name, h.name, sizeof h.name);
    c->conn->resp3 = h.version == 3;
    reply_hello(c);
}

/* Where AUTH fails nothing else is changed. */
void run_hello(struct command *c)
{
    struct hello h;
    if (!parse_hello(c, &h))
        return;
    if (!h.auth)
        finish_hello(c);
    else if (command_keep(c))
        command_login(c, c->argv[h.auth + 1], c->argv[h.auth + 2], finish_hello);
}

/* ---- CLIENT ---- */

static char client_flag(const struct redis_conn *conn)
{
    if (list_linked(&conn->monitor_link))
        return 'O';
    return conn->subscribed_count ? 'P' : 'N';
}

static void say_client(const struct redis_conn *conn, struct buf *out)
{
    struct sockaddr_storage local;
    int len = sizeof local;
    uv_os_fd_t fd = -1;
    uint64_t now = uv_now(conn->gate->loop);
    size_t waiting = stream_queued(&conn->stream);
    bool bound = uv_tcp_getsockname(&conn->stream.tcp, (struct sockaddr *)&local, &len) == 0;
    struct audit_address ours = audit_address(bound ? (struct sockaddr *)&local : NULL);
    (void)uv_fileno((const uv_handle_t *)&conn->stream.tcp, &fd);
    (void)buf_printf(
        out,
        "id=%llu addr=%s laddr=%s fd=%d name=%s age=%llu idle=%llu flags=%c db=%u sub=%u psub=%u "
        "ssub=%u multi=%d ",
        (unsigned long long)conn->id, conn->session.address.text, ours.text, fd, conn->name,
        (unsigned long long)(now - conn->begun_ms) / 1000, (unsigned long long)(now - conn->heard_ms) / 1000,
        client_flag(conn), conn->database, subscription_count(conn, CHANNEL_PLAIN),
        subscription_count(conn, CHANNEL_PATTERN), subscription_count(conn, CHANNEL_SHARD),
        conn->multi.on ? (int)conn->multi.count : -1);
    (void)buf_printf(out,
                     "qbuf=%zu qbuf-free=%zu argv-mem=%zu multi-mem=%zu rbs=%zu rbp=%zu obl=%zu oll=%u "
                     "omem=%zu tot-mem=%zu ",
                     conn->rest.len, conn->in.cap - conn->in.len, conn->argv_cap * sizeof *conn->argv,
                     conn->multi.bytes, conn->stream.out.bytes.cap, conn->stream.out.bytes.len, waiting,
                     conn->command_count, waiting, sizeof *conn + conn->counted_bytes);
    (void)buf_printf(out, "events=%s cmd=%s user=%s redir=%lld resp=%d lib-name=%s lib-ver=%s\n",
                     stream_busy(&conn->stream) ? "rw" : "r", conn->last ? conn->last->name : "NULL",
                     conn->who.name[0] ? conn->who.name : "default", (long long)track_redirect(conn),
                     conn->resp3 ? 3 : 2, conn->library, conn->library_version);
}

static void reply_clients(struct command *c, bool all)
{
    buf_clear(&c->scratch);
    if (!all)
        say_client(c->conn, &c->scratch);
    else
        list_each (it, &c->conn->redis->conns)
            if (client_is_visible(c->conn, container_of(it, struct redis_conn, link)))
                say_client(container_of(it, struct redis_conn, link), &c->scratch);
    reply_verbatim(command_reply(c), buf_bytes(&c->scratch));
    command_done(c);
}

static void set_info(struct command *c)
{
    struct redis_conn *conn = c->conn;
    bool version = word_is(c->argv[2], "lib-ver");
    if (!version && !word_is(c->argv[2], "lib-name"))
        command_error(c, "ERR Unrecognized option '%.*s'", (int)(c->argv[2].len < 64 ? c->argv[2].len : 64),
                      (const char *)c->argv[2].data);
    else if (take_name(c, c->argv[3], version ? "lib-ver" : "lib-name",
                       version ? conn->library_version : conn->library))
        command_ok(c);
}

void run_client(struct command *c)
{
    struct redis_conn *conn = c->conn;
    struct bytes word = c->argv[1];
    if (track_client(c))
        return;
    if (word_is(word, "id") && c->argc == 2) {
        command_integer(c, (int64_t)conn->id);
    } else if (word_is(word, "getname") && c->argc == 2) {
        if (conn->name[0])
            reply_text(command_reply(c), conn->name);
        else
            reply_null(command_reply(c));
        command_done(c);
    } else if (word_is(word, "setname") && c->argc == 3) {
        if (take_name(c, c->argv[2], "Client names", conn->name))
            command_ok(c);
    } else if (word_is(word, "setinfo") && c->argc == 4) {
        set_info(c);
    } else if (word_is(word, "info") && c->argc == 2) {
        reply_clients(c, false);
    } else if (word_is(word, "list") && c->argc == 2) {
        reply_clients(c, true);
    } else if (word_is(word, "kill")) {
        run_client_kill(c);
    } else {
        refuse_subcommand(
            c, "ID, GETNAME, SETNAME, SETINFO, INFO, LIST, KILL, TRACKING, TRACKINGINFO, GETREDIR, CACHING");
    }
}

/* ---- GUREUM.CONSISTENCY ---- */

void run_consistency(struct command *c)
{
    struct redis_conn *conn = c->conn;
    uint8_t r = conn->r, w = conn->w;
    bool strict = conn->strict;
    for (uint32_t i = 1; i < c->argc; i++) {
        int64_t number = 0;
        bool is_r = word_is(c->argv[i], "r"), is_w = word_is(c->argv[i], "w");
        if (word_is(c->argv[i], "strict") || word_is(c->argv[i], "sloppy")) {
            strict = word_is(c->argv[i], "strict");
        } else if ((is_r || is_w) && i + 1 < c->argc && word_integer(c->argv[++i], &number) && number >= 0 &&
                   number <= 7) {
            *(is_r ? &r : &w) = (uint8_t)number;
        } else {
            command_error(c, "ERR GUREUM.CONSISTENCY [R n] [W n] [STRICT|SLOPPY]: n is a number of replicas, "
                             "or 0 for a majority");
            return;
        }
    }
    conn->r = r;
    conn->w = w;
    conn->strict = strict;
    struct reply *reply = command_reply(c);
    reply_map(reply, 3);
    reply_text(reply, "r");
    reply_integer(reply, r);
    reply_text(reply, "w");
    reply_integer(reply, w);
    reply_text(reply, "mode");
    reply_text(reply, strict ? "strict" : "sloppy");
    command_done(c);
}

/* ---- the gate ---- */

/* A write is answered when so many have it on disk, so there is nothing to wait for: the first is what Redis
 * calls the master, the others its replicas. */
void run_wait(struct command *c)
{
    int64_t replicas, timeout;
    if (!command_number(c, 1, &replicas) || !command_number(c, 2, &timeout))
        return;
    if (timeout < 0) {
        command_error(c, "ERR timeout is negative");
        return;
    }
    c->conn->waited = true;
    command_integer(c, c->conn->copies ? c->conn->copies - 1 : 0);
}
