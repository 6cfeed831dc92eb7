/* The SUBSCRIBE commands, and the subscriptions of each connection. A subscription receives the messages that clients publish
 * (gate/redis/pubsub/pubsub.h), and the keyspace notifications of its topic (topic.h). */
#include <stdio.h>
#include <stdlib.h>

#include "gate/redis/pubsub/relay.h"
#include "gate/redis/redis.h"
#include "gate/redis/pubsub/topic.h"
#include "gate/watch/watch_budget.h"
#include "gate/word.h"
#include "kv_keys.h"

#define UNREAD_MAX_BYTES (32u << 20) /* A subscriber that falls further behind is disconnected. */

/* The limits of one connection. Patterns that are not simple have their own, because each change may be tested against
 * all of them. */
#define SUBSCRIPTIONS_MAX 16384u
#define NAMES_MAX_BYTES   (4u << 20)
#define AUTOMATONS_MAX    512u

static const char REVOKED[] = "NOPERM not_permitted: " WATCH_REVOKED;

struct notifier {
    struct topics *topics, *sentinel_topics;
    struct list due; /* Subscribers whose SUBSCRIBE can be answered, or that have lost a topic. */
};

struct subscriber {
    struct redis_conn *conn;
    struct map by_topic;
    struct list subscriptions; /* Oldest first, so the unconfirmed ones are at the end. */
    size_t name_bytes, counted;
    uint32_t automatons;
    uint32_t counts[CHANNEL_KINDS];
    struct command *pending; /* A SUBSCRIBE that waits for its topics and for the other gateways. */
    uint32_t awaited;        /* How many of those topics are not ready yet. */
    struct relay_wait relay_wait;
    /* Other gateways may count a subscription before it is confirmed. Its messages then wait here, and so do all later ones. */
    struct buf early;
    bool lost_topic;
    struct list due;
};

struct subscription {
    struct list in_subscriber, in_topic;
    struct subscriber *subscriber;
    struct topic *topic;
    struct listener listener;
    bool confirmed;
};

static struct reply begin_push(const struct redis_conn *conn, struct buf *to, size_t count)
{
    struct reply r = {.to = to, .resp3 = conn->resp3};
    reply_push(&r, count);
    return r;
}

static enum channel_kind kind_of(const struct command *c)
{
    if (c->info->variant & VAR_PATTERN)
        return CHANNEL_PATTERN;
    return (c->info->variant & VAR_SHARD) ? CHANNEL_SHARD : CHANNEL_PLAIN;
}

/* ---- subscriptions ---- */

/* Lettuce subscribes to "*" at every Sentinel, which must not make the gateway watch all keys. */
static struct topics *topics_of(const struct redis_conn *conn)
{
    const struct notifier *notifier = conn->redis->notifier;
    return conn->mode == MODE_SENTINEL ? notifier->sentinel_topics : notifier->topics;
}

static struct subscription *find(const struct redis_conn *conn, struct bytes name, enum channel_kind kind)
{
    const struct topic *t = topic_find(topics_of(conn), name, kind);
    return t && conn->subscriber ? map_get(&conn->subscriber->by_topic, (uintptr_t)t) : NULL;
}

static bool has_automaton(const struct topic *t)
{
    return t->pattern && !glob_is_simple(t->name);
}

uint32_t subscription_count(const struct redis_conn *conn, enum channel_kind kind)
{
    return conn->subscriber ? conn->subscriber->counts[kind] : 0;
}

bool subscribes_to_application(const struct redis_conn *conn)
{
    if (!conn->subscriber)
        return false;
    list_each (it, &conn->subscriber->subscriptions) {
        const struct interest *entry =
            container_of(it, struct subscription, in_subscriber)->listener.interest;
        if (entry && channel_is_application(entry->key.kind, entry->key.name))
            return true;
    }
    return false;
}

/* The number in a confirmation. Redis counts the shard channels apart from the other subscriptions. */
static uint32_t reported_count(const struct command *c)
{
    uint32_t shards = subscription_count(c->conn, CHANNEL_SHARD);
    return kind_of(c) == CHANNEL_SHARD ? shards : c->conn->subscribed_count - shards;
}

static void recount(struct subscriber *who)
{
    size_t each =
        2 * sizeof(struct subscription); /* The map's entry is about as large as the subscription. */
    who->conn->subscribed_count = (uint32_t)map_count(&who->by_topic);
    watch_charge(who->conn->gate, &who->counted, who->conn->subscribed_count * each + who->early.cap);
}

