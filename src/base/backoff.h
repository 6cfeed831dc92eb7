/* Exponential backoff. The delays of one call share a unit, which the caller chooses. */
#ifndef BASE_BACKOFF_H
#define BASE_BACKOFF_H

#include "base/assert.h"
#include "base/prng.h"

/* Doubles `first` once per retry, up to `limit`. No number of retries overflows. */
static inline uint64_t backoff_delay(uint64_t first, uint32_t retries, uint64_t limit)
{
    return retries < 64 && first <= limit >> retries ? first << retries : limit;
}

/* The same series for a caller that keeps the previous delay, which is 0 before the first failure. */
static inline uint32_t backoff_next(uint32_t first, uint32_t previous, uint32_t limit)
{
    KV_ASSERT(first > 0 && first <= limit);
    return previous ? (uint32_t)backoff_delay(previous, 1, limit) : first;
}

/* Draws from the upper half of `delay`, so that callers that failed together do not retry together. */
static inline uint64_t backoff_jitter(struct prng *prng, uint64_t delay)
{
    return delay / 2 + prng_below(prng, delay / 2 + 1);
}

#endif
