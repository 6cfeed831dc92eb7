#include <stdlib.h>

#include "base/hash.h"
#include "round/state.h"

/* Keys with the same hash share a line. A line exists while a command or a round has its turn, or `task` is waiting. */
struct line {
    struct rounds *all;
    uint64_t hash;
    struct list waiting; /* struct round_member, by link */
    struct task task;
    bool prelocked;
};

struct round_member *line_front(const struct line *line)
{
    return list_empty(&line->waiting) ? NULL : round_member_of(line->waiting.next);
}

static bool next_can_join(const struct line *line, const struct round_member *first)
{
    const struct round_member *next = line_front(line);
    return next && first->combines && next->combines && key_set_includes(&first->keys, &next->keys);
}

struct line *line_of_key(const struct round_member *m, uint32_t i)
{
    const struct hashed_key *keys = m->keys.at;
    if (i == 0)
        return m->line;
    return keys[i].hash == keys[i - 1].hash ? NULL : map_get(&m->all->lines, keys[i].hash);
}

void line_take_dependents(struct line *line, const struct key_set *keys, uint64_t limit, struct list *out)
{
    list_each_safe (it, &line->waiting) {
        struct round_member *m = round_member_of(it);
        bool plain_read = m->kind == TURN_RUN && member_has(m, TRAIT_PLAIN_READ);
        if (plain_read || m->arrival >= limit || !key_set_includes(&m->keys, keys))
            continue;
        if (m->turns == 0) /* The command has no turn that its end could release. */
            m->line = NULL;
        list_remove(it);
        list_push_back(out, it);
    }
}

void line_put_back(struct round_member *m)
{
    list_push_front(&line_of_key(m, m->turns)->waiting, &m->link);
}

void line_mark_prelocked(struct line *line)
{
    line->prelocked = true;
}

enum line_state line_state_of(const struct rounds *all, uint64_t hash)
{
    const struct line *line = map_get(&all->lines, hash);
    return !line ? LINE_FREE : line->prelocked ? LINE_PRELOCKED : LINE_BUSY;
}

void line_release(struct line *line)
{
    line->prelocked = false;
    if (line_front(line)) {
        line->all->port->defer(line->all, &line->task);
        return;
    }
    if (map_get(&line->all->lines, line->hash) == line)
        (void)map_remove(&line->all->lines, line->hash);
    free(line);
}

void line_leave(struct round_member *m)
{
    if (!m->line)
        return;
    for (uint32_t i = 1; i < m->turns; i++) {
        struct line *line = line_of_key(m, i);
        if (line)
            line_release(line);
    }
    line_release(m->line);
    m->line = NULL;
}

static void give_turn(struct task *task);

/* A script without keys gets a line that no other command can find. */
static struct line *create_line(struct rounds *all, struct bytes key, uint64_t hash)
{
    struct line *line = malloc(sizeof *line);
    if (!line || (key.data && map_set(&all->lines, hash, line) != KV_OK)) {
        free(line);
        return NULL;
    }
    *line = (struct line){.all = all, .hash = hash, .task = {.run = give_turn}};
    list_init(&line->waiting);
    return line;
}

struct line *line_take_if_free(struct rounds *all, struct hashed_key key)
{
    return map_get(&all->lines, key.hash) ? NULL : create_line(all, key.key, key.hash);
}

/* At the back of each further line, a command would hold its turns for ever longer, and the delays would multiply. */
static void wait_by_age(struct line *line, struct round_member *m)
{
    struct list *before = line->waiting.prev;
    while (before != &line->waiting && round_member_of(before)->arrival > m->arrival)
        before = before->prev;
    list_push_front(before, &m->link);
}

/* Called when the command has got a turn. Returns true if it has all its turns, and false if it waits again or has ended. */
static bool take_further_turns(struct round_member *m)
{
    for (m->turns++; m->turns < m->keys.count; m->turns++) {
        const struct hashed_key *next = &m->keys.at[m->turns];
        if (next->hash == next[-1].hash)
            continue;
        struct line *busy = map_get(&m->all->lines, next->hash);
        if (busy) {
            wait_by_age(busy, m);
            return false;
        }
        if (!create_line(m->all, next->key, next->hash)) {
            m->all->port->fail(m, KV_E_OVERLOADED, ROUND_NOT_APPLIED, ROUND_NOT_BEGUN);
            return false;
        }
    }
    return true;
}

static void give_turn(struct task *task)
{
    struct line *line = container_of(task, struct line, task);
    struct round_member *m = line_front(line);
    list_remove(&m->link);
    if (!take_further_turns(m))
        return;
    if (rounds_are_closed(m->all))
        m->all->port->fail(m, KV_E_CLOSED, ROUND_NOT_APPLIED, ROUND_STOPPING);
    else if (m->kind == TURN_STEP || next_can_join(line, m))
        round_lead(m);
    else
        m->all->port->run_alone(m);
}

static void enter_first_line(struct round_member *m)
{
    struct rounds *all = m->all;
    struct hashed_key first = m->keys.at[0];
    KV_ASSERT(!m->line && !m->step && m->turns == 0 && m->kind != TURN_FOLLOW);
    struct line *busy = first.key.data ? map_get(&all->lines, first.hash) : NULL;
    struct line *line = busy ? busy : create_line(all, first.key, first.hash);
    if (!line) {
        m->all->port->fail(m, KV_E_OVERLOADED, ROUND_NOT_APPLIED, ROUND_NOT_BEGUN);
        return;
    }
    m->line = line;
    wait_by_age(line, m);
    if (!busy)
        all->port->defer(all, &line->task);
}

void line_enter(struct round_member *m, struct bytes key)
{
    m->only_key = (struct hashed_key){key, hash64(key)};
    m->keys = (struct key_set){.at = &m->only_key, .count = 1};
    m->arrival = m->all->arrivals++;
    enter_first_line(m);
}

static void enter_lines(struct round_member *m, const struct key_set *keys)
{
    m->keys = keys->count ? *keys : (struct key_set){.at = &m->only_key, .count = 1};
    key_set_sort(&m->keys);
    enter_first_line(m);
}

void line_enter_all(struct round_member *m, const struct key_set *keys)
{
    m->declared = *keys;
    m->arrival = m->all->arrivals++;
    enter_lines(m, keys);
}

void line_follow(struct round_member *m, const struct key_set *keys)
{
    m->keys = *keys;
    m->arrival = m->all->arrivals++;
    list_push_back(m->followers, &m->link);
}

void line_reenter(struct round_member *m, const struct key_set *keys, uint32_t conflicts)
{
    m->conflicts = conflicts;
    enter_lines(m, keys);
}
