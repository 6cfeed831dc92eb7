/* MULTI: commands wait for EXEC, and nothing is done that it does not answer for.
 *
 * On one key they are one step (redis_step.c). On several keys nothing is: then only commands are let in that can be
 * done twice as well as once, and EXEC lets them go as if they had come without it. */
#include "gate/redis/redis.h"
#include "gate/word.h"

static void forget(struct multi *m)
{
    buf_deinit(&m->commands);
    buf_deinit(&m->key);
    *m = (struct multi){.watched = m->watched, .stamp = m->stamp};
}

void multi_deinit(struct multi *m)
{
    forget(m);
    buf_deinit(&m->watched);
}

static void unwatch(struct multi *m)
{
    buf_deinit(&m->watched);
}

void multi_reset(struct redis_conn *conn)
{
    multi_deinit(&conn->multi);
    conn->multi = (struct multi){0};
}

void run_multi(struct command *c)
{
    struct multi *m = &c->conn->multi;
    if (m->on) {
        command_error(c, "ERR MULTI calls can not be nested");
        return;
    }
    forget(m);
    m->on = true;
    command_ok(c);
}

void run_discard(struct command *c)
{
    struct multi *m = &c->conn->multi;
    if (!m->on) {
        command_error(c, "ERR DISCARD without MULTI");
        return;
    }
    forget(m);
    unwatch(m);
    command_ok(c);
}

/* ---- waiting ---- */

/* What it leaves behind is the same when it is done twice. */
static bool can_repeat(const struct command *c)
{
    void (*run)(struct command *) = c->info->run;
    if (strstr(c->info->flags, "write") == NULL)
        return true;
    for (uint32_t i = 3; run == run_set && i < c->argc; i += 2)
        if (ttl_unit_of(c->argv[i]) == TTL_UNITS)
            return false;
    return run == run_set || run == run_setex || run == run_mset || run == run_del || run == run_persist ||
           run == run_flush || (run == run_expire && c->argc == 3);
}

/* Which keys it is about. */
static bool note_keys(struct command *c, struct multi *m)
{
    if (m->key.len == 0 && command_key_end(c) && buf_set(&m->key, c->argv[c->info->first]) != KV_OK)
        return false;
    m->several |= !step_has(c, buf_bytes(&m->key));
    return true;
}

static bool keep(struct command *c, struct buf *to)
{
    struct reply words = {.to = to}; /* a command is an array of strings, as some answers are */
    reply_array(&words, c->argc);
    for (uint32_t i = 0; i < c->argc; i++)
        reply_bytes(&words, c->argv[i]);
    return !words.failed;
}

bool multi_waits(struct command *c)
{
    struct multi *m = &c->conn->multi;
    void (*run)(struct command *) = c->info->run;
    if (!m->on || c->cell || run == run_multi || run == run_exec || run == run_discard || run == run_watch ||
        run == run_quit || run == run_reset)
        return false;
    if (c->info->access == ACCESS_WALL) {
        command_error(c, "UNSUPPORTED Command not allowed inside a transaction");
        return true;
    }
    if (!keep(c, &m->commands)) {
        command_error(c, "OVERLOADED out of memory");
        return true;
    }
    if (!command_place_keys(c) || !command_allowed(c))
        return true;
    m->depends |= !can_repeat(c);
    if (!note_keys(c, m)) {
        command_error(c, "OVERLOADED out of memory");
    } else if (m->several && m->depends) {
        command_error(
            c,
            "CROSSSLOT %s: atomic changes to several keys are not supported, because the keys are on "
            "different nodes. A transaction on several keys may contain only reads, SET, MSET, DEL "
            "and EXPIRE. In redis-py, use pipeline(transaction=False)",
            c->info->name);
    } else {
        m->count++;
        reply_simple(command_reply(c), "QUEUED");
        command_done(c);
    }
    return true;
}

/* ---- EXEC ---- */

struct exec {
    struct bytes commands;
    uint32_t count;
    bool watches;
    struct kv_stamp stamp; /* that the key had when it was watched */
};

static void answer(struct command *c)
{
    struct reply *reply = command_reply(c);
    reply_array(reply, ((const struct exec *)c->state)->count);
    reply->failed |= buf_append(reply->to, buf_bytes(&c->scratch)) != KV_OK;
    command_done(c);
}

