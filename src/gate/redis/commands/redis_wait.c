/* BLPOP and its kin: commands that wait until one of their keys has something.
 *
 * Each key that is waited for is followed (key_watch.h), once for all who wait for it. A change wakes who came first: it
 * takes an element, if there still is one, which is a change again and wakes the next. Nobody relies on having seen all
 * changes: who begins to wait looks once more after that, and again when the key is followed by then.
 *
 * XREAD takes nothing away, so a change wakes all its readers, and they share one round. After a write through this
 * gateway, further writes wait for that round, because they could remove the new entry. XREADGROUP waits as XREAD
 * does, since an entry is for every group. If one consumer finds nothing, so would the rest of its group. A change therefore wakes
 * only the first few, and each consumer that leaves is replaced by the next. */
#include "gate/redis/commands/redis_wait.h"

#include <stdlib.h>

#include "base/hash.h"
#include "gate/redis/cluster/cluster.h"
#include "gate/redis/cluster/key_spec.h"
#include "gate/watch/key_watch.h"
#include "gate/redis/redis.h"
#include "gate/redis/types/stream.h"

#define LINGER_MS 10000u /* a key that nobody waits for is followed a while longer: workers come again */

#define GROUP_READERS_MAX 16u /* The consumers of one group that a change wakes. They share a round. */

/* A key that is waited for. */
struct waited {
    struct list link; /* redis->waited */
    struct redis *redis;
    struct map_link same_hash;
    struct key_watch *watch;
    struct list places;   /* of those who wait, in the order in which they came */
    struct list readers;  /* The places of XREAD, which are not in `places`. */
    struct list reserves; /* The places of the consumers beyond GROUP_READERS_MAX. */
    bool serving;         /* This gateway has written the key, and no waiter has found it empty since. */
    uint32_t readers_due; /* The readers that have yet to see the last write of this gateway. */
    struct list held;     /* The tasks of the connections that pause for `serving` or `readers_due`. */
    bool followed;        /* else who waits looks once a second */
    struct list changed;  /* In redis->changed_keys if the first of them is to be woken. */
    uint64_t idle_ms;     /* since when nobody waits */
    size_t len;
    uint8_t key[];
};

struct place {
    struct list link;
    struct waiter *waiter;
    struct waited *key;
    uint32_t looks_due; /* A reader counts in `readers_due` until it has finished this many looks. */
    bool is_reserve;
};

struct waiter {
    struct command *command;
    struct heap_node ends;
    struct arena arena;
    struct bytes *keys;
    struct bytes *words;          /* A whole move or XREAD, or a pop with one of its keys. */
    struct stream_cursor *cursor; /* Only for XREAD. */
    const struct bytes *group;    /* Only for XREADGROUP. */
    uint32_t word_count;
    struct place *places; /* NULL: it has not begun to wait */
    uint32_t count, at;
    bool begun;       /* it has looked once more since it waits */
    bool looks;       /* an answer of the cluster is due */
    bool looks_again; /* something changed meanwhile */
    bool late;        /* it does not wait any more */
};

/* ---- time: all that wakes somebody goes by the timer, so that nothing is woken from within something else ---- */

static void on_due(uv_timer_t *timer);

static void arm(struct redis *redis)
{
    uint64_t now = uv_now(redis->gate->loop),
             at_ms = list_empty(&redis->changed_keys) ? heap_deadline(&redis->waits) : 0;
    if (at_ms != UINT64_MAX)
        uv_timer_start(&redis->wait_timer, on_due, at_ms > now ? at_ms - now : 0, 0);
}

static void mark(struct waited *key)
{
    if (!list_linked(&key->changed))
        list_push_back(&key->redis->changed_keys, &key->changed);
    arm(key->redis);
}

static bool has_waiters(const struct waited *key)
{
    return !list_empty(&key->places) || !list_empty(&key->readers);
}

static struct waited *find(struct redis *redis, struct bytes name)
{
    for (struct map_link *it = map_get(&redis->waited_by_key, hash64(name)); it; it = it->next) {
        struct waited *key = container_of(it, struct waited, same_hash);
        if (bytes_eq(bytes_of(key->key, key->len), name))
            return key;
    }
    return NULL;
}

/* ---- fairness: Redis serves blocked clients right after a push, before any other command sees the key ---- */

