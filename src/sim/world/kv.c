#include "sim/world/kv.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/number.h"
#include "model/majority.h"
#include "client/txn/txn_runner.h"
#include "sim/world/internal.h"
#include "sim/check/retired.h"

#define KV_SLOTS (SIM_NODES_MAX + 64u) /* nodes, and their aliases */

struct sim_kv {
    struct sim *sim;
    struct client *core;
    uint32_t party, place;
    struct sim_timer tick;
    uint64_t steps;
    struct core_pool cores; /* of its own machine */
    struct thread own;
    struct thread *thread; /* its own, or that of all clients */
    struct sim_conn *conns[KV_SLOTS];
    uint64_t dials[KV_SLOTS]; /* of several attempts only the latest counts */
    struct list diallings;
    void (*sent)(const struct message *m, void *arg);
    void *sent_arg;
    uint64_t paused_until_us;
    const struct machine_clock *clock;
};

struct dialling {
    struct sim_timer timer;
    struct list link;
    struct sim_kv *kv;
    uint32_t slot;
    uint64_t dial;
    struct addr addr;
};

static void pump(struct sim_kv *kv);

static uint64_t mono_us(const struct sim_kv *kv)
{
    return machine_clock_mono_us(kv->clock, kv->sim->now_us);
}

/* As kv_awake_us. A workload that submits a request during a sleep wakes the machine for that moment. */
static uint64_t awake_us(struct sim_kv *kv)
{
    struct now now = machine_clock_read(kv->clock, kv->sim->now_us, SIM_WALL_MS + kv->sim->now_us / 1000);
    (void)client_notice_sleep(kv->core, now);
    return now.mono_us;
}

static void fire_dial(struct sim *s, struct sim_timer *t)
{
    list_remove(&((struct dialling *)t)->link);
    struct dialling d = *(struct dialling *)t;
    free(t);
    struct sim_kv *kv = d.kv;
    if (kv->dials[d.slot] != d.dial)
        return;
    struct process *to = process_at(s, &d.addr);
    if (!to || net_stalls(s, kv->place, to->index) || net_stalls(s, to->index, kv->place)) {
        client_lost(kv->core, mono_us(kv), d.slot, "refused");
    } else {
        kv->conns[d.slot] = net_connect(
            s, (struct end){.kv = kv, .party = kv->party, .place = kv->place, .member = d.slot}, to->index);
        client_connected(kv->core, mono_us(kv), d.slot);
    }
    pump(kv);
}

static void dial(struct sim_kv *kv, uint32_t slot, const struct addr *addr)
{
    KV_ASSERT(slot < KV_SLOTS);
    struct dialling *d = sim_must(calloc(1, sizeof *d));
    d->timer.fire = fire_dial;
    d->kv = kv;
    list_push_back(&kv->diallings, &d->link);
    d->slot = slot;
    d->dial = ++kv->dials[slot];
    d->addr = *addr;
    struct sim *s = kv->sim;
    const struct process *to = process_at(s, addr);
    uint64_t far_us = to && s->served.watching ? 2 * sim_link(s, 0, to->index)->delay_max_us : 0;
    sim_schedule(s, &d->timer,
                 s->now_us + far_us + sim_between(s, s->config.delay_min_us, s->config.delay_max_us));
}

static void hang_up(struct sim_kv *kv, uint32_t slot)
{
    struct sim_conn *c = kv->conns[slot];
    kv->dials[slot]++;
    kv->conns[slot] = NULL;
    if (c)
        net_close(kv->sim, c, 0);
}

static void send_to(struct sim_kv *kv, uint32_t slot, const struct message *m)
{
    if (kv->conns[slot]) {
        kv->conns[slot]->ends[0].sends_batches = true;
        net_send(kv->sim, kv->conns[slot], 0, m);
    }
    if (kv->sent && m->type == MSG_REQUEST)
        kv->sent(m, kv->sent_arg);
}

static void carry_out(struct sim_kv *kv)
{
    struct client_effect e;
    while (client_next_effect(kv->core, &e)) {
        switch (e.type) {
        case CLIENT_DIAL: dial(kv, e.node, &e.addr); break;
        case CLIENT_CLOSE: hang_up(kv, e.node); break;
        case CLIENT_SEND:
            send_to(kv, e.node, &e.message);
            for (uint32_t i = 0; i < e.more_count; i++)
                send_to(kv, e.more[i], &e.message);
            break;
        case CLIENT_LOG: break;
        }
    }
}

