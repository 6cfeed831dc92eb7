/* Watches: receive an event whenever a key under a prefix is written, deleted or expires.
 *
 *     static void on_event(const struct kv_event *e, void *arg)
 *     {
 *         if (e->kind == KV_EVENT_PUT)
 *             printf("%.*s = %.*s\n", (int)e->key_len, (const char *)e->key, (int)e->value_len, (const char *)e->value);
 *     }
 *     ...
 *     kv_follow(kv, "service/", 8, 0, on_event, NULL, &follower);      // the existing keys, then every change
 *
 * Callbacks run on the handle's event loop. With a handle from kv_connect, every blocking call delivers events while it
 * waits, and kv_wait delivers them until a callback calls kv_unfollow or kv_close.
 *
 * Guarantees
 *   - Convergence. A program that applies the events to a map ends up with exactly what a scan shows, whatever fails in
 *     the meantime. KV_EVENT_READY says that the map has caught up.
 *   - Delivery. An acknowledged write is reported as long as one replica of its key is reachable, normally within
 *     milliseconds.
 *   - Order. The versions of one key arrive in increasing order, unless the cluster loses data (see below). Events of
 *     different keys have no order. The versions of a mergeable key arrive in timestamp order, and two versions with the
 *     same time can arrive in either order.
 *   - Coalescing. A watch is not a log: if a key changes faster than its events are delivered, only the latest version
 *     is reported.
 *   - Short-lived keys. A key that is created and then expires or is deleted before its event is delivered is reported as
 *     a put followed by the expiry or the delete. If a delete has already replaced the value on the replica that the
 *     watch fails over to, only the delete is reported. Such a key can go unreported if the watch is disconnected for
 *     longer than the cluster keeps tombstones (one minute by default).
 *   - Expiry. When a TTL has passed, the watch reads the key, and reports the expiry only if the key has not been renewed.
 *     While no replica is reachable, the expiry waits. A program that needs its own deadline takes it from the put's `ttl_ms`.
 *
 * When the cluster loses data
 * A version that was already reported can disappear: the cluster is rebuilt, its disks are restored from snapshots, or the
 * only replica that held a write fails. A key that no longer exists is reported as deleted. If no node has the version
 * and the replicas return an older one, the watch reports KV_EVENT_CUT_OFF, then the older version, then KV_EVENT_READY.
 * The watch reports no loss while the version waits for hinted handoff. It waits 30 seconds for an unreachable or evicted node
 * that may hold the version, and longer while that node returns its data. A map needs no special handling. A program that derives
 * state which it cannot undo should pass KV_REPORT_RESET, and start over on KV_EVENT_RESET.
 * A write that only a minority has accepted can also lose to the lock of a transaction (kv_txn.h). The
 * watch then reports the same events, without waiting.
 *
 * Costs and limits
 * Each key is watched at one of its replicas. When that node fails, the next replica lists its keys, and the library
 * reports the differences. The library therefore keeps about 200 bytes plus the key for every key under the prefix; the
 * nodes keep nothing per key. The `central` topology has no watches. A node
 * accepts 2,048 watchers; a further one receives KV_EVENT_CUT_OFF and starts when there is room.
 *
 * Invalidating a cache
 * An ordinary watch cannot keep a cache of reads coherent: after one replica has reported a write, a get may still read
 * replicas that lack it. With KV_EVERY_COPY every node reports every version that it stores, so a write is reported
 * several times, and the library keeps nothing per key. A transaction that locks a key reports its current state again.
 * Deletes are reported; expiry is not. The cache must drop
 *   - a key when an event names it, including a value that was being read at that moment;
 *   - at once, any value that did not come from the key's replicas (see `from_homes` in the result);
 *   - everything on KV_EVENT_READY, which is repeated whenever a node starts reporting and whenever the ring changes;
 *   - everything that it reads between KV_EVENT_CUT_OFF and the next KV_EVENT_READY. */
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
    /* The watch has caught up: after the initial listing, and again after KV_EVENT_CUT_OFF or KV_EVENT_RESET. */
    KV_EVENT_READY,
    /* Events may be delayed until the next KV_EVENT_READY; `message` says why. The watch recovers by itself. */
    KV_EVENT_CUT_OFF,
    /* Only with KV_REPORT_RESET: a version that was reported no longer exists, and no delete accounts for that. The cluster
     * has lost data, or has collected a tombstone while the watch was disconnected. Either start a new watch, or go on:
     * the events up to the next KV_EVENT_READY correct a map, and may carry older versions. */
    KV_EVENT_RESET,
};

