/* The channels and patterns that clients have subscribed to, and the watches that feed them. A topic exists once, however
 * many clients subscribe to it. redis_notify.c keeps the subscribers.
 *
 * A channel of one key uses a key watch (key_watch.h). Other notifications are fed by a watch on a prefix
 * (watch_pool.h). A topic that cannot carry keyspace notifications has no watch. */
#ifndef GATE_REDIS_TOPIC_H
#define GATE_REDIS_TOPIC_H

#include "base/buf.h"
#include "base/list.h"
#include "gate/watch/watch_pool.h"
#include "gate/redis/glob.h"
#include "gate/watch/key_watch.h"
#include "gate/redis/pubsub/channel.h"

struct topics;

struct topic {
    struct bytes name;
    enum channel_kind kind;
    struct glob *pattern; /* NULL for a channel. */
    bool ready; /* Its changes are reported from now on, or the cluster is unreachable for a while. */
    struct list subscriptions; /* Owned by the caller. */
    /* The remaining fields are private. */
    struct topics *all;
    struct map_link same_hash;
    struct key_watch *key_watch;
    struct watch_member member;
    struct bytes watched;
    size_t counted;
};

/* The first three callbacks must not open or close topics. They leave such work to `settle`, which follows each batch of
 * `ready` and `failed` calls. */
struct topic_calls {
    void (*message)(struct topic *t, struct bytes stored_key, struct bytes channel, struct bytes payload);
    void (*ready)(struct topic *t);
    void (*failed)(struct topic *t); /* The watch was ended because it needed too much memory. */
    void (*settle)(void *arg);
};

/* The stored keys that a channel or pattern can be about. */
struct topic_scope {
    enum {
        SCOPE_NONE,
        SCOPE_KEY,
        SCOPE_PREFIX
    } kind; /* SCOPE_NONE: it is not about keyspace notifications. */
    size_t len;
    uint8_t bytes[KV_KEY_MAX_BYTES];
};

/* Whether this pattern receives only what clients publish. A Redis server sends nothing else by default, so a message broker
 * that subscribes to "*" decodes every payload as one of its own. */
bool topic_is_quiet(const struct gate *g, struct bytes name, enum channel_kind kind);

/* Returns KV_E_TOO_LARGE if the name holds a key that is too long. */
int topic_scope_of(struct bytes name, enum channel_kind kind, struct topic_scope *out);

/* If `keys` is NULL, the topics carry no keyspace notifications and start no watches. */
struct topics *topics_create(struct gate *g, struct key_watches *keys, const struct topic_calls *calls,
                             void *arg);
void topics_destroy(struct topics *all);

struct topic *topic_find(const struct topics *all, struct bytes name, enum channel_kind kind);

/* Finds or creates a topic. A prefix is narrowed to what the gateway's certificate permits. */
int topic_open(struct topics *all, struct bytes name, enum channel_kind kind, struct topic **out);
void topic_close_if_unused(struct topic *t);

bool topic_carries(const struct topic *t, struct bytes channel);

#endif
