/* How the keys of a segment begin. Tokens scatter the keys of a prefix over all segments, and a registry's few would have to
 * be looked for among millions of others. So for each of a few lengths a segment has a Bloom filter of one word, with one bit
 * for the first so many bytes of each key. Keys come in few families, which leaves most bits of the short lengths clear.
 * No bit is cleared when a key goes. */
#ifndef ROWS_PREFIXES_H
#define ROWS_PREFIXES_H

#include "base/bytes.h"

#define PREFIX_LENGTHS 4u /* 2, 4, 8 and 16 bytes */

struct prefixes {
    uint32_t bits[PREFIX_LENGTHS];
};

/* Of a key, or of a prefix: those are among the ones of every key that begins with it. */
static inline struct prefixes prefixes_of(struct bytes key)
{
    struct prefixes p = {{0}};
    uint64_t sum = 0;
    for (size_t i = 0, at = 0, len = 2; i < PREFIX_LENGTHS && len <= key.len; i++, len *= 2) {
        for (; at < len; at += 2)
            sum = (sum + (uint64_t)(key.data[at] << 8 | key.data[at + 1])) * UINT64_C(0x9e3779b97f4a7c15);
        p.bits[i] = 1u << (sum >> 59); /* Fibonacci hashing: this is done for every row that is loaded */
    }
    return p;
}

static inline void prefixes_add(struct prefixes *all, struct bytes key)
{
    struct prefixes one = prefixes_of(key);
    for (size_t i = 0; i < PREFIX_LENGTHS; i++)
        all->bits[i] |= one.bits[i];
}

static inline bool prefixes_include(const struct prefixes *all, const struct prefixes *some)
{
    for (size_t i = 0; i < PREFIX_LENGTHS; i++)
        if (some->bits[i] & ~all->bits[i])
            return false;
    return true;
}

#endif
