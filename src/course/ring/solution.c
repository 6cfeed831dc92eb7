/* The reference solution of the assignment "ring". */
#include "course/ring/ring.h"

#include <stdlib.h>

static int compare_positions(const void *a, const void *b)
{
    const struct virtual_node *x = a, *y = b;
    return (x->position > y->position) - (x->position < y->position);
}

size_t build_ring(const struct physical_node *nodes, size_t node_count, uint32_t per_weight,
                  struct virtual_node *out)
{
    size_t count = 0;
    for (size_t i = 0; i < node_count; i++)
        for (uint32_t number = 0; number < nodes[i].weight * per_weight; number++)
            out[count++] = (struct virtual_node){virtual_node_position(nodes[i].id, number), i};
    qsort(out, count, sizeof *out, compare_positions);
    return count;
}

size_t find_successor(const struct hash_ring *ring, uint64_t token)
{
    size_t low = 0, high = ring->virtual_node_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (ring->virtual_nodes[middle].position < token)
            low = middle + 1;
        else
            high = middle;
    }
    return low < ring->virtual_node_count ? low : 0;
}

void walk_ring(const struct hash_ring *ring, uint64_t token, size_t *order)
{
    bool met[MAX_NODES] = {false};
    size_t at = find_successor(ring, token);
    for (size_t count = 0; count < ring->node_count;) {
        size_t owner = ring->virtual_nodes[at].owner;
        if (!met[owner])
            order[count++] = owner;
        met[owner] = true;
        at = (at + 1) % ring->virtual_node_count;
    }
}

static bool has_zone(const struct hash_ring *ring, const size_t *list, size_t count, uint32_t zone)
{
    for (size_t i = 0; i < count; i++)
        if (ring->nodes[list[i]].zone == zone)
            return true;
    return false;
}

void preference_list(const struct hash_ring *ring, uint64_t token, size_t replicas, size_t *list)
{
    size_t order[MAX_NODES], count = 0;
    bool listed[MAX_NODES] = {false};
    walk_ring(ring, token, order);
    for (size_t i = 0; i < ring->node_count && count < replicas; i++) {
        if (has_zone(ring, list, count, ring->nodes[order[i]].zone))
            continue;
        list[count++] = order[i];
        listed[i] = true;
    }
    for (size_t i = 0; i < ring->node_count; i++)
        if (!listed[i])
            list[count++] = order[i];
}
