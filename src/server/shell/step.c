/* See step.h. */
#include "base/assert.h"
#include "server/shell/shell.h"

#define STEPS_PER_CLOCK_READ 16U

static struct now now_of_step(struct shell *s)
{
    struct stepper *p = &s->stepper;
    if (p->steps_left == 0) {
        p->now = shell_now(s);
        p->steps_left = STEPS_PER_CLOCK_READ;
    }
    p->steps_left--;
    return p->now;
}

/* Returns the number of events that the step has taken. Its effects are in the outbox. */
static uint32_t begin_step(struct shell *s, const struct event *events, uint32_t count,
                           struct step_origin *origin)
{
    KV_ASSERT(!s->stepper.is_stepping);
    s->stepper.is_stepping = true;
    struct now now = now_of_step(s);
    uint32_t taken = node_step_many(s->node, now, events, count, &s->out);
    lab_note_admission(s);
    activity_step(s, now, events, taken, origin);
    return taken;
}

static void end_step(struct shell *s)
{
    effects_run(s);
    s->stepper.is_stepping = false;
}

static void step_all(struct shell *s, const struct event *events, uint32_t count, struct step_origin origin)
{
    while (count > 0 && !s->ended) {
        uint32_t taken = begin_step(s, events, count, &origin);
        end_step(s);
        events += taken;
        count -= taken;
        origin.keys = origin.keys ? origin.keys + taken : NULL;
    }
}

void shell_step(struct shell *s, const struct event *e)
{
    step_renew_time(&s->stepper);
    step_all(s, e, 1, (struct step_origin){0});
}

/* ---- messages ---- */

/* The reads that memory can answer complete in the very next step, and need no storage job. They leave half of a turn's
 * output to the jobs, which they would otherwise starve. */
static uint32_t step_messages(struct shell *s, const struct conn *c, const struct event *events,
                              uint32_t count)
{
    struct step_origin origin = {.conn = c};
    struct cached_reads reads;
    struct bytes keys[STEP_EVENTS_MAX];
    uint32_t taken = begin_step(s, events, count, &origin);
    reads.count = 0;
    if (event_is_about_row(events) && s->turn_output_bytes < TURN_OUTPUT_MAX_BYTES / 2)
        storage_read_cached(s->storage, &s->out, &reads);
    end_step(s);
    for (uint32_t i = 0; i < reads.count; i++)
        keys[i] = message_row_key(events[reads.causes[i]].message.message);
    step_all(s, reads.events, reads.count,
             (struct step_origin){.arrived_us = origin.arrived_us, .keys = keys});
    for (uint32_t i = 0; i < reads.count; i++)
        row_release(&reads.events[i].read.row);
    return taken;
}

void step_queue_message(struct stepper *p, const struct conn *c, struct message *m)
{
    KV_ASSERT(p->event_count < sizeof p->events / sizeof *p->events);
    struct event *e = &p->events[p->event_count++];
    e->type = EV_MESSAGE;
    e->message.from = c->self;
    e->message.message = m;
}

void step_queued(struct shell *s, const struct conn *c)
{
    struct stepper *p = &s->stepper;
    for (uint32_t done = 0; done < p->event_count && conn_is_heard(c) && !s->ended;)
        done += step_messages(s, c, p->events + done, p->event_count - done);
    while (p->message_count > 0)
        message_release(&p->messages[--p->message_count]);
    p->event_count = 0;
}

/* ---- storage jobs ---- */

static void step_writes(struct shell *s, const struct storage_job *job, struct step_origin origin)
{
    struct event events[STEP_EVENTS_MAX];
    struct bytes keys[STEP_EVENTS_MAX];
    for (uint32_t i = 0; i < job->put_count; i++) {
        events[i].type = EV_STORE_WRITTEN;
        events[i].written = job->event.written;
        events[i].written.op = job->ops[i];
        keys[i] = job->puts[i].key;
    }
    origin.keys = keys;
    step_all(s, events, job->put_count, origin);
}

void step_job(struct shell *s, const struct storage_job *job)
{
    struct step_origin origin = {.arrived_us = job->arrived_us,
                                 .disk_us = job->took_us,
                                 .keys = job->type == EF_STORE_READ ? &job->put.key : NULL};
    if (job->put_count) {
        step_writes(s, job, origin);
        return;
    }
    step_renew_time(&s->stepper); /* The job may have kept the loop waiting. */
    step_all(s, &job->event, 1, origin);
}
