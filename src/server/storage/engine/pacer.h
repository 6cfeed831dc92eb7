/* A store's background scheduler (server/storage/scheduler/scheduler.h), shared between the threads that do background work. */
#ifndef STORE_PACER_H
#define STORE_PACER_H

#include <pthread.h>

#include "server/storage/scheduler/scheduler.h"

#define PACER_SLICE_US UINT64_C(250)

struct store;

struct pacer {
    pthread_mutex_t lock;
    struct scheduler scheduler;
    uint64_t backlog_due_us; /* Only the writer's thread uses this field. */
};

struct pacer *store_pacer(struct store *s);

void pacer_init(struct pacer *p);
void pacer_deinit(struct pacer *p);

/* These call the scheduler's functions of the same names, with the current time. */
void pacer_report(struct pacer *p, struct foreground_report report);
void pacer_set_backlog(struct pacer *p, uint32_t percent);
void pacer_charge(struct pacer *p, enum work_class work, uint64_t cost_us);
uint64_t pacer_pause_us(struct pacer *p, enum work_class work);
uint32_t pacer_share(struct pacer *p);

/* Lifts all limits until the next report, so that a node that stops does not wait for paced work. */
void pacer_release(struct pacer *p);

/* Returns a copy of the scheduler, for statistics. */
struct scheduler pacer_snapshot(struct pacer *p);

/* Work that runs for long on its own thread. A zero `began_us` begins the first slice at the first checkpoint. */
struct paced_task {
    struct pacer *pacer;
    enum work_class work;
    uint32_t steps;
    uint64_t began_us;
};

/* To be called after each row. When a slice is over, this charges the slice and sleeps until the class is ready. */
void pacer_checkpoint(struct paced_task *task);

/* Charges a slice that the caller has measured, and sleeps until the class is ready. */
void pacer_yield(struct pacer *p, enum work_class work, uint64_t cost_us);

uint64_t pacer_now_us(void);

#endif
