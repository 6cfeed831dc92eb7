/* A delete that finds no key writes a new tombstone, so that it beats earlier unordered puts. Redis's WATCH must not take
 * that for a change. The tombstone's version is therefore chosen so that it has the same id as the version before it. */
#ifndef BASE_ABSENCE_H
#define BASE_ABSENCE_H

#include <stdint.h>

/* The id is 0 for a key without a version. The function is its own inverse: given an id, it returns the origin. */
static inline uint64_t absence_id(uint64_t hlc, uint64_t origin)
{
    return origin ^ hlc * UINT64_C(0x9e3779b97f4a7c15);
}

#endif
