/* Small functions on integers. */
#ifndef BASE_NUMBER_H
#define BASE_NUMBER_H

#include <stdint.h>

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

/* Returns the value of a hexadecimal digit of either case, or -1. */
static inline int hex_digit(uint8_t c)
{
    if (c >= '0' && c <= '9')
        return c - '0';
    c |= 0x20;
    return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

#endif
