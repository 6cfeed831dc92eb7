/* Finds the kind of request that serves an order. */
#include "client/kinds/kinds.h"

#include "base/assert.h"

const struct request_kind *request_kind_of(const struct client_order *o)
{
    static const struct request_kind *const KINDS[] = {
        [CLIENT_GET] = &GET_REQUEST,       [CLIENT_PUT] = &PUT_REQUEST,
        [CLIENT_DEL] = &PUT_REQUEST,       [CLIENT_UPDATE] = &UPDATE_REQUEST,
        [CLIENT_CAUSAL] = &CAUSAL_REQUEST, [CLIENT_SCAN] = &SCAN_REQUEST,
        [CLIENT_STATUS] = &STATUS_REQUEST, [CLIENT_STATS] = &STATS_REQUEST,
        [CLIENT_RING] = &RING_REQUEST,     [CLIENT_WHERE] = &WHERE_REQUEST,
        [CLIENT_FAULT] = &FAULT_REQUEST,   [CLIENT_CHANGE] = &CHANGE_REQUEST,
        [CLIENT_REPAIR] = &REPAIR_REQUEST, [CLIENT_ACTIVITY] = &ACTIVITY_REQUEST,
    };
    KV_ASSERT(o->op < CLIENT_TXN);
    return o->op == CLIENT_GET && o->causal ? &CAUSAL_GET_REQUEST : KINDS[o->op];
}
