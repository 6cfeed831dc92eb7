/* CLIENT TRACKING: clients that keep what they have read are told when it changes.
 *
 * No old value may stay with them. A put reaches its key's homes one after the other, and a get may ask those that do not
 * have it yet when another one has told of it already. So
 *   - a key is noted before it is asked for, and every node tells of each row that it takes (KV_EVERY_COPY): what a node did
 *     not have when it answered is told when it gets it;
 *   - what is told while an answer is on its way is told again behind the answer, which may be older;
 *   - what others than homes have answered is old at once: they need not get what changes;
 *   - when a node begins to tell, all that was read before is old; and while a node cannot tell, each answer is at once.
 * Now and then too much is told, but never too little. */
#include <stdlib.h>

#include "base/hash.h"
#include "model/collection/database.h"
#include "round/key_expiry.h"
#include "gate/redis/tracking/next_expiry.h"
#include "gate/redis/tracking/redis_track.h"
#include "gate/watch/watch_budget.h"

#define KEYS_MAX   (1u << 18) /* noted by a gate; then the oldest count as changed */
#define KEYS_SHARE 4u         /* Noted keys may use this fraction of --memory. */
#define EVICT_MAX  64u        /* Keys that one new key may evict. */
#define UNREAD_MAX (8u << 20) /* of a client that does not take what it is told */

#define DEADLINES_SHARE 8u /* The expiry times for BCAST may use this fraction of --memory. */

/* A key that a client may keep. */
struct noted {
    struct map_link same;  /* token */
    struct list all, link; /* redis->track.keys, conn->track.keys: oldest first */
    struct heap_node ends; /* its time to live, in ms */
    struct redis_conn *conn;
    uint64_t token;
    uint32_t reads;   /* on their way */
    uint64_t changes; /* since it was noted */
    uint32_t len;
    uint8_t key[]; /* as it is stored */
};

/* A key that a command reads. */
struct track_read {
    struct track_read *next;
    uint64_t changes; /* when it began */
    uint32_t session;
    struct bytes key;
};

/* ---- telling ---- */

/* Checked again for each message, because AUTH can change the user of a connection. */
static bool may_read(const struct redis_conn *conn, struct bytes stored)
{
    return !gate_asks_who(conn->gate) || identity_may(&conn->who, false, stored);
}

/* No bytes: all keys. Clients do not say which database they mean. */
static void tell(struct redis_conn *conn, struct bytes stored)
{
    struct redis_conn *to = conn->track.redirect ? conn->track.to : conn;
    if (!to || to->closed || (!to->resp3 && to->subscribed_count == 0) ||
        (stored.data && !may_read(conn, stored)))
        return;
    struct reply r = {.to = redis_push(to), .resp3 = to->resp3};
    reply_push(&r, to->resp3 ? 2 : 3);
    reply_text(&r, to->resp3 ? "invalidate" : "message");
    if (!to->resp3)
        reply_text(&r, TRACK_CHANNEL);
    if (stored.data) {
        reply_array(&r, 1);
        reply_bytes(&r, database_name_of(stored));
    } else {
        reply_null(&r);
    }
    if (r.failed || r.to->len > UNREAD_MAX)
        redis_disconnect(to, "the client does not read its invalidation messages");
    (void)redis_count_bytes(to);
    if (!to->turning) /* redis_touch moves the input buffer, into which a running command points. */
        redis_touch(to);
}

void track_invalidate_all(struct redis_conn *conn)
{
    tell(conn, (struct bytes){NULL, 0});
}

/* ---- keys that clients may keep ---- */

static struct bytes key_of(const struct noted *n)
{
    return bytes_of(n->key, n->len);
}

static struct noted *find(const struct redis_conn *conn, struct bytes key)
{
    for (struct map_link *it = map_get(&conn->redis->track.tokens, hash64(key)); it; it = it->next) {
        struct noted *n = container_of(it, struct noted, same);
        if (n->conn == conn && bytes_eq(key_of(n), key))
            return n;
    }
    return NULL;
}

/* The map and the heap need about as much for a key as the struct does. */
static size_t cost_of(const struct noted *n)
{
    return 2 * sizeof *n + n->len;
}

static void drop(struct noted *n)
{
    struct tracks *all = &n->conn->redis->track;
    watch_charge(n->conn->gate, &all->bytes, all->bytes - cost_of(n));
    map_drop(&all->tokens, n->token, &n->same);
    heap_remove(&all->ending, &n->ends);
    list_remove(&n->all);
    list_remove(&n->link);
    all->count--;
    free(n);
}

/* What a client had of it is old. What it is reading may be. */
static void changed(struct noted *n, bool told)
{
    if (!told)
        tell(n->conn, key_of(n));
    n->changes++;
    heap_remove(&n->conn->redis->track.ending, &n->ends);
    if (n->reads == 0)
        drop(n);
}

