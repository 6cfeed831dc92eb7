#include "gate/redis/lua/executor.h"

#include <stdlib.h>

#include "model/collection/database.h"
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
    struct step_state step;
    struct step_host host;
    struct loan_terms terms;
    struct arena cells;
    struct buf reply;
    struct bytes argv[SCRIPT_WORDS_MAX];
};

struct executor *executor_new(struct page_source *lender)
{
    struct executor *e = calloc(1, sizeof *e);
    uint64_t seed;
    if (!e || uv_random(NULL, NULL, &seed, sizeof seed, 0, NULL) != 0) {
        free(e);
        return NULL;
    }
    prng_init(&e->redis.random, seed);
    e->options.memory_mib = UINT32_MAX; /* The gateway applies --memory when it takes the value back. */
    e->redis.paging.lender = lender;
    e->gate.o = &e->options;
    e->redis.gate = e->conn.gate = e->script.gate = &e->gate;
    e->conn.redis = &e->redis;
    e->script.conn = &e->conn;
    step_init(&e->step);
    e->step.host = &e->host;
    arena_init(&e->cells, SIZE_MAX / 2);
    list_init(&e->conn.commands);
    return e;
}

bool executor_begin(struct executor *e, struct bytes loan)
{
    if (!loan_take(loan, &e->terms, &e->step, &e->cells))
        return false;
    e->options.collection_max_mib = e->terms.collection_max_mib;
    e->options.read_max_mib = e->terms.read_max_mib;
    e->gate.clock_offset_us = e->terms.clock_offset_us;
    e->gate.time_may_be_late = e->terms.time_may_be_late;
    e->script.cell = &e->step.cells[0]->cell;
    e->script.database = e->terms.database;
    e->host.refusal = REFUSAL_NONE;
    (void)charge_set(&e->host.charge, &e->conn, 0);
    return true;
}

static bool is_lent(const struct executor *e, struct bytes name)
{
    uint8_t key[KV_KEY_MAX_BYTES];
    return step_find(&e->step, database_key(e->terms.database, name, key, sizeof key)) != NULL;
}

/* Every command that could be denied is left to the gateway, which knows the user and writes the audit log. */
static bool is_covered(struct executor *e, uint32_t argc)
{
    const struct command_info *info = command_find(e->argv[0]);
    if (!info || !command_arity_fits(info, argc))
        return false;
    if (info->flags & CMD_STATELESS)
        return true;
    if (e->terms.rights == LOAN_NONE || (e->terms.rights == LOAN_READ && (info->flags & CMD_WRITE)))
        return false;
    const struct command *c = &(struct command){.info = info, .argv = e->argv, .argc = argc};
    uint32_t end = command_key_end(c);
    if ((info->flags & CMD_DB_OPTION) &&
        argc > 3) /* Its destination may be lent under the prefix of another database. */
        end = 2;
    for (uint32_t i = command_first_key(c); i < end; i = command_next_key(c, i))
        if (!is_lent(e, e->argv[i]))
            return false;
    return end > 0;
}

enum executor_verdict executor_call(struct executor *e, struct bytes words, bool resp3, struct bytes *reply,
                                    struct reply_error *error)
{
    uint32_t argc = script_words_split(words, e->argv);
    if (argc == 0 || !is_covered(e, argc))
        return EXECUTOR_FOREIGN;
    buf_clear(&e->reply);
    bool replied = step_call(&e->script, e->argv, argc, resp3, &e->reply);
    *reply = buf_bytes(&e->reply);
    if (!replied)
        *error = (struct reply_error){e->host.refusal, e->host.refusal_text};
    return replied ? EXECUTOR_REPLIED : EXECUTOR_REFUSED;
}

size_t executor_bytes(const struct executor *e)
{
    return step_bytes(&e->step) + e->reply.cap;
}

bool executor_put_changes(struct executor *e, struct buf *body)
{
    return loan_put_changes(body, &e->step);
}

void executor_end(struct executor *e)
{
    step_reset(&e->step, 0);
    arena_reset(&e->cells);
    if (e->reply.cap > KEPT_REPLY_BYTES)
        buf_deinit(&e->reply);
}
