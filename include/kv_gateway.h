/* What only gateways (kvgate) need, such as the directory through which they find each other. */
#ifndef KV_GATEWAY_H
#define KV_GATEWAY_H

#include "kv.h"

#ifdef __cplusplus
extern "C" {
#endif
#ifdef __GNUC__
#pragma GCC visibility push(default)
#endif

/* Further flags of struct kv_request. */
enum kv_gateway_flag {
    /* The get only prepares a write, which must stay available. If no node that holds the key's partition answers, the result is an
     * unproven KV_E_NOT_FOUND instead of KV_E_UNAVAILABLE. */
    KV_BEFORE_WRITE = 1 << 14,
    /* For a get or a KV_READ. While 32 MiB of their values wait for callbacks, a further large value is dropped on arrival. Its
     * request fails with KV_E_TOO_LARGE, and `value` holds only the size, as a uint32_t. */
    KV_DROPPABLE = 1 << 15,
    /* If a get or a KV_READ finds no value, `stamp` is the version of the tombstone or the expired value, or zero. */
    KV_ABSENT_VERSION = 1 << 16,
    /* A transaction without writes locks its keys and leaves them locked, so that the caller can compute new values while
     * other writers wait. `versions` has the id of each read's lock. The reads are validated only by the claim.
     * The nodes leave the locks in place for at least the request's `ttl_ms`, up to KV_PRELOCK_MAX_MS. */
    KV_TXN_PRELOCK = 1 << 17,
    /* The transaction takes over all locks of a prelock of this handle. Each key has one condition, KV_TXN_VERSION with the
     * id of its lock. The transaction is aborted if the nodes have removed a lock as abandoned. To add keys, give every
     * key KV_TXN_ABSENT, KV_TXN_PRESENT or the version of its value instead. */
    KV_TXN_CLAIM = 1 << 18,
    /* For up to a minute, the timeout begins anew while the request waits for locks that the nodes can resolve, and after
     * each round of a transaction. Contention and a slow network then cause no failure. */
    KV_PATIENT = 1 << 19,
    /* If a committed transaction cannot release all its locks, it stores the new values beside those locks with sloppy
     * quorums, and ends as committed and `unordered`. */
    KV_TXN_PUBLISH = 1 << 20,
    /* KV_REMOVE fails with KV_E_WRONG_TYPE on a mergeable key, and KV_APPEND fails with KV_E_INVALID on a value that begins like a
     * collection. */
    KV_CHECK_TYPE = 1 << 21,
    /* An R or W of 0 means a majority under the current ring, whatever the handle's defaults are. */
    KV_MAJORITY = 1 << 22,
    /* A paged collection is returned as its root, and the request may write roots and pages. kv_follow takes this flag too. */
    KV_PAGED = 1 << 23,
    /* kv_scan lists the keys of pages, and no others. */
    KV_SCAN_PAGES = 1 << 24,
    /* The same for the one collection whose key is given as the prefix. Only its partition is read. */
    KV_SCAN_PAGES_OF_KEY = 1 << 25,
    /* For a get with KV_THROUGH_NODE: `stamp` is the version of the key's tombstone, and zero for any other row, even an expired
     * one. The value is unspecified. */
    KV_TOMBSTONE_VERSION = 1 << 26,
    /* kv_scan lists the collections that may have orphaned pages. Listing a key's pages removes it from this list for a while. An
     * entry's `value_len` is 1 if the root has expired. */
    KV_SCAN_ORPHANS = 1 << 27,
    /* The `ttl_ms` of kv_update's result is a time, as with KV_UNTIL, even if that of the update is a duration. */
    KV_RESULT_UNTIL = 1 << 28,
    /* For a caller that is short of memory. A transaction that fetches more than KV_TXN_SMALL_READS_BYTES of stored values ends
     * with KV_E_NO_MEMORY before it writes. */
    KV_TXN_SMALL_READS = 1 << 30,
};

#define KV_TXN_SMALL_READS_BYTES (64u << 10)

/* The usual and the longest time for which the nodes leave a prelock in place. */
#define KV_PRELOCK_MIN_MS 500u
#define KV_PRELOCK_MAX_MS 32000u

/* As the `ttl_ms` of a transaction's delete: if the key is already absent, its new tombstone is no change for Redis's WATCH. */
#define KV_KEEP_ABSENCE (UINT64_MAX - 1)

/* A request with KV_PATIENT fails with KV_E_AGAIN if it is older than `limit_ms` when a node reports that it still waits in a
 * moving queue for a lock. A node does so after half of the timeout. A write that may have been applied, as a put usually is, ends
 * with KV_E_TIMEOUT instead. 0 removes the limit. */
void kv_limit_lock_wait(struct kv *kv, uint32_t limit_ms);

/* The handle calls its callbacks from a uv_prepare_t. This moves that ahead of all others that have been started so far, so that
 * they can write the callbacks' replies before the loop sleeps. */
void kv_call_back_first(struct kv *kv);

/* As kv_time_ms, but also 0 while the time comes from nodes that have found no peer with the same time since they started
 * or slept. Such a time can be late by the whole outage, so an expiry that is computed from it may have passed already. */
uint64_t kv_confirmed_time_ms(struct kv *kv);

/* 20 to 512 bytes, which the nodes do not interpret. The first 20 bytes identify the gateway. */
struct kv_registration {
    const void *data;
    size_t len;
};

struct kv_gateways {
    uint32_t count; /* At most 256. */
    const struct kv_registration *registrations;
};

/* Works as kv_status, and also stores `registration` in the memory of the answering node for 30 seconds. After success,
 * `gateways` in the result lists the registrations at that node. With TLS, the handle needs a node's certificate or one
 * that names a host; otherwise the result is KV_E_NOT_PERMITTED. */
int kv_register_gateway(struct kv *kv, struct kv_registration registration, const struct kv_request *request,
                        kv_status_fn done, void *arg);

#ifdef __GNUC__
#pragma GCC visibility pop
#endif
#ifdef __cplusplus
}
#endif

#endif
