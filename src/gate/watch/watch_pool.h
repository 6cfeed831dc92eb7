/* The pool of all watches that a gateway holds on the cluster. A member joins with the keys that it wants, and the pool
 * starts, shares and ends the watches within the limits of watch_budget.h.
 *
 * A watch ends with its last member, except that a feed stays for FEED_DEAD_MS so that clients can resume. An idle feed is
 * the first to go when another feed needs a slot or memory. */
#ifndef GATE_WATCH_POOL_H
#define GATE_WATCH_POOL_H

#include "base/list.h"
#include "gate/gate.h"
#include "gate/watch/feed.h"
#include "gate/watch/prefix_index.h"

enum watch_kind {
    WATCH_FEED,    /* Lists a prefix, and keeps the latest change of each key: /follow. */
    WATCH_CHANGES, /* Reports the future changes under a prefix: keyspace notifications. */
    WATCH_KEY,     /* Reports the future changes of one key, to a single member. */
    WATCH_REPLICAS, /* Reports every write of every replica. Members give an empty prefix, and share one watch. */
    WATCH_KINDS,
};

enum shared_state {
    WATCH_STARTING,
    WATCH_READY,
    WATCH_CUT_OFF,
    WATCH_ENDED, /* It has no slot and no keys, and is freed when its last member has left. */
};

struct shared_watch {
    enum shared_state state;
    char message[200]; /* The reason for WATCH_CUT_OFF. */
    struct feed feed;  /* It stays empty unless the kind is WATCH_FEED. */
    /* The remaining fields are private. */
    enum watch_kind kind;
    struct watch_pool *pool;
    struct list link, members;
    struct kv_follower *follower;
    struct prefix_index index;
    uint64_t idle_since_ms;
    size_t counted, prefix_len;
    uint8_t prefix[];
};

struct watch_member {
    struct prefix_entry entry;
    struct list link;
    const struct watch_calls *calls;
    struct shared_watch *from; /* NULL unless it has joined. */
};

struct watch_calls {
    /* Receives the changes under the member's prefix, and each change of state. KV_EVENT_RESET means that the feed was emptied
     * and has a new id. The end of the watch is a KV_EVENT_CUT_OFF. This callback must neither join nor leave. */
    void (*notify)(struct watch_member *m, const struct kv_event *e);
    /* Optional. One member gets this call after all members were notified of a state. It may join and leave. */
    void (*settle)(struct watch_member *m, const struct kv_event *e);
    bool (*has_hung_up)(const struct watch_member *m); /* Only the members of feeds need it. */
};

struct watch_pool *watch_pool_create(struct gate *g); /* Returns NULL if memory runs out. */
void watch_pool_destroy(struct watch_pool *pool);     /* Call it after the loop's handles are closed. */
uint32_t watch_pool_count(const struct watch_pool *pool, enum watch_kind kind);

/* Attaches a member to a watch that covers `prefix`, whose bytes must stay valid. The watch may be ready already. Returns
 * KV_E_OVERLOADED if no slot is free or a feed of these keys has recently exceeded the memory limit, or an error of
 * kv_follow. */
int watch_join(struct watch_pool *pool, struct watch_member *m, enum watch_kind kind, struct bytes prefix,
               const struct watch_calls *calls);
void watch_leave(struct watch_member *m); /* Accepts a member that has not joined. */

static inline enum shared_state watch_state_of(const struct watch_member *m)
{
    return m->from ? m->from->state : WATCH_ENDED;
}

#endif
