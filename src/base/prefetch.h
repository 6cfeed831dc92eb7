/* With hundreds of requests in flight, a request has left the processor's cache by the time that it is needed again. Code that
 * works through a batch therefore asks for the next structure while it handles the current one. */
#ifndef BASE_PREFETCH_H
#define BASE_PREFETCH_H

#include <stddef.h>

#define CACHE_LINE_BYTES 64U

static inline void prefetch(const void *start, size_t bytes)
{
    for (size_t at = 0; start && at < bytes; at += CACHE_LINE_BYTES)
        __builtin_prefetch((const char *)start + at);
}

#endif
