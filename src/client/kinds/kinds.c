/* Finds the kind of request that serves an order, and the callback that takes its result. */
#include "client/kinds/kinds.h"

#include "base/assert.h"

const struct request_kind *request_kind_of(const struct client_order *o)
{
    static const struct request_kind *const KINDS[] = {
        [CLIENT_GET] = &GET_REQUEST,
        [CLIENT_PUT] = &PUT_REQUEST,
        [CLIENT_DEL] = &PUT_REQUEST,
        [CLIENT_UPDATE] = &UPDATE_REQUEST,
        [CLIENT_CAUSAL] = &CAUSAL_REQUEST,
        [CLIENT_SCAN] = &SCAN_REQUEST,
        [CLIENT_STATUS] = &STATUS_REQUEST,
        [CLIENT_STATS] = &STATS_REQUEST,
        [CLIENT_RING] = &RING_REQUEST,
        [CLIENT_WHERE] = &WHERE_REQUEST,
        [CLIENT_FAULT] = &FAULT_REQUEST,
        [CLIENT_CHANGE] = &CHANGE_REQUEST,
        [CLIENT_REPAIR] = &REPAIR_REQUEST,
        [CLIENT_ACTIVITY] = &ACTIVITY_REQUEST,
        [CLIENT_ACCESS] = &ACCESS_EXCHANGE_REQUEST,
    };
    KV_ASSERT(o->op != CLIENT_TXN);
    return o->op == CLIENT_GET && o->causal ? &CAUSAL_GET_REQUEST : KINDS[o->op];
}

#define CALL(function, result) (d->callback.function ? d->callback.function(&d->result, d->arg) : (void)0)

void client_done_call(const struct client_done *d)
{
    switch (d->op) {
    case CLIENT_GET:
    case CLIENT_PUT:
    case CLIENT_DEL:
    case CLIENT_CAUSAL:
    case CLIENT_UPDATE: d->is_causal ? CALL(causal, causal) : CALL(result, result); break;
    case CLIENT_TXN: CALL(txn, txn); break;
    case CLIENT_SCAN: CALL(scan, scan); break;
    case CLIENT_STATUS: CALL(status, status); break;
    case CLIENT_STATS: CALL(stats, stats); break;
    case CLIENT_ACTIVITY: CALL(activity, activity); break;
    case CLIENT_RING: CALL(ring, ring); break;
    case CLIENT_WHERE: CALL(where, where); break;
    case CLIENT_FAULT: CALL(fault, faults); break;
    case CLIENT_CHANGE: CALL(change, changed); break;
    case CLIENT_REPAIR: CALL(repair, repair); break;
    case CLIENT_ACCESS: CALL(access, access); break;
    }
}
