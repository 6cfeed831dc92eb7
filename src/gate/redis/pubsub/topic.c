#include "gate/redis/pubsub/topic.h"

#include <stdlib.h>

#include "base/hash.h"
#include "model/collection/database.h"
#include "gate/redis/pubsub/notify_flags.h"
#include "gate/watch/watch_budget.h"

#define KEYSPACE     "__keyspace@"
#define KEYEVENT     "__keyevent@"
#define HEAD_BYTES   (sizeof KEYSPACE - 1)
#define HEADER_BYTES 32u /* Enough for either head, a database number and an event name. */

struct topics {
    struct gate *gate;
    struct key_watches *keys;
    const struct topic_calls *calls;
    void *arg;
    struct map by_name;
    struct log_limit silent_log;
};

/* ---- names ---- */

static bool may_begin_with(struct bytes name, enum channel_kind kind, const char *head)
{
    if (kind == CHANNEL_PATTERN)
        return glob_may_begin_with(name, bytes_str(head));
    return kind == CHANNEL_PLAIN && name.len > HEAD_BYTES && bytes_starts_with(name, bytes_str(head));
}

bool topic_is_quiet(const struct gate *g, struct bytes name, enum channel_kind kind)
{
    return g->o->quiet_wildcards && kind == CHANNEL_PATTERN && bytes_starts_with(name, bytes_str("*"));
}

int topic_scope_of(struct bytes name, enum channel_kind kind, struct topic_scope *out)
{
    struct bytes literal = bytes_of(name.data, kind == CHANNEL_PATTERN ? glob_prefix(name) : name.len);
    size_t at = HEAD_BYTES;
    uint32_t database = 0;
    bool keyspace = may_begin_with(name, kind, KEYSPACE);
    bool known = keyspace || may_begin_with(name, kind, KEYEVENT);
    out->kind = known ? SCOPE_PREFIX : SCOPE_NONE;
    out->len = 0;
    if (known && literal.len > KV_KEY_MAX_BYTES + HEADER_BYTES)
        return KV_E_TOO_LARGE;
    if (!known || literal.len <= at)
        return KV_OK;
    for (; at < literal.len && name.data[at] >= '0' && name.data[at] <= '9' && database < DATABASES; at++)
        database = 10 * database + name.data[at] - '0';
    if (database >= DATABASES ||
        !bytes_starts_with(bytes_of(name.data + at, literal.len - at), bytes_str("__:")))
        return KV_OK;
    at += 3;
    struct bytes own = database_prefix(database),
                 key = bytes_of(name.data + at, keyspace ? literal.len - at : 0);
    if (own.len + key.len > sizeof out->bytes)
        return KV_E_TOO_LARGE;
    memcpy(out->bytes, own.data, own.len);
    memcpy(out->bytes + own.len, key.data, key.len);
    out->len = own.len + key.len;
    out->kind = key.len && literal.len == name.len ? SCOPE_KEY : SCOPE_PREFIX;
    return KV_OK;
}

/* ---- events ---- */

static const char *const EVENTS[] = {
    [KV_EVENT_PUT] = "set", [KV_EVENT_DELETED] = "del", [KV_EVENT_EXPIRED] = "expired"};

/* One change, as the two messages that Redis sends for it. */
struct change {
    struct bytes stored, key, event, keyspace, keyevent;
    char keyspace_text[HEADER_BYTES + KV_KEY_MAX_BYTES], keyevent_text[HEADER_BYTES];
};

/* A change is described once for each topic that may carry it, and snprintf would cost more than the match. */
static struct bytes write_channel(char *to, const char *head, uint32_t database, struct bytes name)
{
    char *at = stpcpy(to, head);
    if (database >= 10)
        *at++ = (char)('0' + database / 10);
    *at++ = (char)('0' + database % 10);
    at = mempcpy(stpcpy(at, "__:"), name.data, name.len);
    return bytes_of(to, (size_t)(at - to));
}

static void describe(const struct kv_event *e, struct change *c)
{
    c->stored = bytes_of(e->key, e->key_len);
    uint32_t database = database_of(c->stored);
    c->key = database_name_of(c->stored);
    c->event = bytes_str(EVENTS[e->kind]);
    c->keyspace = write_channel(c->keyspace_text, KEYSPACE, database, c->key);
    c->keyevent = write_channel(c->keyevent_text, KEYEVENT, database, c->event);
}

bool topic_carries(const struct topic *t, struct bytes channel)
{
    return t->pattern ? glob_test(t->pattern, channel) : bytes_eq(t->name, channel);
}

static void publish(struct topic *t, const struct change *c)
{
    if (topic_carries(t, c->keyspace))
        t->all->calls->message(t, c->stored, c->keyspace, c->event);
    if (topic_carries(t, c->keyevent))
        t->all->calls->message(t, c->stored, c->keyevent, c->key);
}

static void set_ready(struct topic *t)
{
    if (t->ready)
        return;
    t->ready = true;
    t->all->calls->ready(t);
}

static void on_key_event(const struct kv_event *e, void *arg)
{
    struct topic *t = arg;
    struct change change;
    if (e->kind > KV_EVENT_EXPIRED) {
        set_ready(t);
        t->all->calls->settle(t->all->arg);
        return;
    }
    describe(e, &change);
    publish(t, &change);
}

static void on_prefix_event(struct watch_member *m, const struct kv_event *e)
{
    struct topic *t = container_of(m, struct topic, member);
    if (e->kind <= KV_EVENT_EXPIRED)
        on_key_event(e, t);
    else if (watch_state_of(m) == WATCH_ENDED)
        t->all->calls->failed(t);
    else
        set_ready(t);
}

