/* How an adapter rejects a result of the student's code. */
#ifndef COURSE_HARNESS_STUDENT_H
#define COURSE_HARNESS_STUDENT_H

/* Under the grader, the running check fails with this message. A real program logs the message and aborts. */
_Noreturn void student_error(const char *format, ...) __attribute__((format(printf, 1, 2)));

#endif
