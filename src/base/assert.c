/* A failed assertion ends the process. The only code below the shell that writes anywhere: no caller is left
 * that could log the text. */
#include "base/assert.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/log.h"

static void write_line(enum log_level level, const char *text, void *arg)
{
    (void)arg;
    fprintf(stderr, "level=%s %s\n", log_level_name(level), text);
}

[[noreturn]] void kv_assert_failed(const char *expr, const char *file, int line)
{
    log_line(&(struct log){LOG_ERROR, write_line, NULL}, LOG_ERROR,
             "event=assertion_failed at=%s:%d expr=\"%s\"", file, line, expr);
    abort();
}
