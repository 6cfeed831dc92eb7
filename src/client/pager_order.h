/* Translates a request of the pager for the core of libkv. The libuv shell and the simulator share it. */
#ifndef CLIENT_PAGER_ORDER_H
#define CLIENT_PAGER_ORDER_H

#include "client/client.h"
#include "collection/pager/port.h"

/* The result borrows from `from`. */
static inline struct client_order client_pager_order(const struct pager_order *from)
{
    static const enum client_op OPS[] = {[PAGER_GET] = CLIENT_GET, [PAGER_PUT] = CLIENT_PUT,
                                         [PAGER_DEL] = CLIENT_DEL, [PAGER_UPDATE] = CLIENT_UPDATE,
                                         [PAGER_TXN] = CLIENT_TXN, [PAGER_SCAN] = CLIENT_SCAN};
    struct client_order order = {.op = OPS[from->op],
                                 .key = from->key,
                                 .value = from->value,
                                 .after = from->after,
                                 .update = from->op == PAGER_UPDATE ? &from->update : NULL,
                                 .fence_hlc = from->fence_hlc,
                                 .txn = from->txn,
                                 .request = &from->request,
                                 .callback.result = from->on_result,
                                 .arg = from->arg};
    if (from->op == PAGER_TXN)
        order.callback.txn = from->on_txn;
    if (from->op == PAGER_SCAN)
        order.callback.scan = from->on_scan;
    return order;
}

#endif
