/* The one GNU function that the core uses and wasi-libc lacks. playground.mk includes this header in every source file. */
#ifndef PLAYGROUND_WASI_COMPAT_H
#define PLAYGROUND_WASI_COMPAT_H

#include <stddef.h>

/* A different name avoids a conflict with later versions of wasi-libc, which have the function. */
#ifdef __wasi__
#define qsort_r compat_qsort_r
#endif

void compat_qsort_r(void *items, size_t count, size_t size,
                    int (*compare)(const void *, const void *, void *), void *arg);

#endif