/* Invalidates the oldest keys. A key that is being read stays until the reply, so it moves to the back. Returns whether there
 * is room for another key. */
static bool make_room(struct redis *redis)
{
    struct tracks *all = &redis->track;
    size_t most = ((size_t)redis->gate->o->memory_mib << 20) / KEYS_SHARE;
    for (uint32_t i = 0; all->count >= KEYS_MAX || all->bytes > most; i++) {
        if (i == EVICT_MAX)
            return false;
        struct noted *oldest = container_of(list_pop_front(&all->keys), struct noted, all);
        list_push_back(&all->keys, &oldest->all);
        if (oldest->reads == 0)
            changed(oldest, false);
    }
    return true;
}

static struct noted *add(struct redis_conn *conn, struct bytes key)
{
    struct tracks *all = &conn->redis->track;
    struct noted *n = calloc(1, sizeof *n + key.len);
    uint64_t token = hash64(key);
    if (!n || heap_reserve(&all->ending, all->count + 1) != KV_OK ||
        map_push(&all->tokens, token, &n->same) != KV_OK) {
        free(n);
        return NULL;
    }
    n->conn = conn;
    n->token = token;
    n->len = (uint32_t)key.len;
    if (key.len)
        memcpy(n->key, key.data, key.len);
    list_push_back(&all->keys, &n->all);
    list_push_back(&conn->track.keys, &n->link);
    all->count++;
    watch_charge(conn->gate, &all->bytes, all->bytes + cost_of(n));
    return n;
}

/* ---- expiry under BCAST prefixes ---- */

bool track_is_broadcast(const struct redis *redis, struct bytes key)
{
    const struct tracks *all = &redis->track;
    return !list_empty(&all->conns) &&
           prefix_index_match(&all->broadcasts.index, database_name_of(key), NULL);
}

static void tell_expired(void *conn, void *key)
{
    tell(conn, *(const struct bytes *)key);
}

static void broadcast_expiry(struct redis *redis, struct bytes key)
{
    struct tracks *all = &redis->track;
    broadcasts_visit(&all->broadcasts, database_name_of(key), tell_expired, &key);
    if (deadlines_recur(&all->deadlines, key) && track_is_broadcast(redis, key))
        expiry_scan_inspect(redis, key);
    deadlines_remove(&all->deadlines, key);
}

size_t track_deadlines_max_bytes(const struct gate *g)
{
    return ((size_t)g->o->memory_mib << 20) / DEADLINES_SHARE;
}

/* A pool reads on other connections than the one that tracks, so every read and every write counts. If memory is short, the
 * time is not kept, and the clients must distrust their whole cache. */
static void expect_expiry(struct redis *redis, struct bytes key, uint64_t ttl_ms, bool recurs)
{
    struct deadlines *all = &redis->track.deadlines;
    if (ttl_ms == 0 || !track_is_broadcast(redis, key))
        return;
    if (all->bytes > track_deadlines_max_bytes(redis->gate) ||
        deadlines_add(all, key, gate_now_ms(redis->gate) + ttl_ms, recurs) != KV_OK)
        expiry_scan_overflow(redis);
}

/* ---- what commands read ---- */

static bool is_wanted(const struct track *t)
{
    return t->on && (t->opt == TRACK_ALL || (t->opt == TRACK_IN) == (t->span > 0));
}

bool track_note_read(struct command *c, struct bytes key)
{
    if (!is_wanted(&c->conn->track) || c->conn->closed || key.len > KV_KEY_MAX_BYTES ||
        !may_read(c->conn, key))
        return true;
    struct track_read *r = arena_alloc(&c->arena, sizeof *r + key.len);
    struct noted *n = find(c->conn, key);
    n = n || !r || !make_room(c->conn->redis) ? n : add(c->conn, key);
    if (!r || !n)
        return false;
    n->reads++;
    *r = (struct track_read){c->reads, n->changes, c->conn->track.session, bytes_of(r + 1, key.len)};
    if (key.len)
        memcpy(r + 1, key.data, key.len);
    c->reads = r;
    return true;
}

bool track_reads_key(struct command *c, struct bytes key)
{
    if (track_note_read(c, key))
        return true;
    command_overloaded(c, "out of memory");
    return false;
}

bool track_reads(struct command *c)
{
    uint32_t end = c->conn->track.on && !c->cell && command_has(c, CMD_READONLY) ? command_key_end(c) : 0;
    for (uint32_t i = command_first_key(c); i < end; i = command_next_key(c, i))
        if (!track_reads_key(c, c->argv[i]))
            return false;
    return true;
}

