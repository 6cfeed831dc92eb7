/* What the pager needs from its surroundings: the requests of libkv, a timer and the cluster's time. */
#ifndef COLLECTION_PAGER_PORT_H
#define COLLECTION_PAGER_PORT_H

#include "base/bytes.h"
#include "kv_txn.h"

enum pager_op { PAGER_GET, PAGER_PUT, PAGER_DEL, PAGER_UPDATE, PAGER_TXN, PAGER_SCAN };

/* The arguments of kv_get, kv_put and so on. */
struct pager_order {
    enum pager_op op;
    struct bytes key, value;
    struct kv_update update;
    uint64_t
        fence_hlc; /* Unless it is 0, the update is a fence, whose version has at least this clock value. */
    const struct kv_txn *txn;
    struct kv_cursor after;
    struct kv_request request;
    kv_result_fn on_result;
    kv_txn_fn on_txn;
    kv_scan_fn on_scan;
    void *arg;
};

/* A call that returns KV_OK calls back later and exactly once, even if the pager has been destroyed. */
struct pager_port {
    int (*submit)(void *context, const struct pager_order *order);
    int (*sleep)(void *context, uint32_t ms, void (*wake)(void *arg), void *arg);
    uint64_t (*time_ms)(void *context); /* As kv_time_ms. */
    void *context;
};

#endif
