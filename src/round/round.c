/* A round runs commands from the lines of its keys on cells (rounds.h). No client gets a reply before the result has been
 * stored. A command that is refused is rolled back, and does not affect the others. */
#include <stdlib.h>

#include "round/state.h"

#define NATIVE_CONFLICTS_MAX 3u /* For commands that the nodes can apply without a compare-and-set. */

static void notify(struct round *round, enum round_event event)
{
    round->all->port->notify(&round->step, event);
}

const struct list *round_members(const struct step_state *step)
{
    return &round_of(step)->members;
}

/* ---- the end ---- */

static void release_lines(struct round *round, uint32_t begin)
{
    MUTANT(round_turns, if (begin) return);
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

/* The host's state has to end before the replies, because the last reply may free the connection. */
static void end_round(struct round *round)
{
    round_enter(round, ROUND_ENDED);
    notify(round, ROUND_ENDS);
}

static struct round_member *take_member(struct round *round)
{
    if (list_empty(&round->members))
        return NULL;
    struct round_member *m = round_member_of(list_pop_front(&round->members));
    m->step = NULL;
    if (m->turns == 0) /* The command has no turn that its end could release. */
        m->line = NULL;
    return m;
}

static void drop_reply(struct round_member *m)
{
    m->all->port->drop_reply(m);
}

void round_succeed(struct round *round)
{
    KV_ASSERT(round->phase == ROUND_COMMITTING);
    round_report_roots(round);
    notify(round, ROUND_STORED);
    end_round(round);
    for (struct round_member *m; (m = take_member(round)) != NULL;)
        round->all->port->succeed(m, round->acked);
    free_round(round);
}

/* The members go back to the front of the line, in order, and each gets a turn of its own. */
static void dissolve(struct round *round)
{
    end_round(round);
    list_each (it, &round->members) {
        round_member_of(it)->combines = false;
        drop_reply(round_member_of(it));
    }
    round_put_back(&round->members);
    free_round(round);
}

static void keep_only_first(struct round *round)
{
    list_each (it, &round->members)
        drop_reply(round_member_of(it));
    list_remove(&round->first->link);
    round_put_back(&round->members);
    list_push_back(&round->members, &round->first->link);
}

static void requeue(struct round *round, struct key_set keys)
{
    uint32_t conflicts = round->conflicts;
    end_round(round);
    keep_only_first(round);
    struct round_member *first = take_member(round);
    free_round(round);
    line_reenter(first, &keys, conflicts);
}

static bool has_computed_keys(const struct round *round)
{
    return round->fetch.first_end || round->first->conflicts;
}

/* A write that was refused as a whole may be allowed to each member. One with an unknown outcome must not be repeated. */
void round_fail(struct round *round, int status, bool unknown, const char *message)
{
    KV_ASSERT(!unknown || round->phase == ROUND_COMMITTING);
    MUTANT(round_unknown, if (unknown) { round_retry(round, NULL); return; });
    if (!unknown && round_is_shared(round)) {
        dissolve(round);
        return;
    }
    /* Key by key, EXEC would lose the additions between its read and its write. Writes of computed keys may not be repeatable. */
    enum round_failure failure = unknown ? ROUND_OUTCOME_UNKNOWN : ROUND_NOT_APPLIED;
    if (unknown)
        notify(round, ROUND_PERHAPS_STORED);
    else if (step_builds_on_mergeable(&round->step) || has_computed_keys(round))
        failure = ROUND_NOT_SEPARABLE;
    end_round(round);
    for (struct round_member *m; (m = take_member(round)) != NULL;) {
        drop_reply(m);
        round->all->port->fail(m, status, failure, message);
    }
    free_round(round);
}

/* ---- running the members ---- */

void round_show_key(struct step_cell *cell, const struct round_member *member)
{
    step_show(cell);
    if (member->all->port->show)
        member->all->port->show(member, cell->cell.key, round_key_of(cell)->stable_ms);
}

/* A member gets the keys of other members only through round_fetch, after its permissions have been checked. */
static void show_keys(struct round *round, const struct round_member *m)
{
    const struct key_set *keys = &m->keys;
    step_hide_all(&round->step);
    for (uint32_t i = 0; i < keys->count && keys->at[i].key.data; i++)
        round_show_key(step_find(&round->step, keys->at[i].key), m);
}

static bool start_member(struct round *round, struct round_member *m)
{
    round->step.shared = m != round->first;
    round->step.over_limit = false;
    round_enter(round, ROUND_RUNNING);
    show_keys(round, m);
    step_save(&round->step);
    return round->all->port->run(m, &round->task);
}

/* The command may have been refused for the memory that it took, so that memory is freed at once. */
static void undo_member(struct round *round)
{
    MUTANT(round_undo, step_save(&round->step));
    step_rollback(&round->step);
    step_save(&round->step);
    notify(round, ROUND_MEMBER_UNDONE);
}

static void finish_member(struct round *round)
{
    struct round_member *m = round_member_of(round->members.prev);
    round_enter(round, ROUND_CHOOSING);
    bool accepted = round->all->port->keep_reply(m, &round->reply_bytes);
    if (round_must_postpone(round, m))
        round->fate = MEMBER_POSTPONED;
    if (!accepted || round->fate != MEMBER_STAYS)
        undo_member(round);
    if (m == round->first) /* Decoding the value must not use up the time of those who could share it. */
        round->begun_ms = rounds_now_ms(round->all, ROUND_CLOCK_MONOTONIC);
}

static void end_attempt(struct round *round)
{
    round_put_back(&round->joiners);
    notify(round, ROUND_MEMBERS_RAN);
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
            struct round_member *m = round_member_of(it);
            m->combines = !key_set_has(&m->keys, round->reads.failed);
        }
        end_attempt(round);
        return;
    }
    if (!round_is_shared(round)) /* On a slow network, these reads would use up the time for sharing. */
        round->begun_ms = rounds_now_ms(round->all, ROUND_CLOCK_MONOTONIC);
    round->all->port->defer(round->all, &round->task);
}

