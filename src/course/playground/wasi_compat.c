#include "course/playground/wasi_compat.h"

#include <stdlib.h>

/* The module has one thread, and no comparison function sorts. */
static int (*current_compare)(const void *, const void *, void *);
static void *current_arg;

static int compare_with_arg(const void *a, const void *b)
{
    return current_compare(a, b, current_arg);
}

void compat_qsort_r(void *items, size_t count, size_t size,
                    int (*compare)(const void *, const void *, void *), void *arg)
{
    current_compare = compare;
    current_arg = arg;
    qsort(items, count, size, compare_with_arg);
}
