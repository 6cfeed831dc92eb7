/* The recent activity of one node: its slow requests and its busiest keys. */
#ifndef KV_ACTIVITY_H
#define KV_ACTIVITY_H

#include "kv.h"

#ifdef __cplusplus
extern "C" {
#endif
#ifdef __GNUC__
#pragma GCC visibility push(default)
#endif

struct kv_slow_request {
    uint64_t id;    /* The same as in the node's log. It counts from 1 after each start. */
    uint64_t at_ms; /* When the request ended, in ms since 1970 by the node's clock. */
    const char *op; /* get, put, delete, update, scan, replica_read or replica_write */
    int status;
    /* At most the first 256 bytes of the key, or of a scan's prefix. `key_size` is the size of the whole key. If the
     * caller's certificate does not permit reading the key, `key_len` is 0. */
    const void *key;
    size_t key_len, key_size;
    uint32_t queue_us, network_us, disk_us, other_us; /* Their sum is the request's time in the node. */
    const char *waited_for;                           /* The node whose reply completed the request, or "". */
};

/* The rates are estimates of this node's share. Add them up over all nodes to get the cluster's rates. */
struct kv_hot_key {
    const void *key; /* At most the first 256 bytes. */
    size_t key_len, key_size;
    uint64_t token; /* The hash of the whole key. */
    double reads_per_s, writes_per_s;
};

struct kv_activity_report {
    int status;
    const char *message;
    const char *node;
    bool supported;             /* Deprecated. True whenever the request succeeds. */
    uint32_t slow_threshold_ms; /* 0 if the node's slow-request log is disabled. */
    uint32_t slow_count;
    const struct kv_slow_request *slow; /* The oldest comes first. */
    uint32_t hot_window_ms;             /* The period that the rates are averages of. */
    uint32_t hot_hidden; /* Keys left out because the certificate does not permit reading them. */
    uint32_t hot_count;
    const struct kv_hot_key *hot; /* The busiest comes first. */
};

/* The report is valid until the callback returns. */
typedef void (*kv_activity_fn)(const struct kv_activity_report *report, void *arg);

/* Asks the node `request->via`, or any node. Of `request`, only `via` and `timeout_ms` are used. */
int kv_activity(struct kv *kv, const struct kv_request *request, kv_activity_fn done, void *arg);

#ifdef __GNUC__
#pragma GCC visibility pop
#endif
#ifdef __cplusplus
}
#endif

#endif
