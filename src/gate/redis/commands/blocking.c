/* The arguments of the commands that can block, and their forms in a transaction. redis_wait.c does the waiting. */
#include <math.h>

#include "base/hash.h"
#include "gate/redis/commands/redis_wait.h"
#include "gate/redis/redis.h"
#include "gate/redis/types/multi_pop.h"
#include "gate/redis/types/stream.h"
#include "gate/word.h"

#define KEYS_MAX 16384u /* Of one command. */

/* Redis rounds up. False after an answer. */
static bool parse_timeout(struct command *c, struct bytes word, uint64_t *ends_ms)
{
    long double seconds;
    if (!word_fraction(word, &seconds))
        command_error(c, "ERR timeout is not a float or out of range");
    else if (seconds * 1000 > (long double)INT64_MAX)
        command_error(c, "ERR timeout is out of range");
    else if (seconds < 0)
        command_error(c, "ERR timeout is negative");
    else {
        /* A command on a cell never waits, and a Lua worker has no event loop. */
        *ends_ms = seconds == 0 || c->cell ? 0 : uv_now(c->gate->loop) + (uint64_t)ceill(seconds * 1000);
        return true;
    }
    return false;
}

static enum collection_kind popped_kind(const struct command *c)
{
    return c->info->group == GROUP_LIST ? COLLECTION_LIST : COLLECTION_SORTED;
}

/* As in Redis, a key of another type is an error only before the command blocks. Returns true after an answer. */
static bool passes_over(struct command *c)
{
    if (!wait_is_blocked(c->conn) || collection_kind_of(c->cell->now.value) == popped_kind(c))
        return false;
    reply_null(command_reply(c));
    command_done(c);
    return true;
}

/* A part never blocks. If it finds nothing for a waiting command, the round lets that command wait. */
static void pop_in_cell(struct command *c, const struct bytes *options)
{
    struct bytes *words = command_state(c, (2 + MULTI_POP_OPTIONS) * sizeof *words);
    uint32_t key = (uint32_t)c->info->first, end = command_key_end(c);
    if (!words || passes_over(c))
        return;
    while (!c->cell->now.there && key + 1 < end)
        c->cell = step_use(cell_step(c->cell), c->argv[++key]);
    words[0] = bytes_str(c->info->name);
    words[1] = c->argv[key];
    if (options)
        memcpy(words + 2, options, MULTI_POP_OPTIONS * sizeof *options);
    c->argc = options ? 2 + MULTI_POP_OPTIONS : 2;
    c->argv = words;
    run_type_change(c);
}

/* Pops from the first of the command's keys that exists. A blocking command then waits until `ends_ms`, or for ever if
 * that is 0. `options` are those of LMPOP and ZMPOP, or NULL. */
static void pop_first(struct command *c, const struct bytes *options, uint64_t ends_ms)
{
    if (c->cell)
        pop_in_cell(c, options);
    else if (command_key_end(c) - command_first_key(c) > KEYS_MAX)
        command_overloaded(c, "a command can pop from at most %u keys", KEYS_MAX);
    else
        wait_start(c, ends_ms, 0);
}

/* BLPOP, BRPOP, BZPOPMIN, BZPOPMAX */
void run_blocking(struct command *c)
{
    uint64_t ends_ms;
    if (parse_timeout(c, c->argv[c->argc - 1], &ends_ms))
        pop_first(c, NULL, ends_ms);
}

/* BLMOVE, BRPOPLPUSH */
void run_blocking_move(struct command *c)
{
    uint64_t ends_ms;
    bool from_left, to_left;
    if (!type_parse_ends(c->info, c->argv, &from_left, &to_left)) {
        command_syntax(c);
    } else if (!parse_timeout(c, c->argv[c->argc - 1], &ends_ms)) {
        return;
    } else if (!c->cell) {
        pop_first(c, NULL, ends_ms);
    } else if (!passes_over(c)) {
        run_type_move(c);
    }
}

/* LMPOP and ZMPOP; BLMPOP and BZMPOP, which have a timeout before the number of keys */
void run_multi_pop(struct command *c)
{
    struct bytes options[MULTI_POP_OPTIONS];
    uint64_t ends_ms = 0;
    uint32_t count_at = (uint32_t)c->info->first - 1;
    const char *error = multi_pop_parse(popped_kind(c), c->argv + count_at, c->argc - count_at, options);
    if (error)
        command_error(c, "%s", error);
    else if (count_at == 1 || parse_timeout(c, c->argv[1], &ends_ms))
        pop_first(c, options, ends_ms);
}

/* XREAD, XREADGROUP */
void run_xread(struct command *c)
{
    struct xread_options o;
    const char *error = xread_parse(c->info, c->argv, c->argc, gate_now_ms(c->gate), &o);
    if (error)
        command_error(c, "ERR %s", error);
    else if (!c->cell && o.block_ms >= 0)
        wait_start(c, o.block_ms ? uv_now(c->gate->loop) + (uint64_t)o.block_ms : 0, o.group_at);
    else if (o.group_at)
        run_type_change_all(c);
    else
        run_type_several(c);
}

bool wait_found_nothing(const struct command *c)
{
    struct bytes reply = buf_bytes(&c->scratch);
    return bytes_eq(reply, bytes_str("$-1\r\n")) || bytes_eq(reply, bytes_str("*-1\r\n")) ||
           bytes_eq(reply, bytes_str("_\r\n"));
}

uint32_t waits_blocked(const struct redis *redis)
{
    uint32_t count = 0;
    list_each (it, &redis->conns)
        count += wait_is_blocked(container_of(it, struct redis_conn, link));
    return count;
}

/* A key also counts while its watch outlives the last waiter, which only costs a slower read. */
bool waits_on_any_key(struct redis *redis, const struct step_state *step)
{
    for (uint32_t i = 0; !list_empty(&redis->waited) && i < step->count; i++)
        if (map_get(&redis->waited_by_key, hash64(step->cells[i]->cell.key)))
            return true;
    return false;
}
