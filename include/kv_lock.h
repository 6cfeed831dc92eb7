/* Locks with leases and fencing tokens, which also elect a leader. They exclude those of `kvcli lock`.
 *
 *     static void on_lock(struct kv_lock *lock, const struct kv_lock_event *e, void *job)
 *     {
 *         if (e->kind == KV_LOCK_ACQUIRED)
 *             start(job, e->token);           // The job calls kv_unlock(lock) when it has finished.
 *         else if (e->kind == KV_LOCK_LOST)
 *             stop_at_once(job);
 *     }
 *     ...
 *     kv_lock(kv, "nightly", 7, NULL, on_lock, job, &lock);
 *
 * The library renews the lease on the handle's event loop, so that loop must keep running while the lock is held. With a handle from
 * kv_connect, kv_wait runs it until the lock has ended.
 *
 * Waiters normally get the lock in the order of their arrival. Their queue is kept in keys that begin with the lock's name and
 * `.lock-queue`, and that expire by themselves.
 *
 * A holder that is paused may outlive its lease before it learns of the loss. It should therefore pass its token to whatever the lock
 * protects, which refuses a token below the highest that it has seen. */
#ifndef KV_LOCK_H
#define KV_LOCK_H

#include "kv.h"

#ifdef __cplusplus
extern "C" {
#endif
#ifdef __GNUC__
#pragma GCC visibility push(default)
#endif

#define KV_LOCK_TTL_DEFAULT_MS 10000U
#define KV_LOCK_TTL_MIN_MS     1000U
#define KV_LOCK_TIME_MAX_MS (UINT64_C(366) * 24 * 3600 * 1000) /* The limit for the TTL and for the hold. */
#define KV_LOCK_HOLDER_MAX_BYTES 200U
#define KV_LOCK_NO_WAIT          UINT64_MAX

/* NULL or zero selects the default. */
struct kv_lock_options {
    uint64_t ttl_ms; /* The length of the lease. A dead holder blocks the lock for this long. */
    uint64_t
        wait_ms; /* The longest wait for the lock and for the cluster, or KV_LOCK_NO_WAIT. By default there is no limit. If the
 * holder seems dead at the end of the wait, the contender takes up to that holder's TTL to make sure. */
    uint64_t
        hold_ms; /* Nobody else gets the lock for this long after the grant, even if it is released earlier. */
    const char *holder; /* One line of text that names the holder. The default is "HOST pid PID". */
};

enum kv_lock_event_kind {
    KV_LOCK_WAITING =
        1, /* The lock is busy (KV_E_BUSY), or `status` delays it. The event repeats if `status` changes. */
    KV_LOCK_ACQUIRED,
    KV_LOCK_RENEWED, /* kv_lock_left_ms has risen. */
    /* Every lock ends with one of the following events, after which it is freed. */
    KV_LOCK_RELEASED, /* kv_unlock has finished. Unless `status` is KV_OK, the lock stays busy until its lease ends. */
    KV_LOCK_LOST, /* The lease could not be renewed in time (KV_E_TIMEOUT), another write has broken the lock
                         (KV_E_CONDITION), or the handle was closed (KV_E_CLOSED). */
    KV_LOCK_FAILED, /* The lock was never acquired. KV_E_BUSY means that it was still busy at the end of the wait,
                         KV_E_WRONG_TYPE that the key holds something else, and KV_E_NOT_PERMITTED that the handle's
                         certificate does not permit the lock, is revoked or has expired. */
};

/* The event and its message are valid only during the callback. */
struct kv_lock_event {
    enum kv_lock_event_kind kind;
    int status;
    const char *message; /* Explains `status`, and names the holder of a busy lock. Never NULL. */
    uint64_t
        token; /* Below 2^53, and higher than that of every earlier holder. It is 0 before KV_LOCK_ACQUIRED. */
};

struct kv_lock;
typedef void (*kv_lock_fn)(struct kv_lock *lock, const struct kv_lock_event *event, void *arg);

/* Begins to acquire the lock whose key is `name`. `told` receives the events from the handle's loop. Returns KV_OK, KV_E_INVALID,
 * KV_E_TOO_LARGE, KV_E_CLOSED or KV_E_NO_MEMORY; kv_reason says why. kv_close ends a lock without releasing it. */
KV_CALL(int kv_lock(struct kv *kv, const void *name, size_t name_len, const struct kv_lock_options *options,
                    kv_lock_fn told, void *arg, struct kv_lock **out);)

/* Lets the lock's key expire `after_ms` after its release, or a second more after its hold if that ends later. Call it before kv_unlock.
 * By default, and with 0, the key stays. Returns KV_OK, or KV_E_INVALID unless `after_ms` is 0 or from KV_LOCK_TTL_MIN_MS to KV_LOCK_TIME_MAX_MS. */
int kv_lock_expire(struct kv_lock *lock, uint64_t after_ms);

/* Releases the lock, or stops waiting for it. The next event is the last. It is KV_LOCK_LOST if the lock turns out to have been lost
 * before this call. Further calls before that event change nothing. */
void kv_unlock(struct kv_lock *lock);

/* Returns for how many more milliseconds nobody else can get the lock, or 0 if it is not held. The time counts from the sending of
 * the last successful renewal, on a clock that includes sleep. To turn it into a deadline, read your clock before this call. */
uint64_t kv_lock_left_ms(const struct kv_lock *lock);

#ifdef __GNUC__
#pragma GCC visibility pop
#endif
#ifdef __cplusplus
}
#define kv_lock(...) kv_call::kv_lock(__VA_ARGS__)
#endif

#endif
