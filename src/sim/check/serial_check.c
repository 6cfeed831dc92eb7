/* See serial_check.h. */
#include "sim/check/serial_check.h"

#include <stdlib.h>

#include "base/hash.h"
#include "sim/world/internal.h"

#define STATES_MAX 2000000u

struct state {
    uint32_t writers[SERIAL_KEYS_MAX];  /* SERIAL_ABSENT or an operation's number. */
    uint32_t vanished[SERIAL_KEYS_MAX]; /* How many deletes with an unknown outcome are used up. */
};

struct mark {
    bool open;                         /* The operation must be placed, and is not placed yet. */
    bool left_out;                     /* Its outcome is unknown, and none of its values was seen. */
    uint64_t end_us;                   /* It took effect before this time. */
    uint32_t readers[SERIAL_KEYS_MAX]; /* Open operations that saw its values. */
};

/* One position of the serial order. */
struct level {
    struct state state; /* Before the operation at this position. */
    uint64_t placed_hash;
    uint32_t first_open;
    uint32_t op;    /* The latest candidate for this position; 0: none was tried. */
    bool exhausted; /* No other candidate can do better. */
};

struct search {
    const struct serial_history *history;
    struct mark *marks; /* By number. */
    struct level *levels;
    struct map visited;
    uint32_t deepest;
    struct serial_verdict verdict;
};

static const struct serial_op *op_of(const struct search *s, uint32_t number)
{
    return &s->history->ops[number - 1];
}

static bool is_writer(uint32_t read)
{
    return read != 0 && read < SERIAL_PRESENT;
}

static bool is_put(uint8_t write)
{
    return write != SERIAL_NO_WRITE && write != SERIAL_DELETE;
}

static void reject(struct search *s, const char *what, uint32_t op, uint32_t key, uint32_t other)
{
    if (!s->verdict.what)
        s->verdict = (struct serial_verdict){what, op, key, other, 0};
}

/* Choosing the operations that must be placed. */

static void require(struct search *s, uint32_t number, uint64_t by_us)
{
    struct mark *m = &s->marks[number];
    m->end_us = m->open && m->end_us < by_us ? m->end_us : by_us;
    m->open = true;
}

static void note_read(struct search *s, uint32_t reader, uint32_t key)
{
    uint32_t number = op_of(s, reader)->reads[key];
    const struct serial_op *writer = number <= s->history->count ? op_of(s, number) : NULL;
    if (!writer || !is_put(writer->writes[key])) {
        reject(s, "saw a value that no operation wrote", reader, key, 0);
        return;
    }
    if (writer->outcome == SERIAL_NOT_APPLIED)
        reject(s, "saw the value of an operation that was reported as not applied", reader, key, number);
    if (writer->outcome == SERIAL_DONE && writer->writes[key] == SERIAL_PUT_TTL &&
        op_of(s, reader)->start_us > writer->end_us + writer->ttl_us + s->history->clock_error_us)
        reject(s, "saw a value that had expired", reader, key, number);
    if (writer->outcome == SERIAL_UNKNOWN)
        require(s, number, s->marks[reader].end_us);
    s->marks[number].readers[key]++;
}

static void note_reads(struct search *s, uint32_t reader)
{
    for (uint32_t key = 0; key < SERIAL_KEYS_MAX; key++)
        if (is_writer(op_of(s, reader)->reads[key]))
            note_read(s, reader, key);
}

/* The reads of an unknown operation are its conditions. They name earlier operations, hence the descending order. Only a
 * prelock can name a later one, which takes another pass. */
static bool note_conditions(struct search *s)
{
    bool noted = false;
    for (uint32_t n = s->history->count; n > 0; n--) {
        if (s->marks[n].left_out && s->marks[n].open) {
            s->marks[n].left_out = false;
            note_reads(s, n);
            noted = true;
        }
    }
    return noted;
}

static uint32_t choose_operations(struct search *s)
{
    uint32_t count = s->history->count, open = 0;
    for (uint32_t n = 1; n <= count; n++) {
        const struct serial_op *op = op_of(s, n);
        s->marks[n].left_out = op->outcome == SERIAL_UNKNOWN;
        if (op->glimpsed_us && op->outcome == SERIAL_NOT_APPLIED)
            reject(s, "was reported as not applied, but a plain read or a watcher saw its value", n, 0, 0);
        if (op->glimpsed_us)
            require(s, n, op->glimpsed_us);
        if (op->outcome == SERIAL_DONE) {
            require(s, n, op->end_us);
            note_reads(s, n);
        }
    }
    while (note_conditions(s))
        continue;
    for (uint32_t n = 1; n <= count; n++)
        open += s->marks[n].open;
    return open;
}

