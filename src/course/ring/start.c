/* Assignment "ring". The header describes each function. */
#include "course/ring/ring.h"

#include <stdlib.h>

size_t build_ring(const struct physical_node *nodes, size_t node_count, uint32_t per_weight,
                  struct virtual_node *out)
{
    (void)nodes, (void)node_count, (void)per_weight, (void)out;
    return 0;
}

size_t find_successor(const struct hash_ring *ring, uint64_t token)
{
    (void)ring, (void)token;
    return 0;
}

void walk_ring(const struct hash_ring *ring, uint64_t token, size_t *order)
{
    (void)ring, (void)token, (void)order;
}

void preference_list(const struct hash_ring *ring, uint64_t token, size_t replicas, size_t *list)
{
    (void)ring, (void)token, (void)replicas, (void)list;
}
