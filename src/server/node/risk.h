/* Which partitions the background scheduler treats as urgent. */
#ifndef NODE_RISK_H
#define NODE_RISK_H

#include <stdint.h>

/* Returns whether the partition of a token has several replicas, of which this node can reach at most one. The signature is
 * that of work_at_risk in server/storage/scheduler/work.h. */
bool node_token_at_risk(const void *node, uint64_t token);

#endif
