/* MULTI: commands wait for EXEC, and nothing is done that it does not answer for.
 *
 * EXEC runs them as one step (redis_exec.c). If no step can run them (atomicity.h), repeatable commands are released instead:
 * they run as if they had come without MULTI. */
#include <stdlib.h>

#include "model/collection/database.h"
#include "gate/redis/lua/eval.h"
#include "gate/redis/atomic/precheck.h"
#include "gate/redis/redis.h"
#include "gate/word.h"
#include "kv_txn.h"

#define QUEUE_MEMORY_SHARE   2u  /* One transaction may take half of --memory. */
#define SHARING_COMMANDS_MAX 64u /* A longer transaction is too costly to repeat for the sake of others. */
#define CHUNK_BYTES          (256u << 10) /* A chunk of this size takes no further command. */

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
    arena_deinit(&m->arena);
    charge_clear(&m->charge);
    *m = (struct multi){.watches = m->watches, .watch_charge = m->watch_charge, .unstarted = m->unstarted};
}

void multi_deinit(struct multi *m)
{
    forget(m);
    multi_unwatch(m);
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
    m->database = c->database;
    arena_init(&m->arena, COMMAND_ARENA_BYTES);
    for (uint32_t i = 0; i < m->watches.count; i++)
        m->watches.failed |= !key_set_add(&m->keys, &m->arena, m->watches.at[i].key);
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
    multi_unwatch(m);
    command_ok(c);
}

/* ---- waiting ---- */

bool multi_is_pinned(const struct multi *m)
{
    return (m->watches.count && !m->watches.failed) || (m->on && !m->broken && m->keys.count);
}

/* What it leaves behind is the same when it is done twice. */
static bool is_plain_write(const struct command *c)
{
    return command_overwrites(c) || command_has(c, CMD_IDEMPOTENT) ||
           (command_has(c, CMD_EXPIRES) && c->argc == 3);
}

static void note_command(struct multi *m, const struct command *c)
{
    const struct bytes *declared;
    bool script = script_keys(c, &declared) > 0;
    bool writes = script ? !command_has(c, CMD_READONLY) : command_has(c, CMD_WRITE);
    enum multi_need need = command_has(c, CMD_EVAL) || c->info->first ? MULTI_SNAPSHOT : MULTI_PLAIN_WRITES;
    if (writes)
        need = is_plain_write(c) ? MULTI_PLAIN_WRITES : MULTI_ATOMICITY;
    m->need = need > m->need ? need : m->need;
    m->writes |= writes;
    if (command_has(c, CMD_EVAL) && m->script != MULTI_SCRIPT_WRITES)
        m->script = command_has(c, CMD_READONLY) ? MULTI_SCRIPT_READS : MULTI_SCRIPT_WRITES;
    enum multi_scope scope = command_has(c, CMD_CONNECTION) ? MULTI_CONNECTION
                             : step_admits(c)               ? MULTI_KEYS
                                                            : MULTI_CLUSTER;
    if (scope == MULTI_KEYS && c->info->group == GROUP_CONNECTION)
        scope = MULTI_CONNECTION;
    m->scope = scope > m->scope ? scope : m->scope;
    int64_t number;
    if (command_has(c, CMD_SELECT) && word_integer(c->argv[1], &number) && number >= 0 && number < DATABASES)
        m->database = (uint32_t)number;
}

bool multi_must_be_atomic(const struct multi *m)
{
    return m->need == MULTI_ATOMICITY || m->watches.count > 0;
}

bool multi_can_split(const struct multi *m)
{
    return !multi_must_be_atomic(m) && (m->keys.count > 1 || m->scope == MULTI_CLUSTER);
}