static void resume_held(struct waited *key)
{
    for (struct list *it; (it = list_pop_front(&key->held));)
        task_defer(&key->redis->tasks, container_of(it, struct task, link));
}

static void set_looks_due(struct place *place, uint32_t looks)
{
    if (looks && !place->looks_due)
        place->key->readers_due++;
    else if (!looks && place->looks_due && --place->key->readers_due == 0)
        resume_held(place->key);
    place->looks_due = looks;
}

void waits_note_step(struct redis *redis, const struct step_state *step)
{
    for (uint32_t i = 0; i < step->count; i++) {
        const struct cell *cell = &step->cells[i]->cell;
        struct waited *key = cell->now.changed && cell->now.there ? find(redis, cell->key) : NULL;
        if (!key || !has_waiters(key))
            continue;
        key->serving = !list_empty(&key->places);
        list_each (it, &key->readers) { /* A look that is in flight may have preceded the write. */
            struct place *place = container_of(it, struct place, link);
            set_looks_due(place, place->waiter->looks ? 2 : 1);
        }
        mark(key);
    }
}

static void stop_serving(struct waited *key)
{
    key->serving = false;
    resume_held(key);
}

static struct waited *find_in_database(const struct redis_conn *conn, struct bytes name)
{
    uint8_t key[KV_KEY_MAX_BYTES];
    return find(conn->redis, database_key(conn->database, name, key, sizeof key));
}

/* Pushes take nothing from a blocked pop, so they go on sharing rounds. */
static bool is_push(const struct command_info *info)
{
    return info->access == ACCESS_CHANGE && (info->flags & CMD_DENYOOM);
}

static bool holds_back(struct waited *key, struct redis_conn *conn, const struct command_info *info,
                       bool follows)
{
    if (!key)
        return false;
    bool yields_to_pops = !list_empty(&key->places) && !is_push(info);
    bool yields_to_readers = !list_empty(&key->readers) && !(info->flags & CMD_READONLY);
    if ((yields_to_pops && key->serving) || (yields_to_readers && key->readers_due)) {
        redis_pause(conn, &key->held);
        return true;
    }
    /* An earlier command may be a push, and its end advances the connection. */
    return (yields_to_pops || yields_to_readers) && follows && conn->command_count;
}

bool waits_hold_back_keys(struct redis_conn *conn, const struct command_info *info,
                          const struct key_set *keys, bool follows)
{
    for (uint32_t i = 0; !list_empty(&conn->redis->waited) && i < keys->count; i++)
        if (holds_back(find(conn->redis, keys->at[i].key), conn, info, follows))
            return true;
    return false;
}

/* A blocked command of the follower's own connection has been served earlier in the step. */
static bool others_wait(const struct waited *key, const struct redis_conn *conn)
{
    list_each (it, &key->places)
        if (container_of(it, struct place, link)->waiter != conn->waiter)
            return true;
    return !list_empty(&key->readers);
}

/* A script or transaction counts as a push unless it has changed the key without adding an element. */
static bool takes_from(const struct command *c, const struct cell *cell)
{
    if (!command_has(c, CMD_EVAL | CMD_EXEC))
        return !is_push(c->info) || c->info->group == GROUP_STREAM;
    return cell->version != cell->saved_version &&
           collection_count(cell->now.value) <= collection_count(cell->saved.value);
}

bool waits_are_overtaken(const struct step_state *step, const struct command *c)
{
    list_each (it, &step->unsaved) {
        const struct cell *cell = &container_of(it, struct step_cell, unsaved)->cell;
        const struct waited *key = cell->saved.there ? find(c->conn->redis, cell->key) : NULL;
        if (key && (cell->saved.changed || key->serving || key->readers_due) && others_wait(key, c->conn) &&
            takes_from(c, cell))
            return true;
    }
    return false;
}

bool waits_hold_back(struct redis_conn *conn, const struct command_info *info, bool follows)
{
    if (list_empty(&conn->redis->waited) || !info || !command_arity_fits(info, conn->resp.count))
        return false;
    if (info->flags & CMD_EXEC)
        return waits_hold_back_keys(conn, info, &conn->multi.keys, follows);
    struct key_spec spec = key_spec_in(info, conn->argv, conn->resp.count);
    for (int64_t i = 0, count = key_spec_count(spec, conn->argv, conn->resp.count); i < count; i++)
        if (holds_back(find_in_database(conn, conn->argv[key_spec_index(spec, i)]), conn, info, follows))
            return true;
    return false;
}