static void drop(struct subscription *s)
{
    struct subscriber *who = s->subscriber;
    map_remove(&who->by_topic, (uintptr_t)s->topic);
    list_remove(&s->in_subscriber);
    list_remove(&s->in_topic);
    who->name_bytes -= s->topic->name.len;
    who->automatons -= has_automaton(s->topic);
    who->counts[s->topic->kind]--;
    pubsub_leave(who->conn->redis->pubsub, &s->listener);
    recount(who);
    topic_close_if_unused(s->topic);
    free(s);
}

static int join_directory(struct subscription *s)
{
    const struct redis_conn *conn = s->subscriber->conn;
    struct interest_key key = {.kind = s->topic->kind, .name = s->topic->name};
    if (key.kind == CHANNEL_PATTERN) {
        struct bytes literal = bytes_of(key.name.data, glob_prefix(key.name));
        if (literal.len > CHANNEL_MAX_BYTES) /* Only the notifications of a very long key can match. */
            return KV_OK;
        (void)pubsub_permitted_prefix(conn, &key.scope);
        key.scope = literal.len > key.scope.len ? literal : key.scope;
    }
    return pubsub_join(conn->redis->pubsub, &s->listener, key);
}

static int add(struct subscriber *who, struct bytes name, enum channel_kind kind)
{
    struct topic *t;
    int rc = topic_open(topics_of(who->conn), name, kind, &t);
    if (rc != KV_OK || map_get(&who->by_topic, (uintptr_t)t))
        return rc;
    struct subscription *s = malloc(sizeof *s);
    if (!s || map_set(&who->by_topic, (uintptr_t)t, s) != KV_OK) {
        free(s);
        topic_close_if_unused(t);
        return KV_E_NO_MEMORY;
    }
    *s = (struct subscription){.subscriber = who, .topic = t};
    list_push_back(&who->subscriptions, &s->in_subscriber);
    list_push_back(&t->subscriptions, &s->in_topic);
    who->name_bytes += name.len;
    who->automatons += has_automaton(t);
    who->awaited += !t->ready;
    who->counts[kind]++;
    recount(who);
    rc = who->conn->mode == MODE_SENTINEL ? KV_OK : join_directory(s);
    return watch_memory_exceeded(who->conn->gate) ? KV_E_NO_MEMORY : rc;
}

static struct subscription *newest(const struct subscriber *who)
{
    return list_empty(&who->subscriptions)
               ? NULL
               : container_of(who->subscriptions.prev, struct subscription, in_subscriber);
}

static void end_wait(struct subscriber *who)
{
    list_remove(&who->relay_wait.link);
    buf_deinit(&who->early);
    recount(who);
}

/* A SUBSCRIBE that fails leaves none of its subscriptions behind. */
static void roll_back(struct subscriber *who)
{
    bool loses_messages = who->early.len > 0;
    for (struct subscription *s; (s = newest(who)) && !s->confirmed;)
        drop(s);
    if (loses_messages && who->conn->subscribed_count)
        redis_disconnect(who->conn, "a subscription failed while messages were waiting for it");
    end_wait(who);
    who->awaited = 0;
    who->pending = NULL;
}

