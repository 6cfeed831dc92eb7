/* A round runs commands from the lines of its keys on cells (round.h). No client gets a reply before the result has been
 * stored. A command that is refused is rolled back, and does not affect the others. */
#include <stdlib.h>

#include "gate/redis/atomic/round.h"

#define NATIVE_CONFLICTS_MAX 3u /* For commands that the nodes can apply without a compare-and-set. */

/* ---- the end ---- */

static void release_lines(struct round *round, uint32_t begin)
{
    for (uint32_t i = begin; i < round->step.count; i++) {
        const struct round_key *key = round_key_at(round, i);
        if (key->line && !key->borrows_line)
            line_release(key->line);
    }
}

static void free_round(struct round *round)
{
    release_lines(round, 0);
    round_free_pages(round);
    step_deinit(&round->step);
    arena_deinit(&round->arena);
    free(round);
}

/* The round's charge has to end first, because the last reply may free the connection. */
static struct command *take_member(struct round *round)
{
    charge_clear(&round->step.charge);
    if (list_empty(&round->members))
        return NULL;
    struct command *c = round_member_of(list_pop_front(&round->members));
    c->place.round = NULL;
    if (c->place.turns == 0) /* The command has no turn that its end could release. */
        c->place.line = NULL;
    return c;
}

static void drop_reply(struct command *c)
{
    c->error_has_scope = false;
    buf_deinit(&c->scratch);
    (void)command_charge(c, 0);
}

static void count_commit(const struct round *round)
{
    struct metrics *metrics = &round->redis->gate->metrics;
    if (round->step.size.writes == 0)
        return;
    metrics->commits++;
    metrics->shared_transactions += round_is_shared(round) && round->step.size.writes > 1;
}

void round_succeed(struct round *round)
{
    count_commit(round);
    round_report_roots(round);
    monitor_flush(round->redis, &round->step.trace);
    publish_committed(&round->step);
    waits_note_step(round->redis, &round->step);
    round->redis->gate->metrics.hits += round->step.hits;
    round->redis->gate->metrics.misses += round->step.misses;
    for (struct command *c; (c = take_member(round)) != NULL;) {
        if (c->waiter && wait_found_nothing(c)) {
            drop_reply(c);
            wait_for_more(c);
            continue;
        }
        /* A command that was refused has been rolled back, so the round has stored nothing of it. */
        if (c->refusal == REFUSAL_OVERLOADED && atomicity_fall_back(c, KV_E_OVERLOADED))
            continue;
        struct reply *reply = command_reply(c);
        if (round->acked)
            command_wrote(c, &(struct kv_result){.acked = round->acked});
        c->failed = c->scratch.len && c->scratch.data[0] == '-';
        if (command_has(c, CMD_EXEC) && !c->multi && !c->failed)
            c->conn->database = c->conn->multi.database;
        reply->failed |= !step_move_reply(reply->to, &c->scratch);
        command_done(c);
    }
    free_round(round);
}

/* The members go back to the front of the line, in order, and each gets a turn of its own. */
static void dissolve(struct round *round)
{
    list_each (it, &round->members) {
        round_member_of(it)->place.combines = false;
        drop_reply(round_member_of(it));
    }
    round_put_back(&round->members);
    free_round(round);
}

static void keep_only_first(struct round *round)
{
    list_each (it, &round->members)
        drop_reply(round_member_of(it));
    list_remove(&round->first->place.link);
    round_put_back(&round->members);
    list_push_back(&round->members, &round->first->place.link);
}

static void requeue(struct round *round, struct key_set keys)
{
    uint32_t conflicts = round->conflicts;
    keep_only_first(round);
    struct command *first = take_member(round);
    free_round(round);
    line_reenter(first, &keys, conflicts);
}

static bool has_computed_keys(const struct round *round)
{
    return round->fetch.first_end || round->first->place.conflicts;
}

/* A write that was refused as a whole may be allowed to each member. One with an unknown outcome must not be repeated. */
void round_fail(struct round *round, int status, bool unknown, const char *message)
{
    if (unknown)
        monitor_flush(round->redis, &round->step.trace);
    if (!unknown && round_is_shared(round)) {
        dissolve(round);
        return;
    }
    for (struct command *c; (c = take_member(round)) != NULL;) {
        drop_reply(c);
        /* Key by key, EXEC would lose the additions between its read and its write. Writes of computed keys
 * may not be repeatable. */
        bool inexact = !unknown && command_has(c, CMD_EXEC) &&
                       (step_builds_on_mergeable(&round->step) || has_computed_keys(round));
        if (unknown || inexact || !atomicity_fall_back(c, status))
            command_fail_status(c, status, unknown, message);
    }
    free_round(round);
}

