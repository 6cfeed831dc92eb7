/* A node as a process: what kvd's shell does, on virtual time. Effects become packets, storage jobs and
 * dialled connections; what they cause comes back as events. */
#include <stdio.h>
#include <stdlib.h>

#include "server/node/recovery/generation.h"
#include "sim/world/expiry.h"
#include "sim/world/internal.h"
#include "sim/world/rings.h"

bool process_defers(struct sim *s, uint32_t node, struct sim_timer *t, uint64_t ns)
{
    struct process *p = &s->processes[node];
    if (!p->paused)
        return p->node && thread_takes(s, &p->loop, t, ns);
    list_push_back(&p->backlog, &t->waiting);
    return true;
}

/* All that has waited happens now, in order. */
static void fire_backlog(struct sim *s, struct process *p)
{
    p->paused = false;
    machine_clock_set_state(&p->clock, s->now_us, MACHINE_AWAKE);
    list_each_safe (it, &p->backlog) {
        list_remove(it);
        sim_schedule(s, container_of(it, struct sim_timer, waiting), s->now_us);
    }
}

/* A newer belief of a member replaces an older one, never the other way round. */
static void watch_beliefs(struct sim *s, struct process *p)
{
    const struct ring *ring = node_ring(p->node);
    bool new_ring = ring && ring->value.epoch != p->epoch_believed;
    p->epoch_believed = ring ? ring->value.epoch : 0;
    for (uint32_t i = 0; ring && i < ring->value.member_count; i++) {
        uint32_t member = ring->value.members[i].id;
        struct belief_seen *seen = &p->believed[member], now;
        if (!sim_look_belief(p->node, member, &now.generation, &now.incarnation))
            continue;
        bool older = now.generation != seen->generation ? now.generation < seen->generation
                                                        : now.incarnation < seen->incarnation;
        bool met_again =
            new_ring && now.generation == 0; /* it was given up for a change, and is asked anew */
        if (older && !met_again && !s->gullible) {
            s->gullible = p->index;
            observe_violation(s, "members", NO_KEY, p->index, sim_ring_process(s, ring, member));
        }
        *seen = now;
    }
}

static void fire_tick(struct sim *s, struct sim_timer *t)
{
    struct process *p = container_of(t, struct process, tick);
    if (process_defers(s, p->index, t, 0))
        return;
    struct census census;
    struct event e = {.type = EV_TICK, .census = sim_expiry_census(s, p, &census)};
    watch_beliefs(s, p);
    process_step(s, p, &e);
}

static void fire_doom(struct sim *s, struct sim_timer *t)
{
    struct process *p = container_of(t, struct process, doom);
    if (p->doom_is_power)
        sim_power_cut(s, p->index);
    else
        sim_kill(s, p->index);
}

void process_tell_gaps(struct sim *s, struct process *p)
{
    struct event e = {.type = EV_STORE_GAPS};
    e.gaps.gaps = sim_store_gaps(p->store, &e.gaps.mending);
    if (p->node && e.gaps.gaps->count)
        process_step(s, p, &e);
}

static void fire_torn(struct sim *s, struct sim_timer *t)
{
    struct process *p = container_of(t, struct process, torn);
    if (!process_defers(s, p->index, t, 0))
        process_tell_gaps(s, p);
}

void process_init(struct sim *s, uint32_t index)
{
    struct process *p = &s->processes[index];
    p->index = index;
    p->clock.mono_us = 1000000;
    list_init(&p->backlog);
    list_init(&p->cores.ready);
    p->cores.cores = 1;
    struct core_pool *cores = !service_is_on(&s->config.service) ? NULL
                              : s->config.service.cores          ? &s->cores
                                                                 : &p->cores;
    thread_init(&p->loop, cores);
    disk_init(&p->disk, cores);
    p->tick = (struct sim_timer){.fire = fire_tick, .embedded = true};
    p->doom = (struct sim_timer){.fire = fire_doom, .embedded = true};
    p->torn = (struct sim_timer){.fire = fire_torn, .embedded = true};
    snprintf(p->setup.name, sizeof p->setup.name, "n%u", index);
    snprintf(p->setup.cluster, sizeof p->setup.cluster, "sim");
    snprintf(p->setup.addr.host, sizeof p->setup.addr.host, "127.0.0.1");
    p->setup.addr.port = (uint16_t)(7600 + index);
    p->setup.weight = 1;
    p->setup.partitions = s->config.partitions;
    p->setup.replicas = s->config.replicas;
    struct node_founder *f = &s->founders[index - 1];
    memcpy(f->name, p->setup.name, sizeof f->name);
    f->addr = p->setup.addr;
    s->join[index - 1] = p->setup.addr;
    process_new_store(s, p);
}

