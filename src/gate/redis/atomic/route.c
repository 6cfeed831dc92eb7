#include "gate/redis/atomic/route.h"

#include "gate/redis/commands/crdt.h"
#include "gate/redis/redis.h"

enum command_route command_route_of_key(const struct command *c)
{
    if (c->cell)
        return ROUTE_CELLS;
    bool is_plain = !command_has(c, CMD_WRITE) || (!c->conn->strict && command_overwrites(c));
    return is_plain ? ROUTE_DIRECT : ROUTE_AT_NODE;
}

static enum command_route route_of_transaction(struct command *c)
{
    const struct multi *m = multi_of(c);
    if (multi_must_be_atomic(m))
        return ROUTE_ROUND;
    /* No client could tell the forms apart. */
    if (m->keys.count == 0 && ((!m->writes && !m->script) || m->count == 1))
        return ROUTE_KEY_BY_KEY;
    bool fits = m->scope != MULTI_CLUSTER && !m->keys.overflowed && m->keys.count <= atomicity_keys_max(c);
    return atomicity_choose(c, ROUTE_ROUND, fits ? FALLBACK_NONE : FALLBACK_LIMIT);
}

static enum command_route route_of_reads(struct command *c)
{
    uint32_t first = command_first_key(c), end = command_key_end(c);
    if (end < first + 2)
        return command_route_of_key(c);
    enum fallback_reason obstacle = end - first > atomicity_keys_max(c) ? FALLBACK_LIMIT : FALLBACK_NONE;
    for (uint32_t i = first; i < end && obstacle != FALLBACK_MERGEABLE; i++)
        if (crdt_covers(c->gate, c->argv[i]))
            obstacle = FALLBACK_MERGEABLE;
    return atomicity_choose(c, ROUTE_TWO_PASSES, obstacle);
}

static enum command_route route_of_writes(struct command *c, struct key_set *keys)
{
    if (c->argc == 2)
        return command_route_of_key(c);
    uint32_t most = atomicity_keys_max(c), end = command_key_end(c);
    for (uint32_t i = command_first_key(c); i < end && keys->count <= most; i = command_next_key(c, i)) {
        if (!key_set_add(keys, &c->arena, c->argv[i])) {
            command_overloaded(c, "out of memory; nothing was done");
            return ROUTE_REFUSED;
        }
    }
    /* One write has the effect of all repetitions of the key. */
    if (keys->count == 1 && !command_has(c, CMD_STORES)) {
        c->argv[2] = c->argv[c->argc - 1];
        c->argc = 1 + (uint32_t)c->info->step;
        return command_route_of_key(c);
    }
    enum fallback_reason obstacle = atomicity_writes_fit(c, keys) ? FALLBACK_NONE : FALLBACK_LIMIT;
    for (uint32_t i = 0; i < keys->count; i++)
        if (crdt_covers(c->gate, keys->at[i].key))
            obstacle = FALLBACK_MERGEABLE;
    return atomicity_choose(c, ROUTE_ROUND, obstacle);
}

/* `keys` gets the distinct keys if the choice has had to find them. */
static enum command_route choose(struct command *c, struct key_set *keys)
{
    if (c->cell)
        return ROUTE_CELLS;
    if (command_has(c, CMD_EXEC))
        return route_of_transaction(c);
    if (command_has(c, CMD_SPLITS))
        return command_has(c, CMD_WRITE) ? route_of_writes(c, keys) : route_of_reads(c);
    if (c->info->last == KEYS_SORT) /* STORE, BY and GET name further keys. */
        return command_key_end(c) > 2 || type_sort_looks_up(c->argv, c->argc) ? ROUTE_ROUND : ROUTE_DIRECT;
    /* A node runs no script, knows no collection, and changes one key at a time. */
    if (command_has(c, CMD_EVAL) ||
        (command_has(c, CMD_WRITE) && (c->info->work || c->info->access == ACCESS_ALL)))
        return ROUTE_ROUND;
    return command_route_of_key(c);
}

bool command_route(struct command *c)
{
    struct key_set keys = {0};
    enum command_route route = choose(c, &keys);
    if (route == ROUTE_TWO_PASSES)
        c->form = FORM_VALIDATED;
    if (route != ROUTE_ROUND)
        return route != ROUTE_REFUSED;
    if (command_has(c, CMD_EXEC))
        step_run(c, &multi_of(c)->keys, multi_combines(multi_of(c)));
    else if (keys.count)
        step_run(c, &keys, true);
    else if (c->info->access >= ACCESS_ALL)
        step_change_all(c);
    else
        step_change(c);
    return false;
}

bool command_route_to_cell(struct command *c)
{
    if (c->cell)
        return true;
    step_change(c);
    return false;
}
