#include "client/value_limit.h"

#include "client/state.h"

uint32_t client_value_limit(const struct client *c)
{
    uint32_t connected = 0, lost = 0;
    for (uint32_t i = 0; i < c->node_count; i++) {
        const struct client_node *node = c->nodes[i];
        if (!node || node->value_max_bytes == 0)
            continue;
        uint32_t *smallest = node->state == NODE_READY ? &connected : &lost;
        if (*smallest == 0 || node->value_max_bytes < *smallest)
            *smallest = node->value_max_bytes;
    }
    return connected ? connected : lost;
}
