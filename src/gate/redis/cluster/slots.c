#include "gate/redis/cluster/slots.h"

#include <string.h>

#include "base/crc16.h"
#include "base/hash.h"
#include "base/prng.h"

#define TIE_BITS 48u /* The low bits of a rank, which decide between equal positions. */

/* The tag lies between the first opening brace and the next closing brace. An empty tag does not count. */
static struct bytes hashed_part(struct bytes key)
{
    const uint8_t *open = key.len ? memchr(key.data, '{', key.len) : NULL;
    if (!open)
        return key;
    const uint8_t *tag = open + 1, *close = memchr(tag, '}', key.len - (size_t)(tag - key.data));
    return close && close > tag ? bytes_of(tag, (size_t)(close - tag)) : key;
}

uint32_t slot_of(struct bytes key)
{
    return crc16(hashed_part(key)) % SLOT_COUNT;
}

void slot_map_init(struct slot_map *map)
{
    for (uint32_t i = 0; i < SLOT_BLOCKS; i++)
        map->blocks[i] = (struct slot_block){.rank = UINT64_MAX, .owner = SLOT_NO_OWNER};
}

/* A rank is the block's position in a permutation, rather than an independent hash. Every gateway then has equally many good
 * ranks, which halves the variance of the shares. Changing this function changes the map, so gateways of different releases
 * would disagree during an upgrade. */
void slot_map_add(struct slot_map *map, struct bytes id, uint32_t owner)
{
    struct prng random;
    uint32_t positions[SLOT_BLOCKS];
    for (uint32_t i = 0; i < SLOT_BLOCKS; i++)
        positions[i] = i;
    prng_init(&random, hash64(id));
    prng_shuffle_u32(&random, positions, SLOT_BLOCKS);
    for (uint32_t i = 0; i < SLOT_BLOCKS; i++) {
        uint64_t rank = (uint64_t)positions[i] << TIE_BITS | prng_u64(&random) >> (64 - TIE_BITS);
        if (rank < map->blocks[i].rank)
            map->blocks[i] = (struct slot_block){.rank = rank, .owner = owner};
    }
}

uint32_t slot_map_count(const struct slot_map *map, uint32_t owner)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < SLOT_BLOCKS; i++)
        count += map->blocks[i].owner == owner ? SLOTS_PER_BLOCK : 0;
    return count;
}

bool slot_map_next(const struct slot_map *map, struct slot_range *range)
{
    if (range->end == SLOT_COUNT)
        return false;
    range->first = range->end;
    range->owner = slot_map_owner(map, range->first);
    while (range->end < SLOT_COUNT && slot_map_owner(map, range->end) == range->owner)
        range->end += SLOTS_PER_BLOCK;
    return true;
}

void slot_set_init(struct slot_set *set, const struct slot_map *map, uint32_t owner)
{
    for (uint32_t i = 0; i < SLOT_BLOCKS; i++)
        set->blocks[i] = map->blocks[i].owner == owner;
}