/* After each call into the core. */
static void pump(struct sim_kv *kv)
{
    struct client_done *done;
    carry_out(kv);
    while ((done = client_next_done(kv->core))) {
        /* The callbacks of some workloads judge "served" too, so the exemption covers them. */
        bool watching = kv->sim->served.watching;
        kv->sim->served.watching = watching && !retired_excuses(kv->sim, kv->core, done);
        observe(kv->sim, (struct sim_event){.type = SIM_OPERATION_ENDED, .party = kv->party, .done = done});
        served_judge(kv->sim, done);
        client_done_call(done);
        kv->sim->served.watching = watching;
        client_done_release(kv->core, done);
        carry_out(kv);
    }
    const struct client_event *e;
    while ((e = client_next_event(kv->core))) {
        coverage_note(&kv->sim->coverage, FEATURE_BIT(WATCH), kv->sim->active_faults);
        e->told(&e->event, e->arg);
        client_event_release(kv->core);
    }
    if (!kv->sim->config.check_steps || kv->steps++ % kv->sim->config.check_steps == 0)
        client_check(kv->core);
    uint64_t deadline_us = client_deadline_us(kv->core);
    if (deadline_us == UINT64_MAX)
        sim_cancel(kv->sim, &kv->tick);
    else
        sim_schedule(kv->sim, &kv->tick, machine_clock_due_us(kv->clock, kv->sim->now_us, deadline_us));
}

uint64_t sim_kv_resumes_us(const struct sim_kv *kv)
{
    return max_u64(kv->paused_until_us, kv->clock->wakes_us);
}

const struct machine_clock *sim_kv_clock(const struct sim_kv *kv)
{
    return kv->clock;
}

static bool waits_for_resume(struct sim_kv *kv, struct sim_timer *t)
{
    uint64_t until_us = sim_kv_resumes_us(kv);
    if (kv->sim->now_us >= until_us)
        return false;
    sim_schedule(kv->sim, t, until_us);
    return true;
}

static void fire_tick(struct sim *s, struct sim_timer *t)
{
    (void)s;
    struct sim_kv *kv = container_of(t, struct sim_kv, tick);
    if (waits_for_resume(kv, t))
        return;
    client_tick(kv->core, awake_us(kv));
    pump(kv);
}

/* Of an operation that libkv coordinates each of the nodes that were asked answers: to the client's thread
 * one of them is a part of it. */
static uint32_t answers(const struct sim *s, enum message_type type)
{
    switch (type) {
    case MSG_WRITE_ACK: return s->config.replicas;
    case MSG_READ_REPLY: return majority_of(s->config.replicas);
    default: return 1;
    }
}

bool sim_kv_defers(struct sim *s, struct sim_kv *kv, struct sim_timer *t, enum message_type type)
{
    uint32_t ns = s->config.service.client_ns;
    return waits_for_resume(kv, t) || (ns && thread_takes(s, kv->thread, t, ns / answers(s, type)));
}

void sim_kv_message(struct sim *s, struct sim_conn *c, struct message *m)
{
    (void)s;
    struct sim_kv *kv = c->ends[0].kv;
    client_message(kv->core, awake_us(kv), c->ends[0].member, m);
    pump(kv);
}

void sim_kv_receiving(struct sim_conn *c, const struct frame *frame)
{
    struct sim_kv *kv = c->ends[0].kv;
    client_heard(kv->core, awake_us(kv), c->ends[0].member, frame->id, frame->bytes);
    pump(kv);
}

void sim_kv_conn_lost(struct sim *s, struct sim_conn *c)
{
    (void)s;
    struct sim_kv *kv = c->ends[0].kv;
    uint32_t slot = c->ends[0].member;
    if (kv->conns[slot] != c)
        return;
    kv->conns[slot] = NULL;
    client_lost(kv->core, mono_us(kv), slot, "closed by the node");
    pump(kv);
}

struct sim_kv *sim_kv_create(struct sim *s)
{
    struct sim_kv *kv = sim_must(calloc(1, sizeof *kv));
    char nodes[SIM_NODES_MAX * 24] = "";
    size_t len = 0;
    for (uint32_t i = 1; i <= s->config.nodes; i++)
        len += (size_t)snprintf(nodes + len, sizeof nodes - len, "%s%s:%u", i > 1 ? "," : "",
                                s->processes[i].setup.addr.host, s->processes[i].setup.addr.port);
    if (s->processes[1].setup.told.port)
        (void)snprintf(nodes + len, sizeof nodes - len, ",%s:%u", SIM_ANYBODY.host, SIM_ANYBODY.port);
    kv->sim = s;
    kv->clock = &s->client_machines[s->kv_count % SIM_CLIENT_MACHINES];
    kv->party = SIM_PARTY_CLIENT + s->kv_count++;
    list_init(&kv->diallings);
    list_init(&kv->cores.ready);
    kv->cores.cores = 1;
    thread_init(&kv->own, &kv->cores);
    kv->thread = s->config.service.cores ? &s->client_thread : &kv->own;
    kv->tick = (struct sim_timer){.fire = fire_tick, .embedded = true};
    struct kv_options options = {.nodes = nodes};
    KV_ASSERT(client_create(&options, prng_u64(&s->prng), &kv->core, NULL, 0) == KV_OK);
    if (s->config.table_max)
        client_txn_narrow(kv->core, s->config.table_max / 4 + 1);
    return kv;
}

