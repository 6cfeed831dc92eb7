/* Keys that a command computes while it runs. The round reads them into further cells, and its commit validates them like
 * all others.
 *
 * The round does not have their turns, because waiting for a line out of order could deadlock. After a conflict, the command
 * therefore starts again in the lines of all keys that it has used, where it can share rounds and take prelocks. */
#include "round/state.h"

#define CONFLICTS_BEFORE_ABSENT_KEYS 4u

static struct round_member *running_member(const struct round *round)
{
    return round_member_of(round->members.prev);
}

/* An absent key is often named after a counter, as job:17 is, and has another name next time.
 * It would only keep commands from sharing a round. */
static bool is_expected(const struct round *round, uint32_t i)
{
    const struct step_cell *cell = round->step.cells[i];
    return cell->dependency != DEPENDS_UNUSED &&
           (cell->stamp.hlc || round->conflicts >= CONFLICTS_BEFORE_ABSENT_KEYS);
}

struct key_set round_expected_keys(struct round *round, struct bytes next)
{
    struct round_member *first = round->first;
    const struct key_set *declared = &first->declared;
    struct key_set keys = {0};
    bool added = !next.data || key_set_add(&keys, first->arena, next);
    for (uint32_t i = 0; added && i < declared->count; i++)
        added = key_set_add(&keys, first->arena, declared->at[i].key);
    uint32_t end = round->fetch.first_end ? round->fetch.first_end : first->keys.count;
    for (uint32_t i = 0; added && i < end; i++)
        if (is_expected(round, i))
            added = key_set_add(&keys, first->arena, round->step.cells[i]->cell.key);
    return added && !keys.overflowed ? keys : *declared;
}

/* The round acts on `fate` when the member has ended its run. */
static void set_fate(struct round *round, enum member_fate fate)
{
    KV_ASSERT(round->phase == ROUND_RUNNING);
    round->fate = running_member(round) == round->first ? fate : MEMBER_POSTPONED;
}

static void report(struct round *round, enum fetch_outcome outcome)
{
    round->fetch.order.done(outcome, round->fetch.order.arg);
}

static void interrupt(struct round *round, enum member_fate fate)
{
    set_fate(round, fate);
    report(round, FETCH_INTERRUPTED);
}

static void start_again(struct round *round, struct key_set keys)
{
    round->fetch.next_keys = keys;
    interrupt(round, MEMBER_REQUEUED);
}

/* A member whose key is unavailable leads a round of its own next, so that it delays the others only once. */
static void on_fetched(struct round *round)
{
    struct round_member *member = running_member(round);
    round_enter(round, ROUND_RUNNING);
    if (round->reads.status != KV_OK) {
        member->combines = false;
        interrupt(round, MEMBER_FAILED);
        return;
    }
    for (uint32_t i = round->fetch.begin; i < round->step.count; i++)
        round_show_key(round->step.cells[i], member);
    report(round, FETCH_DONE);
}

void round_lacks_pages(struct cell *cell, int status, const char *message)
{
    struct round *round = round_of(cell_step(cell));
    list_each (it, &round->step.visible)
        known_drop(round->all, container_of(it, struct step_cell, visible)->cell.key);
    if (status != KV_E_STALE)
        running_member(round)->combines = false;
    round->reads.status = KV_OK;
    round_note_failure(&round->reads, cell->key, status, message);
    set_fate(round, status == KV_E_STALE ? MEMBER_STALE : MEMBER_FAILED);
}

/* Returns false if memory has run out. */
static bool add_computed_key(struct round *round, struct bytes name)
{
    const struct fetch_order *order = &round->fetch.order;
    uint64_t site = 0;
    struct round_key *key =
        order->announce(running_member(round), name, &site, order->arg) ? round_add_key(round, name) : NULL;
    if (key)
        key->site = site;
    return key != NULL;
}

static void read_missing(struct round *round, const struct key_set *keys)
{
    struct round_fetch *fetch = &round->fetch;
    round_enter(round, ROUND_FETCHING);
    fetch->begin = round->step.count;
    for (uint32_t i = 0; i < keys->count; i++) {
        struct bytes key = keys->at[i].key;
        if (!step_find(&round->step, key) && !add_computed_key(round, key)) {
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
    enum line_state state = line_state_of(round->all, hash);
    return state == LINE_PRELOCKED || (state == LINE_BUSY && round->conflicts == 0);
}

/* The round lacks `count` of the keys. */
static void fetch_missing(struct round *round, const struct key_set *keys, uint32_t count)
{
    const struct round_member *first = round->first;
    bool is_first = running_member(round) == round->first, keyless = !first->keys.at[0].key.data;
    if (round->step.count - keyless + count > KV_TXN_LARGE_KEYS_MAX) {
        /* Keys of other members or of an earlier attempt must not count against the limit. */
        if (is_first && (keyless || first->keys.count == first->declared.count))
            report(round, FETCH_TOO_MANY_KEYS);
        else
            start_again(round, first->declared);
        return;
    }
    for (uint32_t i = 0; i < keys->count; i++) {
        struct hashed_key key = keys->at[i];
        if (!step_find(&round->step, key.key) && should_queue_for(round, key.hash)) {
            start_again(round, is_first ? round_expected_keys(round, key.key) : first->declared);
            return;
        }
    }
    read_missing(round, keys);
}

/* A client that caches values must be registered before they are read, so it cannot take over the cells of others. */
static bool member_may_fetch(const struct round *round)
{
    const struct round_member *member = running_member(round);
    return member == round->first ||
           (round_may_grow(round, round->all->conflicts_one_key) && !member_has(member, TRAIT_CACHES));
}

bool round_fetch(struct step_state *step, const struct key_set *keys, struct fetch_order order)
{
    struct round *round = round_of(step);
    round->fetch.order = order;
    if (!member_may_fetch(round)) {
        interrupt(round, MEMBER_POSTPONED);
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
        fetch_missing(round, keys, count);
    return count == 0;
}
