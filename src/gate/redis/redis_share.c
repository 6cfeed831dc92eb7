/* The line of each key. One change of a key is in flight at a time, and the changes that wait for it share the next round. A
 * hot key therefore costs little more than a cold one, and the gateway's clients do not conflict with each other. */
#include <stdlib.h>

#include "base/hash.h"
#include "gate/redis/redis.h"

/* Keys with the same hash share a line. A line exists while a command or a round has its turn, or `task` is waiting. */
struct line {
    struct redis *redis;
    uint64_t hash;
    struct list waiting; /* struct command, by place.link */
    uint64_t next_ticket;
    struct task task;
};

static struct command *front(const struct line *line)
{
    return list_empty(&line->waiting) ? NULL : container_of(line->waiting.next, struct command, place.link);
}

static bool next_can_join(const struct line *line, const struct command *first)
{
    const struct command *next = front(line);
    return next && first->place.combines && next->place.combines &&
           bytes_eq(first->place.key, next->place.key);
}

uint64_t line_next_ticket(const struct line *line)
{
    return line->next_ticket;
}

struct command *line_take(struct line *line, const struct command *first, uint64_t limit)
{
    struct command *c = next_can_join(line, first) && front(line)->place.ticket < limit ? front(line) : NULL;
    if (c)
        list_remove(&c->place.link);
    return c;
}

void line_put_back(struct line *line, struct list *commands)
{
    list_splice(commands, &line->waiting);
    list_splice(&line->waiting, commands);
}

void line_release(struct line *line)
{
    if (front(line)) {
        task_defer(&line->redis->tasks, &line->task);
        return;
    }
    if (map_get(&line->redis->lines, line->hash) == line)
        (void)map_remove(&line->redis->lines, line->hash);
    free(line);
}

void line_leave(struct command *c)
{
    struct line *line = c->place.line;
    c->place.line = NULL;
    if (line)
        line_release(line);
}

static void give_turn(struct task *task)
{
    struct line *line = container_of(task, struct line, task);
    struct command *c = front(line);
    list_remove(&c->place.link);
    if (!c->gate->kv)
        command_fail_status(c, KV_E_CLOSED, false, "the gateway is stopping; nothing was done");
    else if (c->place.kind == TURN_STEP || next_can_join(line, c))
        round_start(line, c);
    else if (c->place.kind == TURN_MODIFY)
        modify_go(c);
    else
        c->info->run(c);
}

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

bool line_enter(struct command *c, struct bytes key, enum turn_kind kind, bool combines)
{
    if (c->place.line)
        return true; /* It has the turn from line_follows. */
    struct redis *redis = c->conn->redis;
    uint64_t hash = hash64(key);
    struct line *busy = key.data ? map_get(&redis->lines, hash) : NULL;
    struct line *line = busy ? busy : create_line(redis, key, hash);
    if (!line) {
        command_error(c, "OVERLOADED out of memory; nothing was done");
        return false;
    }
    c->place = (struct in_line){
        .line = line, .key = key, .ticket = line->next_ticket++, .kind = kind, .combines = combines};
    if (!busy && kind == TURN_MODIFY)
        return true;
    list_push_back(&line->waiting, &c->place.link);
    if (!busy)
        task_defer(&redis->tasks, &line->task);
    return false;
}

/* A cell converts the stored TTL to a time by the gateway's clock, which is not exact enough to return or to compare. */
static bool needs_expiry_time(const struct command *c)
{
    return (c->info->run == run_ttl && strstr(c->info->name, "time")) ||
           (c->info->run == run_expire && strstr(c->info->name, "at") && c->argc > 3);
}

bool line_follows(struct command *c)
{
    if (!c->follows)
        return false;
    if (command_keep(c)) {
        struct bytes key = c->argv[c->info->first];
        bool cached = c->reads != NULL; /* Client-side caching needs to know which replicas answered. */
        (void)line_enter(c, key, TURN_RUN, step_has(c, key) && !needs_expiry_time(c) && !cached);
    }
    return true;
}
