/* Short forms of rows, and sets of them: see digest.h. */
#include "server/repair/digest.h"

#include <stdlib.h>

#include "kv_error.h"

static int compare(const void *a, const void *b)
{
    const struct digest *x = a, *y = b;
    if (x->key != y->key)
        return x->key < y->key ? -1 : 1;
    if (x->stamp != y->stamp)
        return x->stamp < y->stamp ? -1 : 1;
    return (x->index > y->index) - (x->index < y->index);
}

int digest_set_init(struct digest_set *set, const struct blob *said, bool keys_only)
{
    struct bytes bytes = blob_bytes(said);
    uint32_t size = keys_only ? DIGEST_KEY_BYTES : DIGEST_BYTES;
    *set = (struct digest_set){0};
    if (bytes.len % size || bytes.len / size > COMPARE_DIGESTS_MAX)
        return KV_E_MALFORMED;
    if (bytes.len == 0)
        return KV_OK;
    set->digests = malloc(bytes.len / size * sizeof *set->digests);
    if (!set->digests)
        return KV_E_NO_MEMORY;
    set->count = (uint32_t)(bytes.len / size);
    for (uint32_t i = 0; i < set->count; i++) {
        const uint8_t *p = bytes.data + i * size;
        set->digests[i] =
            (struct digest){.key = be32_get(p), .stamp = keys_only ? 0 : be32_get(p + 4), .index = i};
    }
    qsort(set->digests, set->count, sizeof *set->digests, compare);
    return KV_OK;
}

void digest_set_deinit(struct digest_set *set)
{
    free(set->digests);
    *set = (struct digest_set){0};
}

uint32_t digest_set_find(const struct digest_set *set, uint32_t key)
{
    uint32_t low = 0, high = set->count;
    while (low < high) {
        uint32_t mid = low + (high - low) / 2;
        if (set->digests[mid].key < key)
            low = mid + 1;
        else
            high = mid;
    }
    return low < set->count && set->digests[low].key == key ? low : set->count;
}

bool digest_set_has(const struct digest_set *set, uint32_t key)
{
    return digest_set_find(set, key) < set->count;
}

size_t digest_set_wants(const struct digest_set *set, uint8_t bits[COMPARE_DIGESTS_MAX / 8])
{
    size_t bytes = 0;
    memset(bits, 0, COMPARE_DIGESTS_MAX / 8);
    for (uint32_t i = 0; i < set->count; i++) {
        uint32_t index = set->digests[i].index;
        if (set->digests[i].seen)
            continue;
        bits[index / 8] |= (uint8_t)(1u << index % 8);
        if (index / 8 + 1 > bytes)
            bytes = index / 8 + 1;
    }
    return bytes;
}