void notify_forget(struct redis_conn *conn)
{
    struct subscriber *who = conn->subscriber;
    held_messages_clear(&conn->held_messages);
    list_remove(&conn->pace.link);
    if (!who)
        return;
    struct command *c = who->pending;
    list_each_safe (it, &who->subscriptions)
        drop(container_of(it, struct subscription, in_subscriber));
    end_wait(who);
    list_remove(&who->due);
    free(who);
    conn->subscriber = NULL;
    if (c)
        command_error(c, "CLOSING the connection is closing");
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

static void confirm_pending(struct subscriber *who)
{
    struct command *c = who->pending;
    uint32_t count = reported_count(c);
    for (const struct list *it = who->subscriptions.prev;
         it != &who->subscriptions && !container_of(it, struct subscription, in_subscriber)->confirmed;
         it = it->prev)
        count--;
    for (uint32_t i = 1; i < c->argc; i++) {
        struct subscription *s = find(c->conn, c->argv[i], kind_of(c));
        count += !s->confirmed;
        s->confirmed = true;
        confirm(c, &c->argv[i], count);
    }
    c->reply.failed |= buf_append(c->reply.to, buf_bytes(&who->early)) != KV_OK;
    end_wait(who);
    who->pending = NULL;
    command_done(c);
}

static void confirm_if_ready(struct subscriber *who)
{
    if (who->pending && who->awaited == 0 && !list_linked(&who->relay_wait.link))
        confirm_pending(who);
}

static void on_counted(struct relay_wait *w)
{
    confirm_if_ready(container_of(w, struct subscriber, relay_wait));
}

/* ---- messages ---- */

static void push_shared(struct reply *r, struct output *out, struct blob *payload)
{
    r->failed = r->failed || buf_printf(&out->bytes, "$%u\r\n", payload->len) != KV_OK ||
                output_add_payloads(out, out->bytes.len, &payload, 1) != KV_OK ||
                buf_append(&out->bytes, bytes_str("\r\n")) != KV_OK;
}

static void push_message(const struct subscription *s, struct bytes channel, struct bytes payload,
                         struct blob *shared)
{
    static const char *const TYPES[] = {
        [CHANNEL_PLAIN] = "message", [CHANNEL_SHARD] = "smessage", [CHANNEL_PATTERN] = "pmessage"};
    struct subscriber *who = s->subscriber;
    struct redis_conn *conn = who->conn;
    const struct topic *t = s->topic;
    struct output *out = &conn->stream.out;
    bool early = !s->confirmed || who->early.len;
    struct reply r = begin_push(conn, early ? &who->early : redis_push(conn), t->pattern ? 4 : 3);
    reply_text(&r, TYPES[t->kind]);
    if (t->pattern)
        reply_bytes(&r, t->name);
    reply_bytes(&r, channel);
    if (shared && r.to == &out->bytes)
        push_shared(&r, out, shared);
    else
        reply_bytes(&r, payload);
    conn->redis->pubsub->delivered++;
    if (early)
        recount(who);
    if (r.failed || r.to->len + out->cut_bytes > UNREAD_MAX_BYTES ||
        (early && watch_memory_exceeded(conn->gate))) {
        conn->redis->pubsub->slow_subscribers++;
        redis_disconnect(conn, "the subscriber does not read its messages fast enough");
    }
    (void)redis_count_bytes(conn);
    if (!conn->turning) /* redis_touch moves the input buffer, into which the words of a running command point. */
        redis_touch(conn);
}

/* The rights are checked again, because a RESP3 client may have logged in as another user since it subscribed. */
void subscription_deliver(struct listener *l, const struct channel_message *m, struct blob *shared)
{
    const struct subscription *s = container_of(l, struct subscription, listener);
    const struct redis_conn *conn = s->subscriber->conn;
    if (!conn->closed && (!conn->who.prefix[0] || pubsub_may_read(conn, m->channel, m->kind)))
        push_message(s, m->channel, m->payload, shared);
}

/* The directory lacks the Sentinel port's subscriptions. Events are rare, so this tests every subscription. */
void pubsub_announce(struct redis *redis, const char *channel, const char *text)
{
    list_each (link, &redis->conns) {
        const struct redis_conn *conn = container_of(link, struct redis_conn, link);
        if (!conn->subscriber)
            continue;
        list_each (it, &conn->subscriber->subscriptions) {
            const struct subscription *s = container_of(it, struct subscription, in_subscriber);
            if (!conn->closed && s->topic->kind != CHANNEL_SHARD &&
                (conn->mode == MODE_SENTINEL ||
                 !topic_is_quiet(conn->gate, s->topic->name, s->topic->kind)) &&
                topic_carries(s->topic, bytes_str(channel)))
                push_message(s, bytes_str(channel), bytes_str(text), NULL);
        }
    }
}

/* ---- what topics report ---- */

static void on_message(struct topic *t, struct bytes stored_key, struct bytes channel, struct bytes payload)
{
    list_each (it, &t->subscriptions) {
        const struct subscription *s = container_of(it, struct subscription, in_topic);
        const struct redis_conn *conn = s->subscriber->conn;
        if (s->confirmed && !conn->closed &&
            (!gate_asks_who(conn->gate) || identity_may(&conn->who, false, stored_key)))
            push_message(s, channel, payload, NULL);
    }
}

static void make_due(struct subscriber *who)
{
    if (!list_linked(&who->due))
        list_push_back(&who->conn->redis->notifier->due, &who->due);
}

static void on_ready(struct topic *t)
{
    list_each (it, &t->subscriptions) {
        struct subscriber *who = container_of(it, struct subscription, in_topic)->subscriber;
        if (--who->awaited == 0)
            make_due(who);
    }
}

/* A subscription that was confirmed cannot be withdrawn, so its connection is closed. */
static void on_failed(struct topic *t)
{
    list_each (it, &t->subscriptions) {
        const struct subscription *s = container_of(it, struct subscription, in_topic);
        if (s->confirmed)
            redis_disconnect(s->subscriber->conn, WATCH_TOO_LARGE);
        s->subscriber->lost_topic = true;
        make_due(s->subscriber);
    }
}

/* Drops the subscriptions to a failed topic before any reply lets a client subscribe to that topic again. */
static void withdraw_lost(struct subscriber *who)
{
    struct command *c = who->pending;
    roll_back(who);
    who->pending = c;
    if (who->conn->closed)
        list_each_safe (it, &who->subscriptions)
            drop(container_of(it, struct subscription, in_subscriber));
}

static void on_settle(void *arg)
{
    struct notifier *notifier = arg;
    list_each (it, &notifier->due)
        if (container_of(it, struct subscriber, due)->lost_topic)
            withdraw_lost(container_of(it, struct subscriber, due));
    for (struct list *it; (it = list_pop_front(&notifier->due));) {
        struct subscriber *who = container_of(it, struct subscriber, due);
        struct command *c = who->pending;
        if (!who->lost_topic) {
            confirm_if_ready(who);
            continue;
        }
        who->lost_topic = false;
        who->pending = NULL;
        if (c)
            command_overloaded(c, WATCH_TOO_LARGE);
        else
            redis_touch(who->conn);
    }
}

void redis_end_subscriptions(struct redis *redis)
{
    list_each (it, &redis->conns) {
        struct redis_conn *conn = container_of(it, struct redis_conn, link);
        struct subscriber *who = conn->subscriber;
        if (!who || conn->closed)
            continue;
        struct command *c = who->pending;
        roll_back(who);
        if (conn->subscribed_count) {
            redis_disconnect(conn, WATCH_REVOKED);
            redis_touch(conn);
        }
        if (c)
            command_error(c, "%s", REVOKED);
    }
}

int notify_start(struct redis *redis)
{
    static const struct topic_calls calls = {on_message, on_ready, on_failed, on_settle};
    struct notifier *notifier = redis->notifier = calloc(1, sizeof *notifier);
    if (!notifier)
        return KV_E_NO_MEMORY;
    list_init(&notifier->due);
    notifier->topics = topics_create(redis->gate, redis->key_watches, &calls, notifier);
    notifier->sentinel_topics = topics_create(redis->gate, NULL, &calls, notifier);
    redis->pubsub = pubsub_create(redis);
    return notifier->topics && notifier->sentinel_topics && redis->pubsub ? KV_OK : KV_E_NO_MEMORY;
}

void notify_destroy(struct redis *redis)
{
    if (redis->notifier) {
        topics_destroy(redis->notifier->topics);
        topics_destroy(redis->notifier->sentinel_topics);
    }
    free(redis->notifier);
    pubsub_destroy(redis->pubsub);
}

/* ---- the commands ---- */

/* What connections that speak RESP2 subscribe to, so that others can redirect to them. */
static bool is_of_tracking(struct bytes name, enum channel_kind kind)
{
    return kind == CHANNEL_PLAIN && bytes_eq(name, bytes_str("__redis__:invalidate"));
}

/* A user may subscribe to more than their own prefix, and then receives only the events of their own keys. The gateway
 * must be able to watch all of those. */
static bool is_permitted(const struct redis_conn *conn, const struct topic_scope *scope)
{
    struct bytes keys = bytes_of(scope->bytes, scope->len), own = bytes_str(conn->who.prefix);
    if (scope->kind == SCOPE_PREFIX && bytes_starts_with(own, keys))
        keys = own;
    return bytes_starts_with(keys, own) && bytes_starts_with(keys, watch_permitted_prefix(conn->gate));
}

/* Returns the error reply for a channel or pattern, or NULL if it is acceptable. */
static const char *check_name(const struct redis_conn *conn, struct bytes name, enum channel_kind kind)
{
    struct topic_scope scope;
    struct bytes literal = bytes_of(name.data, kind == CHANNEL_PATTERN ? glob_prefix(name) : name.len);
    if (is_of_tracking(name, kind))
        return NULL;
    if (topic_scope_of(name, kind, &scope) != KV_OK)
        return "UNSUPPORTED the key in a channel is limited to 4096 bytes";
    if (scope.kind != SCOPE_NONE)
        return is_permitted(conn, &scope) ? NULL : PUBSUB_OUTSIDE_PREFIX;
    if (literal.len > CHANNEL_MAX_BYTES)
        return "UNSUPPORTED " PUBSUB_NAME_TOO_LONG;
    return pubsub_may_read(conn, literal, kind) ? NULL : PUBSUB_OUTSIDE_PREFIX;
}

/* A subscription is never part of a step, so its errors need no enum refusal. */
static const char TOO_MANY[] =
    "OVERLOADED a connection may have 16384 subscriptions with 4 MiB of names, including 512 "
    "patterns with wildcards other than a final *";

static const char *check_command(const struct command *c)
{
    const char *why = c->argc - 1 > SUBSCRIPTIONS_MAX ? TOO_MANY : NULL;
    size_t bytes = 0;
    for (uint32_t i = 1; i < c->argc && !why; i++) {
        bytes += c->argv[i].len;
        why = bytes > NAMES_MAX_BYTES ? TOO_MANY : check_name(c->conn, c->argv[i], kind_of(c));
    }
    return why;
}

static struct subscriber *subscriber_of(struct redis_conn *conn)
{
    if (!conn->subscriber && (conn->subscriber = calloc(1, sizeof *conn->subscriber))) {
        conn->subscriber->conn = conn;
        list_init(&conn->subscriber->subscriptions);
    }
    return conn->subscriber;
}

static const char *add_all(struct subscriber *who, const struct command *c)
{
    for (uint32_t i = 1; i < c->argc; i++) {
        int rc = add(who, c->argv[i], kind_of(c));
        if (rc != KV_OK)
            return rc == KV_E_CLOSED
                       ? "CLOSING the gateway is stopping"
                       : "OVERLOADED subscriptions and watches have used up their share of --memory";
        if (c->conn->subscribed_count > SUBSCRIPTIONS_MAX || who->name_bytes > NAMES_MAX_BYTES ||
            who->automatons > AUTOMATONS_MAX)
            return TOO_MANY;
    }
    return NULL;
}

void run_subscribe(struct command *c)
{
    for (uint32_t i = 1; kind_of(c) == CHANNEL_PATTERN && i < c->argc; i++)
        if (!command_pattern_fits(c, c->argv[i]))
            return;
    const char *why = kv_certificate_rejected(c->gate->kv) ? REVOKED : check_command(c);
    if (why) {
        command_error(c, "%s", why);
        return;
    }
    if (!command_keep(c))
        return;
    struct subscriber *who = subscriber_of(c->conn);
    why = who ? add_all(who, c) : "OVERLOADED out of memory";
    if (why) {
        if (who)
            roll_back(who);
        command_error(c, "%s", why);
        return;
    }
    who->pending = c;
    relay_await(c->conn->redis->pubsub->relay, &who->relay_wait, on_counted);
    confirm_if_ready(who);
}

/* Returns whether there was a subscription to end. */
static bool unsubscribe_all(struct command *c, struct subscriber *who)
{
    bool any = false;
    list_each_safe (it, &who->subscriptions) {
        struct subscription *s = container_of(it, struct subscription, in_subscriber);
        if (s->topic->kind != kind_of(c))
            continue;
        confirm(c, &s->topic->name, reported_count(c) - 1);
        drop(s);
        any = true;
    }
    return any;
}

void run_unsubscribe(struct command *c)
{
    struct redis_conn *conn = c->conn;
    if (c->argc - 1 > SUBSCRIPTIONS_MAX) {
        command_error(c, "%s", TOO_MANY);
        return;
    }
    for (uint32_t i = 1; i < c->argc; i++) {
        struct subscription *s = find(conn, c->argv[i], kind_of(c));
        if (s)
            drop(s);
        confirm(c, &c->argv[i], reported_count(c));
    }
    if (c->argc == 1 && !(conn->subscriber && unsubscribe_all(c, conn->subscriber)))
        confirm(c, NULL, reported_count(c));
    command_done(c);
}

/* ---- what is different for a connection that has subscribed ---- */

bool notify_refuses(struct command *c)
{
    if (c->conn->subscribed_count == 0 || c->conn->resp3 || command_has(c, CMD_SUBSCRIBED))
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
