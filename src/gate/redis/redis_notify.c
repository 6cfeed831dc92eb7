/* Redis's keyspace notifications: SUBSCRIBE and PSUBSCRIBE to __keyspace@0__:KEY and __keyevent@0__:EVENT, where events are
 * set, del and expired. Connections that want the same keys share a follower of the cluster (kv_follow.h). */
#include <stdio.h>
#include <stdlib.h>

#include "gate/redis/database.h"
#include "gate/redis/glob.h"
#include "gate/redis/redis.h"
#include "gate/word.h"
#include "kv_follow.h"

#define UNREAD_MAX_BYTES (8u << 20) /* of a client that does not take its notifications */
#define SENT             "g$xKE"    /* as notify-keyspace-events has it */

struct source {
    struct source *next;
    struct redis *redis;
    struct buf prefix;
    uint32_t flags; /* of kv_follow */
    struct kv_follower *follower;
    bool ready; /* it is told what happens from now on, or will not be for a while */
    struct list subscriptions;
};

struct subscription {
    struct subscription *next; /* of the connection */
    struct list link;          /* source->subscriptions */
    struct source *source;     /* NULL: it is about what the client keeps (redis_track.c) */
    struct redis_conn *conn;
    bool pattern;
    bool confirmed;
    struct buf name;
};

static struct reply begin_push(const struct redis_conn *conn, struct buf *to, size_t count)
{
    struct reply r = {.to = to, .resp3 = conn->resp3};
    reply_push(&r, count);
    return r;
}

/* ---- what happens to keys ---- */

static bool wants(const struct subscription *s, struct bytes channel)
{
    struct bytes name = buf_bytes(&s->name);
    return s->pattern ? glob_matches(name, channel) : bytes_eq(name, channel);
}

static void tell(const struct subscription *s, struct bytes channel, struct bytes text)
{
    if (!wants(s, channel))
        return;
    struct reply r = begin_push(s->conn, redis_push(s->conn), s->pattern ? 4 : 3);
    reply_text(&r, s->pattern ? "pmessage" : "message");
    if (s->pattern)
        reply_bytes(&r, buf_bytes(&s->name));
    reply_bytes(&r, channel);
    reply_bytes(&r, text);
    if (r.failed || s->conn->stream.out.bytes.len > UNREAD_MAX_BYTES)
        redis_disconnect(s->conn, "the client does not read its keyspace notifications");
    redis_touch(s->conn);
}

static void confirm_all(struct redis_conn *conn);

/* A command that waits for this one may be answered, and its connection's next one change the list. */
static void begin(struct source *source)
{
    source->ready = true;
    for (struct list *it = source->subscriptions.next; it != &source->subscriptions;) {
        struct redis_conn *conn = container_of(it, struct subscription, link)->conn;
        it = it->next;
        while (it != &source->subscriptions && container_of(it, struct subscription, link)->conn == conn)
            it = it->next;
        confirm_all(conn);
    }
}

static void on_event(const struct kv_event *e, void *arg)
{
    static const char *const NAMES[] = {
        [KV_EVENT_PUT] = "set", [KV_EVENT_DELETED] = "del", [KV_EVENT_EXPIRED] = "expired"};
    struct source *source = arg;
    struct buf space = {0}, event = {0};
    if (e->kind > KV_EVENT_EXPIRED) {
        begin(source);
        return;
    }
    struct bytes stored = bytes_of(e->key, e->key_len), name = bytes_str(NAMES[e->kind]);
    uint32_t database = database_of(stored);
    size_t own = database_prefix(database).len;
    struct bytes key = bytes_of(stored.data + own, stored.len - own);
    bool fine = buf_printf(&space, "__keyspace@%u__:", database) == KV_OK &&
                buf_append(&space, key) == KV_OK &&
                buf_printf(&event, "__keyevent@%u__:%s", database, NAMES[e->kind]) == KV_OK;
    list_each (it, &source->subscriptions) {
        const struct subscription *s = container_of(it, struct subscription, link);
        if (!fine || !s->confirmed || s->conn->closed ||
            (gate_asks_who(s->conn->gate) && !identity_may(&s->conn->who, false, stored)))
            continue;
        tell(s, buf_bytes(&space), name);
        tell(s, buf_bytes(&event), key);
    }
    buf_deinit(&space);
    buf_deinit(&event);
}

/* ---- whom to follow ---- */

