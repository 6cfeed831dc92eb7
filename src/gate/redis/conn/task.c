#include "gate/redis/conn/task.h"

#include "gate/redis/redis.h"

#define EXEMPT_BYTES (128u << 10)

static void run_next(struct tasks *tasks)
{
    struct task *task = container_of(list_pop_front(&tasks->ready), struct task, link);
    task->run(task);
}

static void on_idle(uv_idle_t *idle)
{
    struct tasks *tasks = container_of(idle, struct tasks, idle);
    tasks->slice_end_ns = uv_hrtime() + TASK_SLICE_US * UINT64_C(1000);
    while (!list_empty(&tasks->ready) && !task_slice_over(tasks))
        run_next(tasks);
    if (list_empty(&tasks->ready))
        uv_idle_stop(idle);
}

void tasks_init(struct tasks *tasks, uv_loop_t *loop)
{
    uv_idle_init(loop, &tasks->idle);
    list_init(&tasks->ready);
}

void tasks_drain(struct tasks *tasks)
{
    tasks->slice_end_ns = UINT64_MAX;
    while (!list_empty(&tasks->ready))
        run_next(tasks);
}

void task_defer(struct tasks *tasks, struct task *task)
{
    if (!list_linked(&task->link))
        list_push_back(&tasks->ready, &task->link);
    if (!uv_is_closing((uv_handle_t *)&tasks->idle))
        uv_idle_start(&tasks->idle, on_idle);
}

bool task_slice_over(const struct tasks *tasks)
{
    return uv_hrtime() >= tasks->slice_end_ns;
}

void charge_clear(struct charge *charge)
{
    if (charge->conn)
        (void)charge_set(charge, charge->conn, 0);
    charge->conn = NULL;
}

bool charge_set(struct charge *charge, struct redis_conn *conn, size_t bytes)
{
    size_t before = charge->bytes;
    if (charge->conn)
        charge->conn->turn.charged_bytes -= before;
    conn->turn.charged_bytes += bytes;
    *charge = (struct charge){conn, bytes};
    return gate_waits(conn->gate, before, bytes) || conn->turn.charged_bytes < EXEMPT_BYTES;
}
