/* The line of each key. One change of a key is in flight at a time, and the changes that wait for it share the next round. A
 * hot key therefore costs little more than a cold one, and the gateway's clients do not conflict with each other.
 *
 * A plain SET and a DEL of one key stay outside the line. */
#include <stdlib.h>

#include "base/hash.h"
#include "gate/redis/redis.h"

/* Keys with the same hash share a line. A line exists while a command or a round has its turn, or `task` is waiting. */
struct line {
    struct redis *redis;
    uint64_t hash;
    struct list waiting; /* struct command, by place.link */
    struct task task;
    bool prelocked;
};

struct command *line_front(const struct line *line)
{
    return list_empty(&line->waiting) ? NULL : container_of(line->waiting.next, struct command, place.link);
}

static bool next_can_join(const struct line *line, const struct command *first)
{
    const struct command *next = line_front(line);
    return next && first->place.combines && next->place.combines &&
           key_set_includes(&first->place.keys, &next->place.keys);
}

struct line *line_of_key(const struct command *c, uint32_t i)
{
    const struct hashed_key *keys = c->place.keys.at;
    if (i == 0)
        return c->place.line;
    return keys[i].hash == keys[i - 1].hash ? NULL : map_get(&c->conn->redis->lines, keys[i].hash);
}

void line_take_dependents(struct line *line, const struct key_set *keys, uint64_t limit, struct list *out)
{
    list_each_safe (it, &line->waiting) {
        struct command *c = container_of(it, struct command, place.link);
        bool plain_read = c->place.kind == TURN_RUN && c->info->access == ACCESS_READ;
        if (plain_read || c->place.ticket >= limit || !key_set_includes(&c->place.keys, keys))
            continue;
        if (c->place.turns == 0) /* The command has no turn that its end could release. */
            c->place.line = NULL;
        list_remove(it);
        list_push_back(out, it);
    }
}

void line_put_back(struct command *c)
{
    list_push_front(&line_of_key(c, c->place.turns)->waiting, &c->place.link);
}

void line_mark_prelocked(struct line *line)
{
    line->prelocked = true;
}

enum line_state line_state_of(const struct redis *redis, uint64_t hash)
{
    const struct line *line = map_get(&redis->lines, hash);
    return !line ? LINE_FREE : line->prelocked ? LINE_PRELOCKED : LINE_BUSY;
}

void line_release(struct line *line)
{
    line->prelocked = false;
    if (line_front(line)) {
        task_defer(&line->redis->tasks, &line->task);
        return;
    }
    if (map_get(&line->redis->lines, line->hash) == line)
        (void)map_remove(&line->redis->lines, line->hash);
    free(line);
}

void line_leave(struct command *c)
{
    if (!c->place.line)
        return;
    for (uint32_t i = 1; i < c->place.turns; i++) {
        struct line *line = line_of_key(c, i);
        if (line)
            line_release(line);
    }
    line_release(c->place.line);
    c->place.line = NULL;
}

static void give_turn(struct task *task);

/* A script without keys gets a line that no other command can find. */
static struct line *create_line(struct redis *redis, struct bytes key, uint64_t hash)
{
    struct line *line = malloc(sizeof *line);
    if (!line || (key.data && map_set(&redis->lines, hash, line) != KV_OK)) {
        free(line);
        return NULL;
    }
    *line = (struct line){.redis = redis, .hash = hash, .task = {.run = give_turn}};
    list_init(&line->waiting);
    return line;
}

struct line *line_take_if_free(struct redis *redis, struct hashed_key key)
{
    return map_get(&redis->lines, key.hash) ? NULL : create_line(redis, key.key, key.hash);
}

/* At the back of each further line, a command would hold its turns for ever longer, and the delays would multiply. */
static void wait_by_age(struct line *line, struct in_line *place)
{
    struct list *before = line->waiting.prev;
    while (before != &line->waiting && container_of(before, struct in_line, link)->ticket > place->ticket)
        before = before->prev;
    list_push_front(before, &place->link);
}

