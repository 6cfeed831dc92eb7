/* Being told of changes, instead of asking for them.
 *
 *     static void on_event(const struct kv_event *e, void *arg)
 *     {
 *         if (e->kind == KV_EVENT_PUT)
 *             printf("%.*s = %.*s\n", (int)e->key_len, (const char *)e->key, (int)e->value_len, (const char *)e->value);
 *     }
 *     ...
 *     kv_follow(kv, "service/", 8, 0, on_event, NULL, &follower);      // all that there is, then each change
 *
 * With a handle of kv_connect, kv_wait then waits and tells, until kv_unfollow or kv_close in a callback; all calls that
 * wait tell what comes meanwhile.
 *
 * What is promised. Who has made a map of what it was told, keys that were put and not deleted since, ends up with
 * exactly what a scan shows, whatever fails meanwhile. No key goes back to an older version. Versions in between may be
 * left out: of changes that come faster than they are taken, the last counts. A change that was acknowledged is told
 * as long as one of the key's homes can be reached, normally within milliseconds; there is no order among different
 * keys. One case sets the first two against each other: a write that failed was told by the only home that had it, and is
 * gone with that home. Then the key does not go back, and differs from a scan until it is written again.
 *
 * How. Each key is followed at one of its homes. When that dies, the next one lists what it has, and what differs is
 * told: memory for each key that begins with the prefix is needed here (some 200 bytes and the key), and none in the
 * nodes. All nodes have to be of a release that knows this; where the topology is `central` none does. A node takes 2,048
 * followers; one more is told KV_EVENT_CUT_OFF, and joins when there is room.
 *
 * A time to live that passes is told by the cluster's clock, whether nodes can be reached or not.
 *
 * For a cache of what gets have read, this does not suffice: a get may ask the homes that do not have a change yet after
 * another one has told it. With KV_EVERY_COPY each node tells of each row that it takes, so a change is told several times,
 * and nothing is remembered here. Deletes are told, a time to live that passes is not. The cache forgets
 *   - a key when it is told of it; a value that was being read then, too;
 *   - at once what has not come from the key's homes (`from_homes` of the result): others need not be told of changes;
 *   - all that was read before KV_EVENT_READY, which comes again when a node begins to tell, and with each new ring;
 *   - after KV_EVENT_CUT_OFF whatever it reads, until then. */
#ifndef KV_FOLLOW_H
#define KV_FOLLOW_H

#include "kv.h"

#ifdef __cplusplus
extern "C" {
#endif
#ifdef __GNUC__
#pragma GCC visibility push(default)
#endif

enum kv_event_kind {
    KV_EVENT_PUT = 1,
    KV_EVENT_DELETED,
    KV_EVENT_EXPIRED,
    KV_EVENT_READY,   /* all that there is has been told; again after KV_EVENT_CUT_OFF */
    KV_EVENT_CUT_OFF, /* changes may be missing for now, `message` says why; what is told is right */
};

struct kv_event {
    enum kv_event_kind kind;
    const void *key;
    size_t key_len;
    const void *value; /* put; never NULL */
    size_t value_len;
    struct kv_stamp stamp; /* of the row that was put or deleted, or has expired */
    uint64_t ttl_ms;       /* put: time left; 0: for ever */
    const char *message;   /* a sentence; "" unless KV_EVENT_CUT_OFF */
};

typedef void (*kv_event_fn)(const struct kv_event *event, void *arg);

enum kv_follow_flag {
    KV_FROM_NOW = 1 << 0, /* do not tell what is there already */
    KV_ONE_KEY =
        1 << 1, /* the prefix is a whole key, and no other is followed: costs its homes next to nothing */
    KV_EVERY_COPY = 1 << 2,
};

struct kv_follower;

/* Begins; an empty prefix stands for all keys. Events come from the loop, until kv_unfollow or kv_close; a handle that
 * follows keeps its loop alive. KV_E_INVALID, KV_E_TOO_LARGE, KV_E_CLOSED, KV_E_NO_MEMORY. */
int kv_follow(struct kv *kv, const void *prefix, size_t prefix_len, uint32_t flags, kv_event_fn told,
              void *arg, struct kv_follower **out);

/* Nothing more is told, and `follower` is gone. Not after kv_close. In a callback, too. */
void kv_unfollow(struct kv *kv, struct kv_follower *follower);

#ifdef __GNUC__
#pragma GCC visibility pop
#endif
#ifdef __cplusplus
}
#endif

#endif
