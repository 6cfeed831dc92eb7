/* See generation.h. */
#include "server/node/recovery/generation.h"

#include "base/mutant.h"

uint64_t generation_next(uint64_t previous, uint64_t random)
{
    MUTANT(generation_repeats, return previous + 1);
    if (previous == 0)
        return 1;
    return (previous / GENERATION_BLOCK + 1) * GENERATION_BLOCK + 1 + random % (GENERATION_BLOCK - 1);
}