static void settle(struct watch_member *m, const struct kv_event *e)
{
    const struct topics *all = container_of(m, struct topic, member)->all;
    (void)e;
    all->calls->settle(all->arg);
}

static int watch_prefix(struct topic *t)
{
    static const struct watch_calls calls = {.notify = on_prefix_event, .settle = settle};
    int rc = watch_join(t->all->gate->watches, &t->member, WATCH_CHANGES, t->watched, &calls);
    t->ready = watch_state_of(&t->member) != WATCH_STARTING;
    return rc;
}

/* ---- topics ---- */

static uint64_t hash_of(struct bytes name, enum channel_kind kind)
{
    return hash64_seeded(name, kind);
}

struct topic *topic_find(const struct topics *all, struct bytes name, enum channel_kind kind)
{
    for (struct map_link *it = map_get(&all->by_name, hash_of(name, kind)); it; it = it->next) {
        struct topic *t = container_of(it, struct topic, same_hash);
        if (t->kind == kind && bytes_eq(t->name, name))
            return t;
    }
    return NULL;
}

/* The name and the watched bytes follow the struct in one allocation. */
static struct topic *make_topic(struct topics *all, struct bytes name, enum channel_kind kind,
                                struct bytes watched)
{
    size_t size = sizeof(struct topic) + name.len + watched.len;
    struct topic *t = malloc(size);
    if (!t)
        return NULL;
    uint8_t *text = (uint8_t *)(t + 1);
    *t = (struct topic){.all = all,
                        .kind = kind,
                        .name = bytes_of(text, name.len),
                        .watched = bytes_of(text + name.len, watched.len)};
    memcpy(text, name.data, name.len);
    memcpy(text + name.len, watched.data, watched.len);
    list_init(&t->subscriptions);
    bool pattern = kind == CHANNEL_PATTERN;
    t->pattern = pattern ? glob_compile(t->name) : NULL;
    if ((pattern && !t->pattern) || map_push(&all->by_name, hash_of(name, kind), &t->same_hash) != KV_OK) {
        free(t->pattern);
        free(t);
        return NULL;
    }
    watch_charge(all->gate, &t->counted, size + (t->pattern ? glob_bytes(t->pattern) : 0));
    return t;
}

/* Programs subscribe to events such as "evicted" together with events that do arrive, so a refusal would break them. */
static void warn_if_silent(struct topics *all, struct bytes name)
{
    const uint8_t *colon =
        bytes_starts_with(name, bytes_str(KEYEVENT)) ? memchr(name.data, ':', name.len) : NULL;
    if (!colon)
        return;
    struct bytes event = bytes_of(colon + 1, name.len - (size_t)(colon + 1 - name.data));
    for (int kind = KV_EVENT_PUT; kind <= KV_EVENT_EXPIRED; kind++)
        if (glob_matches(event, bytes_str(EVENTS[kind])))
            return;
    if (log_allowed(uv_hrtime() / 1000, &all->silent_log.last_us, &all->silent_log.suppressed))
        log_line(&all->gate->log, LOG_WARN,
                 "event=subscription_silent text=\"a client waits for an event that is never "
                 "sent: " NOTIFY_EVENTS_TEXT "\"");
}

int topic_open(struct topics *all, struct bytes name, enum channel_kind kind, struct topic **out)
{
    struct topic_scope scope = {.kind = SCOPE_NONE};
    *out = topic_find(all, name, kind);
    if (*out)
        return KV_OK;
    int rc = all->keys && !topic_is_quiet(all->gate, name, kind) ? topic_scope_of(name, kind, &scope) : KV_OK;
    if (rc != KV_OK)
        return rc;
    struct bytes watched = bytes_of(scope.bytes, scope.len), permitted = watch_permitted_prefix(all->gate);
    if (scope.kind == SCOPE_PREFIX && bytes_starts_with(permitted, watched))
        watched = permitted;
    if (scope.kind != SCOPE_NONE && !bytes_starts_with(watched, permitted))
        return KV_E_NOT_PERMITTED;
    struct topic *t = make_topic(all, name, kind, watched);
    if (!t)
        return KV_E_NO_MEMORY;
    warn_if_silent(all, name);
    if (scope.kind == SCOPE_KEY)
        rc = key_watch_start(all->keys, watched, on_key_event, t, &t->key_watch);
    else if (scope.kind == SCOPE_PREFIX)
        rc = watch_prefix(t);
    else
        t->ready = true;
    if (rc != KV_OK)
        topic_close_if_unused(t);
    else
        *out = t;
    return rc;
}

void topic_close_if_unused(struct topic *t)
{
    if (!list_empty(&t->subscriptions))
        return;
    key_watch_stop(t->key_watch);
    watch_leave(&t->member);
    map_drop(&t->all->by_name, hash_of(t->name, t->kind), &t->same_hash);
    watch_charge(t->all->gate, &t->counted, 0);
    free(t->pattern);
    free(t);
}

struct topics *topics_create(struct gate *g, struct key_watches *keys, const struct topic_calls *calls,
                             void *arg)
{
    struct topics *all = malloc(sizeof *all);
    if (!all)
        return NULL;
    *all = (struct topics){.gate = g, .keys = keys, .calls = calls, .arg = arg};
    return all;
}

void topics_destroy(struct topics *all)
{
    free(all);
}
