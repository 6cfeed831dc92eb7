/* The storage jobs of a process. With `batching`, a replica's consecutive reads, or writes, of one step complete together, as
 * they do in server/shell/step.c. */
#include <stdlib.h>

#include "sim/world/expiry.h"
#include "sim/world/internal.h"

/* Storage jobs that will be finished together, unless the process dies first. */
struct job_done {
    struct sim_timer timer;
    uint32_t node;
    uint64_t serial;
    enum effect_type type;
    uint32_t count;
    struct sim_job *jobs[STEP_EVENTS_MAX];
    uint32_t pause_us; /* For the completion of a merge. */
};

static bool lives(const struct sim *s, uint32_t node, uint64_t serial)
{
    return s->processes[node].node && s->processes[node].serial == serial;
}

static void fire_job(struct sim *s, struct sim_timer *t)
{
    struct job_done j = *(struct job_done *)t;
    if (process_defers(s, j.node, t, 0))
        return;
    free(t);
    if (!lives(s, j.node, j.serial))
        return; /* the crash took care of it */
    struct process *p = &s->processes[j.node];
    struct event events[STEP_EVENTS_MAX];
    arena_reset(&s->arena);
    if (s->now_us >= p->synced_us + (s->config.sync == SIM_SYNC_NONE ? SIM_WRITEBACK_US : SIM_SYNC_US)) {
        sim_store_sync(p->store);
        p->synced_us = s->now_us;
    }
    for (uint32_t i = 0; i < j.count; i++) {
        struct event *e = &events[i];
        sim_store_finish(p->store, j.jobs[i], &s->arena, e);
        if (j.pause_us)
            e->written.pause_us = j.pause_us;
        if (e->type == EV_STORE_WRITTEN && e->written.status == KV_E_FULL)
            s->tally.counts[TALLY_DISK_FULL]++;
    }
    for (uint32_t done = 0; done < j.count && p->node;)
        done += process_step_many(s, p, events + done, j.count - done);
    for (uint32_t i = 0; i < j.count; i++)
        sim_job_release(j.jobs[i], &events[i]);
}

void process_submit(struct sim *s, struct process *p, struct effect *e)
{
    enum effect_type type = e->type;
    bool is_read = type == EF_STORE_READ;
    bool shares = s->config.batching && (is_read || type == EF_STORE_WRITE) && id_owner(e->op) == ID_REPLICA;
    uint64_t pause_us = overload_pause_us(s, p->index, e);
    sim_expiry_check(s, p, e);
    struct sim_job *job = sim_store_submit(p->store, e);
    struct job_done *j = s->open_job;
    if (shares && j && j->type == type && j->count < STEP_EVENTS_MAX) {
        j->jobs[j->count++] = job;
        return;
    }
    j = sim_must(malloc(sizeof *j));
    *j = (struct job_done){.timer.fire = fire_job, .node = p->index, .serial = p->serial, .type = type};
    j->pause_us = type == EF_STORE_MERGE ? (uint32_t)pause_us : 0;
    j->jobs[j->count++] = job;
    s->open_job = shares ? j : NULL;
    if (p->loop.pool && sim_job_is_write(job)) {
        disk_takes(s, &p->disk, &j->timer);
        return;
    }
    uint64_t at = s->now_us + sim_between(s, s->config.disk_min_us, s->config.disk_max_us);
    at += sim_job_is_write(job) ? 0 : pause_us;
    if (is_read)
        at += thread_owes(s, &p->loop, s->config.service.read_ns);
    if (p->setup.disk_extra_us) {
        s->tally.counts[TALLY_DISK_SLOW]++;
        at += sim_between(s, 0, p->setup.disk_extra_us);
    }
    if (sim_job_is_write(job)) {
        at = at > p->last_write_us ? at : p->last_write_us;
        p->last_write_us = at;
        if (heap_contains(&p->doom.at))
            sim_schedule(s, &p->doom, sim_between(s, s->now_us, at));
    }
    sim_schedule(s, &j->timer, at);
}
