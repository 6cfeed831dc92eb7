/* Forwards the functions of ring.h to a solution in another language. */
#include "course/bridge/bridge.h"
#include "base/hash.h"
#include "course/ring/ring.h"

BRIDGE_STRUCT(NODE, FIELD(physical_node, id, NUMBER), FIELD(physical_node, weight, NUMBER),
              FIELD(physical_node, zone, NUMBER));
BRIDGE_STRUCT(POINT, FIELD(virtual_node, position, NUMBER), FIELD(virtual_node, owner, NUMBER));

/* A ring is large, and is used once for each partition. So the solution keeps recent rings, and a call names its ring by
 * the hash that this function returns. */
static uint64_t share(const struct hash_ring *ring)
{
    uint64_t name = hash64(bytes_of(ring->nodes, ring->node_count * sizeof *ring->nodes));
    for (size_t i = 0; i < ring->virtual_node_count; i++)
        name += hash64_mix(ring->virtual_nodes[i].position ^
                           hash64_mix(i * MAX_NODES + ring->virtual_nodes[i].owner));
    bool known = false;
    BRIDGE_CALL_AS("has_ring", IN(name, NUMBER), OUT(known, NUMBER));
    if (!known)
        BRIDGE_CALL_AS("add_ring", IN(name, NUMBER), IN_LIST(ring->nodes, ring->node_count, NODE),
                       IN_LIST(ring->virtual_nodes, ring->virtual_node_count, POINT));
    return name;
}

size_t build_ring(const struct physical_node *nodes, size_t node_count, uint32_t per_weight,
                  struct virtual_node *out)
{
    size_t room = 0;
    for (size_t i = 0; i < node_count; i++)
        room += (size_t)nodes[i].weight * per_weight;
    return BRIDGE_CALL(IN_LIST(nodes, node_count, NODE), IN(per_weight, NUMBER), OUT_LIST(out, room, POINT));
}

size_t find_successor(const struct hash_ring *ring, uint64_t token)
{
    uint64_t name = share(ring);
    BRIDGE_RETURN(size_t, NUMBER, IN(name, NUMBER), IN(token, NUMBER));
}

void walk_ring(const struct hash_ring *ring, uint64_t token, size_t *order)
{
    uint64_t name = share(ring);
    BRIDGE_CALL(IN(name, NUMBER), IN(token, NUMBER), OUT_LIST(order, ring->node_count, NUMBER));
}

void preference_list(const struct hash_ring *ring, uint64_t token, size_t replicas, size_t *list)
{
    uint64_t name = share(ring);
    BRIDGE_CALL(IN(name, NUMBER), IN(token, NUMBER), IN(replicas, NUMBER),
                OUT_LIST(list, ring->node_count, NUMBER));
}
