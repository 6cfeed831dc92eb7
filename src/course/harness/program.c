/* student_error() for real programs. Their standard error is their log. */
#include "course/harness/student.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

void student_error(const char *format, ...)
{
    va_list args;
    va_start(args, format);
    fputs("error in the assignment's code: ", stderr);
    vfprintf(stderr, format, args);
    fputc('\n', stderr);
    va_end(args);
    abort();
}
