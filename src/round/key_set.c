#include "round/key_set.h"

#include <stdlib.h>

#include "base/hash.h"
#include "kv_txn.h"

#define FIRST_ROOM 4u

static bool is_same(struct hashed_key a, struct hashed_key b)
{
    return a.hash == b.hash && bytes_eq(a.key, b.key);
}

/* Returns the slot that the key has or would get. */
static uint32_t *slot_of(const struct key_set *set, struct hashed_key key)
{
    uint32_t mask = 2 * set->room - 1, i = (uint32_t)key.hash & mask;
    while (set->slots[i] && !is_same(set->at[set->slots[i] - 1], key))
        i = (i + 1) & mask;
    return &set->slots[i];
}

static void fill_slots(struct key_set *set)
{
    if (!set->slots)
        return;
    memset(set->slots, 0, sizeof *set->slots * 2 * set->room);
    for (uint32_t i = 0; i < set->count; i++)
        *slot_of(set, set->at[i]) = i + 1;
}

static bool grow(struct key_set *set, struct arena *arena)
{
    uint32_t room = set->room ? 2 * set->room : FIRST_ROOM;
    struct hashed_key *at = arena_alloc(arena, room * (sizeof *at + 2 * sizeof *set->slots));
    if (!at)
        return false;
    if (set->count)
        memcpy(at, set->at, set->count * sizeof *at);
    set->at = at;
    set->slots = room > FIRST_ROOM ? (uint32_t *)(at + room) : NULL;
    set->room = room;
    fill_slots(set);
    return true;
}

bool key_set_has(const struct key_set *set, struct hashed_key key)
{
    if (set->slots)
        return *slot_of(set, key) != 0;
    for (uint32_t i = 0; i < set->count; i++)
        if (is_same(set->at[i], key))
            return true;
    return false;
}

bool key_set_add(struct key_set *set, struct arena *arena, struct bytes key)
{
    if (set->overflowed)
        return true;
    struct hashed_key added = {key, hash64(key)};
    if (key_set_has(set, added))
        return true;
    if (set->count == KV_TXN_LARGE_KEYS_MAX) {
        set->overflowed = true;
        return true;
    }
    added.key = arena_copy(arena, key);
    if (added.key.len != key.len || (set->count == set->room && !grow(set, arena)))
        return false;
    set->at[set->count++] = added;
    if (set->slots)
        *slot_of(set, added) = set->count;
    return true;
}

bool key_set_includes(const struct key_set *set, const struct key_set *subset)
{
    for (uint32_t i = 0; i < subset->count; i++)
        if (!key_set_has(set, subset->at[i]))
            return false;
    return true;
}

static int compare_hashes(const void *left, const void *right)
{
    const struct hashed_key *a = left, *b = right;
    return (a->hash > b->hash) - (a->hash < b->hash);
}

void key_set_sort(struct key_set *set)
{
    if (set->count < 2)
        return;
    qsort(set->at, set->count, sizeof *set->at, compare_hashes);
    fill_slots(set);
}