/* Returns NULL if the attempt has ended, or waits for the keys of its joiners. */
static struct round_member *next_member(struct round *round)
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
        if (round->phase != ROUND_CHOOSING)
            finish_member(round);
        if (!attempt_continues(round))
            return;
        if (round->all->port->slice_over(round->all)) {
            round->all->port->defer(round->all, task);
            return;
        }
        struct round_member *m = next_member(round);
        if (!m || !start_member(round, m))
            return;
    }
}

/* ---- attempts ---- */

/* A new attempt takes its members from the lines again, since its limits may admit more or fewer of them. */
void round_reset(struct round *round)
{
    round_enter(round, ROUND_LOADING);
    keep_only_first(round);
    release_lines(round, round->first_count);
    step_reset(&round->step, round->first_count);
    arena_reset(&round->arena);
    for (uint32_t i = 0; i < round->first_count; i++)
        round->first_keys[i].prelock = (struct kv_stamp){0};
    round->prelock_count = 0;
    round->uses_cache = false;
    round->fetch = (struct round_fetch){0};
    round->fate = MEMBER_STAYS;
    round->member_count = 0;
    round->reply_bytes = 0;
    round->cell_lag_ms = 0;
    notify(round, ROUND_STARTS_AGAIN);
}

void round_begin_attempt(struct round *round)
{
    round_enter(round, ROUND_CHOOSING);
    round->filled_ms = rounds_now_ms(round->all, ROUND_CLOCK_MONOTONIC);
    round->all->port->defer(round->all, &round->task);
}

/* INCR and its like never conflict when they go alone, so a round must not make them fail on a hot key. */
static bool all_native(const struct round *round)
{
    list_each (it, &round->members)
        if (!member_has(round_member_of(it), TRAIT_NATIVE))
            return false;
    return true;
}

/* A commit without a prelock may have waited for the locks of others, so it does not count. An attempt that has not reached its
 * commit gives only a lower bound. */
static void measure_attempt(const struct round *round)
{
    bool is_whole = round->phase == ROUND_COMMITTING;
    uint64_t end_ms = is_whole && round->source != ROUND_PRELOCKED
                          ? round->computed_ms
                          : rounds_now_ms(round->all, ROUND_CLOCK_MONOTONIC);
    if (is_whole || end_ms - round->filled_ms > round->first->attempt_ms)
        round->first->attempt_ms = end_ms - round->filled_ms;
}

bool round_may_retry(struct round *round)
{
    measure_attempt(round);
    if (++round->conflicts >= NATIVE_CONFLICTS_MAX && round->fate != MEMBER_STALE && all_native(round))
        dissolve(round);
    else if (round->conflicts >= ROUND_ATTEMPTS_MIN && member_has(round->first, TRAIT_OUT_OF_TIME))
        round_fail(round, KV_E_OVERLOADED, false,
                   round->step.count == 1
                       ? "too many concurrent writes to this key; nothing was changed. Write it "
                         "through one gateway, and make a large change in parts"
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
static struct round *create_round(struct round_member *first)
{
    const struct key_set *keys = &first->keys;
    size_t key_bytes = keys->count * sizeof(struct round_key), host_bytes = first->all->port->host_bytes;
    struct round *round = malloc(sizeof *round + key_bytes + host_bytes);
    if (!round)
        return NULL;
    *round = (struct round){.all = first->all,
                            .first = first,
                            .first_count = keys->count,
                            .conflicts = first->conflicts,
                            .task.run = run_members};
    memset(round->first_keys, 0, key_bytes);
    list_init(&round->members);
    list_init(&round->joiners);
    list_init(&round->paged_writes);
    arena_init(&round->arena, ROUND_ARENA_BYTES);
    step_init(&round->step);
    round->step.host = round->first_keys + keys->count;
    for (uint32_t i = 0; i < keys->count; i++) {
        if (!step_add(&round->step, &round->first_keys[i].state, keys->at[i].key)) {
            free_round(round);
            return NULL;
        }
    }
    return round;
}

void round_lead(struct round_member *first)
{
    struct round *round = create_round(first);
    if (!round) {
        first->all->port->fail(first, KV_E_OVERLOADED, ROUND_NOT_APPLIED, ROUND_NOT_BEGUN);
        return;
    }
    for (uint32_t i = 0; i < round->first_count; i++)
        round->first_keys[i].line = line_of_key(first, i);
    first->turns = 0; /* They are the round's from here on. */
    first->step = &round->step;
    list_push_back(&round->members, &first->link);
    notify(round, ROUND_BEGINS);
    round_load(round);
}
