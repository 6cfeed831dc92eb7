/* A non-local exit. wasi-libc has no setjmp(), so in a browser src/course/editor/page/process.js provides these functions. */
#ifndef COURSE_HARNESS_ESCAPE_H
#define COURSE_HARNESS_ESCAPE_H

#include <stdbool.h>

/* Calls `part`, and returns whether escape() has ended that call. Calls must not nest. */
bool escape_catch(void (*part)(void *arg), void *arg);
[[noreturn]] void escape(void);

#endif
