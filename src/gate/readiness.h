/* Whether the gateway can serve requests with its default quorums. /readyz and the failover between gateways both ask. */
#ifndef GATE_READINESS_H
#define GATE_READINESS_H

#include "report/quorums.h"

struct gate;

/* Judges by a node's status. Unless the result is READY_FOR_BOTH, the reason is appended to `why`, which may be NULL. */
enum readiness gate_readiness(const struct gate *g, const struct kv_status *status, struct buf *why);

#endif
