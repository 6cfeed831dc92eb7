/* Writes that depend on what is there, in one step: counters, locks, create once, replace only what was
 * seen.
 *
 *     struct kv_update take = {.condition = KV_IF_ABSENT, .value = "me", .value_len = 2, .ttl_ms = 30000};
 *     if (kv_update_wait(kv, "lock", 4, &take, NULL, &r) == KV_OK)
 *         ...                                                          // ours for half a minute
 *     struct kv_update give = {.condition = KV_IF_STAMP, .stamp = r.stamp, .what = KV_REMOVE};
 *     kv_update_wait(kv, "lock", 4, &give, NULL, NULL);                // if it still is
 *
 * A majority of the key's homes decides, without a leader. Updates of a key, and strict gets of it, happen
 * one after the other, as if there were one copy. Puts and deletes share that order, unless their result says
 * `unordered`. All nodes have to be of a release that knows updates.
 *
 * KV_E_CONDITION: the condition did not hold; the result has what is there instead. After a failure a value
 * may have got a new stamp, and KV_IF_STAMP miss it: the result then has the same value with that stamp.
 * KV_E_WRONG_TYPE: the key is a causal key, a counter or a set (kv_causal.h), and the update builds on its value, tests its
 * version or asks for `before`.
 * An update whose node dies is sent to another one, and is applied once. KV_E_TIMEOUT: that could not be made sure of in
 * time; it may have been applied, or may still be, once at most. KV_E_UNAVAILABLE: nothing was done.
 *
 * After KV_E_TIMEOUT, not even a strict get proves that the write has failed. Use KV_IF_STAMP, and repeat the write until it returns
 * KV_OK or KV_E_CONDITION. docs/guarantees.md, "After a timeout", covers absent keys and writes without a condition.
 *
 * A plain get may show an update that is then refused. A strict get never does. */
#ifndef KV_UPDATE_H
#define KV_UPDATE_H

#include "kv.h"

#ifdef __cplusplus
extern "C" {
#endif
#ifdef __GNUC__
#pragma GCC visibility push(default)
#endif

#define KV_TTL_KEEP UINT64_MAX /* as the value there has it */

enum kv_condition { KV_ALWAYS, KV_IF_ABSENT, KV_IF_PRESENT, KV_IF_STAMP };

enum kv_what {
    KV_SET,    /* to `value`, with `ttl_ms` */
    KV_REMOVE, /* KV_E_NOT_FOUND: there was nothing. With KV_IF_ABSENT, a tombstone is written even so */
    KV_ADD,    /* `number`, to decimal digits; 0 if there is nothing. KV_E_INVALID: no number, or too large */
    KV_APPEND, /* `value`, within the limit of values */
    KV_EXPIRE, /* the value stays, for another `ttl_ms`. KV_E_NOT_FOUND: there is nothing */
    KV_READ,   /* nothing, in its turn */
    /* Like KV_ADD, but a key that this addition creates gets `ttl_ms`. An existing key keeps its TTL, or its lack of one. Unless
     * `ttl_ms` is 0 or KV_TTL_KEEP, the request fails with KV_E_UNSUPPORTED while a member runs a release before 0.9.0. */
    KV_ADD_WITH_TTL,
};

struct kv_update {
    enum kv_condition condition;
    enum kv_what what;
    struct kv_stamp stamp; /* KV_IF_STAMP: of a result */
    const void *value;
    size_t value_len;
    int64_t number;
    uint64_t ttl_ms; /* 0: for ever; KV_TTL_KEEP. KV_ADD and KV_APPEND leave it as it is */
    bool
        before; /* the result has what was there, not what is; without it, that of a KV_SET has the stamp only */
};

KV_CALL(int kv_update(struct kv *kv, const void *key, size_t key_len, const struct kv_update *update,
                      const struct kv_request *request, kv_result_fn done, void *arg);)

/* As kv_put_wait. */
int kv_update_wait(struct kv *kv, const void *key, size_t key_len, const struct kv_update *update,
                   const struct kv_request *request, struct kv_result *result);

/* Returns the size of the largest value that all connected nodes accept in a put or an update, or 0 before the handle has
 * reached a node. */
size_t kv_value_limit(const struct kv *kv);

#ifdef __GNUC__
#pragma GCC visibility pop
#endif
#ifdef __cplusplus
}
#define kv_update(...) kv_call::kv_update(__VA_ARGS__)
#endif

#endif
