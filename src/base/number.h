/* Small functions on integers. */
#ifndef BASE_NUMBER_H
#define BASE_NUMBER_H

#include "base/bytes.h"

static inline uint32_t min_u32(uint32_t a, uint32_t b)
{
    return a < b ? a : b;
}

static inline uint64_t min_u64(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static inline uint64_t max_u64(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

static inline int u64_cmp(uint64_t a, uint64_t b)
{
    return (a > b) - (a < b);
}

/* The comparison for qsort. */
static inline int u64_order(const void *a, const void *b)
{
    return u64_cmp(*(const uint64_t *)a, *(const uint64_t *)b);
}

static inline bool u16_listed(const uint16_t *list, uint32_t count, uint32_t wanted)
{
    for (uint32_t i = 0; i < count; i++)
        if (list[i] == wanted)
            return true;
    return false;
}

static inline bool u32_listed(const uint32_t *list, uint32_t count, uint32_t wanted)
{
    for (uint32_t i = 0; i < count; i++)
        if (list[i] == wanted)
            return true;
    return false;
}

static inline uint64_t little_endian(const uint8_t *p, size_t bytes)
{
    uint64_t x = 0;
    while (bytes > 0)
        x = x << 8 | p[--bytes];
    return x;
}

/* Returns the value of a hexadecimal digit of either case, or -1. */
static inline int hex_digit(uint8_t c)
{
    if (c >= '0' && c <= '9')
        return c - '0';
    c |= 0x20;
    return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

/* A 64-bit number as it would be printed: no spaces, no plus, no zeros in front. */
bool word_integer(struct bytes word, int64_t *out);

#endif