/* The event and everything that it points to are valid only during the callback. */
struct kv_event {
    enum kv_event_kind kind;
    const void *key;
    size_t key_len;
    const void *value; /* The value of a put. Never NULL. */
    size_t value_len;
    struct kv_stamp stamp; /* The version of the put, of the delete, or of the value that expired. */
    uint64_t ttl_ms;       /* The remaining TTL of a put; 0 if the key does not expire. */
    const char *message;   /* The reason for KV_EVENT_CUT_OFF, KV_EVENT_RESET or `status`; otherwise "". */
    /* An error if a put's value is a Redis collection that cannot be returned, such as KV_E_TOO_LARGE or
     * KV_E_CORRUPT. `value` is then only the collection's header, which no write accepts. A value that cannot be
     * decompressed is empty, and has the status KV_E_CORRUPT. */
    int status;
    /* The enum kv_kind (kv_causal.h) of a put's key. For a causal key, a counter or a set, `value` is only what
     * kv_get returns, and kv_causal reads the siblings or members. */
    uint8_t key_kind;
    /* The time at which to judge an expiry inside a put's value: that of its version, or of the watch's
     * beginning if that is later. */
    uint64_t asked_ms;
};

typedef void (*kv_event_fn)(const struct kv_event *event, void *arg);

enum kv_follow_flag {
    KV_FROM_NOW = 1 << 0, /* Do not report the keys that already exist. */
    KV_ONE_KEY = 1 << 1,  /* Watch only the key that equals the prefix. This is much cheaper for the nodes. */
    KV_EVERY_COPY = 1 << 2,   /* Report each write once per replica; see "Invalidating a cache" above. */
    KV_REPORT_RESET = 1 << 3, /* Deliver KV_EVENT_RESET. */
};

struct kv_follower;

/* Starts a watch on all keys that begin with `prefix`; an empty prefix matches every key. `told` receives the events until
 * kv_unfollow or kv_close, and the watch keeps the handle's loop alive until then. Returns KV_OK, KV_E_INVALID,
 * KV_E_TOO_LARGE, KV_E_CLOSED, KV_E_NO_MEMORY, or KV_E_NOT_PERMITTED if `prefix` reaches outside the prefix of the handle's
 * certificate; kv_reason says why. */
int kv_follow(struct kv *kv, const void *prefix, size_t prefix_len, uint32_t flags, kv_event_fn told,
              void *arg, struct kv_follower **out);

/* Ends a watch and frees `follower`. It may be called from a callback, but not after kv_close. */
void kv_unfollow(struct kv *kv, struct kv_follower *follower);

#define KV_LAG_UNKNOWN UINT64_MAX

/* Returns how many milliseconds ago the watch last heard from the quietest of its nodes; the events delivered so far
 * include everything that those nodes had reported by then. On a healthy cluster the lag is at most about one second.
 * Returns KV_LAG_UNKNOWN while the watch is listing keys, lacks a replica, or has undelivered events. KV_EVENT_CUT_OFF
 * tolerates three seconds of that, so use this function before acting on the map as a whole. */
uint64_t kv_follow_lag_ms(struct kv *kv, const struct kv_follower *follower);

/* Returns roughly how many bytes the library uses to remember the keys of this watch. The figure also grows during the
 * listing of a KV_FROM_NOW watch, which delivers no events. */
size_t kv_follow_memory(const struct kv_follower *follower);

#ifdef __GNUC__
#pragma GCC visibility pop
#endif
#ifdef __cplusplus
}
#endif

#endif
