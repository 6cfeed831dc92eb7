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
#include "gate/redis/database.h"
#include "gate/redis/redis.h"
#include "gate/word.h"

#define CHANNEL      "__redis__:invalidate" /* what those who speak RESP2 subscribe to */
#define KEYS_MAX     (1u << 18)             /* noted by a gate; then the oldest count as changed */
#define PREFIXES_MAX 64u
#define UNREAD_MAX   (8u << 20) /* of a client that does not take what it is told */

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

/* No bytes: all keys. Clients do not say which database they mean. */
static void tell(struct redis_conn *conn, struct bytes stored)
{
    struct redis_conn *to = conn->track.redirect ? conn->track.to : conn;
    if (!to || to->closed || (!to->resp3 && to->subscribed_count == 0))
        return;
    struct reply r = {.to = redis_push(to), .resp3 = to->resp3};
    size_t own = stored.data ? database_prefix(database_of(stored)).len : 0;
    reply_push(&r, to->resp3 ? 2 : 3);
    reply_text(&r, to->resp3 ? "invalidate" : "message");
    if (!to->resp3)
        reply_text(&r, CHANNEL);
    if (stored.data) {
        reply_array(&r, 1);
        reply_bytes(&r, bytes_of(stored.data + own, stored.len - own));
    } else {
        reply_null(&r);
    }
    if (r.failed || r.to->len > UNREAD_MAX)
        redis_disconnect(to, "the client does not read its invalidation messages");
    redis_touch(to);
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

static void drop(struct noted *n)
{
    struct tracks *all = &n->conn->redis->track;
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

static struct noted *add(struct redis_conn *conn, struct bytes key)
{
    struct tracks *all = &conn->redis->track;
    struct noted *n = calloc(1, sizeof *n + key.len);
    uint64_t token = hash64(key);
    if (all->count >= KEYS_MAX)
        changed(container_of(all->keys.next, struct noted, all), false);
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
    return n;
}

/* ---- what commands read ---- */

static bool is_wanted(const struct track *t)
{
    return t->on && (t->opt == TRACK_ALL || (t->opt == TRACK_IN) == (t->span > 0));
}

bool track_reads_key(struct command *c, struct bytes key)
{
    if (!is_wanted(&c->conn->track) || c->conn->closed)
        return true;
    struct track_read *r = arena_alloc(&c->arena, sizeof *r + key.len);
    struct noted *n = find(c->conn, key);
    n = n || !r ? n : add(c->conn, key);
    if (!r || !n) {
        command_error(c, "OVERLOADED out of memory");
        return false;
    }
    n->reads++;
    *r = (struct track_read){c->reads, n->changes, c->conn->track.session, bytes_of(r + 1, key.len)};
    if (key.len)
        memcpy(r + 1, key.data, key.len);
    c->reads = r;
    return true;
}

bool track_reads(struct command *c)
{
    uint32_t end =
        c->conn->track.on && !c->cell && strstr(c->info->flags, "readonly") ? command_key_end(c) : 0;
    for (uint32_t i = (uint32_t)c->info->first; i < end; i += (uint32_t)c->info->step)
        if (!track_reads_key(c, c->argv[i]))
            return false;
    return true;
}

void track_ends(const struct command *c, struct bytes key, uint64_t ttl_ms)
{
    struct noted *n = c->reads && ttl_ms ? find(c->conn, key) : NULL;
    if (n)
        (void)heap_set(&c->conn->redis->track.ending, &n->ends, uv_now(c->gate->loop) + ttl_ms);
}

void track_got(const struct command *c, struct bytes key, const struct kv_result *r)
{
    bool old = !r->from_homes || own_is_later(c->conn, key, r);
    struct noted *n = old ? find(c->conn, key) : NULL;
    if (n)
        n->changes++;
    else
        track_ends(c, key, r->ttl_ms);
}

/* With BCAST a client is told of every change, so its keys are remembered only while they have a time to live. */
void track_answered(struct command *c)
{
    struct redis_conn *conn = c->conn;
    for (const struct track_read *r = c->reads; r && conn->track.on && !conn->closed; r = r->next) {
        struct noted *n = r->session == conn->track.session ? find(conn, r->key) : NULL;
        bool old = !n || r->changes != n->changes || !conn->redis->track.ready;
        if (old)
            tell(conn, r->key);
        if (n && --n->reads == 0 && (old || (conn->track.all && !heap_contains(&n->ends))))
            drop(n);
    }
}

void track_passed(const struct command *c)
{
    struct track *t = &c->conn->track;
    if (t->span && !c->cell && !c->conn->multi.on && c->info->run != run_client)
        t->span--;
}

/* ---- what nodes tell ---- */

static bool wants(const struct redis_conn *conn, struct bytes stored)
{
    size_t own = database_prefix(database_of(stored)).len;
    struct bytes key = bytes_of(stored.data + own, stored.len - own);
    const struct track *t = &conn->track;
    bool fits = t->prefix_count == 0;
    for (uint32_t i = 0; i < t->prefix_count && !fits; i++)
        fits = bytes_starts_with(key, buf_bytes(&t->prefixes[i]));
    return t->all && fits && (!gate_asks_who(conn->gate) || identity_may(&conn->who, false, stored));
}

void track_tell(struct redis_conn *conn, struct bytes key)
{
    struct noted *n = find(conn, key);
    if (n)
        changed(n, conn->track.all);
    if (wants(conn, key))
        tell(conn, key);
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
    list_each (it, &redis->track.conns) {
        struct redis_conn *conn = container_of(it, struct redis_conn, track.link);
        if (conn->track.all && wants(conn, key) && !own_is(conn, key, stamp))
            tell(conn, key);
    }
}

static void all_changed(struct redis *redis)
{
    list_each (it, &redis->track.conns) {
        struct redis_conn *conn = container_of(it, struct redis_conn, track.link);
        if (conn->track.all || !list_empty(&conn->track.keys))
            tell(conn, (struct bytes){NULL, 0});
        list_each_safe (key, &conn->track.keys)
            changed(container_of(key, struct noted, link), true);
    }
}

static void on_event(const struct kv_event *e, void *arg)
{
    struct redis *redis = arg;
    if (e->kind <= KV_EVENT_EXPIRED) {
        key_changed(redis, bytes_of(e->key, e->key_len), e->stamp);
        return;
    }
    redis->track.ready = e->kind == KV_EVENT_READY;
    all_changed(redis);
}

void track_tick(struct redis *redis)
{
    uint64_t now = uv_now(redis->gate->loop);
    for (struct heap_node *first; (first = heap_first(&redis->track.ending)) && first->at <= now;)
        changed(container_of(first, struct noted, ends), false);
}

/* ---- connections ---- */

static void free_prefixes(struct track *t)
{
    for (uint32_t i = 0; i < t->prefix_count; i++)
        buf_deinit(&t->prefixes[i]);
    free(t->prefixes);
}

static void turn_off(struct redis_conn *conn)
{
    struct track *t = &conn->track;
    if (!t->on)
        return;
    list_each_safe (it, &t->keys)
        drop(container_of(it, struct noted, link));
    free_prefixes(t);
    own_free(t->own);
    list_remove(&t->link);
    *t = (struct track){.target = t->target, .session = t->session};
}

/* Nodes tell only while somebody wants to know. */
static int follow_or_not(struct redis *redis)
{
    struct tracks *all = &redis->track;
    struct kv *kv = redis->gate->kv;
    if (!list_empty(&all->conns) && !all->follower)
        return kv_follow(kv, "", 0, KV_EVERY_COPY, on_event, redis, &all->follower);
    if (list_empty(&all->conns) && all->follower) {
        if (kv)
            kv_unfollow(kv, all->follower);
        all->follower = NULL;
        all->ready = false;
    }
    return KV_OK;
}

/* Who has redirected to a connection that ends is told nothing more: so it may keep nothing. */
void track_forget(struct redis_conn *conn)
{
    turn_off(conn);
    (void)follow_or_not(conn->redis);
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
    map_deinit(&redis->track.tokens);
    heap_deinit(&redis->track.ending);
}

/* ---- CLIENT TRACKING and its kin ---- */

static struct redis_conn *conn_by_id(const struct redis *redis, int64_t id)
{
    list_each (it, &redis->conns) {
        struct redis_conn *conn = container_of(it, struct redis_conn, link);
        if (conn->id == (uint64_t)id && !conn->closed)
            return conn;
    }
    return NULL;
}

static bool add_prefix(struct track *t, struct bytes prefix)
{
    struct buf *more = realloc(t->prefixes, (t->prefix_count + 1) * sizeof *more);
    if (!more)
        return false;
    t->prefixes = more;
    t->prefixes[t->prefix_count] = (struct buf){0};
    return buf_set(&t->prefixes[t->prefix_count++], prefix) == KV_OK;
}

/* Why it cannot be, as an answer; NULL: it can. */
static const char *parse(const struct command *c, struct track *t)
{
    int64_t id;
    for (uint32_t i = 3; i < c->argc; i++) {
        bool more = i + 1 < c->argc;
        if (word_is(c->argv[i], "redirect") && more) {
            if (!word_integer(c->argv[++i], &id))
                return "ERR value is not an integer or out of range";
            if (!(t->to = conn_by_id(c->conn->redis, id)) || !client_may_redirect(c->conn, t->to))
                return "ERR The client ID you want redirect to does not exist";
            t->redirect = (uint64_t)id;
        } else if (word_is(c->argv[i], "prefix") && more) {
            if (t->prefix_count == PREFIXES_MAX)
                return "OVERLOADED a client can track at most 64 prefixes";
            if (!add_prefix(t, c->argv[++i]))
                return "OVERLOADED out of memory";
        } else if (word_is(c->argv[i], "bcast")) {
            t->all = true;
        } else if (word_is(c->argv[i], "optin") && t->opt != TRACK_OUT) {
            t->opt = TRACK_IN;
        } else if (word_is(c->argv[i], "optout") && t->opt != TRACK_IN) {
            t->opt = TRACK_OUT;
        } else if (word_is(c->argv[i], "noloop")) {
            t->own = t->own ? t->own : own_make();
            if (!t->own)
                return "OVERLOADED out of memory";
        } else {
            return "ERR syntax error";
        }
    }
    if (t->prefix_count && !t->all)
        return "ERR PREFIX option requires BCAST mode to be enabled";
    if (t->all && t->opt != TRACK_ALL)
        return "ERR OPTIN and OPTOUT are not compatible with BCAST";
    if (!t->redirect && !c->conn->resp3)
        return "UNSUPPORTED this connection uses RESP2, which has no push messages. Send HELLO 3, or "
               "REDIRECT to a "
               "connection that has subscribed to " CHANNEL;
    return NULL;
}

/* What it kept under other options is told no more. */
static void turn_on(struct command *c)
{
    struct redis_conn *conn = c->conn;
    struct track t = {.on = true, .target = conn->track.target, .session = conn->track.session + 1};
    const char *why = parse(c, &t);
    if (why) {
        free_prefixes(&t);
        own_free(t.own);
        command_error(c, "%s", why);
        return;
    }
    if (conn->track.on)
        tell(conn, (struct bytes){NULL, 0});
    turn_off(conn);
    conn->track = t;
    list_init(&conn->track.keys);
    list_push_back(&conn->redis->track.conns, &conn->track.link);
    if (t.to)
        t.to->track.target = true;
    if (follow_or_not(conn->redis) == KV_OK) {
        command_ok(c);
        return;
    }
    turn_off(conn);
    command_error(c, "OVERLOADED out of memory");
}

static void reply_tracking(struct command *c)
{
    const struct track *t = &c->conn->track;
    const char *flags[6];
    size_t count = 0;
    flags[count++] = t->on ? "on" : "off";
    if (t->all)
        flags[count++] = "bcast";
    if (t->opt != TRACK_ALL)
        flags[count++] = t->opt == TRACK_IN ? "optin" : "optout";
    if (t->span && t->opt != TRACK_ALL)
        flags[count++] = t->opt == TRACK_IN ? "caching-yes" : "caching-no";
    if (t->own)
        flags[count++] = "noloop";
    if (t->redirect && !t->to)
        flags[count++] = "broken_redirect";
    struct reply *reply = command_reply(c);
    reply_map(reply, 3);
    reply_text(reply, "flags");
    reply_set(reply, count);
    for (size_t i = 0; i < count; i++)
        reply_text(reply, flags[i]);
    reply_text(reply, "redirect");
    reply_integer(reply, track_redirect(c->conn));
    reply_text(reply, "prefixes");
    reply_array(reply, t->prefix_count);
    for (uint32_t i = 0; i < t->prefix_count; i++)
        reply_bytes(reply, buf_bytes(&t->prefixes[i]));
    command_done(c);
}

int64_t track_redirect(const struct redis_conn *conn)
{
    return conn->track.on ? (int64_t)conn->track.redirect : -1;
}

static void set_caching(struct command *c)
{
    struct track *t = &c->conn->track;
    bool yes = word_is(c->argv[2], "yes");
    if (!yes && !word_is(c->argv[2], "no")) {
        command_syntax(c);
    } else if (t->opt != (yes ? TRACK_IN : TRACK_OUT)) {
        command_error(c, "ERR CLIENT CACHING %s is only valid when tracking is enabled in %s mode.",
                      yes ? "YES" : "NO", yes ? "OPTIN" : "OPTOUT");
    } else {
        t->span = 1;
        command_ok(c);
    }
}

bool track_client(struct command *c)
{
    struct bytes word = c->argv[1];
    if (word_is(word, "tracking") && c->argc > 2 && word_is(c->argv[2], "on")) {
        turn_on(c);
    } else if (word_is(word, "tracking") && c->argc == 3 && word_is(c->argv[2], "off")) {
        turn_off(c->conn);
        (void)follow_or_not(c->conn->redis);
        command_ok(c);
    } else if (word_is(word, "tracking") && c->argc > 2) {
        command_syntax(c);
    } else if (word_is(word, "trackinginfo") && c->argc == 2) {
        reply_tracking(c);
    } else if (word_is(word, "getredir") && c->argc == 2) {
        command_integer(c, track_redirect(c->conn));
    } else if (word_is(word, "caching") && c->argc == 3) {
        set_caching(c);
    } else {
        return false;
    }
    return true;
}