bool multi_prefers_availability(const struct multi *m)
{
    return multi_can_split(m) && m->script != MULTI_SCRIPT_WRITES &&
           (m->need == MULTI_PLAIN_WRITES || m->scope == MULTI_CLUSTER);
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

bool multi_waits(struct command *c)
{
    struct multi *m = &c->conn->multi;
    if (!m->on || c->cell || command_has(c, CMD_NO_QUEUE))
        return false;
    if (c->info->access == ACCESS_WALL && !command_has(c, CMD_EVAL)) {
        command_unsupported(c, "Command not allowed inside a transaction");
        return true;
    }
    if (!keep(c, m)) {
        forget(m); /* Other clients need the memory now. */
        m->on = true;
        arena_init(&m->arena, COMMAND_ARENA_BYTES);
        command_overloaded(c, "the transaction is too large for --memory %u; split it",
                           c->gate->o->memory_mib);
        return true;
    }
    c->database = m->database;
    if (!command_place_keys(c) || !command_allowed(c) || !step_add_keys(c, &m->keys, &m->arena) ||
        !precheck_command(c))
        return true;
    note_command(m, c);
    (void)charge_set(&m->charge, c->conn, m->arena.used_bytes);
    if (m->keys.overflowed && (multi_must_be_atomic(m) || c->conn->strict)) {
        command_unsupported(c,
                            "%s: an atomic transaction is limited to %u keys, including the watched ones; "
                            "split it. In redis-py, use "
                            "pipeline(transaction=False) if you need no atomicity",
                            c->info->name, KV_TXN_LARGE_KEYS_MAX);
    } else if (m->scope == MULTI_CLUSTER && multi_must_be_atomic(m)) {
        command_unsupported(c,
                            "%s: an atomic transaction cannot contain SCRIPT or a command on "
                            "all keys, such as DBSIZE; send that command outside MULTI",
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
void multi_release(struct command *c)
{
    struct redis_conn *conn = c->conn;
    reply_array(command_reply(c), conn->multi.count);
    c->members = conn->multi.count;
    conn->track.span += conn->track.span ? c->members : 0;
    conn->multi.next = MULTI_RELEASE;
    conn->multi.unstarted = c->members;
    if (c->members == 0)
        monitor_report_exec(c);
    command_done(c);
}

void multi_advance(struct multi *m)
{
    if (m->next == MULTI_FORGET)
        multi_deinit(m);
    if (m->next != MULTI_RELEASE || m->released.len)
        return;
    if (m->released.data)
        free_first_chunk(m);
    if (m->first)
        m->released = buf_bytes(&m->first->commands);
    else
        forget(m);
}

/* A watch must not see the uncommitted changes of others, and a script replaces the round's only savepoint. */
bool multi_combines(const struct multi *m)
{
    return m->watches.count == 0 && !m->script && m->count <= SHARING_COMMANDS_MAX;
}

bool multi_can_detach(const struct multi *m)
{
    return m->on && !m->broken && !m->watches.failed && multi_combines(m) && m->need == MULTI_ATOMICITY &&
           m->scope == MULTI_KEYS;
}

bool multi_detach(struct command *exec)
{
    struct multi *m = &exec->conn->multi;
    m->on = false;
    m->next = MULTI_FORGET;
    exec->multi = command_state(exec, sizeof *m);
    if (!exec->multi)
        return false;
    *exec->multi = *m;
    *m = (struct multi){0};
    return true;
}

struct multi *multi_of(const struct command *exec)
{
    return exec->multi ? exec->multi : &exec->conn->multi;
}

static void abort_as_redis_does(struct command *c)
{
    multi_deinit(&c->conn->multi);
    command_error(c, "EXECABORT Transaction discarded because of previous errors.");
}

/* The queue and the watches stay until EXEC has ended. No other command of the connection begins before that. */
static void execute(struct command *c)
{
    struct multi *m = &c->conn->multi;
    m->on = false;
    m->next = MULTI_FORGET;
    if (m->watches.failed) {
        c->error_has_scope = true;
        command_error(c, "EXECABORT an earlier WATCH has failed, so the whole transaction was discarded");
        return;
    }
    if (command_route(c))
        multi_release(c);
}

void run_exec(struct command *c)
{
    struct multi *m = &c->conn->multi;
    if (c->cell)
        exec_on_cell(c);
    else if (c->multi)
        (void)command_route(c);
    else if (!m->on)
        command_error(c, "ERR EXEC without MULTI");
    else if (m->broken)
        abort_as_redis_does(c);
    else if (!multi_can_detach(m))
        execute(c);
    else if (multi_detach(c))
        (void)command_route(c);
}
