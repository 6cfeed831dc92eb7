/* See risk.h. */
#include "server/node/risk.h"

#include "server/node/internal.h"

bool node_token_at_risk(const void *node, uint64_t token)
{
    const struct node *n = node;
    if (!n->ring)
        return false;
    uint32_t list[PREFERENCE_MAX], reachable = 0;
    ring_preference(n->ring, ring_partition(n->ring, token), list);
    for (uint32_t i = 0; i < n->ring->homes; i++) {
        const struct peer *peer = peers_find(n, list[i]);
        reachable += list[i] == n->self || (peer && peer->reachable);
    }
    return reachable <= 1 && reachable < n->ring->homes;
}