/* What the command has read becomes stale in `ttl_ms`; 0 means never. */
static void track_ends(const struct command *c, struct bytes key, uint64_t ttl_ms)
{
    expect_expiry(c->conn->redis, key, ttl_ms, false);
    struct noted *n = c->reads && ttl_ms ? find(c->conn, key) : NULL;
    if (!n)
        return;
    uint64_t at_ms = gate_now_ms(c->gate) + ttl_ms;
    /* The client may still cache a hash field that expires earlier. */
    if (!heap_contains(&n->ends) || at_ms < n->ends.at)
        (void)heap_set(&c->conn->redis->track.ending, &n->ends, at_ms);
}

void track_shown(const struct command *c, struct bytes key, uint64_t stable_ms)
{
    struct redis *redis = c->conn->redis;
    if (!stable_ms || (!c->reads && !track_is_broadcast(redis, key)))
        return;
    const struct cell *cell = &step_find(c->place.step, key)->cell;
    if (cell_is_paged(cell) && !cell->now.changed)
        stable_ms = next_expiry_find(redis, cell->now.value, cell->now.ttl_ms, cell->now_ms);
    track_ends(c, key, stable_ms);
}

static void log_uncached(struct redis *redis, const struct kv_result *r)
{
    struct tracks *all = &redis->track;
    if (watch_state_of(&all->watch) != WATCH_READY || (r->status != KV_OK && r->status != KV_E_NOT_FOUND) ||
        !log_allowed(uv_hrtime() / 1000, &all->uncached_us, &all->uncached_suppressed))
        return;
    log_line(
        &redis->gate->log, LOG_WARN,
        "event=tracking_uncached node=%s suppressed=%llu text=\"a value was invalidated right after its "
        "read, "
        "because no replica that this gateway watches is known to have answered; replicas are unreachable or "
        "catching up, or the ring is changing\"",
        r->coordinator, (unsigned long long)all->uncached_suppressed);
    all->uncached_suppressed = 0;
}

void track_got(const struct command *c, struct bytes key, const struct kv_result *r)
{
    if (c->reads && !r->from_homes)
        log_uncached(c->conn->redis, r);
    bool old = c->reads && (!r->from_homes || own_is_later(c->conn, key, r));
    struct noted *n = old ? find(c->conn, key) : NULL;
    if (n) {
        n->changes++;
        return;
    }
    uint64_t now_ms = key_expiry_reading_time(r, gate_now_ms(c->gate)),
             ttl_ms = c->until ? key_expiry_left_ms(r->ttl_ms, now_ms) : r->ttl_ms;
    track_ends(c, key, next_expiry_find(c->conn->redis, bytes_of(r->value, r->value_len), ttl_ms, now_ms));
}

/* With BCAST a client is told of every change, so its keys are remembered only while they have a time to live. */
void track_answered(struct command *c)
{
    struct redis_conn *conn = c->conn;
    for (const struct track_read *r = c->reads; r && conn->track.on && !conn->closed; r = r->next) {
        struct noted *n = r->session == conn->track.session ? find(conn, r->key) : NULL;
        bool old = !n || r->changes != n->changes || watch_state_of(&conn->redis->track.watch) != WATCH_READY;
        if (old)
            tell(conn, r->key);
        if (n && --n->reads == 0 && (old || (conn->track.all && !heap_contains(&n->ends))))
            drop(n);
    }
}

void track_passed(const struct command *c)
{
    struct track *t = &c->conn->track;
    if (t->span && !c->cell && !c->conn->multi.on && !command_has(c, CMD_KEEPS_CACHING))
        t->span--;
}

/* ---- what nodes tell ---- */

void track_tell(struct redis_conn *conn, struct bytes key)
{
    struct noted *n = find(conn, key);
    bool broadcast = conn->track.all && broadcast_matches(conn->track.broadcast, database_name_of(key));
    if (n)
        changed(n, conn->track.all);
    if (broadcast)
        tell(conn, key);
}

struct change {
    struct bytes key;
    struct kv_stamp stamp;
};

static void tell_broadcast(void *conn, void *arg)
{
    const struct change *change = arg;
    if (!own_is(conn, change->key, change->stamp))
        tell(conn, change->key);
}

static void key_changed(struct redis *redis, struct bytes key, struct kv_stamp stamp)
{
    struct map_link *next;
    for (struct map_link *it = map_get(&redis->track.tokens, hash64(key)); it; it = next) {
        struct noted *n = container_of(it, struct noted, same);
        next = it->next;
        if (bytes_eq(key_of(n), key) && !own_is(n->conn, key, stamp))
            changed(n, n->conn->track.all);
    }
    broadcasts_visit(&redis->track.broadcasts, database_name_of(key), tell_broadcast,
                     &(struct change){key, stamp});
}

