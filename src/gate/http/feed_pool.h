/* The feeds (feed.h) that the streams of /follow share, each with one watch on the cluster.
 *
 * A feed outlives its last stream by FEED_DEAD_MS, so that clients can resume. Such an idle feed is the first to go when
 * the gateway runs short of watches or memory; see watch_budget.h. */
#ifndef GATE_HTTP_FEED_POOL_H
#define GATE_HTTP_FEED_POOL_H

#include "base/list.h"
#include "gate/gate.h"
#include "gate/http/feed.h"
#include "gate/watch/prefix_index.h"

enum feed_state {
    FEED_LISTING,
    FEED_READY,
    FEED_CUT_OFF,
    FEED_ENDED, /* It has no watch and no keys, and is freed when its last stream has left. */
};

struct shared_feed {
    struct feed feed;
    enum feed_state state;
    char message[200]; /* The reason for FEED_CUT_OFF. */
    struct list members;
    /* The remaining fields are private. */
    struct feed_pool *pool;
    struct buf prefix;
    struct kv_follower *follower;
    struct prefix_index index;
    uint64_t idle_since_ms;
    size_t counted;
};

/* Embedded in a stream, which sets `entry.prefix` and owns its bytes. */
struct feed_member {
    struct prefix_entry entry;
    struct list link;
    struct shared_feed *from;
};

enum feed_news {
    FEED_NEWS_CHANGE, /* The feed's latest change is under the member's prefix. */
    FEED_NEWS_STATE,
    FEED_NEWS_RESTART, /* The feed was emptied and has a new id. */
};

struct feed_pool_calls {
    void (*notify)(struct feed_member *m, enum feed_news news);
    bool (*has_hung_up)(const struct feed_member *m);
};

struct feed_pool *feed_pool_create(struct gate *g, const struct feed_pool_calls *calls);
void feed_pool_destroy(struct feed_pool *pool); /* Call it after the loop's handles are closed. */

/* Attaches a stream to a feed that covers its prefix. Returns KV_E_OVERLOADED if those keys have recently exceeded the
 * memory limit, or an error of kv_follow. */
int feed_pool_join(struct feed_pool *pool, struct feed_member *m);
void feed_pool_leave(struct feed_member *m);

#endif
