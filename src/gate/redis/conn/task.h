/* Shares the event loop and the gateway's memory between connections.
 *
 * Long work is done in slices. A task runs until task_slice_over, defers itself, and goes on after the other tasks and the
 * sockets have had their turn. */
#ifndef GATE_REDIS_TASK_H
#define GATE_REDIS_TASK_H

#include <stdint.h>
#include <uv.h>

#include "round/port.h"

#define TASK_SLICE_US 2000u /* For all tasks together, in one iteration of the loop. */

struct tasks {
    uv_idle_t idle;
    struct list ready;
    uint64_t slice_end_ns;
};

void tasks_init(struct tasks *tasks, uv_loop_t *loop);
void tasks_drain(struct tasks *tasks); /* Runs the remaining tasks after the loop has ended. */

/* The task runs once, and never from within this call. Deferring a task that is already waiting changes nothing. */
void task_defer(struct tasks *tasks, struct task *task);
bool task_slice_over(const struct tasks *tasks);

struct redis_conn;

/* Memory that counts against --memory on behalf of a connection. The connection must outlive the charge. */
struct charge {
    struct redis_conn *conn;
    size_t bytes;
};

/* Replaces the amount. Returns false if it has grown and --memory is exceeded; the amount is counted all the same. A
 * connection that uses little memory is never refused. */
bool charge_set(struct charge *charge, struct redis_conn *conn, size_t bytes);
void charge_clear(struct charge *charge);

#endif
