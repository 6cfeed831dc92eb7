/* Runs one command of types/. A command that may take milliseconds runs on a thread of libuv's pool, so that the loop goes on
 * serving other clients. The functions of types/ are pure, and a job shares no memory with the loop while it runs. Only one
 * job runs at a time, which bounds the memory for decoding. */
#ifndef GATE_REDIS_TYPE_JOB_H
#define GATE_REDIS_TYPE_JOB_H

#include <uv.h>

#include "base/list.h"
#include "gate/redis/types/type.h"

struct command;

struct type_job {
    struct list link;
    struct command *command;
    struct type_call call;
    struct reply reply;
    struct arena arena; /* For the items, unless they belong to a cell. */
    struct prng random;
    void (*then)(struct type_job *job);
};

struct type_jobs {
    uv_work_t work;
    struct type_job *running; /* NULL: the thread is idle, and nothing waits. */
    struct list waiting;
};

/* Estimates whether the call would hold up the loop. */
bool type_job_is_heavy(const struct type_job *job);

/* Runs the call at once, and then job->then. */
void type_job_run(struct type_job *job);

/* The same on the thread. The job and everything that its call refers to must stay valid until job->then. */
void type_job_submit(struct type_job *job);

#endif
