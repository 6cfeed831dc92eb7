/* How an adapter rejects a result of the student's code. */
#ifndef COURSE_HARNESS_STUDENT_H
#define COURSE_HARNESS_STUDENT_H

#include "base/bytes.h"

/* The message states what the code did, without a final full stop, and `rule` states what the header requires. Under the
 * grader, the running check fails, with the rule as its hint. A real program logs both and aborts. */
[[noreturn]] void student_error(const char *rule, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Reports that a solution behind the bridge cannot continue. `kind` is "crash" or "cpu_limit". Like a crash of C code, it
 * ends the whole check, even inside check_try(). */
[[noreturn]] void student_crash(const char *kind, const char *message);

/* Choose what the diagram of a student_error() shows. The key is borrowed until the adapter has checked the result. */
void student_works_on_key(struct bytes key);
void student_works_on_ring(void);

#endif