void sim_kv_destroy(struct sim_kv *kv)
{
    struct client_done *done;
    if (!kv)
        return;
    sim_cancel(kv->sim, &kv->tick);
    client_shutdown(kv->core, mono_us(kv));
    carry_out(kv);
    while ((done = client_next_done(kv->core)))
        client_done_release(kv->core, done);
    for (uint32_t slot = 0; slot < KV_SLOTS; slot++)
        hang_up(kv, slot);
    list_each_safe (it, &kv->diallings) {
        struct dialling *d = container_of(it, struct dialling, link);
        sim_cancel(kv->sim, &d->timer);
        free(d);
    }
    client_destroy(kv->core);
    thread_stop(kv->sim, &kv->own);
    free(kv);
}

uint32_t sim_kv_party(const struct sim_kv *kv)
{
    return kv->party;
}

void sim_kv_tell(struct sim_kv *kv, uint32_t node)
{
    char text[ADDR_TEXT_MAX];
    addr_format(&sim_setup(kv->sim, node)->addr, text);
    KV_ASSERT(client_add_nodes(kv->core, mono_us(kv), text) == KV_OK);
    pump(kv);
}

int sim_kv_submit(struct sim_kv *kv, const struct client_order *order)
{
    int rc = client_submit(kv->core, awake_us(kv), order);
    coverage_note(&kv->sim->coverage, features_of(order), kv->sim->active_faults);
    if (rc == KV_OK)
        observe(kv->sim, (struct sim_event){.type = SIM_OPERATION_BEGAN, .party = kv->party, .order = order});
    pump(kv);
    return rc;
}

struct kv_follower *sim_kv_follow(struct sim_kv *kv, const struct client_following *following)
{
    struct kv_follower *follower;
    KV_ASSERT(client_follow(kv->core, awake_us(kv), following, &follower) == KV_OK);
    pump(kv);
    return follower;
}

void sim_kv_unfollow(struct sim_kv *kv, struct kv_follower *follower)
{
    client_unfollow(kv->core, follower);
    pump(kv);
}

void sim_kv_tap(struct sim_kv *kv, void (*sent)(const struct message *m, void *arg), void *arg)
{
    kv->sent = sent;
    kv->sent_arg = arg;
}

bool sim_kv_inject(struct sim_kv *kv, const struct message *m)
{
    uint32_t slots[KV_SLOTS], count = 0;
    for (uint32_t slot = 0; slot < KV_SLOTS; slot++)
        if (kv->conns[slot])
            slots[count++] = slot;
    if (count > 0)
        net_send(kv->sim, kv->conns[slots[sim_between(kv->sim, 0, count - 1)]], 0, m);
    return count > 0;
}

void sim_kv_place(struct sim_kv *kv, uint32_t node)
{
    kv->place = node;
}

void sim_kv_pause(struct sim_kv *kv, uint64_t us)
{
    kv->paused_until_us = kv->sim->now_us + us;
}

void sim_kv_set_datacenter(struct sim_kv *kv, const char *name)
{
    KV_ASSERT(client_use_datacenter(kv->core, &(struct kv_locality){.datacenter = name}) == KV_OK);
}

void sim_kv_stop_after(struct sim_kv *kv, enum kv_txn_step step)
{
    client_txn_stop_after(kv->core, step);
}

void sim_kv_set_waits(struct sim_kv *kv)
{
    client_set_waits(kv->core);
}

uint64_t sim_kv_time_ms(const struct sim_kv *kv)
{
    return client_time_ms(kv->core, mono_us(kv));
}

uint64_t sim_kv_confirmed_time_ms(const struct sim_kv *kv)
{
    return client_confirmed_time_ms(kv->core, mono_us(kv));
}

uint32_t sim_kv_pending(const struct sim_kv *kv)
{
    return client_pending(kv->core);
}
