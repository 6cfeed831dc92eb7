/* student.h for real programs. A node's standard output and standard error are its log. */
#include "course/harness/student.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

int __real_setvbuf(FILE *stream, char *buffer, int mode, size_t size);

/* Gureum's programs buffer their standard output fully, which would keep a student's printf() out of a running node's log. */
int __wrap_setvbuf(FILE *stream, char *buffer, int mode, size_t size)
{
    return __real_setvbuf(stream, buffer, stream == stdout && mode == _IOFBF ? _IOLBF : mode, size);
}

void student_error(const char *rule, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    fputs("error in the assignment's code: ", stderr);
    vfprintf(stderr, format, args);
    fprintf(stderr, ". %s\n", rule);
    va_end(args);
    abort();
}

void student_crash(const char *kind, const char *message)
{
    (void)kind;
    fprintf(stderr, "error in the assignment's code: %s\n", message);
    abort();
}

/* A real program draws no diagram. */
void student_works_on_key(struct bytes key)
{
    (void)key;
}

void student_works_on_ring(void) {}
