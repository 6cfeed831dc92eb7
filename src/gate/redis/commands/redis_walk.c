/* SCAN, KEYS, DBSIZE, INFO keyspace, RANDOMKEY. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "gate/redis/cluster/cluster.h"
#include "gate/redis/glob.h"
#include "gate/redis/redis.h"
#include "gate/redis/commands/walk.h"
#include "gate/word.h"

#define SCAN_COUNT      10u
#define SCAN_COUNT_MAX  4096u
#define RANDOM_KEYS     16u     /* to choose from */
#define KEYS_MAX        250000u /* of an answer to KEYS */
#define SCRIPT_KEYS_MAX 10000u  /* add_uncommitted searches the keys once for each change of the script. */

static struct walk *make_walk(struct command *c, void (*end)(struct walk *w, int status, const char *message))
{
    struct walk *w = command_keep(c) ? command_state(c, sizeof *w) : NULL;
    if (!w)
        return NULL;
    *w = (struct walk){.gate = c->gate,
                       .database = c->database,
                       .most = UINT64_MAX,
                       .wanted_most = UINT64_MAX,
                       .end = end,
                       .arg = c};
    if (!c->cell) /* A script may use the keys of all slots. */
        cluster_limit_walk(c->conn, w);
    return w;
}

/* Frees what the command's arena does not, and then the command. */
static void end_failed(struct walk *w, int status, const char *message)
{
    struct command *c = w->arg;
    walk_deinit(w);
    command_fail_status(c, status, false, message);
}

/* A script sees its own changes. Returns false after an answer. */
static bool add_uncommitted(struct walk *w)
{
    const struct command *c = w->arg;
    const struct step_state *step = c->cell ? cell_step(c->cell) : NULL;
    for (uint32_t i = 0; step && i < step->count; i++) {
        const struct cell *cell = &step->cells[i]->cell;
        if (cell->now.changed && !walk_amend(w, cell->key, cell->now.there)) {
            end_failed(w, KV_E_NO_MEMORY, kv_error_text(KV_E_NO_MEMORY));
            return false;
        }
    }
    return true;
}

/* The next key, by its name in its database. */
static bool take_name(const struct walk *w, struct bytes *keys, struct bytes *name)
{
    size_t own = database_prefix(w->database).len;
    if (!walk_key(keys, name))
        return false;
    *name = bytes_of(name->data + own, name->len - own);
    return true;
}

static void reply_keys(struct reply *reply, const struct walk *w)
{
    struct bytes keys = buf_bytes(&w->keys), name;
    reply_array(reply, w->wanted);
    while (take_name(w, &keys, &name))
        reply_bytes(reply, name);
}

/* A script has a limit on its CPU time instead, and its worker does not know the gateway's options. */
bool command_pattern_fits(struct command *c, struct bytes pattern)
{
    uint32_t most = part_in_script(c) ? GLOB_TAIL_MAX_BYTES : c->gate->o->pattern_max_bytes;
    if (pattern.len - glob_prefix(pattern) <= most)
        return true;
    command_unsupported(
        c, "a pattern is limited to %u bytes from its first wildcard on; see kvgate --pattern-max", most);
    return false;
}

bool command_patterns_fit(struct command *c)
{
    for (uint32_t i = 2; command_has(c, CMD_MATCH_OPTION) && i + 1 < c->argc; i++)
        if (word_is(c->argv[i], "match") && !command_pattern_fits(c, c->argv[i + 1]))
            return false;
    return !command_has(c, CMD_MATCH_WORD) || command_pattern_fits(c, c->argv[1]);
}

/* ---- SCAN ---- */

/* What a key has is known only when it has been read. */
struct typed {
    uint64_t next;
    struct bytes type, *keys;
    uint32_t count;
};

static struct reply *begin_page(struct command *c, uint64_t next)
{
    char cursor[24];
    struct reply *reply = command_reply(c);
    (void)snprintf(cursor, sizeof cursor, "%" PRIu64, next);
    reply_array(reply, 2);
    reply_text(reply, cursor);
    return reply;
}

static bool is_of(const struct typed *t, const struct type_value *value)
{
    return value->there && word_is(t->type, collection_name(collection_kind_of(value->bytes)));
}

static void end_typed(struct command *c, const struct type_value *values)
{
    const struct typed *t = c->state;
    struct reply *reply = begin_page(c, t->next);
    size_t own = database_prefix(c->database).len, count = 0;
    for (uint32_t i = 0; i < t->count; i++)
        count += is_of(t, &values[i]);
    reply_array(reply, count);
    for (uint32_t i = 0; i < t->count; i++)
        if (is_of(t, &values[i]))
            reply_bytes(reply, bytes_of(t->keys[i].data + own, t->keys[i].len - own));
    command_done(c);
}

/* Takes the keys out of the walk. */
static void look_at_types(struct command *c, struct walk *w, struct bytes type)
{
    struct bytes keys = arena_copy(&c->arena, buf_bytes(&w->keys));
    struct typed t = {.next = w->next, .type = type, .count = (uint32_t)w->wanted}, *state;
    t.keys = arena_alloc(&c->arena, t.count * sizeof *t.keys);
    walk_deinit(w);
    if (!keys.data || !t.keys) {
        command_overloaded(c, "out of memory");
        return;
    }
    for (uint32_t i = 0; i < t.count; i++)
        (void)walk_key(&keys, &t.keys[i]);
    if ((state = command_state(c, sizeof t)) == NULL)
        return;
    *state = t;
    command_get_all(c, t.keys, t.count, COLLECTION_HEADER_BYTES, end_typed);
}

