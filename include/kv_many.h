/* Many keys by one call: their values, all that begin with a prefix, or a longer life for them.
 *
 *     static void on_page(const struct kv_many *page, void *arg)
 *     {
 *         for (uint32_t i = 0; i < page->count; i++)
 *             printf("%.*s = %.*s\n", (int)page->keys[i].len, (const char *)page->keys[i].data,
 *                    (int)page->results[i]->value_len, (const char *)page->results[i]->value);
 *         if (page->status == KV_OK && !page->done)
 *             kv_scan_values(arg, "item/", 5, page->next, 0, NULL, on_page, arg);
 *     }
 *
 * Each key is a request of its own, with its own outcome; all go to the nodes together, a packet for each node and not
 * one for each key. KV_OK: every key was answered for, if only by KV_E_NOT_FOUND; else `status` and `message` are those
 * of the first that was not. Nothing is promised across keys. */
#ifndef KV_MANY_H
#define KV_MANY_H

#include "kv.h"

#ifdef __cplusplus
extern "C" {
#endif
#ifdef __GNUC__
#pragma GCC visibility push(default)
#endif

#define KV_MANY_MAX       KV_REQUESTS_MAX
#define KV_MANY_MAX_BYTES (16u << 20) /* of the values of a page: the one that reaches it is the last */

struct kv_key {
    const void *data;
    size_t len;
};

struct kv_many {
    int status;
    const char *message;
    uint32_t count;
    const struct kv_key *keys;              /* in the order of the call, or of the scan */
    const struct kv_result *const *results; /* of each */
    /* Of a page, as in struct kv_scan_page: */
    bool done, complete;
    uint32_t spared; /* The locks that kv_scan_renew has left unchanged. They are not among `keys`. */
    struct kv_cursor next;
};

typedef void (*kv_many_fn)(const struct kv_many *many, void *arg);

/* The value of each key. */
int kv_get_many(struct kv *kv, const struct kv_key *keys, uint32_t count, const struct kv_request *request,
                kv_many_fn done, void *arg);

/* Keys live for `ttl_ms` from now on, values stay (KV_EXPIRE of kv_update.h): the heartbeat of a program that has
 * registered them. KV_E_NOT_FOUND in its result: this key is gone, and has to be put anew. If the call fails
 * after it has renewed some keys, `message` says how many, and `results` says which. */
int kv_renew(struct kv *kv, const struct kv_key *keys, uint32_t count, uint64_t ttl_ms,
             const struct kv_request *request, kv_many_fn done, void *arg);

/* Renews one key only if it still has the version `stamp`, and otherwise fails with KV_E_CONDITION. The result has the key's
 * new version, which the next renewal must name. */
int kv_renew_if(struct kv *kv, struct kv_key key, struct kv_stamp stamp, uint64_t ttl_ms,
                const struct kv_request *request, kv_many_fn done, void *arg);

/* A page of a scan (kv_scan), with the values. A key that goes meanwhile is left out. */
int kv_scan_values(struct kv *kv, const void *prefix, size_t prefix_len, struct kv_cursor after,
                   uint32_t limit, const struct kv_request *request, kv_many_fn done, void *arg);

/* The same for kv_renew: of a page of keys. A node whose rows do not fit its memory reads all of them
 * for it, so there who renews often should name the keys. An empty prefix is refused (KV_E_INVALID).
 * Locks (kv_lock.h) are spared, because a new TTL would break them. */
int kv_scan_renew(struct kv *kv, const void *prefix, size_t prefix_len, struct kv_cursor after,
                  uint32_t limit, uint64_t ttl_ms, const struct kv_request *request, kv_many_fn done,
                  void *arg);

#ifdef __GNUC__
#pragma GCC visibility pop
#endif
#ifdef __cplusplus
}
#endif

#endif
