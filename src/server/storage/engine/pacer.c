/* The lock and the clock around the background scheduler. See pacer.h. */
#include "server/storage/engine/pacer.h"

#include <time.h>

#define STEPS_PER_CLOCK_READ 8u

/* An engine thread does not announce the end of its job, so a longer slice was probably idle time between two jobs. */
#define SLICE_MAX_US UINT64_C(10000)

uint64_t pacer_now_us(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000;
}

void pacer_init(struct pacer *p)
{
    *p = (struct pacer){0};
    pthread_mutex_init(&p->lock, NULL);
}

void pacer_deinit(struct pacer *p)
{
    pthread_mutex_destroy(&p->lock);
}

void pacer_report(struct pacer *p, struct foreground_report report)
{
    pthread_mutex_lock(&p->lock);
    scheduler_report(&p->scheduler, pacer_now_us(), report);
    pthread_mutex_unlock(&p->lock);
}

void pacer_set_backlog(struct pacer *p, uint32_t percent)
{
    pthread_mutex_lock(&p->lock);
    scheduler_set_backlog(&p->scheduler, pacer_now_us(), percent);
    pthread_mutex_unlock(&p->lock);
}

void pacer_charge(struct pacer *p, enum work_class work, uint64_t cost_us)
{
    pthread_mutex_lock(&p->lock);
    scheduler_charge(&p->scheduler, pacer_now_us(), work, cost_us);
    pthread_mutex_unlock(&p->lock);
}

uint64_t pacer_pause_us(struct pacer *p, enum work_class work)
{
    pthread_mutex_lock(&p->lock);
    uint64_t pause_us = scheduler_pause_us(&p->scheduler, pacer_now_us(), work);
    pthread_mutex_unlock(&p->lock);
    return pause_us;
}

uint32_t pacer_share(struct pacer *p)
{
    pthread_mutex_lock(&p->lock);
    uint32_t share = scheduler_share(&p->scheduler, pacer_now_us());
    pthread_mutex_unlock(&p->lock);
    return share;
}

void pacer_release(struct pacer *p)
{
    pthread_mutex_lock(&p->lock);
    p->scheduler = (struct scheduler){0};
    pthread_mutex_unlock(&p->lock);
}

struct scheduler pacer_snapshot(struct pacer *p)
{
    pthread_mutex_lock(&p->lock);
    struct scheduler copy = p->scheduler;
    pthread_mutex_unlock(&p->lock);
    return copy;
}

void pacer_yield(struct pacer *p, enum work_class work, uint64_t cost_us)
{
    pacer_charge(p, work, cost_us);
    struct timespec pause = {.tv_nsec = (long)pacer_pause_us(p, work) * 1000};
    if (pause.tv_nsec)
        (void)nanosleep(&pause, NULL); /* After a signal the debt remains, and the next slice pays it. */
}

void pacer_checkpoint(struct paced_task *task)
{
    if (task->steps++ % STEPS_PER_CLOCK_READ != 0)
        return;
    uint64_t cost_us = pacer_now_us() - task->began_us;
    if (cost_us < PACER_SLICE_US)
        return;
    if (task->began_us)
        pacer_yield(task->pacer, task->work, cost_us < SLICE_MAX_US ? cost_us : SLICE_MAX_US);
    task->began_us = pacer_now_us();
}