/* What waited for them happens now, and finds the process gone. */
static void stop_threads(struct sim *s, struct process *p)
{
    thread_stop(s, &p->loop);
    disk_stop(s, &p->disk);
    sim_cancel(s, &p->tick);
    sim_cancel(s, &p->doom);
    sim_cancel(s, &p->torn);
}

void process_deinit(struct sim *s, struct process *p)
{
    fire_backlog(s, p);
    stop_threads(s, p);
    if (p->node)
        node_destroy(p->node);
    sim_store_destroy(p->store);
    sim_store_destroy(p->displaced);
    buf_deinit(&p->log);
}

static struct process *anybody(struct sim *s)
{
    uint32_t first = (uint32_t)prng_below(&s->prng, s->config.nodes);
    for (uint32_t i = 0; i < s->config.nodes; i++) {
        struct process *p = &s->processes[1 + (first + i) % s->config.nodes];
        if (p->node)
            return p;
    }
    return NULL;
}

struct process *process_at(struct sim *s, const struct addr *addr)
{
    if (addr->port == SIM_ANYBODY.port)
        return anybody(s);
    for (uint32_t i = 1; i <= s->config.nodes; i++)
        if (s->processes[i].node && addr_eq(&s->processes[i].setup.addr, addr))
            return &s->processes[i];
    return NULL;
}

static uint64_t wall_ms(struct sim *s, const struct process *p)
{
    int64_t skew_ms = sim_clock_offset_ms(s, p->index);
    s->skew_min_ms = skew_ms < s->skew_min_ms ? skew_ms : s->skew_min_ms;
    s->skew_max_ms = skew_ms > s->skew_max_ms ? skew_ms : s->skew_max_ms;
    return (uint64_t)((int64_t)(SIM_WALL_MS + s->now_us / 1000) + skew_ms);
}

/* ---- effects ---- */

static struct sim_conn *conn_of(struct sim *s, struct process *p, struct endpoint at, int *end)
{
    *end = at.conn ? 1 : 0;
    struct sim_conn *c = at.conn                      ? net_find(s, at.conn)
                         : at.peer <= SIM_MEMBERS_MAX ? p->dials[at.peer].conn
                                                      : NULL;
    return c && c->ends[*end].open ? c : NULL;
}

static void log_line_of(struct sim *s, struct process *p, const char *text)
{
    KV_ASSERT(buf_printf(&p->log, "%s\n", text) == KV_OK);
    if (s->config.log)
        s->config.log(p->index, s->now_us, text);
}

/* Whether the ring that its disk knows has given it up: for the change that is under way, or for good, when
 * it has missed what it would need and its place is left to the next node of its name. */
static bool is_given_up(const struct process *p)
{
    struct ring_value v;
    if (ring_value_decode(sim_store_meta(p->store, META_RING), &v) != KV_OK)
        return false;
    const struct member *m = ring_value_find_name(&v, p->setup.name);
    bool given_up = m && (m->dead || m->store_id == 0);
    ring_value_deinit(&v);
    return given_up;
}

/* A node that must not go on as it is ends, and is started again, as a service would be; or it has left the
 * ring, died before it could say so, and finds out at its next start. */
static bool leaves_rightly(const struct sim *s, const struct process *p, int status)
{
    bool is_out = is_given_up(p) || (sim_ring(s) && !sim_member(s, p->index));
    return status == KV_OK || (status == KV_E_STALE_STORE && p->put_back) ||
           (status == KV_E_NOT_MEMBER && is_out);
}

