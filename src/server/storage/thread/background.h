/* The storage side of the background scheduler: reports of foreground requests, and admission of background jobs.
 *
 * A background read waits in the queue of its class until the scheduler admits it. A background write is never held back,
 * because the node relies on the order of writes; its completion asks the node to pause instead. All functions run on the
 * event loop's thread. */
#ifndef STORAGE_BACKGROUND_H
#define STORAGE_BACKGROUND_H

#include <uv.h>

#include "base/list.h"
#include "server/storage/engine/pacer.h"

struct storage;
struct storage_job;

/* The part of a storage job that the scheduler uses. */
struct job_schedule {
    enum work_class work;
    uint64_t queued_us;
    uint64_t cost_us; /* Each thread that works on the job adds its time. */
};

struct work_queue {
    struct list waiting;
    uint32_t running; /* Reads that were admitted and have not completed. */
};

/* How long the event loop's thread has waited for a processor, according to the kernel. */
struct run_queue_delay {
    int fd; /* Negative if the kernel does not report the delay. */
    uint64_t total_us;
    uint64_t read_us;
};

struct background {
    struct pacer *pacer;
    work_at_risk *at_risk;
    const void *at_risk_arg;
    struct foreground_report report; /* Not yet given to the scheduler. */
    uint32_t reported_in_flight;
    struct run_queue_delay delay;
    struct work_queue queues[WORK_CLASSES];
    uint32_t waiting;
    bool changed; /* A job has been queued or has ended since the last admission. */
    uv_timer_t timer;
};

void background_init(struct storage *s);
void background_stop(struct storage *s);

/* Classifies an effect before a job takes it over. */
enum work_class background_classify(const struct storage *s, const struct effect *effect);

/* Registers a new job. Returns true if the job now waits for admission. */
bool background_submit(struct storage *s, struct storage_job *job, enum work_class work);

/* Starts the reads whose classes are ready, and sets the timer for the others. */
void background_admit(struct storage *s);

/* Gives a finished job to the node, and charges its cost. Returns what the storage's `done` callback returns. */
bool background_deliver(struct storage *s, struct storage_job *job);

/* Reports to the scheduler if the foreground requests have changed. */
void background_report(struct storage *s);

#endif