/* Running one operation. */

static bool may_have_expired(const struct search *s, uint32_t writer, uint32_t key, uint64_t by_us)
{
    const struct serial_op *op = op_of(s, writer);
    return op->writes[key] == SERIAL_PUT_KEEP_TTL ||
           (op->writes[key] == SERIAL_PUT_TTL &&
            op->start_us + op->ttl_us <= by_us + s->history->clock_error_us);
}

/* Counts the writes that are left out, from the kind `least` on. */
static uint32_t unknown_writes(const struct search *s, uint32_t key, enum serial_write least, uint64_t by_us)
{
    uint32_t count = 0;
    for (uint32_t n = 1; n <= s->history->count && op_of(s, n)->start_us <= by_us; n++)
        count += s->marks[n].left_out && op_of(s, n)->writes[key] >= least;
    return count;
}

/* Values are unique, so a value that an open operation still has to see must not be replaced. */
static bool may_replace(const struct search *s, const struct state *state, uint32_t number, uint32_t key)
{
    uint32_t writer = state->writers[key];
    return writer == SERIAL_ABSENT ||
           s->marks[writer].readers[key] == (op_of(s, number)->reads[key] == writer ? 1u : 0u);
}

/* An operation that is placed now takes effect before `next_end_us`, at which another open operation, or itself, has ended. */
static bool run_read(const struct search *s, uint32_t number, uint32_t key, uint64_t next_end_us,
                     struct state *state)
{
    uint32_t seen = op_of(s, number)->reads[key], writer = state->writers[key];
    uint64_t by_us = s->marks[number].end_us;
    if (seen == 0 || seen == writer)
        return true;
    if (seen == SERIAL_PRESENT)
        return writer != SERIAL_ABSENT || unknown_writes(s, key, SERIAL_PUT, by_us) > 0;
    if (seen != SERIAL_ABSENT)
        return false;
    if (may_have_expired(s, writer, key, next_end_us))
        return true; /* The value stays, because a node with a slower clock may still return it. */
    if (!may_replace(s, state, number, key) ||
        state->vanished[key] >= unknown_writes(s, key, SERIAL_PUT_TTL, by_us))
        return false;
    state->vanished[key]++;
    state->writers[key] = SERIAL_ABSENT;
    return true;
}

/* Returns the first key that prevents the operation from running in `state`, or SERIAL_KEYS_MAX. */
static uint32_t run(const struct search *s, uint32_t number, uint64_t next_end_us, struct state *state)
{
    for (uint32_t key = 0; key < SERIAL_KEYS_MAX; key++) {
        uint8_t write = op_of(s, number)->writes[key];
        if (!run_read(s, number, key, next_end_us, state) || (write && !may_replace(s, state, number, key)))
            return key;
        if (write)
            state->writers[key] = is_put(write) ? number : SERIAL_ABSENT;
    }
    return SERIAL_KEYS_MAX;
}

static void set_open(struct search *s, uint32_t number, bool open)
{
    s->marks[number].open = open;
    for (uint32_t key = 0; key < SERIAL_KEYS_MAX; key++) {
        uint32_t seen = op_of(s, number)->reads[key];
        if (is_writer(seen))
            s->marks[seen].readers[key] += open ? 1u : UINT32_MAX;
    }
}

/* The search. */

/* Returns the open operation that ends first. Only operations that began before that end can come next. */
static uint32_t most_urgent(const struct search *s, const struct level *level)
{
    uint32_t best = level->first_open;
    for (uint32_t n = best; n <= s->history->count && op_of(s, n)->start_us <= s->marks[best].end_us; n++)
        if (s->marks[n].open && s->marks[n].end_us < s->marks[best].end_us)
            best = n;
    return best;
}

static bool must_wait(const struct search *s, uint32_t number)
{
    uint32_t after = op_of(s, number)->after;
    return after && op_of(s, after)->outcome == SERIAL_DONE && s->marks[after].open;
}

static uint64_t likely_moment_us(const struct search *s, uint32_t number)
{
    return op_of(s, number)->likely_us ? op_of(s, number)->likely_us : op_of(s, number)->start_us;
}