static bool is_handshake(const struct message *m)
{
    return m->type == MSG_HELLO || m->type == MSG_WELCOME || m->type == MSG_REFUSED;
}

static void carry_out(struct sim *s, struct process *p, struct effect *e)
{
    int end;
    struct sim_conn *c;
    switch (e->type) {
    case EF_NONE:
    case EF_ACCEPT: break;
    case EF_SEND:
        c = conn_of(s, p, e->send.to, &end);
        if (c && !is_handshake(&e->send.message))
            process_is_heard(s, p);
        if (c && !sim_strands(s, p->index, &e->send.message))
            net_send(s, c, end, &e->send.message);
        break;
    case EF_DATAGRAM: net_datagram(s, p->index, &e->datagram.to, &e->datagram.message); break;
    case EF_PEER: process_want_peer(s, p, e->peer.member, &e->peer.addr, e->peer.later); break;
    case EF_CLOSE:
        c = conn_of(s, p, e->conn.at, &end);
        if (c)
            net_close(s, c, end);
        break;
    case EF_LOG: log_line_of(s, p, e->log.text); break;
    case EF_EXIT:
        p->exiting = true;
        p->exit_status = e->exit.status;
        if (!s->failed && !leaves_rightly(s, p, e->exit.status)) {
            s->failed = p->index;
            snprintf(s->failure, sizeof s->failure, "%s", e->exit.text);
        }
        log_line_of(s, p, e->exit.text);
        break;
    default: process_submit(s, p, e); break; /* All other effects are for the store. */
    }
}

/* Where it has found the others it looks for them with its next store, too; or it is told, since all may have
 * moved meanwhile. */
static void keep_others(struct process *p)
{
    struct addr others[MEMBERS_MAX];
    uint32_t count = node_others(p->node, others);
    p->others_count = 0;
    for (uint32_t i = 0; i < count && i < SIM_OTHERS_MAX - 1; i++)
        p->others[p->others_count++] = others[i];
    if (p->setup.told.port)
        p->others[p->others_count++] = p->setup.told;
}

static void end_process(struct sim *s, struct process *p)
{
    observe_node(s, SIM_NODE_DOWN, p->index, p->exited ? "exits" : "crashes");
    if (node_fate(p->node) == NODE_REJOINS)
        keep_others(p);
    net_process_gone(s, p->index, p->serial);
    s->tally.counts[TALLY_WRITE_TORN] += sim_store_crash(p->store, &s->prng);
    fire_backlog(s, p);
    stop_threads(s, p);
    sim_look_counters(p->node, &s->tally);
    node_destroy(p->node);
    p->node = NULL;
    memset(p->dials, 0, sizeof p->dials);
    memset(p->believed, 0, sizeof p->believed);
    p->epoch_seen = 0;
    p->epoch_believed = 0;
    sim_note(s, p->index, UINT64_MAX);
}

uint32_t process_step_many(struct sim *s, struct process *p, const struct event *events, uint32_t count)
{
    KV_ASSERT(p->node && !s->stepping && !p->paused);
    s->stepping = true;
    sim_note(s, p->index, events->type);
    struct now now = machine_clock_read(&p->clock, s->now_us, wall_ms(s, p));
    uint32_t taken = node_step_many(p->node, now, events, count, &s->out);
    s->tally.counts[events->type == EV_MESSAGE ? TALLY_STEP_MESSAGES : TALLY_STEP_JOBS] += taken > 1;
    if (p->steps++ % (s->config.check_steps ? s->config.check_steps : SIM_CHECK_STEPS) == 0)
        node_check(p->node);
    observe_view(s, p->index);
    sim_rings_watch(s, p->index);
    for (uint32_t i = 0; i < s->out.count; i++)
        carry_out(s, p, &s->out.effects[i]);
    outbox_reset(&s->out);
    s->stepping = false;
    s->open_job = NULL;
    if (p->exiting) {
        p->exiting = false;
        p->exited = true;
        end_process(s, p);
        return taken;
    }
    uint64_t deadline_us = node_deadline_us(p->node);
    if (deadline_us == UINT64_MAX)
        sim_cancel(s, &p->tick);
    else
        sim_schedule(s, &p->tick, machine_clock_due_us(&p->clock, s->now_us, deadline_us));
    return taken;
}