/* What all keys that a channel can be about begin with, as they are stored; and the flags for kv_follow. */
static int prefix_of(struct bytes name, bool pattern, struct buf *out, uint32_t *flags)
{
    static const char SPACE[] = "__keyspace@";
    size_t literal = pattern ? glob_prefix(name) : name.len, at = sizeof SPACE - 1;
    uint32_t number = 0;
    *flags = KV_FROM_NOW;
    if (!bytes_starts_with(bytes_of(name.data, literal), bytes_str(SPACE)))
        return KV_OK;
    for (; at < literal && name.data[at] >= '0' && name.data[at] <= '9' && number < DATABASES; at++)
        number = 10 * number + name.data[at] - '0';
    if (number >= DATABASES || !bytes_starts_with(bytes_of(name.data + at, literal - at), bytes_str("__:")))
        return KV_OK;
    if (!pattern && at + 3 < literal)
        *flags |= KV_ONE_KEY;
    int rc = buf_append(out, database_prefix(number));
    return rc ? rc : buf_append(out, bytes_of(name.data + at + 3, literal - at - 3));
}

static void source_free(struct source *source)
{
    struct source **at = &source->redis->sources;
    while (*at && *at != source)
        at = &(*at)->next;
    if (*at)
        *at = source->next;
    if (source->follower && source->redis->gate->kv)
        kv_unfollow(source->redis->gate->kv, source->follower);
    buf_deinit(&source->prefix);
    free(source);
}

static struct source *source_of(struct redis *redis, struct bytes prefix, uint32_t flags)
{
    for (struct source *s = redis->sources; s; s = s->next)
        if (s->flags == flags && bytes_eq(buf_bytes(&s->prefix), prefix))
            return s;
    struct source *s = calloc(1, sizeof *s);
    if (!s)
        return NULL;
    s->redis = redis;
    s->flags = flags;
    list_init(&s->subscriptions);
    if (buf_set(&s->prefix, prefix) == KV_OK &&
        kv_follow(redis->gate->kv, prefix.data, prefix.len, flags, on_event, s, &s->follower) == KV_OK) {
        s->next = redis->sources;
        return redis->sources = s;
    }
    source_free(s);
    return NULL;
}

/* ---- subscriptions ---- */

static void drop(struct subscription **at)
{
    struct subscription *s = *at;
    *at = s->next;
    s->conn->subscribed_count--;
    list_remove(&s->link);
    if (s->source && list_empty(&s->source->subscriptions))
        source_free(s->source);
    buf_deinit(&s->name);
    free(s);
}

void notify_forget(struct redis_conn *conn)
{
    struct command *c = conn->subscribing;
    while (conn->subscribed)
        drop(&conn->subscribed);
    conn->subscribing = NULL;
    if (c)
        command_error(c, "CLOSING the connection is closing");
}

static struct subscription **find(struct redis_conn *conn, struct bytes name, bool pattern)
{
    struct subscription **at = &conn->subscribed;
    while (*at && !((*at)->pattern == pattern && bytes_eq(buf_bytes(&(*at)->name), name)))
        at = &(*at)->next;
    return at;
}

/* What connections that speak RESP2 subscribe to, so that others can redirect to them. */
static bool is_of_tracking(struct bytes name, bool pattern)
{
    return !pattern && bytes_eq(name, bytes_str("__redis__:invalidate"));
}

/* False: no memory, or the handle is closed. */
static bool add(struct redis_conn *conn, struct bytes name, bool pattern)
{
    struct buf prefix = {0};
    uint32_t flags;
    struct subscription **at = find(conn, name, pattern), *s;
    if (*at)
        return true;
    s = calloc(1, sizeof *s);
    bool named = s && buf_set(&s->name, name) == KV_OK, keeps = is_of_tracking(name, pattern);
    struct source *source = named && !keeps && prefix_of(name, pattern, &prefix, &flags) == KV_OK
                                ? source_of(conn->redis, buf_bytes(&prefix), flags)
                                : NULL;
    buf_deinit(&prefix);
    if (!named || (!source && !keeps)) {
        if (s)
            buf_deinit(&s->name);
        free(s);
        return false;
    }
    s->source = source;
    s->conn = conn;
    s->pattern = pattern;
    if (source)
        list_push_back(&source->subscriptions, &s->link);
    conn->subscribed_count++;
    *at = s;
    return true;
}

/* Whether anything could ever come there. */
static bool is_told(struct bytes name, bool pattern)
{
    size_t literal = pattern ? glob_prefix(name) : name.len;
    struct bytes front = bytes_of(name.data, literal < 11 ? literal : 11);
    return (pattern || name.len > 11) && (bytes_starts_with(bytes_str("__keyspace@"), front) ||
                                          bytes_starts_with(bytes_str("__keyevent@"), front));
}