static void end_scan(struct walk *w, int status, const char *message)
{
    struct command *c = w->arg;
    struct bytes type = {NULL, 0};
    for (uint32_t i = 2; i + 1 < c->argc; i += 2)
        if (word_is(c->argv[i], "type"))
            type = c->argv[i + 1];
    if (status != KV_OK) {
        end_failed(w, status, message);
    } else if (!add_uncommitted(w)) {
        return;
    } else if (type.data && w->wanted) {
        look_at_types(c, w, type);
    } else {
        reply_keys(begin_page(c, w->next), w);
        walk_deinit(w);
        command_done(c);
    }
}

/* COUNT, MATCH and TYPE. False after an answer. */
static bool parse_scan(struct command *c, struct walk *w)
{
    for (uint32_t i = 2; i < c->argc; i += 2) {
        int64_t count;
        if (i + 1 < c->argc && word_is(c->argv[i], "match")) {
            w->pattern = c->argv[i + 1];
        } else if (i + 1 < c->argc && word_is(c->argv[i], "count")) {
            if (!command_number(c, i + 1, &count))
                return false;
            if (count < 1) {
                command_syntax(c);
                return false;
            }
            w->most = (uint64_t)count < SCAN_COUNT_MAX ? (uint64_t)count : SCAN_COUNT_MAX;
        } else if (i + 1 == c->argc || !word_is(c->argv[i], "type")) {
            command_syntax(c);
            return false;
        }
    }
    return true;
}

void run_scan(struct command *c)
{
    int64_t place;
    struct walk *w = make_walk(c, end_scan);
    if (!w)
        return;
    if (!word_integer(c->argv[1], &place) || place < 0) {
        command_error(c, "ERR invalid cursor");
        return;
    }
    w->place = (uint64_t)place;
    w->most = SCAN_COUNT;
    if (parse_scan(c, w))
        walk_begin(w);
}

/* ---- KEYS ---- */

static void end_keys(struct walk *w, int status, const char *message)
{
    struct command *c = w->arg;
    if (status == KV_E_TOO_LARGE) {
        walk_deinit(w);
        command_overloaded(c,
                           "more than %" PRIu64 " keys or %u MiB of keys match; SCAN lists them page by page",
                           w->wanted_most, WALK_KEYS_MAX_MIB);
    } else if (status != KV_OK) {
        end_failed(w, status, message);
    } else if (add_uncommitted(w)) {
        reply_keys(command_reply(c), w);
        walk_deinit(w);
        command_done(c);
    }
}

void run_keys(struct command *c)
{
    struct walk *w = make_walk(c, end_keys);
    if (!w)
        return;
    w->pattern = c->argv[1];
    w->wanted_most = c->cell ? SCRIPT_KEYS_MAX : KEYS_MAX;
    walk_begin(w);
}

/* ---- DBSIZE and INFO keyspace count all databases ---- */

struct key_counts *redis_key_counts(const struct redis_conn *conn)
{
    return conn->mode == MODE_CLUSTER ? &conn->redis->cluster->counts : &conn->redis->counts;
}

static void end_count(struct walk *w, int status, const char *message)
{
    struct command *c = w->arg;
    struct key_counts *counts = redis_key_counts(c->conn);
    if (status != KV_OK) {
        end_failed(w, status, message);
        return;
    }
    memcpy(counts->sizes, w->sizes, sizeof counts->sizes);
    counts->counted_ms = uv_now(c->gate->loop);
    if (command_has(c, CMD_LISTS_KEYS))
        command_integer(c, (int64_t)counts->sizes[c->database].keys);
    else
        command_tell(c);
}

void run_dbsize(struct command *c)
{
    struct walk *w = make_walk(c, end_count);
    if (!w || !(w->sizes = arena_alloc(&c->arena, DATABASES * sizeof *w->sizes))) {
        if (w)
            command_overloaded(c, "out of memory");
        return;
    }
    memset(w->sizes, 0, DATABASES * sizeof *w->sizes);
    w->database = DATABASE_EVERY;
    walk_begin(w);
}

/* ---- RANDOMKEY: one of the next few behind a random place, so that a key after a large gap is not drawn far more
 * often than others ---- */

static uint64_t random_number(void)
{
    uint64_t number = 0;
    (void)uv_random(NULL, NULL, &number, sizeof number, 0, NULL);
    return number;
}

static void end_random(struct walk *w, int status, const char *message)
{
    struct command *c = w->arg;
    struct bytes keys = buf_bytes(&w->keys), name;
    if (status != KV_OK && status != KV_E_TOO_LARGE) {
        end_failed(w, status, message);
        return;
    }
    if (status == KV_OK && w->place) { /* behind the last place comes the first */
        w->place = 0;
        walk_begin(w);
        return;
    }
    for (uint64_t i = w->wanted ? random_number() % w->wanted + 1 : 0; i; i--)
        (void)take_name(w, &keys, &name);
    if (w->wanted)
        reply_bytes(command_reply(c), name);
    else
        reply_null(command_reply(c));
    walk_deinit(w);
    command_done(c);
}

void run_randomkey(struct command *c)
{
    struct walk *w = make_walk(c, end_random);
    if (!w)
        return;
    w->wanted_most = RANDOM_KEYS; /* then it ends */
    w->place = random_number() >> WALK_PLACE_SHIFT;
    walk_begin(w);
}