static bool is_tried_before(const struct search *s, uint32_t a, uint32_t b)
{
    uint64_t a_us = likely_moment_us(s, a), b_us = likely_moment_us(s, b);
    return a_us != b_us ? a_us < b_us : a < b;
}

static uint32_t next_runnable(const struct search *s, const struct level *level, uint32_t after,
                              struct state *out)
{
    uint64_t by_us = s->marks[most_urgent(s, level)].end_us;
    uint32_t best = 0;
    for (uint32_t n = level->first_open; n <= s->history->count && op_of(s, n)->start_us <= by_us; n++) {
        if (!s->marks[n].open || (after && !is_tried_before(s, after, n)) ||
            (best && !is_tried_before(s, n, best)))
            continue;
        struct state state = level->state;
        if (!must_wait(s, n) && run(s, n, by_us, &state) == SERIAL_KEYS_MAX) {
            *out = state;
            best = n;
        }
    }
    return best;
}

static bool only_reads(const struct serial_op *op)
{
    for (uint32_t key = 0; key < SERIAL_KEYS_MAX; key++)
        if (op->writes[key])
            return false;
    return true;
}

/* An operation that changes nothing loses nothing by coming first, so it is the only candidate. */
static uint32_t next_candidate(const struct search *s, struct level *level, struct state *out)
{
    if (level->exhausted)
        return 0;
    for (uint32_t n = 0; level->op == 0 && (n = next_runnable(s, level, n, out)) != 0;) {
        if (only_reads(op_of(s, n)) && memcmp(out, &level->state, sizeof *out) == 0) {
            level->exhausted = true;
            return n;
        }
    }
    return next_runnable(s, level, level->op, out);
}

static bool visit(struct search *s, const struct level *level)
{
    uint64_t hash = hash64_seeded(bytes_of(&level->state, sizeof level->state), level->placed_hash);
    if (map_get(&s->visited, hash))
        return false;
    KV_ASSERT(map_set(&s->visited, hash, s) == KV_OK);
    return true;
}

static void skip_closed(const struct search *s, struct level *level)
{
    while (level->first_open <= s->history->count && !s->marks[level->first_open].open)
        level->first_open++;
}

/* The dead end of the longest serial order is the best hint at the anomaly. */
static void note_dead_end(struct search *s, const struct level *level, struct serial_verdict *out)
{
    struct state state = level->state;
    uint32_t number = most_urgent(s, level),
             key = run(s, number, s->marks[number].end_us, &state) % SERIAL_KEYS_MAX;
    uint32_t writer = level->state.writers[key];
    *out = (struct serial_verdict){"fits into no serial order", number, key,
                                   writer == SERIAL_ABSENT ? 0 : writer, 0};
}

static void find_order(struct search *s, uint32_t length)
{
    struct serial_verdict dead_end = {0};
    s->levels[0].first_open = 1;
    memset(s->levels[0].state.writers, 0xff, sizeof s->levels[0].state.writers);
    skip_closed(s, &s->levels[0]);
    for (uint32_t depth = 0; depth < length;) {
        struct level *level = &s->levels[depth], *next = level + 1;
        *next = (struct level){.first_open = level->first_open};
        level->op = next_candidate(s, level, &next->state);
        next->placed_hash = level->placed_hash ^ hash64_mix(level->op);
        if (level->op && visit(s, next)) {
            set_open(s, level->op, false);
            skip_closed(s, next);
            depth++;
        } else if (!level->op) {
            if (!dead_end.what || depth > s->deepest) {
                note_dead_end(s, level, &dead_end);
                s->deepest = depth;
            }
            if (depth == 0 || map_count(&s->visited) > STATES_MAX) {
                s->verdict = dead_end;
                if (depth > 0)
                    s->verdict.what = "fits into no serial order that was tried before the search gave up";
                return;
            }
            set_open(s, s->levels[--depth].op, true);
        }
    }
}

struct serial_verdict serial_check(const struct serial_history *history)
{
    struct search s = {.history = history,
                       .marks = sim_must(calloc(history->count + 1, sizeof *s.marks)),
                       .levels = sim_must(calloc(history->count + 1, sizeof *s.levels))};
    uint32_t length = choose_operations(&s);
    if (!s.verdict.what)
        find_order(&s, length);
    s.verdict.judged = length;
    map_deinit(&s.visited);
    free(s.marks);
    free(s.levels);
    return s.verdict;
}
