#include "gate/redis/lua/executor.h"

#include <stdlib.h>

#include "collection/database.h"
#include "gate/redis/lua/loan.h"
#include "gate/redis/lua/protocol.h"
#include "gate/redis/redis.h"

#define KEPT_REPLY_BYTES (64u << 10)

struct executor {
    struct gate_options options;
    struct gate gate;
    struct redis redis;
    struct redis_conn conn;
    struct command script; /* the caller of each command */
    struct step_cell step;
    struct loan_terms terms;
    struct buf key, reply;
    struct bytes argv[SCRIPT_WORDS_MAX];
};

struct executor *executor_new(void)
{
    struct executor *e = calloc(1, sizeof *e);
    uint64_t seed;
    if (!e || uv_random(NULL, NULL, &seed, sizeof seed, 0, NULL) != 0) {
        free(e);
        return NULL;
    }
    prng_init(&e->redis.random, seed);
    e->options.memory_mib = UINT32_MAX; /* The gateway applies --memory when it takes the value back. */
    e->gate.o = &e->options;
    e->redis.gate = e->conn.gate = e->script.gate = &e->gate;
    e->conn.redis = &e->redis;
    e->script.conn = &e->conn;
    e->script.cell = &e->step.cell;
    list_init(&e->conn.commands);
    return e;
}

bool executor_begin(struct executor *e, struct bytes loan)
{
    struct cell *cell = &e->step.cell;
    if (!loan_take(loan, &e->terms, cell) || buf_set(&e->key, cell->key) != KV_OK)
        return false;
    cell->key = e->key.len ? buf_bytes(&e->key) : (struct bytes){0};
    e->script.database = e->terms.database;
    e->step.refusal[0] = 0;
    (void)charge_set(&e->step.charge, &e->conn, 0);
    return true;
}

/* Every command that could be denied is left to the gateway, which knows the user and writes the audit log. */
static bool is_covered(struct executor *e, uint32_t argc)
{
    const struct command_info *info = command_find(e->argv[0]);
    if (!info || (info->arity > 0 ? argc != (uint32_t)info->arity : argc < (uint32_t)-info->arity))
        return false;
    if (info->run == run_time || info->run == run_ping || info->run == run_echo)
        return true;
    if (e->terms.rights == LOAN_NONE || info->run == run_watch ||
        (e->terms.rights == LOAN_READ && strstr(info->flags, "write")))
        return false;
    size_t prefix = database_prefix(e->terms.database).len;
    struct bytes name = bytes_of(e->key.data + prefix, e->key.len - prefix);
    uint32_t end = command_key_end(&(struct command){.info = info, .argv = e->argv, .argc = argc});
    for (uint32_t i = (uint32_t)info->first; i < end; i += (uint32_t)info->step)
        if (!bytes_eq(e->argv[i], name))
            return false;
    return end > 0;
}

enum executor_verdict executor_call(struct executor *e, struct bytes words, bool resp3, struct bytes *reply)
{
    uint32_t argc = script_words_split(words, e->argv);
    if (argc == 0 || !is_covered(e, argc))
        return EXECUTOR_FOREIGN;
    buf_clear(&e->reply);
    bool replied = step_call(&e->script, e->argv, argc, resp3, &e->reply);
    *reply = replied ? buf_bytes(&e->reply) : bytes_str(e->step.refusal);
    return replied ? EXECUTOR_REPLIED : EXECUTOR_REFUSED;
}

size_t executor_bytes(const struct executor *e)
{
    return cell_bytes(&e->step.cell) + e->reply.cap;
}

bool executor_put_changes(struct executor *e, struct buf *body)
{
    return !e->step.cell.now.changed || loan_put_value(body, &e->step.cell);
}

void executor_end(struct executor *e)
{
    cell_deinit(&e->step.cell);
    if (e->reply.cap > KEPT_REPLY_BYTES)
        buf_deinit(&e->reply);
}
