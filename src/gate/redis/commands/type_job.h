/* Runs one command of types/. A command that may take milliseconds runs on a thread of libuv's pool, so that the loop goes on
 * serving other clients. The functions of types/ are pure, and a job shares no memory with the loop while it runs. Only one
 * job runs at a time, which bounds the memory for decoding.
 *
 * A command that misses pages of a large collection runs again from the same state, after the job has fetched them. */
#ifndef GATE_REDIS_TYPE_JOB_H
#define GATE_REDIS_TYPE_JOB_H

#include <uv.h>

#include "base/list.h"
#include "gate/redis/conn/task.h"
#include "gate/redis/types/type.h"

struct cell;
struct command;

/* A call of a job, and the cell whose items it has. */
struct type_loan {
    struct type_loan *next;
    struct type_call *call;
    struct cell *cell;        /* NULL: the items are in the job's arena. */
    struct type_call *before; /* Each run of a paged job begins from this copy. */
};

struct thread_turn {
    struct list link;
    const struct redis_conn *conn; /* NULL: the work is not a command. */
    void (*work)(void *arg);
    void *arg;
    void (*then)(struct thread_turn *turn); /* It runs on the loop. */
};

struct type_job {
    struct thread_turn turn;
    struct command *command;
    struct type_call call;
    struct type_loan loan; /* That of `call`, followed by those of the other keys. */
    struct reply reply;
    struct arena arena; /* For the items, unless they belong to a cell. */
    struct prng random;
    uint64_t seed;
    bool is_paged, is_heavy;
    struct page_view *view;
    struct charge charge; /* For the view. */
    void (*then)(struct type_job *job);
};

struct type_jobs {
    uv_work_t work;
    struct thread_turn *running; /* NULL: the thread is idle, and nothing waits. */
    struct list waiting;
};

/* Gives a call the cell's decoded items, so that its cost does not depend on the size of the collection. Returns false if memory
 * has run out, which cannot happen for job->call. */
bool type_job_lend(struct type_job *job, struct type_call *call, struct cell *cell);

/* Runs the call, and then job->then, which frees the arena. If pages cannot be fetched, the job ends or restarts the command
 * itself instead. Outside a step, the call's `value` need only be valid until this function returns. */
void type_job_start(struct type_job *job);

/* Gives the pager a turn on the thread, as pager_config.offload. `context` is the struct redis. */
int type_jobs_offload(void *context, void (*work)(void *arg), void (*done)(int status, void *arg), void *arg);

/* ---- type_cost.c ---- */

bool type_job_is_heavy(const struct type_job *job);

/* Returns the end of an error message, which explains how to do a removal in parts. It is empty for other commands. */
const char *type_removal_advice(const struct command_info *info);

#endif
