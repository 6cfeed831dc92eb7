/* The clocks of the operating system. */
#ifndef APP_OS_CLOCK_H
#define APP_OS_CLOCK_H

#include <stdint.h>
#include <time.h>

static inline uint64_t os_clock_us(clockid_t clock)
{
    struct timespec t;
    (void)clock_gettime(clock, &t);
    return (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000;
}

#endif