void process_step(struct sim *s, struct process *p, const struct event *e)
{
    (void)process_step_many(s, p, e, 1);
}

/* ---- start and end ---- */

struct sim_setup *sim_setup(struct sim *s, uint32_t node)
{
    return &s->processes[node].setup;
}

struct sim_usage sim_usage(const struct sim *s, uint32_t node)
{
    const struct process *p = &s->processes[node];
    struct sim_usage u = s->net.sent[node];
    u.core_us = thread_busy_us(s, &p->loop) + thread_busy_us(s, &p->disk.thread);
    u.disk_us = disk_busy_us(s, &p->disk);
    u.syncs = p->disk.syncs;
    u.rows = p->disk.rows;
    return u;
}

void sim_move(struct sim *s, uint32_t node)
{
    struct process *p = &s->processes[node];
    KV_ASSERT(!p->node);
    p->setup.addr.port = (uint16_t)(8000 + s->moves++ % 50000);
    s->join[node - 1] = p->setup.addr;
}

struct node *sim_node(struct sim *s, uint32_t node)
{
    return s->processes[node].node;
}

static uint64_t meta_u64(const struct process *p, const char *name)
{
    struct bytes value = sim_store_meta(p->store, name);
    return value.len == 8 ? be64_get(value.data) : 0;
}

int sim_start(struct sim *s, uint32_t node)
{
    struct process *p = &s->processes[node];
    KV_ASSERT(!p->node);
    if (p->setup.disk_refuses) {
        s->tally.counts[TALLY_DISK_REFUSED]++;
        return KV_E_IO;
    }
    if (p->serial)
        s->tally.counts[TALLY_RESTART]++;
    bool is_founder = node <= s->config.founders;
    bool anew = is_founder && p->others_count;
    bool only_told = p->setup.told.port || (is_founder && !p->wiped);
    uint64_t seed = prng_u64(&s->prng), previous_generation = meta_u64(p, META_GENERATION);
    uint64_t generation = generation_next(previous_generation, seed);
    sim_store_begin_generation(p->store, generation);
    struct node_config config = {
        .name = p->setup.name,
        .cluster = p->setup.cluster,
        .zone = p->setup.zone,
        .datacenter = p->setup.datacenter,
        .replication = p->setup.replication.count ? &p->setup.replication : NULL,
        .weight = p->setup.weight,
        .addr = p->setup.addr,
        .replicas = p->setup.replicas,
        .partitions = p->setup.partitions,
        .value_max_bytes = VALUE_MAX_BYTES,
        .seed = seed,
        .topology = &s->config.topology,
        .hub = s->config.topology != TOPOLOGY_RING ? s->processes[SIM_HUB].setup.name : NULL,
        .swim = swim_config_default(),
        .repair_round_us = s->config.repair_round_us ? s->config.repair_round_us : SIM_REPAIR_ROUND_US,
        .purge_interval_us = s->config.purge_us,
        .standin_after_us = s->config.standin_us ? s->config.standin_us : SIM_STANDIN_US,
        .aside_after_us = s->config.aside_us,
        .return_within_us = s->config.return_us,
        .table_max = s->config.table_max,
        .row_age_max_ms = s->config.row_age_max_ms,
        .keep_expired_ms = s->config.keep_expired_ms,
        .hints_max_bytes = s->config.hints_max_bytes,
        .founders = s->founders,
        .founder_count = is_founder && !anew ? s->config.founders : 0,
        .join = anew        ? p->others
                : only_told ? &p->setup.told
                            : s->join,
        .join_count = anew        ? p->others_count
                      : only_told ? p->setup.told.port != 0
                                  : s->config.founders,
        .store_id = sim_store_id(p->store),
        .generation = generation,
        .previous_generation = previous_generation,
        .hlc_floor = meta_u64(p, META_FLOOR),
        .ring = sim_store_meta(p->store, META_RING),
        .accepted = sim_store_meta(p->store, META_ACCEPTED),
        .transfer = sim_store_meta(p->store, META_TRANSFER),
        .sequence = sim_store_sequence(p->store),
        .member = meta_u64(p, META_MEMBER),
        .paxos = sim_store_meta(p->store, META_PAXOS),
        .stores = sim_store_meta(p->store, META_STORES),
        .addresses = sim_store_meta(p->store, META_ADDRESSES),
        .promises = sim_store_meta(p->store, META_PROMISES),
        .returns = sim_store_meta(p->store, META_RETURNS),
        .snapshot = sim_store_meta(p->store, META_SNAPSHOT),
        .support = sim_store_meta(p->store, META_SUPPORT),
        .floors = sim_store_meta(p->store, META_FLOORS),
        .doubts = sim_store_meta(p->store, META_DOUBTS),
        .locks = sim_store_meta(p->store, META_LOCKS),
    };
    char error[256];
    int rc = node_create(&config, &p->node, error);
    if (rc != KV_OK)
        fprintf(stderr, "node %u: %s: %s\n", node, kv_error_word(rc), error);
    KV_ASSERT(rc == KV_OK);
    p->serial = ++s->next_serial;
    p->exited = false;
    p->last_write_us = s->now_us;
    for (uint32_t member = 1; member <= SIM_MEMBERS_MAX; member++) {
        uint64_t bytes;
        uint32_t count = sim_store_hints(p->store, member, &bytes);
        if (count)
            KV_ASSERT(node_hint_total(p->node, member, count, bytes) == KV_OK);
    }
    observe_node(s, SIM_NODE_STARTED, node, NULL);
    struct event e = {.type = EV_START};
    process_step(s, p, &e);
    process_tell_gaps(s, p);
    return KV_OK;
}

