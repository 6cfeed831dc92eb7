#include "course/harness/escape.h"

#include <setjmp.h>

static jmp_buf target;

bool escape_catch(void (*part)(void *arg), void *arg)
{
    if (setjmp(target))
        return true;
    part(arg);
    return false;
}

void escape(void)
{
    longjmp(target, 1);
}
