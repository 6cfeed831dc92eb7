/* The comparison of two replicas, from the root of a partition's Merkle tree down to its rows. See digest.h. */
#include "server/repair/digest.h"

uint64_t tree_root(const uint64_t leaves[TREE_LEAVES])
{
    uint8_t bytes[TREE_LEAVES * sizeof(uint64_t)];
    uint64_t any = 0;
    for (uint32_t i = 0; i < TREE_LEAVES; i++) {
        any |= leaves[i];
        be64_put(bytes + i * sizeof(uint64_t), leaves[i]);
    }
    return any ? hash64(bytes_of(bytes, sizeof bytes)) : 0;
}

uint64_t tree_differing_leaves(const uint64_t mine[TREE_LEAVES], const uint64_t theirs[TREE_LEAVES])
{
    uint64_t differing = 0;
    for (uint32_t i = 0; i < TREE_LEAVES; i++)
        differing |= (uint64_t)(mine[i] != theirs[i]) << i;
    return differing;
}

static bool is_of(const struct digest_set *set, uint32_t i, uint32_t key)
{
    return i < set->count && set->digests[i].key == key;
}

/* The peer has the row, or what it has of the key does not matter. */
static bool look_up(struct digest_set *set, uint32_t key, uint32_t stamp, bool young)
{
    bool found = young;
    for (uint32_t i = digest_set_find(set, key); is_of(set, i, key); i++) {
        if (!young && set->digests[i].stamp != stamp)
            continue;
        set->digests[i].seen = true;
        found = true;
    }
    return found;
}

static enum digest_verdict judge_other(struct digest_set *set, uint32_t key, uint32_t *index)
{
    for (uint32_t i = digest_set_find(set, key); is_of(set, i, key); i++) {
        if (set->digests[i].seen)
            continue;
        set->digests[i].seen = true;
        *index = set->digests[i].index;
        return DIGEST_CONFLICT;
    }
    return DIGEST_MISSING;
}

void digest_set_judge(struct digest_set *set, const struct page_entry *entries, uint32_t count, uint64_t salt,
                      uint64_t until_hlc, enum digest_verdict *verdicts, uint32_t *indexes)
{
    for (uint32_t i = 0; i < count; i++) {
        struct stamp stamp = entries[i].row.stamp;
        bool known = look_up(set, digest_key(key_token(entries[i].key), salt), digest_stamp(stamp, salt),
                             row_is_in_flight(&entries[i].row, until_hlc));
        verdicts[i] = known ? DIGEST_SAME : DIGEST_MISSING;
    }
    for (uint32_t i = 0; i < count; i++)
        if (verdicts[i] == DIGEST_MISSING)
            verdicts[i] = judge_other(set, digest_key(key_token(entries[i].key), salt), &indexes[i]);
}
