#include "gate/redis/atomic/key_set.h"

#include "base/hash.h"
#include "kv_txn.h"

#define FIRST_ROOM 4u

static int compare(struct hashed_key a, struct hashed_key b)
{
    if (a.hash != b.hash)
        return a.hash < b.hash ? -1 : 1;
    return bytes_cmp(a.key, b.key);
}

/* Sets `index` to the position that the key has or would get. */
static bool find(const struct key_set *set, struct hashed_key key, uint32_t *index)
{
    uint32_t low = 0, high = set->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (compare(set->at[middle], key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    *index = low;
    return low < set->count && compare(set->at[low], key) == 0;
}

static bool grow(struct key_set *set, struct arena *arena)
{
    uint32_t room = set->room ? 2 * set->room : FIRST_ROOM;
    struct hashed_key *at = arena_alloc(arena, room * sizeof *at);
    if (!at)
        return false;
    if (set->count)
        memcpy(at, set->at, set->count * sizeof *at);
    set->at = at;
    set->room = room;
    return true;
}

bool key_set_add(struct key_set *set, struct arena *arena, struct bytes key)
{
    uint32_t index;
    if (set->overflowed)
        return true;
    struct hashed_key added = {key, hash64(key)};
    if (find(set, added, &index))
        return true;
    if (set->count == KV_TXN_KEYS_MAX) {
        set->overflowed = true;
        return true;
    }
    added.key = arena_copy(arena, key);
    if (added.key.len != key.len || (set->count == set->room && !grow(set, arena)))
        return false;
    memmove(set->at + index + 1, set->at + index, (set->count - index) * sizeof *set->at);
    set->at[index] = added;
    set->count++;
    return true;
}

bool key_set_includes(const struct key_set *set, const struct key_set *subset)
{
    uint32_t index;
    for (uint32_t i = 0; i < subset->count; i++)
        if (!find(set, subset->at[i], &index))
            return false;
    return true;
}
