#include "course/harness/steps.h"

#include <stdarg.h>
#include <stdio.h>

#define LINES_KEPT 24u
#define LINE_BYTES 256u

static char lines[LINES_KEPT][LINE_BYTES];
static unsigned line_count;

void check_step(const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(lines[line_count++ % LINES_KEPT], LINE_BYTES, format, args);
    va_end(args);
}

void check_steps_clear(void)
{
    line_count = 0;
}

const char *check_steps_text(void)
{
    static char text[LINES_KEPT * (LINE_BYTES + sizeof "4294967295. \n")];
    char *end = text;
    *end = '\0';
    for (unsigned i = line_count > LINES_KEPT ? line_count - LINES_KEPT : 0; i < line_count; i++)
        end += sprintf(end, "%u. %s\n", i + 1, lines[i % LINES_KEPT]);
    return text;
}
