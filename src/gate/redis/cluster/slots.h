/* The hash slots of Redis Cluster, and their assignment to gateways. Everything here is pure.
 *
 * The assignment is rendezvous hashing (Thaler and Ravishankar 1998) over blocks of adjacent slots. Each gateway has a
 * rank for each block, which depends only on the gateway's ID, and the gateway with the best rank owns the block.
 * Gateways that know the same IDs therefore derive the same map, and removing a gateway moves only its own blocks.
 *
 * The price is that the shares are only nearly equal. On average, the largest share is 1.05 times an equal
 * share with 3 gateways, 1.10 with 5, 1.21 with 10, and 1.71 with 50. One range for each gateway would be
 * exact, but it would move the slots of live gateways, or need agreement on the history of the map. */
#ifndef GATE_CLUSTER_SLOTS_H
#define GATE_CLUSTER_SLOTS_H

#include "base/bytes.h"

#define SLOT_COUNT 16384u

/* More blocks would make the shares more even, and the reply to CLUSTER SLOTS longer. */
#define SLOT_BLOCKS     256u
#define SLOTS_PER_BLOCK (SLOT_COUNT / SLOT_BLOCKS)

#define SLOT_NO_OWNER UINT32_MAX

/* Returns the slot of a key. If the key has a hash tag, as in `{user:7}:visits`, only the tag is hashed. */
uint32_t slot_of(struct bytes key);

struct slot_map {
    struct slot_block {
        uint64_t rank; /* The owner's rank. Lower is better. */
        uint32_t owner;
    } blocks[SLOT_BLOCKS];
};

/* Makes a map in which every slot has SLOT_NO_OWNER. */
void slot_map_init(struct slot_map *map);

/* Gives `owner` the blocks for which `id` ranks best so far. The order of the calls does not matter. */
void slot_map_add(struct slot_map *map, struct bytes id, uint32_t owner);

static inline uint32_t slot_map_owner(const struct slot_map *map, uint32_t slot)
{
    return map->blocks[slot / SLOTS_PER_BLOCK].owner;
}

uint32_t slot_map_count(const struct slot_map *map, uint32_t owner);

struct slot_range {
    uint32_t first, end; /* `end` is the first slot after the range. */
    uint32_t owner;
};

/* Advances `range`, which starts zeroed, to the next run of slots with one owner. Returns false after the last run. */
bool slot_map_next(const struct slot_map *map, struct slot_range *range);

/* The slots of one owner. */
struct slot_set {
    bool blocks[SLOT_BLOCKS];
};

void slot_set_init(struct slot_set *set, const struct slot_map *map, uint32_t owner);

static inline bool slot_set_has(const struct slot_set *set, uint32_t slot)
{
    return set->blocks[slot / SLOTS_PER_BLOCK];
}

#endif