/* ---- running the members ---- */

void round_show_key(struct step_cell *cell, const struct command *member)
{
    step_show(cell);
    track_ends(member, cell->cell.key, round_key_of(cell)->stable_ms);
}

/* A member gets the keys of other members only through part_fetch, after its permissions have been checked. */
static void show_keys(struct round *round, const struct command *c)
{
    const struct key_set *keys = &c->place.keys;
    step_hide_all(&round->step);
    for (uint32_t i = 0; i < keys->count && keys->at[i].key.data; i++)
        round_show_key(step_find(&round->step, keys->at[i].key), c);
}

static bool start_member(struct round *round, struct command *c)
{
    round->step.shared = c != round->first;
    round->step.over_limit = false;
    round->step.trace.member_start = monitor_position(&round->step.trace);
    show_keys(round, c);
    step_save(&round->step);
    part_init(&round->part, c, &round->step.cells[0]->cell, c->argv, c->argc);
    (void)part_select_cell(&round->part);
    return part_run(&round->part, c->info->run, &round->task);
}

/* The command may have been refused for the memory that it took, so that memory is freed at once. */
static void undo_member(struct round *round)
{
    struct step *step = &round->step;
    monitor_rewind(&step->trace, step->trace.member_start);
    step_rollback(step);
    step_save(step);
    (void)charge_set(&step->charge, step->charge.conn, step_bytes(step));
}

static void finish_member(struct round *round)
{
    struct command *c = round_member_of(round->members.prev);
    c->error_has_scope = round->part.error_has_scope;
    c->refusal = part_finish(&round->part, &c->scratch) ? REFUSAL_NONE : round->step.refusal;
    round->step.refusal = REFUSAL_NONE;
    if (round_must_postpone(round, c))
        round->fate = MEMBER_POSTPONED;
    if (c->refusal || round->fate != MEMBER_STAYS)
        undo_member(round);
    if (c->refusal) {
        struct reply reply = {.to = &c->scratch};
        reply_refuse(&reply, c->refusal, "%s", round->step.refusal_text);
        c->conn->closed |= reply.failed;
    }
    round->reply_bytes += c->scratch.len;
    if (c == round->first) /* Decoding the value must not use up the time of those who could share it. */
        round->begun_ms = uv_now(round->redis->gate->loop);
    (void)command_charge(c, 0);
}

/* A command that stores a result only reads its sources, so its refusal does not mean that they are full. */
static bool has_refused_change(const struct round *round)
{
    list_each (it, &round->members) {
        const struct command *c = round_member_of(it);
        if (c->refusal && !command_only_reads(c) && !command_has(c, CMD_STORES) && c->info->last != KEYS_SORT)
            return true;
    }
    return false;
}

static void end_attempt(struct round *round)
{
    round_put_back(&round->joiners);
    fullness_check(round->redis, &round->step, has_refused_change(round));
    round_commit(round);
}

static void postpone_last_member(struct round *round)
{
    struct list *last = round->members.prev;
    drop_reply(round_member_of(last));
    list_remove(last);
    list_push_front(&round->joiners, last);
    end_attempt(round);
}

/* An outdated value may have led the command to a key that it does not need. */
static void fail_fetch(struct round *round)
{
    if (round->source == ROUND_CACHED)
        round_read_each_key(round);
    else
        round_fail(round, round->reads.status, false, round->reads.message);
}

/* Returns false if the last member cannot stay, which ends the attempt. */
static bool attempt_continues(struct round *round)
{
    switch (round->fate) {
    case MEMBER_STAYS: return true;
    case MEMBER_POSTPONED: postpone_last_member(round); break;
    case MEMBER_REQUEUED: (void)round_may_retry(round); break;
    case MEMBER_STALE: round_retry(round, NULL); break;
    case MEMBER_FAILED: fail_fetch(round); break;
    }
    return false;
}

/* A joiner whose key is unavailable gets a round of its own, and the other joiners share a later one. */
static void on_joiners_read(struct round *round)
{
    if (round->reads.status != KV_OK) {
        list_each (it, &round->joiners) {
            struct in_line *place = &round_member_of(it)->place;
            place->combines = !key_set_has(&place->keys, round->reads.failed);
        }
        end_attempt(round);
        return;
    }
    if (!round_is_shared(round)) /* On a slow network, these reads would use up the time for sharing. */
        round->begun_ms = uv_now(round->redis->gate->loop);
    task_defer(&round->redis->tasks, &round->task);
}