/* ---- one who waits ---- */

/* A move or XREAD looks at all its keys in one round. */
static bool runs_whole(const struct command *c)
{
    return !(c->info->variant & VAR_POP);
}

static void look(struct waiter *w)
{
    struct command *c = w->command;
    w->looks = true;
    if (!c->reads) /* Client-side caching keeps its notes there. */
        arena_reset(&c->arena);
    c->argv = w->words;
    c->argc = w->word_count;
    if (runs_whole(c)) {
        step_change_all(c);
    } else {
        w->words[c->info->first] = w->keys[w->at];
        step_change(c);
    }
}

static void look_at_all(struct waiter *w)
{
    w->at = 0;
    w->looks_again = false;
    look(w);
}

static void give_up(struct waiter *w)
{
    struct command *c = w->command;
    /* A null would tell the client that its timeout has expired, so a wait that the gateway ends gets no reply. */
    if (c->conn->closing && !c->conn->ended && !c->released && command_has(c, CMD_BLOCKING))
        c->conn->closed = true;
    reply_null_array(command_reply(c));
    command_done(c);
}

/* No pop may be in flight. Returns true after answering MOVED. */
static bool redirect(struct waiter *w)
{
    return cluster_redirects_key(w->command, database_name_of(w->keys[0]));
}

void waits_redirect(struct redis *redis)
{
    list_each (it, &redis->conns) {
        struct waiter *w = container_of(it, struct redis_conn, link)->waiter;
        if (w && !w->looks)
            (void)redirect(w);
    }
}

static void told(const struct kv_event *e, void *arg)
{
    struct waited *key = arg;
    if (e->kind == KV_EVENT_READY || e->kind == KV_EVENT_CUT_OFF)
        key->followed = e->kind == KV_EVENT_READY;
    bool ends_groups =
        (e->kind == KV_EVENT_DELETED || e->kind == KV_EVENT_EXPIRED) && !list_empty(&key->readers);
    if (e->kind == KV_EVENT_PUT || e->kind == KV_EVENT_READY || ends_groups)
        mark(key);
}

static struct waited *find_or_watch(struct redis *redis, struct bytes name)
{
    struct waited *key = find(redis, name);
    if (key)
        return key;
    key = malloc(sizeof *key + name.len);
    if (!key)
        return NULL;
    *key = (struct waited){.redis = redis, .len = name.len};
    if (name.len)
        memcpy(key->key, name.data, name.len);
    if (key_watch_start(redis->key_watches, name, told, key, &key->watch) != KV_OK ||
        map_push(&redis->waited_by_key, hash64(name), &key->same_hash) != KV_OK) {
        key_watch_stop(key->watch);
        free(key);
        return NULL;
    }
    list_init(&key->places);
    list_init(&key->readers);
    list_init(&key->reserves);
    list_init(&key->held);
    list_push_back(&redis->waited, &key->link);
    return key;
}

/* Returns the nth place of a consumer in the group of `w`, or NULL. */
static struct place *find_in_group(struct list *places, const struct waiter *w, uint32_t n)
{
    if (!w->group)
        return NULL;
    list_each (it, places) {
        struct place *place = container_of(it, struct place, link);
        if (place->waiter->group && bytes_eq(*place->waiter->group, *w->group) && --n == 0)
            return place;
    }
    return NULL;
}

static void take_place(struct place *place)
{
    struct waited *key = place->key;
    struct list *line = place->waiter->cursor ? &key->readers : &key->places;
    place->is_reserve = find_in_group(line, place->waiter, GROUP_READERS_MAX) != NULL;
    list_push_back(place->is_reserve ? &key->reserves : line, &place->link);
}

/* Unless the consumer that leaves has found the stream empty, its successor has to look. */
static void promote_reserve(const struct place *left)
{
    const struct waiter *w = left->waiter;
    struct place *next = left->is_reserve ? NULL : find_in_group(&left->key->reserves, w, 1);
    if (!next)
        return;
    next->is_reserve = false;
    list_remove(&next->link);
    list_push_back(&next->key->readers, &next->link);
    if (left->looks_due)
        set_looks_due(next, next->waiter->looks ? 2 : 1);
    if (left->looks_due || w->looks || w->looks_again)
        mark(next->key);
}

