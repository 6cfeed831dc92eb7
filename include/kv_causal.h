/* Keys that keep or merge concurrent writes: causal keys, counters and sets.
 *
 * A causal key keeps concurrent values side by side, as siblings. A read returns them with a context, and a write that
 * carries this context replaces exactly the siblings of that read:
 *
 *     struct kv_causal_result r;
 *     struct kv_causal_op get = {.action = KV_CAUSAL_GET};
 *     kv_causal_wait(kv, "cart", 4, &get, NULL, &r);      // r.values[0 .. r.value_count - 1]
 *     struct kv_causal_op put = {.action = KV_CAUSAL_PUT, .value = {"milk,eggs", 9}, .context = r.context};
 *     kv_causal_wait(kv, "cart", 4, &put, NULL, &r);
 *
 * Counters and sets merge by themselves. In a set, an addition wins against a concurrent removal.
 *
 * One node applies each write and replicates the result with the usual quorum, so all three kinds accept writes on both
 * sides of a network partition. A write is applied at most once. After a failure, `result.unknown` says whether it may
 * have been applied. Repeating such a write can add to a counter twice, or create a second sibling.
 *
 * A causal put on a plain value keeps that value as a sibling, but is refused if the value has a TTL or exceeds 128 KiB.
 *
 * The options of kv_request apply as for kv_get and kv_put, but these keys have no TTL. Besides the statuses of kv.h:
 *
 *     KV_E_WRONG_TYPE    the key holds a live value of another kind
 *     KV_E_SIBLINGS      the put would exceed KV_SIBLINGS_MAX; read the key, and write with the context
 *     KV_E_TOO_LARGE     the key's state would exceed its size limit, or the counter its range
 *     KV_E_INVALID       the context is damaged, or belongs to another key */
#ifndef KV_CAUSAL_H
#define KV_CAUSAL_H

#include "kv.h"

#ifdef __cplusplus
extern "C" {
#endif
#ifdef __GNUC__
#pragma GCC visibility push(default)
#endif

#define KV_SIBLINGS_MAX 100u
#define KV_COUNTER_MAX  ((INT64_C(1) << 53) - 1) /* The lower limit is the negative of this. */

/* A further kind of struct kv_trace: `node` applied the write as its actor, and the new state has the version `stamp`. */
#define KV_TRACE_APPLY 10

enum kv_kind {
    KV_KIND_NONE = 0, /* No replica that answered has a version of the key. */
    KV_KIND_PLAIN = 1,
    KV_KIND_CAUSAL = 2,
    KV_KIND_COUNTER = 3,
    KV_KIND_SET = 4,
};

enum kv_causal_action {
    KV_CAUSAL_GET, /* Reads a key of any kind. A plain value is a single sibling. */
    KV_CAUSAL_PUT, /* Adds `value` as a sibling, and replaces the siblings that `context` covers. */
    KV_CAUSAL_DEL, /* Removes the siblings that `context` covers, or without one those that a read quorum has. */
    KV_COUNTER_GET, /* As KV_CAUSAL_GET, but KV_E_WRONG_TYPE for a live value of another kind. */
    KV_COUNTER_ADD, /* Adds `amount`, which may be negative. An absent counter is 0. */
    KV_COUNTER_DEL, /* Cancels the additions that a read quorum has. Concurrent additions survive. */
    KV_SET_MEMBERS, /* As KV_CAUSAL_GET, but KV_E_WRONG_TYPE for a live value of another kind. */
    KV_SET_ADD,     /* Adds `members`. */
    KV_SET_REMOVE,  /* Removes the additions of `members` that a read quorum has. */
    KV_SET_DEL,     /* Removes all additions that a read quorum has. */
    KV_STATE_MERGE, /* Merges `value`, the `state` of an earlier result, into the key. Repeating it changes nothing. */
};

struct kv_bytes {
    const void *data;
    size_t len;
};

/* Fields that the action does not name are ignored. */
struct kv_causal_op {
    enum kv_causal_action action;
    struct kv_bytes value;
    const char *context; /* From an earlier result for this key. NULL or "" means none. */
    int64_t amount;
    const struct kv_bytes *members; /* At least one. */
    size_t member_count;
};

/* One node's uninterrupted run of writes to one key. */
struct kv_actor {
    const char *node; /* The name of the member, or its id if it has left the ring. */
    uint32_t member_id;
    uint64_t born_hlc; /* The time of its first write, as in kv_stamp. */
    uint64_t nonce;
};

/* The write number `count` of an actor. In a version vector it stands for all earlier writes of that actor, too. */
struct kv_dot {
    struct kv_actor actor;
    uint64_t count;
};

/* A sibling, or a member of a set. */
struct kv_causal_value {
    const void *data; /* Never NULL. */
    size_t len;
    struct kv_dot dot; /* Of a member, its latest addition. The count is 0 for the value of a plain put. */
    uint64_t hlc;      /* The time of the write. */
};

struct kv_version_vector {
    const struct kv_dot *entries;
    size_t len;
    uint64_t
        floor_hlc; /* Actors that were born up to this time have been pruned from `entries`. 0 means none. */
    uint64_t floor_count; /* The number of writes that the pruned actors made. */
};

/* A read returns the state that its quorum has. A successful write returns the state that it was replicated in, which may
 * include later writes of other requests. Its context covers those siblings too, so use that context only
 * after you have merged them. */
struct kv_causal_result {
    /* After a read, `result.value` is what kv_get returns: the newest sibling, the counter in decimal, or the members
     * with a newline between them. A key without values is KV_E_NOT_FOUND, and has a context unless
     * it was a counter or a set. `result.stamp` is then the version of its tombstone, if it has one. */
    struct kv_result result;
    enum kv_kind kind;
    const struct kv_causal_value
        *values; /* Siblings from the oldest to the newest, or members in byte order. */
    size_t value_count;
    int64_t total; /* The value of a counter. After KV_COUNTER_ADD, its value just after this addition. */
    /* The members that KV_SET_ADD added or KV_SET_REMOVE removed. After a delete, 1 if the key had a value. */
    uint64_t changed;
    const char *context; /* Printable and safe in a URL. It covers all of `values`. "" after a failure. */
    struct kv_version_vector vector;
    struct kv_bytes state; /* The whole state, for a backup. It is empty for a plain key. */
};

typedef void (*kv_causal_fn)(const struct kv_causal_result *result, void *arg);

/* Begins a read or a write, as kv_get and kv_put do. */
int kv_causal(struct kv *kv, const void *key, size_t key_len, const struct kv_causal_op *op,
              const struct kv_request *request, kv_causal_fn done, void *arg);

/* As kv_get_wait. `op` may point into the previous result. */
int kv_causal_wait(struct kv *kv, const void *key, size_t key_len, const struct kv_causal_op *op,
                   const struct kv_request *request, struct kv_causal_result *result);

#ifdef __GNUC__
#pragma GCC visibility pop
#endif
#ifdef __cplusplus
}
#endif

#endif