static bool work_out(struct command *c, struct cell *cell, const struct modified *now)
{
    const struct exec *e = c->state;
    struct bytes left = e->commands;
    struct resp r = {0};
    size_t used;
    if (e->watches && (now->stamp.hlc != e->stamp.hlc || now->stamp.origin != e->stamp.origin)) {
        reply_null_array(command_reply(c));
        command_done(c);
        return false;
    }
    buf_clear(&c->scratch);
    while (left.len && resp_next(&r, left, SIZE_MAX, &used) == RESP_COMMAND) {
        struct bytes *argv = arena_alloc(&c->arena, r.count * sizeof *argv);
        if (!argv)
            break;
        for (uint32_t i = 0; i < r.count; i++)
            argv[i] = resp_word(&r, left, i);
        step_call(c, cell, argv, r.count, &c->scratch);
        if (c->scratch.len > (size_t)c->gate->o->memory_mib << 20) {
            resp_deinit(&r);
            command_error(c, "OVERLOADED the replies exceed %u MiB; nothing was done",
                          c->gate->o->memory_mib);
            return false;
        }
        left = bytes_of(left.data + used, left.len - used);
        resp_reset(&r);
    }
    resp_deinit(&r);
    if (left.len)
        command_error(c, "OVERLOADED out of memory; nothing was done");
    return left.len == 0;
}

/* The commands are the next that the connection has to do, and their answers the members of this array. */
static void let_go(struct command *c)
{
    struct redis_conn *conn = c->conn;
    reply_array(command_reply(c), conn->multi.count);
    c->members = conn->multi.count;
    conn->track.span += conn->track.span ? c->members : 0;
    conn->multi.on = false;
    conn->multi.goes = true;
    command_done(c);
}

bool multi_goes(struct redis_conn *conn)
{
    struct multi *m = &conn->multi;
    if (!m->goes)
        return true;
    if (buf_append(&m->commands, conn->rest) != KV_OK)
        return false;
    buf_deinit(&conn->in);
    conn->in = m->commands;
    conn->in_at = 0;
    conn->rest = buf_bytes(&conn->in);
    m->commands = (struct buf){0};
    forget(m);
    return true;
}

void run_exec(struct command *c)
{
    struct multi *m = &c->conn->multi;
    bool watches = m->watched.len > 0,
         elsewhere = m->several || !bytes_eq(buf_bytes(&m->key), buf_bytes(&m->watched));
    struct exec *e;
    if (!m->on) {
        command_error(c, "ERR EXEC without MULTI");
    } else if (m->broken) {
        command_error(c, "EXECABORT Transaction discarded because of previous errors.");
    } else if (watches && m->count && elsewhere) {
        command_error(
            c, "EXECABORT after WATCH, the transaction may use only the watched key; nothing was done");
    } else if (m->several || m->key.len == 0) {
        let_go(c);
        unwatch(m);
        return;
    } else if ((e = command_state(c, sizeof *e)) != NULL) {
        struct bytes key = arena_copy(&c->arena, buf_bytes(&m->key));
        *e = (struct exec){arena_copy(&c->arena, buf_bytes(&m->commands)), m->count, watches, m->stamp};
        if (key.data && e->commands.data)
            step_run(c, key, work_out, answer);
        else
            command_error(c, "OVERLOADED out of memory; nothing was done");
    }
    forget(m);
    unwatch(m);
}

/* ---- WATCH ---- */

static void on_watched(const struct kv_result *r, void *arg)
{
    struct command *c = arg;
    if (r->status != KV_OK && r->status != KV_E_NOT_FOUND) {
        unwatch(&c->conn->multi);
        command_fail(c, r);
        return;
    }
    c->conn->multi.stamp = r->status == KV_OK ? r->stamp : (struct kv_stamp){0};
    command_ok(c);
}

void run_watch(struct command *c)
{
    static const struct kv_update read = {.what = KV_READ};
    struct multi *m = &c->conn->multi;
    int rc;
    if (m->on)
        command_error(c, "ERR WATCH inside MULTI is not allowed");
    else if (c->argc > 2 || (m->watched.len && !bytes_eq(buf_bytes(&m->watched), c->argv[1])))
        command_error(c, "CROSSSLOT WATCH supports only one key, which the following transaction may change");
    else if (m->watched.len)
        command_ok(c);
    else if (buf_set(&m->watched, c->argv[1]) != KV_OK)
        command_error(c, "OVERLOADED out of memory");
    else if ((rc = command_update(c, c->argv[1], &read, on_watched, c)) != KV_OK) {
        unwatch(m);
        command_sent(c, rc);
    }
}

void run_unwatch(struct command *c)
{
    unwatch(&c->conn->multi);
    command_ok(c);
}