static bool begin_to_wait(struct waiter *w)
{
    struct place *places = arena_alloc(&w->arena, w->count * sizeof *places);
    for (uint32_t i = 0; places && i < w->count; i++) {
        places[i] = (struct place){.waiter = w, .key = find_or_watch(w->command->conn->redis, w->keys[i])};
        if (!places[i].key) {
            w->count = i;
            w->places = places;
            return false;
        }
        take_place(&places[i]);
    }
    w->places = places;
    if (w->cursor)
        w->cursor->blocked = true;
    return places != NULL;
}

struct stream_cursor *wait_cursor(const struct redis_conn *conn)
{
    return conn->waiter ? conn->waiter->cursor : NULL;
}

bool wait_is_blocked(const struct redis_conn *conn)
{
    return conn->waiter && conn->waiter->places;
}

void wait_for_more(struct command *c)
{
    struct waiter *w = c->waiter;
    line_leave(&c->place);
    w->looks = false;
    if (w->places && !w->cursor)
        stop_serving(w->places[w->at].key);
    for (uint32_t i = 0; w->places && w->cursor && i < w->count; i++)
        if (w->places[i].looks_due)
            set_looks_due(&w->places[i], w->places[i].looks_due - 1);
    if (!runs_whole(c) && w->at + 1 < w->count) {
        w->at++;
        look(w);
    } else if (w->late) {
        give_up(w);
    } else if (redirect(w)) {
        return;
    } else if (!w->places && !begin_to_wait(w)) {
        command_overloaded(c, "not enough memory to wait for so many keys; nothing was done");
    } else if (!w->begun || w->looks_again) {
        w->begun = true;
        look_at_all(w);
    }
}

void wait_over(struct command *c)
{
    struct waiter *w = c->waiter;
    struct redis *redis = c->conn->redis;
    c->waiter = c->conn->waiter = NULL;
    heap_remove(&redis->waits, &w->ends);
    for (uint32_t i = 0; w->places && i < w->count; i++) {
        struct waited *key = w->places[i].key;
        if (!key)
            break;
        list_remove(&w->places[i].link);
        promote_reserve(&w->places[i]);
        set_looks_due(&w->places[i], 0);
        key->idle_ms = uv_now(redis->gate->loop);
        if (!list_empty(&key->places))
            mark(key); /* it may have been woken for an element that it did not take */
        else
            stop_serving(key);
    }
    arena_deinit(&w->arena);
    free(w);
}

void wait_leave(struct redis_conn *conn)
{
    struct waiter *w = conn->waiter;
    if (!w)
        return;
    w->late = true;
    if (!w->looks)
        give_up(w);
}

/* ---- the start of a wait ---- */

/* A pop tries its keys one by one, which needs no transaction. Returns the number of words. */
static uint32_t copy_command(const struct command *c, struct bytes *words)
{
    uint32_t kept = runs_whole(c) ? 0 : command_first_key(c) + 1, rest = kept ? command_key_end(c) : 0;
    memcpy(words, c->argv, kept * sizeof *words);
    memcpy(words + kept, c->argv + rest, (c->argc - rest) * sizeof *words);
    if (c->info->last == KEYS_COUNTED)
        words[c->info->first - 1] = bytes_str("1");
    return kept + c->argc - rest;
}

static bool keep_words(struct arena *arena, const struct bytes *from, uint32_t count, struct bytes *to)
{
    for (uint32_t i = 0; i < count; i++) {
        size_t len = from[i].len;
        to[i] = arena_copy(arena, from[i]);
        if (!to[i].data && len)
            return false;
    }
    return true;
}