static void confirm(struct command *c, const struct bytes *name, uint32_t count)
{
    struct buf *to = command_reply(c)->to;
    struct reply r = begin_push(c->conn, to, 3);
    reply_text(&r, c->info->name);
    if (name)
        reply_bytes(&r, *name);
    else
        reply_null(&r);
    reply_integer(&r, count);
}

/* Answers the SUBSCRIBE that waits, if all that it asks for is told from now on. */
static void confirm_all(struct redis_conn *conn)
{
    struct command *c = conn->subscribing;
    bool pattern = c && c->info->name[0] == 'p';
    for (uint32_t i = 1; c && i < c->argc; i++)
        if ((*find(conn, c->argv[i], pattern))->source && !(*find(conn, c->argv[i], pattern))->source->ready)
            return;
    if (!c)
        return;
    uint32_t count = 0;
    for (const struct subscription *s = conn->subscribed; s; s = s->next)
        count += s->confirmed;
    for (uint32_t i = 1; i < c->argc; i++) {
        struct subscription *s = *find(conn, c->argv[i], pattern);
        count += !s->confirmed;
        s->confirmed = true;
        confirm(c, &c->argv[i], count);
    }
    conn->subscribing = NULL;
    command_done(c);
}

void run_subscribe(struct command *c)
{
    bool pattern = c->info->name[0] == 'p';
    for (uint32_t i = 1; i < c->argc; i++)
        if (!is_told(c->argv[i], pattern) && !is_of_tracking(c->argv[i], pattern)) {
            command_error(
                c, "UNSUPPORTED only keyspace notifications are supported: SUBSCRIBE __keyspace@0__:KEY "
                   "for changes to a key, or __keyevent@0__:expired for expirations");
            return;
        }
    if (!command_keep(c))
        return;
    for (uint32_t i = 1; i < c->argc; i++)
        if (!add(c->conn, c->argv[i], pattern)) {
            command_error(c, "OVERLOADED out of memory");
            return;
        }
    c->conn->subscribing = c;
    confirm_all(c->conn);
}

void run_unsubscribe(struct command *c)
{
    bool pattern = c->info->name[0] == 'p';
    struct subscription **at = &c->conn->subscribed;
    bool any = c->argc > 1;
    for (uint32_t i = 1; i < c->argc; i++) {
        struct subscription **one = find(c->conn, c->argv[i], pattern);
        if (*one)
            drop(one);
        confirm(c, &c->argv[i], c->conn->subscribed_count);
    }
    while (c->argc == 1 && *at) {
        if ((*at)->pattern != pattern) {
            at = &(*at)->next;
            continue;
        }
        struct buf name = (*at)->name;
        (*at)->name = (struct buf){0};
        drop(at);
        confirm(c, &(struct bytes){name.data, name.len}, c->conn->subscribed_count);
        buf_deinit(&name);
        any = true;
    }
    if (!any)
        confirm(c, NULL, c->conn->subscribed_count);
    command_done(c);
}

/* ---- what is different for a connection that has subscribed ---- */

bool notify_refuses(struct command *c)
{
    static const char ALLOWED[] = " subscribe psubscribe unsubscribe punsubscribe ping quit reset ";
    char word[40];
    if (c->conn->subscribed_count == 0 || c->conn->resp3)
        return false;
    (void)snprintf(word, sizeof word, " %.36s ", c->info->name);
    if (strstr(ALLOWED, word))
        return false;
    command_error(c,
                  "ERR Can't execute '%s': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are "
                  "allowed in this context",
                  c->info->name);
    return true;
}

bool notify_pong(struct command *c)
{
    if (c->conn->subscribed_count == 0 || c->conn->resp3)
        return false;
    struct reply *reply = command_reply(c);
    reply_array(reply, 2);
    reply_text(reply, "pong");
    reply_bytes(reply, c->argc == 2 ? c->argv[1] : bytes_str(""));
    command_done(c);
    return true;
}

/* Programs turn notifications on before they subscribe. */
bool notify_config(struct command *c)
{
    if (c->argc < 3 || !word_is(c->argv[2], "notify-keyspace-events"))
        return false;
    bool set = word_is(c->argv[1], "set") && c->argc == 4;
    if (set) {
        command_ok(c);
    } else if (word_is(c->argv[1], "get") && c->argc == 3) {
        struct reply *reply = command_reply(c);
        reply_map(reply, 1);
        reply_text(reply, "notify-keyspace-events");
        reply_text(reply, SENT);
        command_done(c);
    }
    return set || (word_is(c->argv[1], "get") && c->argc == 3);
}