/* Returns NULL if the attempt has ended, or waits for the keys of its joiners. */
static struct command *next_member(struct round *round)
{
    uint32_t filled = round->step.count;
    if (round->member_count == 0) {
        round->member_count = 1;
        return round->first;
    }
    bool full = round_is_full(round);
    if (!full && list_empty(&round->joiners))
        round_gather(round);
    if (full || list_empty(&round->joiners)) {
        end_attempt(round);
        return NULL;
    }
    if (round->step.count > filled) {
        round_read_keys(round, filled, on_joiners_read);
        return NULL;
    }
    list_push_back(&round->members, list_pop_front(&round->joiners));
    return round_member_of(round->members.prev);
}

static void run_members(struct task *task)
{
    struct round *round = container_of(task, struct round, task);
    for (;;) {
        if (round->part.done)
            finish_member(round);
        if (!attempt_continues(round))
            return;
        if (task_slice_over(&round->redis->tasks)) {
            task_defer(&round->redis->tasks, task);
            return;
        }
        struct command *c = next_member(round);
        if (!c || !start_member(round, c))
            return;
    }
}

/* ---- attempts ---- */

/* A new attempt takes its members from the lines again, since its limits may admit more or fewer of them. */
void round_reset(struct round *round)
{
    keep_only_first(round);
    release_lines(round, round->first_count);
    step_reset(&round->step, round->first_count);
    (void)charge_set(&round->step.charge, round->first->conn, 0);
    arena_reset(&round->arena);
    for (uint32_t i = 0; i < round->first_count; i++)
        round->first_keys[i].prelock = (struct kv_stamp){0};
    round->prelock_count = 0;
    round->uses_cache = false;
    round->fetch = (struct round_fetch){0};
    round->fate = MEMBER_STAYS;
    round->member_count = 0;
    round->reply_bytes = 0;
    monitor_rewind(&round->step.trace, 0);
    round->step.hits = round->step.misses = 0;
}

void round_begin_attempt(struct round *round)
{
    task_defer(&round->redis->tasks, &round->task);
}

/* INCR and its like never conflict when they go alone, so a round must not make them fail on a hot key. */
static bool all_native(const struct round *round)
{
    list_each (it, &round->members) {
        const struct command_info *info = round_member_of(it)->info;
        if (info->access != ACCESS_READ && !(info->flags & CMD_NATIVE))
            return false;
    }
    return true;
}

bool round_may_retry(struct round *round)
{
    if (++round->conflicts >= NATIVE_CONFLICTS_MAX && round->fate != MEMBER_STALE && all_native(round))
        dissolve(round);
    else if (!command_may_retry(round->first, round->conflicts))
        round_fail(round, KV_E_OVERLOADED, false,
                   round->step.count == 1 ? "too many concurrent writes to this key; nothing was changed"
                                          : "too many concurrent writes to these keys; nothing was changed");
    else if (round->fate == MEMBER_REQUEUED)
        requeue(round, round->fetch.next_keys);
    else if (round->fetch.first_end)
        requeue(round, round_expected_keys(round, (struct bytes){0}));
    else
        return true;
    return false;
}

struct round_key *round_add_key(struct round *round, struct bytes name)
{
    struct round_key *key = arena_alloc(&round->arena, sizeof *key + name.len);
    if (!key)
        return NULL;
    *key = (struct round_key){0};
    memcpy(key + 1, name.data, name.len);
    return step_add(&round->step, &key->state, bytes_of(key + 1, name.len)) ? key : NULL;
}

/* Returns NULL if memory has run out. */
static struct round *create_round(struct command *first)
{
    const struct key_set *keys = &first->place.keys;
    struct round *round = calloc(1, sizeof *round + keys->count * sizeof *round->first_keys);
    if (!round)
        return NULL;
    round->redis = first->conn->redis;
    round->first = first;
    round->first_count = keys->count;
    round->conflicts = first->place.conflicts;
    round->task.run = run_members;
    list_init(&round->members);
    list_init(&round->joiners);
    list_init(&round->paged_writes);
    arena_init(&round->arena, COMMAND_ARENA_BYTES);
    step_init(&round->step);
    for (uint32_t i = 0; i < keys->count; i++) {
        if (!step_add(&round->step, &round->first_keys[i].state, keys->at[i].key)) {
            free_round(round);
            return NULL;
        }
    }
    return round;
}

void round_start(struct command *first)
{
    struct round *round = create_round(first);
    if (!round) {
        command_overloaded(first, "out of memory; nothing was done");
        return;
    }
    for (uint32_t i = 0; i < round->first_count; i++)
        round->first_keys[i].line = line_of_key(first, i);
    first->place.turns = 0; /* They are the round's from here on. */
    first->place.round = round;
    list_push_back(&round->members, &first->place.link);
    round_load(round);
}
