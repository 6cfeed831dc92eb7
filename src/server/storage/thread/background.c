/* See background.h. */
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "model/id.h"
#include "server/storage/thread/storage_state.h"

#define DELAY_EVERY_US  (SCHEDULER_WINDOW_US / 4)
#define DROP_SLICE_ROWS 48u /* Deleting a row takes about 10 us, during which foreground writes wait. */

/* ---- Foreground requests */

static uint32_t foreground_requests(const struct storage_job *job)
{
    if (id_owner(job->op) != ID_REPLICA)
        return 0;
    return job->put_count ? job->put_count : 1;
}

/* A request that waits in its socket while the loop waits for a processor is not yet in flight. Without this delay, a node
 * that serves reads from memory would never notice that background work slows it down. */
static uint64_t take_run_queue_delay(struct run_queue_delay *delay)
{
    uint64_t now_us = mono_us(), since_us = now_us - delay->read_us;
    char text[96] = "";
    char *second_field = NULL;
    if (since_us < DELAY_EVERY_US || delay->fd < 0 || pread(delay->fd, text, sizeof text - 1, 0) <= 0)
        return 0;
    (void)strtoull(text, &second_field, 10);
    uint64_t before_us = delay->total_us;
    delay->total_us = strtoull(second_field, NULL, 10) / 1000;
    delay->read_us = now_us;
    return since_us > SCHEDULER_WINDOW_US
               ? 0
               : delay->total_us - before_us; /* Nobody waited in an idle period. */
}

void background_report(struct storage *s)
{
    struct background *b = &s->scheduling;
    if (b->report.completed == 0 && b->report.in_flight == b->reported_in_flight)
        return;
    b->report.waited_us = take_run_queue_delay(&b->delay);
    pacer_report(b->pacer, b->report);
    b->reported_in_flight = b->report.in_flight;
    b->report.completed = 0;
}

/* ---- Background jobs */

/* The timer only wakes the loop, whose next turn admits the jobs. */
static void on_timer(uv_timer_t *timer)
{
    (void)timer;
}

void background_init(struct storage *s)
{
    struct background *b = &s->scheduling;
    b->pacer = store_pacer(s->store);
    b->delay.fd = open("/proc/thread-self/schedstat", O_RDONLY | O_CLOEXEC);
    for (enum work_class work = WORK_NONE; work < WORK_CLASSES; work++)
        list_init(&b->queues[work].waiting);
    uv_timer_init(s->loop, &b->timer);
}

void background_stop(struct storage *s)
{
    struct background *b = &s->scheduling;
    pacer_release(b->pacer);
    for (enum work_class work = WORK_NONE; work < WORK_CLASSES; work++)
        list_splice(&s->background, &b->queues[work].waiting); /* storage_destroy releases them. */
    b->waiting = 0;
    if (b->delay.fd >= 0)
        close(b->delay.fd);
    b->delay.fd = -1;
    uv_close((uv_handle_t *)&b->timer, NULL);
}

void storage_on_risk(struct storage *s, work_at_risk *at_risk, const void *arg)
{
    s->scheduling.at_risk = at_risk;
    s->scheduling.at_risk_arg = arg;
}

struct scheduler storage_scheduler(struct storage *s)
{
    return pacer_snapshot(s->scheduling.pacer);
}

enum work_class background_classify(const struct storage *s, const struct effect *effect)
{
    return work_class_of(effect, s->scheduling.at_risk, s->scheduling.at_risk_arg);
}

bool background_submit(struct storage *s, struct storage_job *job, enum work_class work)
{
    struct background *b = &s->scheduling;
    job->schedule = (struct job_schedule){.work = work};
    b->report.in_flight += foreground_requests(job);
    if (work == WORK_NONE || job_is_write(job))
        return false;
    job->schedule.queued_us = mono_us();
    list_push_back(&b->queues[work].waiting, &job->link);
    b->waiting++;
    b->changed = true;
    return true;
}

static void admit(struct storage *s, struct work_queue *queue, bool is_limited)
{
    struct storage_job *job = container_of(list_pop_front(&queue->waiting), struct storage_job, link);
    if (is_limited && id_owner(job->op) == ID_DROP)
        job->run.limit = DROP_SLICE_ROWS; /* The node deletes each page in one write. */
    s->scheduling.waiting--;
    queue->running++;
    list_push_back(&s->postponed, &job->link);
}

/* A job is charged when it ends, so a limited class runs one job at a time. No job waits longer than the longest pause.
 * Returns the time until the class needs attention again. */
static uint64_t admit_class(struct storage *s, enum work_class work, bool is_limited)
{
    struct work_queue *queue = &s->scheduling.queues[work];
    while (!list_empty(&queue->waiting)) {
        const struct storage_job *job = container_of(queue->waiting.next, struct storage_job, link);
        uint64_t waited_us = mono_us() - job->schedule.queued_us;
        uint64_t left_us = waited_us < SCHEDULER_PAUSE_MAX_US ? SCHEDULER_PAUSE_MAX_US - waited_us : 0;
        uint64_t pause_us =
            is_limited && queue->running ? left_us : pacer_pause_us(s->scheduling.pacer, work);
        if (pause_us && left_us)
            return pause_us < left_us ? pause_us : left_us;
        admit(s, queue, is_limited);
    }
    return UINT64_MAX;
}

void background_admit(struct storage *s)
{
    struct background *b = &s->scheduling;
    b->changed = false;
    if (b->waiting == 0 || s->joined)
        return;
    bool is_limited = pacer_share(b->pacer) < SHARE_FULL;
    uint64_t wake_us = UINT64_MAX;
    for (enum work_class work = WORK_URGENT; work < WORK_CLASSES; work++) {
        uint64_t pause_us = admit_class(s, work, is_limited);
        wake_us = pause_us < wake_us ? pause_us : wake_us;
    }
    if (wake_us != UINT64_MAX)
        uv_timer_start(&b->timer, on_timer, (wake_us + 999) / 1000, 0);
}

bool background_deliver(struct storage *s, struct storage_job *job)
{
    struct background *b = &s->scheduling;
    enum work_class work = job->schedule.work;
    b->report.in_flight -= foreground_requests(job);
    b->report.completed += foreground_requests(job);
    if (job->event.type == EV_STORE_WRITTEN)
        job->event.written.pause_us = 0;
    if (work == WORK_NONE)
        return s->done(job, s->arg);
    b->queues[work].running -= !job_is_write(job);
    b->changed = true;
    pacer_charge(b->pacer, work, job->schedule.cost_us);
    if (job->type == EF_STORE_MERGE)
        job->event.written.pause_us = (uint32_t)pacer_pause_us(b->pacer, work);
    uint64_t began_us = mono_us();
    bool more = s->done(job, s->arg);
    pacer_charge(b->pacer, work, mono_us() - began_us); /* The node's step compares and encodes the rows. */
    return more;
}
