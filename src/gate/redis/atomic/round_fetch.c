/* Keys that a command computes while it runs. The round reads them into further cells, and its commit validates them like
 * all others.
 *
 * The round does not have their turns, because waiting for a line out of order could deadlock. After a conflict, the command
 * therefore starts again in the lines of all keys that it has used, where it can share rounds and take prelocks. */
#include "base/assert.h"
#include "gate/redis/atomic/round.h"
#include "kv_txn.h"

#define CONFLICTS_BEFORE_ABSENT_KEYS 4u
#define FORECAST_SCRIPT_MAX_BYTES    (64u << 10) /* The source is hashed for each key. */

static struct command *running_member(const struct round *round)
{
    return container_of(round->members.prev, struct command, place.link);
}

/* An absent key is often named after a counter, and has another name next time. It would only keep commands from sharing a round. */
static bool is_expected(const struct round *round, uint32_t i)
{
    const struct step_cell *cell = round->step.cells[i];
    return cell->dependency != DEPENDS_UNUSED &&
           (cell->stamp.hlc || round->conflicts >= CONFLICTS_BEFORE_ABSENT_KEYS);
}

struct key_set round_expected_keys(struct round *round, struct bytes next)
{
    struct command *first = round->first;
    const struct key_set *declared = &first->place.declared;
    struct key_set keys = {0};
    bool added = !next.data || key_set_add(&keys, &first->arena, next);
    for (uint32_t i = 0; added && i < declared->count; i++)
        added = key_set_add(&keys, &first->arena, declared->at[i].key);
    uint32_t end = round->fetch.first_end ? round->fetch.first_end : first->place.keys.count;
    for (uint32_t i = 0; added && i < end; i++)
        if (is_expected(round, i))
            added = key_set_add(&keys, &first->arena, round->step.cells[i]->cell.key);
    return added && !keys.overflowed ? keys : *declared;
}

/* The refusal unwinds the script or transaction around the part. The round then acts on `fate`, and drops the reply. */
static void interrupt(struct round *round, struct command *part, enum member_fate fate)
{
    round->fate = running_member(round) == round->first ? fate : MEMBER_POSTPONED;
    command_overloaded(part, "a key could not be fetched; nothing was changed");
}

static void start_again(struct round *round, struct command *part, struct key_set keys)
{
    round->fetch.next_keys = keys;
    interrupt(round, part, MEMBER_REQUEUED);
}

/* A member whose key is unavailable leads a round of its own next, so that it delays the others only once. */
static void on_fetched(struct round *round)
{
    struct command *part = round->fetch.part, *member = running_member(round);
    if (round->reads.status != KV_OK) {
        member->place.combines = false;
        interrupt(round, part, MEMBER_FAILED);
        return;
    }
    for (uint32_t i = round->fetch.begin; i < round->step.count; i++)
        round_show_key(round->step.cells[i], member);
    bool selected = part_select_cell(part);
    KV_ASSERT(selected);
    part->info->run(part);
}

void part_fail_pages(struct command *part, int status, const char *message)
{
    struct round *round = container_of(step_of(part->cell), struct round, step);
    list_each (it, &round->step.visible)
        known_drop(round->redis, container_of(it, struct step_cell, visible)->cell.key);
    if (status != KV_E_STALE)
        running_member(round)->place.combines = false;
    round->reads.status = KV_OK;
    round_note_failure(&round->reads, part->cell->key, status, message);
    interrupt(round, part, status == KV_E_STALE ? MEMBER_STALE : MEMBER_FAILED);
}

/* Returns false if memory has run out. */
static bool add_computed_key(struct round *round, const struct command *part, struct bytes name)
{
    struct command *member = running_member(round);
    struct round_key *key = track_note_read(member, name) ? round_add_key(round, name) : NULL;
    if (key && command_has(member, CMD_EVAL) && member->argv[1].len <= FORECAST_SCRIPT_MAX_BYTES)
        key->site = forecast_site(member->argv[1], part->info->name, name);
    return key != NULL;
}

static void read_missing(struct round *round, struct command *part, const struct key_set *keys)
{
    struct round_fetch *fetch = &round->fetch;
    if (!command_keep(part))
        return;
    fetch->part = part;
    fetch->begin = round->step.count;
    for (uint32_t i = 0; i < keys->count; i++) {
        struct bytes key = keys->at[i].key;
        if (!step_find(&round->step, key) && !add_computed_key(round, part, key)) {
            round->reads = (struct round_reads){.status = KV_E_OVERLOADED, .message = ROUND_NO_MEMORY};
            on_fetched(round);
            return;
        }
    }
    if (running_member(round) == round->first)
        fetch->first_end = round->step.count;
    round_read_keys(round, fetch->begin, on_fetched);
}

/* A commit would probably conflict with a busy line, which is worth one restart. A read of a prelocked key would also occupy a
 * script worker that the prelock's holder may need. */
static bool should_queue_for(const struct round *round, uint64_t hash)
{
    enum line_state state = line_state_of(round->redis, hash);
    return state == LINE_PRELOCKED || (state == LINE_BUSY && round->conflicts == 0);
}

/* The round lacks `count` of the keys. */
static void fetch_missing(struct round *round, struct command *part, const struct key_set *keys,
                          uint32_t count)
{
    const struct in_line *place = &round->first->place;
    bool is_first = running_member(round) == round->first, keyless = !place->keys.at[0].key.data;
    if (round->step.count - keyless + count > KV_TXN_LARGE_KEYS_MAX) {
        /* Keys of other members or of an earlier attempt must not count against the limit. */
        if (is_first && (keyless || place->keys.count == place->declared.count))
            step_refuse_key_count(part);
        else
            start_again(round, part, place->declared);
        return;
    }
    for (uint32_t i = 0; i < keys->count; i++) {
        struct hashed_key key = keys->at[i];
        if (!step_find(&round->step, key.key) && should_queue_for(round, key.hash)) {
            start_again(round, part, is_first ? round_expected_keys(round, key.key) : place->declared);
            return;
        }
    }
    read_missing(round, part, keys);
}

/* A client that caches values must be registered before they are read, so it cannot take over the cells of others. */
static bool member_may_fetch(const struct round *round)
{
    const struct command *member = running_member(round);
    return member == round->first ||
           (round_may_grow(round, STEP_CONFLICTS_ONE_KEY) && !member->conn->track.on);
}

static bool all_visible(const struct step *step, const struct key_set *keys)
{
    for (uint32_t i = 0; i < keys->count; i++)
        if (!step_is_visible(step_find(step, keys->at[i].key)))
            return false;
    return true;
}

bool part_fetch(struct command *part, const struct key_set *keys)
{
    struct step *step = step_of(part->cell);
    if (keys->overflowed) {
        step_refuse_key_count(part);
        return false;
    }
    if (all_visible(step, keys))
        return true;
    if (!part_may_wait(part))
        return false;
    struct round *round = container_of(step, struct round, step);
    if (!member_may_fetch(round)) {
        interrupt(round, part, MEMBER_POSTPONED);
        return false;
    }
    uint32_t count = 0;
    for (uint32_t i = 0; i < keys->count; i++) {
        struct step_cell *cell = step_find(step, keys->at[i].key);
        if (cell)
            round_show_key(cell, running_member(round));
        else
            count++;
    }
    if (count)
        fetch_missing(round, part, keys, count);
    return count == 0;
}
