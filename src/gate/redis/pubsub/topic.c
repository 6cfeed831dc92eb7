#include "gate/redis/pubsub/topic.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/hash.h"
#include "model/collection/database.h"
#include "gate/watch/watch_budget.h"

#define KEYSPACE     "__keyspace@"
#define KEYEVENT     "__keyevent@"
#define HEAD_BYTES   (sizeof KEYSPACE - 1)
#define HEADER_BYTES 32u /* Enough for either head, a database number and an event name. */

struct prefix_source {
    struct list link; /* Unlinked once the watch has been ended for lack of memory. */
    struct topics *all;
    struct buf prefix;
    struct kv_follower *follower;
    bool ready;
    size_t counted;
    struct list topics;
    struct prefix_index index;
};

struct topics {
    struct gate *gate;
    struct key_watches *keys;
    const struct topic_calls *calls;
    void *arg;
    struct map by_name;
    struct list sources;
    uv_timer_t timer;
};

/* ---- names ---- */

static bool may_begin_with(struct bytes name, enum channel_kind kind, const char *head)
{
    if (kind == CHANNEL_PATTERN)
        return glob_may_begin_with(name, bytes_str(head));
    return kind == CHANNEL_PLAIN && name.len > HEAD_BYTES && bytes_starts_with(name, bytes_str(head));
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

/* One change, as the two messages that Redis sends for it. */
struct change {
    struct bytes stored, key, event, keyspace, keyevent;
    char keyspace_text[HEADER_BYTES + KV_KEY_MAX_BYTES], keyevent_text[HEADER_BYTES];
};

static void describe(const struct kv_event *e, struct change *c)
{
    static const char *const NAMES[] = {
        [KV_EVENT_PUT] = "set", [KV_EVENT_DELETED] = "del", [KV_EVENT_EXPIRED] = "expired"};
    c->stored = bytes_of(e->key, e->key_len);
    uint32_t database = database_of(c->stored);
    c->key = database_name_of(c->stored);
    c->event = bytes_str(NAMES[e->kind]);
    size_t head = (size_t)snprintf(c->keyspace_text, HEADER_BYTES, KEYSPACE "%u__:", database);
    memcpy(c->keyspace_text + head, c->key.data, c->key.len);
    c->keyspace = bytes_of(c->keyspace_text, head + c->key.len);
    (void)snprintf(c->keyevent_text, HEADER_BYTES, KEYEVENT "%u__:%s", database, NAMES[e->kind]);
    c->keyevent = bytes_str(c->keyevent_text);
}

static bool carries(const struct topic *t, struct bytes channel)
{
    return t->pattern ? glob_test(t->pattern, channel) : bytes_eq(t->name, channel);
}

static void publish(struct topic *t, const struct change *c)
{
    if (carries(t, c->keyspace))
        t->all->calls->message(t, c->stored, c->keyspace, c->event);
    if (carries(t, c->keyevent))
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

static void on_prefix_event(const struct kv_event *e, void *arg)
{
    struct prefix_source *source = arg;
    struct change change;
    if (e->kind > KV_EVENT_EXPIRED) {
        source->ready = true;
        list_each (it, &source->topics)
            set_ready(container_of(it, struct topic, in_source));
        source->all->calls->settle(source->all->arg);
        return;
    }
    describe(e, &change);
    for (struct prefix_entry *it = NULL; (it = prefix_index_match(&source->index, change.stored, it));)
        publish(container_of(it, struct topic, entry), &change);
}

/* ---- watches on prefixes ---- */

static void end_watch(struct prefix_source *source)
{
    kv_unfollow(source->all->gate->kv, source->follower);
    source->follower = NULL;
    watch_charge(source->all->gate, &source->counted, 0);
    list_remove(&source->link);
}

static void free_if_unused(struct prefix_source *source)
{
    if (!list_empty(&source->topics))
        return;
    end_watch(source);
    buf_deinit(&source->prefix);
    free(source);
}

static uint64_t hash_of(struct bytes name, enum channel_kind kind)
{
    return hash64_seeded(name, kind);
}

/* Only a watch that is growing is ended, so that a new large watch cannot displace the established ones. */
static void on_measure(uv_timer_t *timer)
{
    struct topics *all = timer->data;
    struct prefix_source *culprit = NULL;
    size_t most_growth = 0;
    list_each (it, &all->sources) {
        struct prefix_source *source = container_of(it, struct prefix_source, link);
        size_t now = kv_follow_memory(source->follower);
        if (now > source->counted + most_growth) {
            most_growth = now - source->counted;
            culprit = source;
        }
        watch_charge(all->gate, &source->counted, now);
    }
    if (list_empty(&all->sources))
        uv_timer_stop(timer);
    if (!culprit || !watch_memory_exceeded(all->gate))
        return;
    end_watch(culprit);
    list_each (it, &culprit->topics)
        all->calls->failed(container_of(it, struct topic, in_source));
    all->calls->settle(all->arg);
}

static int start_source(struct topics *all, struct bytes prefix, struct prefix_source **out)
{
    struct prefix_source *source = calloc(1, sizeof *source);
    if (!source)
        return KV_E_NO_MEMORY;
    source->all = all;
    list_init(&source->topics);
    int rc = buf_set(&source->prefix, prefix);
    rc = rc ? rc
            : kv_follow(all->gate->kv, prefix.data, prefix.len, KV_FROM_NOW, on_prefix_event, source,
                        &source->follower);
    if (rc != KV_OK) {
        free_if_unused(source);
        return rc;
    }
    list_push_back(&all->sources, &source->link);
    if (!uv_is_active((uv_handle_t *)&all->timer))
        (void)uv_timer_start(&all->timer, on_measure, WATCH_MEASURE_MS, WATCH_MEASURE_MS);
    *out = source;
    return KV_OK;
}

/* While slots are plentiful, a prefix does not join a wider watch, whose size might get it ended. */
static int find_source(struct topics *all, struct bytes wanted, struct prefix_source **out)
{
    struct bytes watched[WATCH_PREFIXES_MAX];
    struct prefix_source *narrowest = NULL;
    uint32_t count = 0;
    list_each (it, &all->sources) {
        struct prefix_source *source = container_of(it, struct prefix_source, link);
        watched[count++] = buf_bytes(&source->prefix);
        if (bytes_starts_with(wanted, buf_bytes(&source->prefix)) &&
            (!narrowest || source->prefix.len > narrowest->prefix.len))
            narrowest = source;
    }
    if (narrowest && (narrowest->prefix.len == wanted.len || count >= WATCH_EXACT_MAX)) {
        *out = narrowest;
        return KV_OK;
    }
    if (count == WATCH_PREFIXES_MAX)
        return KV_E_OVERLOADED;
    return start_source(all, watch_choose_prefix(wanted, watched, count, watch_permitted_prefix(all->gate)),
                        out);
}

static int join_source(struct topic *t)
{
    struct prefix_source *source = NULL;
    int rc = find_source(t->all, t->entry.prefix, &source);
    rc = rc ? rc : prefix_index_add(&source->index, &t->entry);
    if (rc != KV_OK) {
        if (source)
            free_if_unused(source);
        return rc;
    }
    t->source = source;
    t->ready = source->ready;
    list_push_back(&source->topics, &t->in_source);
    return KV_OK;
}

/* ---- topics ---- */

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
                        .entry.prefix = bytes_of(text + name.len, watched.len)};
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

int topic_open(struct topics *all, struct bytes name, enum channel_kind kind, struct topic **out)
{
    struct topic_scope scope;
    *out = topic_find(all, name, kind);
    if (*out)
        return KV_OK;
    int rc = topic_scope_of(name, kind, &scope);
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
    if (scope.kind == SCOPE_KEY)
        rc = key_watch_start(all->keys, watched, on_key_event, t, &t->key_watch);
    else if (scope.kind == SCOPE_PREFIX)
        rc = join_source(t);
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
    if (t->source) {
        prefix_index_remove(&t->source->index, &t->entry);
        list_remove(&t->in_source);
        free_if_unused(t->source);
    }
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
    list_init(&all->sources);
    uv_timer_init(g->loop, &all->timer);
    uv_unref((uv_handle_t *)&all->timer);
    all->timer.data = all;
    return all;
}

void topics_destroy(struct topics *all)
{
    free(all);
}