static struct waiter *make_waiter(struct command *c)
{
    struct waiter *w = calloc(1, sizeof *w);
    if (!w)
        return NULL;
    arena_init(&w->arena, COMMAND_ARENA_BYTES);
    w->command = c;
    w->count = (c->info->variant & VAR_MOVE) ? 1 : command_key_end(c) - command_first_key(c);
    w->words = arena_alloc(&w->arena, c->argc * sizeof *w->words);
    w->word_count = w->words ? copy_command(c, w->words) : 0;
    bool reads = c->info->group == GROUP_STREAM;
    w->cursor =
        reads ? arena_alloc(&w->arena, sizeof *w->cursor + w->count * sizeof *w->cursor->after) : NULL;
    if (w->cursor)
        w->cursor->blocked = false;
    w->keys = arena_alloc(&w->arena, w->count * sizeof *w->keys);
    if (w->words && w->keys && (w->cursor || !reads) &&
        keep_words(&w->arena, c->argv + command_first_key(c), w->count, w->keys) &&
        keep_words(&w->arena, w->words, w->word_count, w->words))
        return w;
    arena_deinit(&w->arena);
    free(w);
    return NULL;
}

void wait_start(struct command *c, uint64_t ends_ms, uint32_t group_at)
{
    struct redis *redis = c->conn->redis;
    struct waiter *w = make_waiter(c);
    if (!w || (ends_ms && heap_set(&redis->waits, &w->ends, ends_ms) != KV_OK)) {
        if (w)
            arena_deinit(&w->arena);
        free(w);
        command_overloaded(c, "out of memory");
        return;
    }
    w->group = group_at ? &w->words[group_at] : NULL;
    w->late = c->conn->ended || !command_has(c, CMD_BLOCKING);
    c->waiter = c->conn->waiter = w;
    arm(redis);
    look_at_all(w);
}

/* ---- the timer ---- */

static void wake_waiter(struct waiter *w)
{
    w->command->conn->redis->wakeups++;
    if (w->looks)
        w->looks_again = true;
    else
        look_at_all(w);
}

static void wake(struct waited *key)
{
    struct list readers; /* A reader that fails at once removes all its places. */
    list_init(&readers);
    list_splice(&readers, &key->readers);
    for (struct list *it; (it = list_pop_front(&readers));) {
        list_push_back(&key->readers, it);
        wake_waiter(container_of(it, struct place, link)->waiter);
    }
    list_each (it, &key->places) {
        struct waiter *w = container_of(it, struct place, link)->waiter;
        if (w->looks && w->looks_again)
            continue; /* it does already */
        wake_waiter(w);
        return;
    }
}

static void on_due(uv_timer_t *timer)
{
    struct redis *redis = timer->data;
    uint64_t now = uv_now(redis->gate->loop);
    struct list changed; /* Keys that are marked during this pass wait for the next one. */
    list_init(&changed);
    list_splice(&changed, &redis->changed_keys);
    for (struct list *it; (it = list_pop_front(&changed));)
        wake(container_of(it, struct waited, changed));
    while (heap_deadline(&redis->waits) <= now) {
        struct waiter *w = container_of(heap_first(&redis->waits), struct waiter, ends);
        heap_remove(&redis->waits, &w->ends);
        wait_leave(w->command->conn);
    }
    arm(redis);
}

static void forget(struct waited *key)
{
    key_watch_stop(key->watch);
    map_drop(&key->redis->waited_by_key, hash64(bytes_of(key->key, key->len)), &key->same_hash);
    list_remove(&key->changed);
    list_remove(&key->link);
    free(key);
}

void waits_tick(struct redis *redis)
{
    uint64_t now = uv_now(redis->gate->loop);
    list_each_safe (it, &redis->waited) {
        struct waited *key = container_of(it, struct waited, link);
        if (has_waiters(key) && !key->followed)
            mark(key);
        else if (!has_waiters(key) && now - key->idle_ms > LINGER_MS)
            forget(key);
    }
}

void waits_start(struct redis *redis)
{
    list_init(&redis->waited);
    list_init(&redis->changed_keys);
    heap_init(&redis->waits);
    uv_timer_init(redis->gate->loop, &redis->wait_timer);
    redis->wait_timer.data = redis;
    uv_unref((uv_handle_t *)&redis->wait_timer);
}

/* All who wait have been told so: their connections are closing. */
void waits_stop(struct redis *redis)
{
    list_each (it, &redis->waited) {
        struct waited *key = container_of(it, struct waited, link);
        key_watch_stop(key->watch);
        key->watch = NULL;
    }
}

void waits_destroy(struct redis *redis)
{
    while (!list_empty(&redis->waited))
        forget(container_of(redis->waited.next, struct waited, link));
    heap_deinit(&redis->waits);
}
