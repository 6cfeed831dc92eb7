/* Changes of one key by many clients of this gate: one is on its way at a time, and those that wait for it go together, as
 * one step. So a hash that all change costs little more than one that nobody else does, and nobody is turned away. */
#include <stdlib.h>

#include "base/hash.h"
#include "gate/redis/redis.h"

#define TOGETHER_MAX 64u /* while they are worked out the gate does nothing else */
#define TRIES_MAX    64u

/* Of a key, or of several whose hashes are the same. It is there while a change is on its way. */
struct line {
    struct redis *redis;
    uint64_t hash;
    struct list waiting; /* struct in_line */
    /* Those that go together: */
    struct list members;
    struct arena arena;
    struct cell cell;
    uint32_t tries;
    bool until; /* how the cell wants times to live */
    struct writing writing;
};

static struct bytes key_of(const struct in_line *place)
{
    return place->command->argv[1];
}

bool command_repeats(const struct command *c)
{
    return c->info->run == run_type_change || c->info->run == run_eval;
}

static bool can_go_together(const struct in_line *place)
{
    return !place->alone && command_repeats(place->command);
}

bool line_enter(struct command *c, struct in_line *place)
{
    struct redis *redis = c->conn->redis;
    uint64_t hash = hash64(c->argv[1]);
    struct line *line = map_get(&redis->lines, hash);
    place->command = c;
    if (line) {
        list_push_back(&line->waiting, &place->link);
        return false;
    }
    line = malloc(sizeof *line);
    if (!line || map_set(&redis->lines, hash, line) != KV_OK) {
        free(line);
        return true; /* it goes without */
    }
    *line = (struct line){.redis = redis, .hash = hash};
    list_init(&line->waiting);
    list_init(&line->members);
    place->line = line;
    return true;
}

/* ---- several together ---- */

static void on_answer(const struct kv_result *r, void *arg);

static void end_together(struct line *line)
{
    arena_deinit(&line->arena);
    line_leave(line);
}

/* False: it is refused, and all have been told. */
static bool ask(struct line *line, const struct kv_update *u)
{
    struct command *first = container_of(line->members.next, struct in_line, link)->command;
    struct kv_request request = command_request(first);
    request.flags = (request.flags & ~(uint32_t)KV_UNTIL) | (line->until ? KV_UNTIL : 0);
    struct bytes key = first->argv[1];
    line->writing = known_writing(line->redis, key, u);
    int rc = kv_update(first->gate->kv, key.data, key.len, u, &request, on_answer, line);
    for (struct list *it; rc != KV_OK && (it = list_pop_front(&line->members)) != NULL;)
        command_sent(container_of(it, struct in_line, link)->command, rc);
    return rc == KV_OK;
}

static void answer_all(struct line *line, const struct kv_result *r)
{
    for (struct list *it; (it = list_pop_front(&line->members)) != NULL;) {
        struct command *c = container_of(it, struct in_line, link)->command;
        struct reply *reply = command_reply(c);
        command_wrote(c, r);
        reply->failed |= buf_append(reply->to, buf_bytes(&c->scratch)) != KV_OK;
        c->failed = c->scratch.len && c->scratch.data[0] == '-';
        command_done(c);
    }
    end_together(line);
}

/* What was refused for all may be allowed to each. */
static void fail_all(struct line *line, const struct kv_result *r)
{
    bool each = !r->unknown && line->members.next->next != &line->members;
    for (struct list *it; (it = list_pop_front(&line->members)) != NULL;) {
        struct in_line *place = container_of(it, struct in_line, link);
        place->alone = true;
        if (each)
            list_push_back(&line->waiting, &place->link);
        else
            command_fail(place->command, r);
    }
    end_together(line);
}

static const struct kv_update read_it = {.what = KV_READ};

/* `r` has what is there; or what is known to have been there: then only a change needs no other answer. */
static void work_out(struct line *line, const struct kv_result *r, bool known)
{
    bool there = r->stamp.hlc && r->status != KV_E_NOT_FOUND;
    struct cell *cell = &line->cell;
    arena_reset(&line->arena);
    *cell = (struct cell){.arena = &line->arena,
                          .key = key_of(container_of(line->members.next, struct in_line, link)),
                          .there = there,
                          .value = bytes_of(r->value, r->value_len),
                          .ttl_ms = r->ttl_ms,
                          .until = line->until,
                          .same_ttl = true};
    list_each (it, &line->members) {
        struct command *c = container_of(it, struct in_line, link)->command;
        buf_clear(&c->scratch);
        step_again(c, cell, &c->scratch);
    }
    if (!cell->changed || !(there || cell->there)) {
        if (!known)
            answer_all(line, r);
        else if (!ask(line, &read_it))
            end_together(line);
        return;
    }
    line->tries++;
    line->until = cell->until && !cell->same_ttl;
    struct kv_update to = {.what = cell->there ? KV_SET : KV_REMOVE,
                           .condition = there ? KV_IF_STAMP : KV_IF_ABSENT,
                           .stamp = r->stamp,
                           .value = cell->value.data,
                           .value_len = cell->value.len,
                           .ttl_ms = cell->same_ttl ? KV_TTL_KEEP : cell->ttl_ms};
    if (!ask(line, &to))
        end_together(line);
}

static void on_answer(const struct kv_result *r, void *arg)
{
    struct line *line = arg;
    bool first = line->tries == 0;
    known_written(line->writing, r, line->until);
    if ((first && (r->status == KV_OK || r->status == KV_E_NOT_FOUND)) ||
        (r->status == KV_E_CONDITION && line->tries < TRIES_MAX)) {
        work_out(line, r, false);
    } else if (r->status == KV_OK) {
        answer_all(line, r);
    } else {
        fail_all(line, r);
    }
}

/* Those at the front that can go together, if they are about the same key. */
static uint32_t gather(struct line *line)
{
    uint32_t count = 0;
    list_each_safe (it, &line->waiting) {
        struct in_line *place = container_of(it, struct in_line, link);
        if (count == TOGETHER_MAX || !can_go_together(place) ||
            (count &&
             !bytes_eq(key_of(place), key_of(container_of(line->members.next, struct in_line, link)))))
            break;
        list_remove(it);
        list_push_back(&line->members, it);
        count++;
    }
    return count;
}

/* Lets the next go. False: they have ended at once. */
static bool go_on(struct line *line)
{
    uint32_t count = gather(line);
    if (count > 1) {
        arena_init(&line->arena, COMMAND_ARENA_BYTES);
        line->tries = 0;
        line->until = false;
        struct command *first = container_of(line->members.next, struct in_line, link)->command;
        struct kv_result known;
        if (known_value(line->redis, first->argv[1], false, &first->arena, &known)) {
            work_out(line, &known, true);
            return true;
        }
        bool goes = ask(line, &read_it);
        if (!goes)
            arena_deinit(&line->arena);
        return goes;
    }
    struct list *alone = list_pop_front(count ? &line->members : &line->waiting);
    struct in_line *place = container_of(alone, struct in_line, link);
    place->line = line;
    return modify_go(place->command);
}

void line_leave(struct line *line)
{
    while (line && !list_empty(&line->waiting))
        if (go_on(line))
            return;
    if (line)
        (void)map_remove(&line->redis->lines, line->hash);
    free(line);
}