void sim_kill(struct sim *s, uint32_t node)
{
    if (s->processes[node].node)
        end_process(s, &s->processes[node]);
}

void sim_power_cut(struct sim *s, uint32_t node)
{
    sim_kill(s, node);
    observe_node(s, SIM_NODE_POWER_CUT, node, NULL);
    s->tally.counts[TALLY_WRITE_LOST] += sim_store_power_cut(s->processes[node].store, &s->prng);
}

void sim_doom(struct sim *s, uint32_t node, bool power, uint64_t us)
{
    struct process *p = &s->processes[node];
    KV_ASSERT(p->node);
    p->doom_is_power = power;
    sim_schedule(s, &p->doom, s->now_us + us);
}

void sim_spare(struct sim *s, uint32_t node)
{
    sim_cancel(s, &s->processes[node].doom);
}

void sim_stop(struct sim *s, uint32_t node)
{
    struct event e = {.type = EV_STOP};
    process_step(s, &s->processes[node], &e);
}

void sim_pause(struct sim *s, uint32_t node)
{
    KV_ASSERT(s->processes[node].node);
    s->processes[node].paused = true;
    observe_node(s, SIM_NODE_PAUSED, node, NULL);
}

void sim_resume(struct sim *s, uint32_t node)
{
    if (!s->processes[node].paused)
        return;
    observe_node(s, SIM_NODE_RESUMED, node, NULL);
    fire_backlog(s, &s->processes[node]);
}

bool sim_paused(const struct sim *s, uint32_t node)
{
    return s->processes[node].paused;
}

bool sim_exited(const struct sim *s, uint32_t node, int *status)
{
    *status = s->processes[node].exit_status;
    return s->processes[node].exited;
}

uint32_t sim_failed(const struct sim *s, const char **why)
{
    *why = s->failure;
    return s->failed;
}

uint32_t sim_backwards(const struct sim *s)
{
    return s->backwards;
}

uint32_t sim_crossed(const struct sim *s)
{
    return s->crossed;
}

uint32_t sim_gullible(const struct sim *s)
{
    return s->gullible;
}

uint32_t sim_logged(const struct sim *s, uint32_t node, const char *text)
{
    uint32_t count = 0;
    const struct buf *log = &s->processes[node].log;
    for (const char *at = log->len ? (const char *)log->data : ""; (at = strstr(at, text));
         at += strlen(text))
        count++;
    return count;
}