static void all_changed(struct redis *redis)
{
    list_each (it, &redis->track.conns) {
        struct redis_conn *conn = container_of(it, struct redis_conn, track.link);
        if (conn->track.all || !list_empty(&conn->track.keys))
            track_invalidate_all(conn);
        list_each_safe (key, &conn->track.keys)
            changed(container_of(key, struct noted, link), true);
    }
}

static void log_state(struct redis *redis, const struct kv_event *e)
{
    bool suspended = e->kind != KV_EVENT_READY;
    if (suspended)
        log_line(&redis->gate->log, LOG_WARN,
                 "event=tracking_suspended text=\"every value is invalidated right after its read: %s\"",
                 e->message);
    else if (redis->track.suspended)
        log_line(&redis->gate->log, LOG_INFO, "event=tracking_resumed");
    redis->track.suspended = suspended;
}

static void on_event(struct watch_member *m, const struct kv_event *e)
{
    struct redis *redis = container_of(m, struct redis, track.watch);
    if (e->kind <= KV_EVENT_EXPIRED) {
        struct bytes key = bytes_of(e->key, e->key_len), value = bytes_of(e->value, e->value_len);
        key_changed(redis, key, e->stamp);
        deadlines_remove(&redis->track.deadlines, key);
        if (e->kind == KV_EVENT_PUT && track_is_broadcast(redis, key))
            expect_expiry(redis, key, key_expiry_next(value, e->ttl_ms, gate_now_ms(redis->gate)),
                          key_expiry_has_fields(value));
        return;
    }
    log_state(redis, e);
    all_changed(redis);
    if (e->kind == KV_EVENT_READY)
        expiry_scan_reset(redis);
}

void track_tick(struct redis *redis)
{
    uint64_t now = gate_now_ms(redis->gate);
    for (struct heap_node *first; (first = heap_first(&redis->track.ending)) && first->at <= now;)
        changed(container_of(first, struct noted, ends), false);
    if (list_empty(&redis->track.conns))
        deadlines_clear(&redis->track.deadlines);
    for (struct bytes key; deadlines_due(&redis->track.deadlines, now, &key);)
        broadcast_expiry(redis, key);
    watch_charge(redis->gate, &redis->track.deadlines_counted,
                 redis->track.deadlines.bytes + redis->track.scan.uninspected.bytes);
    expiry_scan_tick(redis);
}

/* ---- connections ---- */

void track_free_prefixes(struct gate *g, struct broadcast *b)
{
    size_t counted = b ? b->bytes : 0;
    watch_charge(g, &counted, 0);
    broadcast_destroy(b);
}

void track_stop(struct redis_conn *conn)
{
    struct track *t = &conn->track;
    if (!t->on)
        return;
    list_each_safe (it, &t->keys)
        drop(container_of(it, struct noted, link));
    track_free_prefixes(conn->gate, t->broadcast);
    own_free(t->own);
    list_remove(&t->link);
    *t = (struct track){.target = t->target, .session = t->session};
}

/* Nodes tell only while somebody wants to know. */
int track_update_watch(struct redis *redis)
{
    struct tracks *all = &redis->track;
    static const struct watch_calls calls = {.notify = on_event};
    if (list_empty(&all->conns))
        watch_leave(&all->watch);
    else if (!all->watch.from)
        return watch_join(redis->gate->watches, &all->watch, WATCH_REPLICAS, bytes_str(""), &calls);
    return KV_OK;
}

/* Who has redirected to a connection that ends is told nothing more: so it may keep nothing. */
void track_forget(struct redis_conn *conn)
{
    track_stop(conn);
    (void)track_update_watch(conn->redis);
    if (!conn->track.target)
        return;
    list_each (it, &conn->redis->track.conns) {
        struct redis_conn *from = container_of(it, struct redis_conn, track.link);
        if (from->track.to != conn)
            continue;
        from->track.to = NULL;
        if (!from->resp3)
            continue;
        struct reply r = {.to = redis_push(from), .resp3 = true};
        reply_push(&r, 2);
        reply_text(&r, "tracking-redir-broken");
        reply_integer(&r, (int64_t)from->track.redirect);
        redis_touch(from);
    }
}

void tracks_init(struct redis *redis)
{
    struct tracks *all = &redis->track;
    list_init(&all->conns);
    list_init(&all->keys);
    map_init(&all->tokens);
    heap_init(&all->ending);
}

void tracks_deinit(struct redis *redis)
{
    deadlines_clear(&redis->track.deadlines);
    deadlines_clear(&redis->track.scan.uninspected);
    map_deinit(&redis->track.tokens);
    heap_deinit(&redis->track.ending);
}

void track_restart(struct redis_conn *conn, const struct track *t)
{
    if (conn->track.on)
        track_invalidate_all(conn);
    track_stop(conn);
    conn->track = *t;
    list_init(&conn->track.keys);
    list_push_back(&conn->redis->track.conns, &conn->track.link);
}
