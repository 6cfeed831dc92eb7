#ifndef COURSE_QUORUM_ADAPTER_H
#define COURSE_QUORUM_ADAPTER_H

#include "course/quorum/quorum.h"

enum quorum_operation { OPERATION_WRITE, OPERATION_READ, OPERATION_LINEARIZABLE_READ };

/* Calls the student's function. A step that breaks a rule of quorum.h about messages or versions is a student_error(). */
struct quorum_step quorum_next_step(const struct quorum_request *request, enum quorum_operation operation);

static inline bool same_version(struct version a, struct version b)
{
    return a.timestamp == b.timestamp && a.writer == b.writer;
}

#endif
