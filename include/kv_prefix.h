/* The keys of a prefix in byte order: page by page, one level at a time, or all as they were at one instant.
 *
 * This example prints the last 20 keys of a log:
 *
 *     struct kv_range newest = {.prefix = {"log/", 4}, .reverse = true, .limit = 20};
 *     struct kv_scan_page page;
 *     if (kv_scan_range_wait(kv, &newest, NULL, &page) != KV_OK)
 *         return fail(page.message);
 *     for (uint32_t i = 0; i < page.count; i++)
 *         printf("%.*s\n", (int)page.entries[i].key_len, (const char *)page.entries[i].key);
 *     newest.after = (struct kv_key){page.next.key, page.next.key_len};   // selects the 20 keys before those
 *
 * All calls fail with KV_E_UNSUPPORTED while a member runs a release before 0.9.0. */
#ifndef KV_PREFIX_H
#define KV_PREFIX_H

#include "kv.h"
#include "kv_many.h"
#include "kv_txn.h"

#ifdef __cplusplus
extern "C" {
#endif
#ifdef __GNUC__
#pragma GCC visibility push(default)
#endif

/* ---- Ranges ---- */

/* Every field is optional, and an empty key means that it is not set. */
struct kv_range {
    struct kv_key prefix;
    struct kv_key first, last; /* The smallest and the largest key, inclusive, in either direction. */
    /* The page begins behind this key or level, in the direction of the listing. The last entry of a page is thus the cursor
     * of the next page, and stays valid across restarts and ring changes. With a separator, a key stands for its whole level. */
    struct kv_key after;
    /* Lists one level. All keys that contain the separator behind the prefix are represented by one entry, which ends with
     * its first occurrence. The nodes skip the rest of such a subtree. */
    struct kv_key separator;
    bool reverse;
    uint32_t limit; /* The most entries in one page; 0 and the maximum are 1,000. */
};

/* Whether an entry of the range stands for a subtree. Only the key of such an entry has a meaning. */
bool kv_range_is_level(const struct kv_range *range, const void *key, size_t key_len);

/* Lists one page of live keys, with the guarantees of kv_scan. A page may be shorter than the limit although more follows, but it
 * is empty only if it is `done`. The key in `next` is the `after` of the next page. The default timeout is 20 s, because a node
 * sorts its keys when it is first asked for a range. The call copies its arguments. */
int kv_scan_range(struct kv *kv, const struct kv_range *range, const struct kv_request *request,
                  kv_scan_fn done, void *arg);

/* The same on a handle from kv_connect. The page is valid as that of kv_scan_wait. */
int kv_scan_range_wait(struct kv *kv, const struct kv_range *range, const struct kv_request *request,
                       struct kv_scan_page *page);

/* The same page with its values, as for kv_scan_values. A key that vanishes meanwhile is left out, so such a page may be empty
 * although more follows. The result of a level is KV_OK, with an empty value. */
int kv_scan_range_values(struct kv *kv, const struct kv_range *range, const struct kv_request *request,
                         kv_many_fn done, void *arg);

/* ---- Consistent listings ---- */

#define KV_LISTING_KEYS_MAX  KV_TXN_LARGE_KEYS_MAX
#define KV_LISTING_MAX_BYTES KV_TXN_READ_MAX_BYTES /* Of all values. */
#define KV_LISTING_DELETED_MAX \
    100000u /* Deleted and expired keys whose tombstones have not been collected. */

enum kv_listing_flag {
    /* For a program that watches the prefix (kv_follow.h). The listing takes no locks, and so gives up sooner if the keys keep
     * changing. A key that has a new version, but still a TTL and the same value, counts as renewed and not as changed. Its
     * value could also have changed and changed back. If `renewed` is not 0, trust the listing only if the watch has
     * reported no new value meanwhile. */
    KV_LISTING_WATCHER = 1 << 0,
};

struct kv_listing {
    /* KV_E_UNAVAILABLE, KV_E_TIMEOUT: some keys have no majority of their replicas.
     * KV_E_BUSY: the keys kept changing.
     * KV_E_TOO_LARGE: the prefix exceeds a limit above.
     * KV_E_WRONG_TYPE: the prefix has a causal key, a counter or a set (kv_causal.h). */
    int status;
    const char *message; /* Never NULL. */
    uint32_t count;
    const struct kv_txn_entry *entries; /* In byte order. All of them are `found`. */
    uint32_t renewed;                   /* See KV_LISTING_WATCHER. */
};

typedef void (*kv_listing_fn)(const struct kv_listing *listing, void *arg);

/* Returns all keys of a prefix and their values as they were at one instant during the call, so the result has no part of a
 * transaction and lacks no key. It is ordered like a consistent read (kv_txn.h). The listing reads the keys, and then scans the
 * prefix to confirm that none has changed or appeared. If keys keep changing, it locks them like a consistent read. No lock can
 * keep new keys out, so it fails with KV_E_BUSY if they are created without a pause.
 *
 * Of `request`, only `timeout_ms` and `via` apply. The timeout covers the whole listing, which may overrun it by a quarter, and is 20 s
 * by default. The result is valid only during the callback. On a handle from kv_connect, kv_wait waits for it. */
int kv_list_consistent(struct kv *kv, const void *prefix, size_t prefix_len, uint32_t flags,
                       const struct kv_request *request, kv_listing_fn done, void *arg);

#ifdef __GNUC__
#pragma GCC visibility pop
#endif
#ifdef __cplusplus
}
#endif

#endif
