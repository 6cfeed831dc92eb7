/* See key_filter.h. */
#include "server/storage/cache/key_filter.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/number.h"

#define SAMPLED_WORDS 1024U

struct key_filter {
    uint32_t count;
    uint64_t words[];
};

/* The top bits of a token choose its partition, and a node holds only some partitions. So the filter uses the other bits. */
static uint32_t place_of(const struct key_filter *f, uint64_t token)
{
    return (uint32_t)((token & UINT32_MAX) * f->count >> 32);
}

static uint64_t bits_of(uint64_t token)
{
    return UINT64_C(1) << (token >> 32 & 63) | UINT64_C(1) << (token >> 38 & 63) |
           UINT64_C(1) << (token >> 44 & 63);
}

struct key_filter *key_filter_create(size_t bytes)
{
    uint32_t count = (uint32_t)min_u64(bytes / sizeof(uint64_t), UINT32_MAX);
    struct key_filter *f = count ? calloc(1, sizeof *f + count * sizeof *f->words) : NULL;
    if (f)
        f->count = count;
    return f;
}

void key_filter_destroy(struct key_filter *f)
{
    free(f);
}

size_t key_filter_bytes(const struct key_filter *f)
{
    return f ? f->count * sizeof *f->words : 0;
}

void key_filter_add(struct key_filter *f, uint64_t token)
{
    f->words[place_of(f, token)] |= bits_of(token);
}

bool key_filter_may_have(const struct key_filter *f, uint64_t token)
{
    return (bits_of(token) & ~f->words[place_of(f, token)]) == 0;
}

void key_filter_prefetch(const struct key_filter *f, uint64_t token)
{
    __builtin_prefetch(&f->words[place_of(f, token)]);
}

void key_filter_merge(struct key_filter *f, const struct key_filter *other)
{
    KV_ASSERT(f->count == other->count);
    for (uint32_t i = 0; i < f->count; i++)
        f->words[i] |= other->words[i];
}

bool key_filter_is_crowded(const struct key_filter *f)
{
    uint32_t words = min_u32(f->count, SAMPLED_WORDS), set = 0;
    for (uint32_t i = 0; i < words; i++)
        set += (uint32_t)__builtin_popcountll(f->words[i]);
    return set > words * 64 / 3;
}
