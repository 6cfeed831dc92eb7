/* Which commands share a round. A command joins from the front of a line whose turn the round has, or as the follower of a
 * member (gate/redis/conn/pipeline.h). The round then has the union of its members' keys.
 *
 * A command joins only if each of its new keys has a free line, or a line whose turn the command has already. The round thus
 * never waits for a line, and cannot deadlock. */
#include "round/state.h"

/* A round takes no further commands after it has reached one of these. The commit of several keys costs more, so it is worth
 * a longer delay of the first member, especially if no conflict is expected. */
#define MEMBERS_MAX               1024u
#define REPLY_MAX_BYTES           (1u << 20)
#define GATHER_MAX_MS             20u
#define UNION_GATHER_MAX_MS       100u
#define UNCONTESTED_GATHER_MAX_MS 250u

/* Beyond these, only the first member adds keys. Declared keys leave room for those that the joiners will compute. */
#define UNION_KEYS_MAX    1024u
#define DECLARED_KEYS_MAX 512u
#define UNION_MAX_BYTES   (KV_TXN_MAX_BYTES / 2)

bool round_is_full(const struct round *round)
{
    bool contended = round->conflicts > 0 && round->source != ROUND_PRELOCKED;
    uint32_t most_ms = round->step.count == 1 || contended ? GATHER_MAX_MS
                       : round->uses_cache                 ? UNCONTESTED_GATHER_MAX_MS
                                                           : UNION_GATHER_MAX_MS;
    return round->reply_bytes >= REPLY_MAX_BYTES ||
           rounds_now_ms(round->all, ROUND_CLOCK_MONOTONIC) - round->begun_ms >= most_ms;
}

/* Only the first member's keys are ever prelocked, so a hot key of another member could starve the round. */
bool round_may_grow(const struct round *round, uint32_t conflicts_max)
{
    if (round->source == ROUND_PRELOCKED ? round->first->prelocks > 1 : round->conflicts >= conflicts_max)
        return false;
    return round->step.count < UNION_KEYS_MAX && round->step.size.value_bytes < UNION_MAX_BYTES;
}

/* A read of several keys always succeeds by itself. With another command's write it becomes a commit, which needs all those
 * keys to stay unchanged, and which a hot key would starve. */
static bool retries_read_alone(const struct round *round)
{
    return round->conflicts > 0 && round->member_count == 1 && round->step.count > 1 &&
           round->step.size.writes == 0;
}

/* A round that changes nothing takes effect at its read. A command that arrived during the read could then miss a write that had
 * completed before it began. So could a follower, whose connection's earlier write may have completed during the read.
 *
 * In other rounds a later request confirms the values, with two exceptions. The claim of a prelock takes effect at the prelock,
 * because a put may have passed the lock since (client/txn/txn_prelock.h). And no request confirms the time at which hash fields
 * are judged, which a late answer moves into the past. */
static bool is_in_time(const struct round *round, const struct round_member *m)
{
    bool preceded_read = m->kind != TURN_FOLLOW && m->arrival < round->arrival_limit;
    MUTANT(round_in_time, preceded_read = m->kind != TURN_FOLLOW);
    MUTANT(round_follower, preceded_read |= m->kind == TURN_FOLLOW);
    bool is_confirmed = round->source == ROUND_CACHED || round->step.size.writes > 0;
    bool is_prelocked = round->source == ROUND_PRELOCKED, lags = round->cell_lag_ms > GATHER_MAX_MS;
    MUTANT(round_joins_prelock, is_prelocked = false);
    MUTANT(round_old_time, lags = false);
    return preceded_read || (is_confirmed && !is_prelocked && !lags);
}

static bool may_add_keys(const struct round *round)
{
    return round_may_grow(round, STEP_CONFLICTS_SEVERAL_KEYS) && !round->lock_free;
}

static bool can_join(const struct round *round, const struct round_member *m)
{
    const struct key_set *keys = &m->keys;
    uint32_t added = 0;
    if (!m->combines || round->member_count == MEMBERS_MAX || !is_in_time(round, m))
        return false;
    for (uint32_t i = 0; i < keys->count; i++) {
        if (step_find(&round->step, keys->at[i].key))
            continue;
        if (!may_add_keys(round) || round->step.count + ++added > DECLARED_KEYS_MAX ||
            (i >= m->turns && line_state_of(round->all, keys->at[i].hash) != LINE_FREE))
            return false;
    }
    return added < keys->count;
}

static bool add_keys(struct round *round, const struct round_member *m)
{
    const struct key_set *keys = &m->keys;
    for (uint32_t i = 0; i < keys->count; i++)
        if (!step_find(&round->step, keys->at[i].key) && !round_add_key(round, keys->at[i].key))
            return false;
    return true;
}

static void take_lines(struct round *round, const struct round_member *m)
{
    const struct key_set *keys = &m->keys;
    for (uint32_t i = 0; i < keys->count; i++) {
        struct round_key *key = round_key_of(step_find(&round->step, keys->at[i].key));
        if (key->line)
            continue;
        key->borrows_line = i < m->turns;
        key->line = key->borrows_line ? line_of_key(m, i) : line_take_if_free(round->all, keys->at[i]);
    }
}

static bool join(struct round *round, struct round_member *m)
{
    if (!m || !can_join(round, m) || !add_keys(round, m))
        return false;
    take_lines(round, m);
    list_remove(&m->link);
    list_push_back(&round->joiners, &m->link);
    m->step = &round->step;
    round->member_count++;
    return true;
}

/* The lines come first, so that one long pipeline cannot keep other clients out. */
void round_gather(struct round *round)
{
    if (!round->first->combines || retries_read_alone(round))
        return;
    for (uint32_t i = 0; i < round->step.count; i++) {
        const struct line *line = round_key_at(round, i)->line;
        while (line && join(round, line_front(line)))
            continue;
    }
    list_each (it, &round->members) {
        const struct round_member *member = round_member_of(it);
        if (list_empty(member->followers) || !member_has(member, TRAIT_LEADS_PIPELINE))
            continue;
        while (!list_empty(member->followers) && join(round, round_member_of(member->followers->next)))
            continue;
    }
}

bool round_must_postpone(const struct round *round, const struct round_member *m)
{
    const struct step_state *step = &round->step;
    if (m == round->first)
        return false;
    if (step->count > step->visible_count && step->over_limit)
        return true;
    return m->kind == TURN_FOLLOW && member_has(m, TRAIT_RAN_TOO_EARLY);
}

void round_put_back(struct list *commands)
{
    while (!list_empty(commands)) {
        struct round_member *m = round_member_of(commands->prev);
        MUTANT(round_order, m = round_member_of(commands->next));
        list_remove(&m->link);
        m->step = NULL;
        if (m->kind == TURN_FOLLOW)
            list_push_front(m->followers, &m->link);
        else
            line_put_back(m);
    }
}
