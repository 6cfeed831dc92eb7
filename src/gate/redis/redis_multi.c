/* MULTI: commands wait for EXEC, and nothing is done that it does not answer for.
 *
 * On one key they are one step (redis_exec.c). On several keys nothing is: then only commands are let in that can be
 * done twice as well as once, and EXEC lets them go as if they had come without it. */
#include <stdlib.h>

#include "gate/redis/precheck.h"
#include "gate/redis/redis.h"
#include "gate/word.h"

#define QUEUE_MEMORY_SHARE 2u           /* One transaction may take half of --memory. */
#define CHUNK_BYTES        (256u << 10) /* A chunk of this size takes no further command. */

static void free_first_chunk(struct multi *m)
{
    struct multi_chunk *chunk = m->first;
    m->first = chunk->next;
    charge_clear(&chunk->charge);
    buf_deinit(&chunk->commands);
    free(chunk);
}

static void forget(struct multi *m)
{
    while (m->first)
        free_first_chunk(m);
    buf_deinit(&m->key);
    *m = (struct multi){.watched = m->watched, .unstarted = m->unstarted};
}

void multi_deinit(struct multi *m)
{
    forget(m);
    watch_forget(&m->watched);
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
    watch_forget(&m->watched);
    command_ok(c);
}

/* ---- waiting ---- */

/* Returns the number of keys that a script declares, or 0 if that argument is invalid: EXEC then reports the error. */
static uint32_t script_keys(const struct command *c)
{
    int64_t count;
    bool valid = c->info->run == run_eval && word_integer(c->argv[2], &count) && count > 0 &&
                 count <= (int64_t)c->argc - 3;
    return valid ? (uint32_t)count : 0;
}

/* What it leaves behind is the same when it is done twice. */
static bool can_repeat(const struct command *c)
{
    void (*run)(struct command *) = c->info->run;
    if (script_keys(c))
        return strstr(c->info->flags, "readonly") != NULL;
    if (strstr(c->info->flags, "write") == NULL)
        return true;
    for (uint32_t i = 3; run == run_set && i < c->argc; i += 2)
        if (ttl_unit_of(c->argv[i]) == TTL_UNITS)
            return false;
    return run == run_set || run == run_setex || run == run_mset || run == run_del || run == run_persist ||
           run == run_flush || (run == run_expire && c->argc == 3);
}

/* A key that the cluster would refuse is refused now, while the transaction has not changed anything. */
static bool note_key(struct command *c, struct multi *m, struct bytes key)
{
    if (key.len == 0 || key.len > KV_KEY_MAX_BYTES) {
        command_error(c, "UNSUPPORTED a key must have 1 to %u bytes, not %zu", KV_KEY_MAX_BYTES, key.len);
        return false;
    }
    if (m->key.len == 0 && buf_set(&m->key, key) != KV_OK) {
        command_error(c, "OVERLOADED out of memory");
        return false;
    }
    m->several |= !bytes_eq(key, buf_bytes(&m->key));
    return true;
}

/* Which keys it is about. False after an answer. */
static bool note_keys(struct command *c, struct multi *m)
{
    uint32_t declared = script_keys(c), end = declared ? 0 : command_key_end(c);
    for (uint32_t i = 0; i < declared; i++) {
        struct bytes key = c->argv[3 + i];
        if (!command_place(c, &key) || !note_key(c, m, key))
            return false;
    }
    for (uint32_t i = (uint32_t)c->info->first; i < end; i += (uint32_t)c->info->step)
        if (!note_key(c, m, c->argv[i]))
            return false;
    m->several |= !step_has(c, buf_bytes(&m->key));
    return true;
}

static struct multi_chunk *chunk_with_room(struct multi *m)
{
    if (m->last && m->last->commands.len < CHUNK_BYTES)
        return m->last;
    struct multi_chunk *chunk = calloc(1, sizeof *chunk);
    if (chunk) {
        *(m->last ? &m->last->next : &m->first) = chunk;
        m->last = chunk;
    }
    return chunk;
}

/* A transaction that will be discarded needs no commands. Returns false if memory has run out. */
static bool keep(struct command *c, struct multi *m)
{
    enum { FRAMING_BYTES = 16 }; /* At most, for each argument. */
    if (m->broken)
        return true;
    size_t bytes = FRAMING_BYTES;
    for (uint32_t i = 0; i < c->argc; i++)
        bytes += c->argv[i].len + FRAMING_BYTES;
    bool fits = m->bytes + bytes <= ((size_t)c->gate->o->memory_mib << 20) / QUEUE_MEMORY_SHARE;
    struct multi_chunk *chunk = fits ? chunk_with_room(m) : NULL;
    if (!chunk || buf_reserve(&chunk->commands, bytes) != KV_OK)
        return false;
    struct reply words = {.to = &chunk->commands}; /* a command is an array of strings, as some answers are */
    reply_array(&words, c->argc);
    for (uint32_t i = 0; i < c->argc; i++)
        reply_bytes(&words, c->argv[i]);
    chunk->count++;
    m->bytes += chunk->commands.cap - chunk->charge.bytes;
    return charge_set(&chunk->charge, c->conn, chunk->commands.cap);
}

