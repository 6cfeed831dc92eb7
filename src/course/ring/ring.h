/* Assignment "ring": consistent hashing with virtual nodes, and the preference list.
 *
 * The ring is the circle of all 64-bit numbers. Clockwise is the direction of increasing numbers, and 0 follows
 * UINT64_MAX. A key's position on the ring is called its token.
 *
 * Every node and every client calls these functions and must get the same result. So a result may depend only on the
 * arguments: keep no global or static variables. */
#ifndef COURSE_RING_RING_H
#define COURSE_RING_RING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* No cluster has more nodes, so a local array of this length is large enough. */
#define MAX_NODES 1024

/* A machine of the cluster. */
struct physical_node {
    uint32_t id;     /* Unique and permanent. The node's index in an array changes when other nodes leave. */
    uint32_t weight; /* At least 1. A node of weight 2 should store twice as much as a node of weight 1. */
    uint32_t
        zone; /* Any number. Nodes with the same number can fail together, like the machines of a rack. */
};

/* A point on the ring that belongs to a physical node. */
struct virtual_node {
    uint64_t position;
    size_t owner; /* The index of the physical node in the array `nodes`; not its id. */
};

/* A ring that build_ring has built. */
struct hash_ring {
    const struct physical_node *nodes;
    size_t node_count;                        /* 1 to MAX_NODES */
    const struct virtual_node *virtual_nodes; /* in ascending order of position */
    size_t virtual_node_count;                /* Every physical node owns at least one. */
};

/* Provided: the hash function that places a node's virtual nodes. You may assume that it has no collisions. */
uint64_t virtual_node_position(uint32_t node_id, uint32_t number);

/* Milestone 1. Writes the virtual nodes of all `nodes` to `out`, in ascending order of position, and returns their
 * count. `out` has room for exactly that many.
 *
 * A node has `weight * per_weight` virtual nodes, which are numbered from 0. The position of each is
 * virtual_node_position(the node's id, the number). */
size_t build_ring(const struct physical_node *nodes, size_t node_count, uint32_t per_weight,
                  struct virtual_node *out);

/* Milestone 2. Returns the index in `ring->virtual_nodes` of the first virtual node that a clockwise walk from `token`
 * meets. A virtual node whose position equals the token is met first. */
size_t find_successor(const struct hash_ring *ring, uint64_t token);

/* Milestone 3. Walks clockwise from `token`, and writes every physical node to `order` once, in the order in which
 * the walk first meets them. `order` has room for `ring->node_count` indexes into `ring->nodes`. */
void walk_ring(const struct hash_ring *ring, uint64_t token, size_t *order);

/* Milestone 4. Writes the preference list of `token` to `list`, which has room for `ring->node_count` indexes into
 * `ring->nodes`. The list contains every physical node once. Its first `replicas` entries store the key, and the others
 * are its fallback nodes. `replicas` is between 1 and `ring->node_count`.
 *
 * The list has two parts, and each part is in the order of walk_ring:
 *
 *   1. the first node of each zone, until this part has `replicas` nodes or every zone is in it;
 *   2. all other nodes, including those that the first part skipped. */
void preference_list(const struct hash_ring *ring, uint64_t token, size_t replicas, size_t *list);

#endif