/* Called when the command has got a turn. Returns true if it has all its turns, and false if it waits again or has ended. */
static bool take_further_turns(struct command *c)
{
    struct in_line *place = &c->place;
    for (place->turns++; place->turns < place->keys.count; place->turns++) {
        const struct hashed_key *next = &place->keys.at[place->turns];
        if (next->hash == next[-1].hash)
            continue;
        struct line *busy = map_get(&c->conn->redis->lines, next->hash);
        if (busy) {
            wait_by_age(busy, place);
            return false;
        }
        if (!create_line(c->conn->redis, next->key, next->hash)) {
            command_overloaded(c, "out of memory; nothing was done");
            return false;
        }
    }
    return true;
}

static void give_turn(struct task *task)
{
    struct line *line = container_of(task, struct line, task);
    struct command *c = line_front(line);
    list_remove(&c->place.link);
    if (!take_further_turns(c))
        return;
    if (!c->gate->kv)
        command_fail_status(c, KV_E_CLOSED, false, "the gateway is stopping; nothing was done");
    else if (c->place.kind == TURN_STEP || next_can_join(line, c))
        round_start(c);
    else if (c->place.kind == TURN_MODIFY)
        modify_go(c);
    else
        c->info->run(c);
}

static bool enter_first_line(struct command *c)
{
    struct redis *redis = c->conn->redis;
    struct hashed_key first = c->place.keys.at[0];
    struct line *busy = first.key.data ? map_get(&redis->lines, first.hash) : NULL;
    struct line *line = busy ? busy : create_line(redis, first.key, first.hash);
    if (!line) {
        command_overloaded(c, "out of memory; nothing was done");
        return false;
    }
    c->place.line = line;
    if (!busy && c->place.kind == TURN_MODIFY)
        return true;
    wait_by_age(line, &c->place);
    if (!busy)
        task_defer(&redis->tasks, &line->task);
    return false;
}

bool line_enter(struct command *c, struct bytes key, enum turn_kind kind, bool combines)
{
    if (c->place.line)
        return true; /* It has the turn from line_follows. */
    c->place = (struct in_line){.keys = {.at = &c->place.only_key, .count = 1},
                                .only_key = {key, hash64(key)},
                                .ticket = c->conn->redis->next_ticket++,
                                .kind = kind,
                                .combines = combines};
    return enter_first_line(c);
}

static void enter_lines(struct command *c, const struct key_set *keys)
{
    c->place.keys = keys->count ? *keys : (struct key_set){.at = &c->place.only_key, .count = 1};
    key_set_sort(&c->place.keys);
    (void)enter_first_line(c);
}

void line_enter_all(struct command *c, const struct key_set *keys, bool combines)
{
    c->place = (struct in_line){
        .declared = *keys, .ticket = c->conn->redis->next_ticket++, .kind = TURN_STEP, .combines = combines};
    enter_lines(c, keys);
}

void line_reenter(struct command *c, const struct key_set *keys, uint32_t conflicts)
{
    c->place.conflicts = conflicts;
    enter_lines(c, keys);
}

/* A cell converts the stored TTL to a time by the gateway's clock, which is not exact enough to return or to compare. */
static bool needs_expiry_time(const struct command *c)
{
    return c->info->group == GROUP_GENERIC && (c->info->variant & VAR_AT) &&
           (!command_has(c, CMD_EXPIRES) || c->argc > 3);
}

bool command_combines(const struct command *c)
{
    bool cached = c->reads != NULL; /* Client-side caching needs to know which replicas answered. */
    return step_admits(c) && !needs_expiry_time(c) && !cached;
}

bool line_follows(struct command *c)
{
    if (c->start != START_IN_LINE)
        return false;
    if (command_keep(c))
        (void)line_enter(c, c->argv[c->info->first], TURN_RUN, command_combines(c));
    return true;
}