/* After a failed WATCH, EXEC reports that failure instead. */
static bool leaves_watched_key(const struct multi *m)
{
    if (m->watched.state == WATCH_OFF || m->watched.state == WATCH_FAILED)
        return false;
    return m->several || (m->key.len && !bytes_eq(buf_bytes(&m->key), buf_bytes(&m->watched.key)));
}

bool multi_waits(struct command *c)
{
    struct multi *m = &c->conn->multi;
    void (*run)(struct command *) = c->info->run;
    if (!m->on || c->cell || run == run_multi || run == run_exec || run == run_discard || run == run_watch ||
        run == run_quit || run == run_reset)
        return false;
    if (c->info->access == ACCESS_WALL && run != run_eval) {
        command_error(c, "UNSUPPORTED Command not allowed inside a transaction");
        return true;
    }
    if (run == run_bitop) {
        command_error(c, "UNSUPPORTED bitop cannot be part of a transaction; send it outside MULTI");
        return true;
    }
    if (!keep(c, m)) {
        forget(m); /* Other clients need the memory now. */
        m->on = true;
        command_error(c, "OVERLOADED the transaction is too large for --memory %u; split it",
                      c->gate->o->memory_mib);
        return true;
    }
    if (!command_place_keys(c) || !command_allowed(c) || !note_keys(c, m) || !precheck_command(c))
        return true;
    m->depends |= !can_repeat(c);
    if (leaves_watched_key(m)) {
        command_error(c, "CROSSSLOT %s: after WATCH, a transaction may use only the watched key",
                      c->info->name);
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

/* The commands are the next that the connection has to do, and their answers the members of this array. */
static void let_go(struct command *c)
{
    struct redis_conn *conn = c->conn;
    reply_array(command_reply(c), conn->multi.count);
    c->members = conn->multi.count;
    conn->track.span += conn->track.span ? c->members : 0;
    conn->multi.on = false;
    conn->multi.next = MULTI_RELEASE;
    conn->multi.unstarted = conn->multi.unreleased = c->members;
    command_done(c);
}

bool multi_goes(struct redis_conn *conn)
{
    struct multi *m = &conn->multi;
    if (m->next == MULTI_FORGET)
        multi_deinit(m);
    if (m->next != MULTI_RELEASE || m->unstarted > m->unreleased)
        return true;
    if (m->first) { /* The chunk goes in front of the client's further input. */
        struct buf *commands = &m->first->commands;
        if (buf_append(commands, conn->rest) != KV_OK)
            return false;
        buf_deinit(&conn->in);
        conn->in = *commands;
        conn->in_at = 0;
        conn->rest = buf_bytes(&conn->in);
        *commands = (struct buf){0};
        m->unreleased -= m->first->count;
        free_first_chunk(m);
    }
    if (!m->first)
        forget(m);
    return true;
}

/* The queue and the watch stay until EXEC has ended. No other command of the connection begins before that. */
static void run_as_step(struct command *c, struct bytes key)
{
    struct multi *m = &c->conn->multi;
    m->on = false;
    m->next = MULTI_FORGET;
    if (command_keep(c))
        step_run(c, key);
}

static void abort_as_redis_does(struct command *c)
{
    multi_deinit(&c->conn->multi);
    command_error(c, "EXECABORT Transaction discarded because of previous errors.");
}

/* The queue stays until EXEC has ended, because exec_adapt_error needs its length. */
static void abort_for_failed_watch(struct command *c)
{
    struct multi *m = &c->conn->multi;
    m->on = false;
    m->next = MULTI_FORGET;
    command_error(c, "EXECABORT an earlier WATCH has failed, so the whole transaction was discarded");
}

void run_exec(struct command *c)
{
    struct multi *m = &c->conn->multi;
    bool watches = m->watched.state != WATCH_OFF;
    struct bytes key = buf_bytes(watches ? &m->watched.key : &m->key);
    if (c->cell)
        exec_on_cell(c);
    else if (!m->on)
        command_error(c, "ERR EXEC without MULTI");
    else if (m->broken)
        abort_as_redis_does(c);
    else if (m->watched.state == WATCH_FAILED)
        abort_for_failed_watch(c);
    else if (m->several || key.len == 0)
        let_go(c);
    else
        run_as_step(c, key);
}
