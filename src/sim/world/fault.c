#include "sim/world/fault.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/list.h"
#include "sim/world/fault_state.h"
#include "sim/world/look.h"
#include "sim/world/operator.h"
#include "sim/plan.h"
#include "sim/world/rings.h"

#define STOP_LIMIT_US UINT64_C(10000000)

/* What befalls a change of the ring on purpose. */
#define AT_NEW_RINGS                                                                             \
    (FAULT_BIT(CRASH) | FAULT_BIT(POWER) | FAULT_BIT(STOP) | FAULT_BIT(PAUSE) | FAULT_BIT(CUT) | \
     FAULT_BIT(ONE_WAY) | FAULT_BIT(PARTITION) | FAULT_BIT(PARTIAL) | FAULT_BIT(CLOG) |          \
     FAULT_BIT(SLOW_DISK) | FAULT_BIT(SLEEP))

/* ---- beginning ---- */

static bool is_process_fault(enum fault_class c)
{
    return c == FAULT_CRASH || c == FAULT_POWER || c == FAULT_STOP || c == FAULT_PAUSE || c == FAULT_WIPE ||
           c == FAULT_REFUSED_DISK || c == FAULT_RESTORE || c == FAULT_MOVE || c == FAULT_ZONE ||
           c == FAULT_SLEEP || c == FAULT_LONE_ACCEPT;
}

static bool is_machine_fault(enum fault_class c)
{
    return FAULT_OF_MACHINES >> c & 1;
}

/* Whether something has been done to the node's process that is not over. */
static bool is_struck(const struct faults *f, uint32_t node)
{
    for (uint32_t i = 0; i < ACTIVE_MAX; i++)
        if (f->active[i].active && f->active[i].a == node && is_process_fault(f->active[i].class))
            return true;
    return false;
}

static bool is_taken(const struct faults *f, uint32_t node)
{
    return is_struck(f, node) || !sim_node(f->sim, node) || sim_paused(f->sim, node);
}

bool faults_present(const struct faults *f, uint32_t node)
{
    bool left = operator_dismissed(f->ring_operator, node) && !sim_member(f->sim, node);
    return f->born[node] && !f->lost[node] && !left;
}

/* Whether a process is home of something, or will be. */
static bool has_share(const struct sim *s, uint32_t node)
{
    const struct member *m = sim_ring(s) ? ring_value_find(&sim_ring(s)->value, sim_member(s, node)) : NULL;
    return m && m->weight > 0;
}

bool faults_is_staying(const struct faults *f, uint32_t node)
{
    return faults_present(f, node) && has_share(f->sim, node) && !operator_dismissed(f->ring_operator, node);
}

/* Members that were not told to leave: never fewer than the homes of a key in the data centre of `node`. */
bool faults_can_spare(const struct faults *f, uint32_t node)
{
    const struct ring *ring = sim_ring(f->sim);
    const char *site = sim_setup(f->sim, node)->datacenter;
    uint32_t staying = 0,
             datacenter = ring ? ring_value_find_datacenter(&ring->value, site) : DATACENTER_NONE;
    for (uint32_t i = 1; i <= f->nodes; i++)
        staying += faults_is_staying(f, i) && strcmp(sim_setup(f->sim, i)->datacenter, site) == 0;
    if (f->cluster.site_is_dead)
        return false; /* The survivors need all their votes. */
    if (datacenter == DATACENTER_NONE)
        return staying > f->sim->config.replicas;
    if (staying == 1 && operator_waiting(f->ring_operator))
        return false; /* A request that the ring does not show yet may give this data centre a factor. */
    return staying > ring_value_target(&ring->value, datacenter) &&
           staying > ring_value_factor(&ring->value, datacenter, true);
}

struct ring_operator *faults_operator(struct faults *f)
{
    return f->ring_operator;
}

uint32_t faults_join(struct faults *f)
{
    for (uint32_t i = 1; i <= f->nodes; i++) {
        if (f->born[i])
            continue;
        f->born[i] = true;
        f->sim->tally.counts[TALLY_JOIN]++;
        (void)sim_start(f->sim, i);
        return i;
    }
    return 0;
}

void faults_lose(struct faults *f, uint32_t node)
{
    f->sim->tally.counts[TALLY_REMOVE]++;
    (void)operator_ask(f->ring_operator, RING_REMOVE, node, 0);
    sim_kill(f->sim, node);
    sim_wipe(f->sim, node);
    f->wiped = node;
    f->lost[node] = true;
}

static bool is_drifting(const struct faults *f, uint32_t node)
{
    for (uint32_t i = 0; i < ACTIVE_MAX; i++)
        if (f->active[i].active && f->active[i].a == node && f->active[i].class == FAULT_DRIFT)
            return true;
    return false;
}

/* Rows of a partition that the node has, or will have, to keep: where it only keeps rows for others it may
 * lose them for good. */
static void tear(struct faults *f, uint32_t node)
{
    struct sim *s = f->sim;
    const struct ring *ring = sim_ring(s);
    uint32_t partitions = ring->value.partitions, partition = (uint32_t)prng_below(&s->prng, partitions);
    for (uint32_t i = 0; i < partitions && !ring_is_home(ring, partition, sim_member(s, node)); i++)
        partition = (partition + 1) % partitions;
    uint64_t first = partition_first_token(partition, partitions);
    uint64_t last = partition_first_token(partition + 1, partitions) - 1;
    uint64_t a = sim_between(s, first, last), b = sim_between(s, first, last);
    if (prng_below(&s->prng, 4)) { /* else some of its rows */
        a = first;
        b = last;
    }
    sim_tear(s, node, a < b ? (struct token_run){a, b} : (struct token_run){b, a});
}

/* With `amount`, the copy is cold: it is made between two processes of the node. */
static void back_up(struct faults *f, const struct fault *one)
{
    bool is_cold = one->amount && sim_node(f->sim, one->a);
    if (is_cold)
        sim_kill(f->sim, one->a);
    f->backup = sim_store_copy(sim_store(f->sim, one->a));
    f->wiped = one->a;
    if (is_cold)
        (void)sim_start(f->sim, one->a);
}

static void strike(struct faults *f, const struct fault *one)
{
    struct sim *s = f->sim;
    struct tally *t = sim_tally(s);
    struct sim_setup *setup = sim_setup(s, one->a);
    switch (one->class) {
    case FAULT_REFUSED_DISK:
    case FAULT_CRASH:
        t->counts[TALLY_CRASH]++;
        if (one->class == FAULT_CRASH)
            sim_doom(s, one->a, false, FAULT_CRASH_DELAY_US);
        else
            sim_kill(s, one->a);
        break;
    case FAULT_POWER:
        t->counts[TALLY_POWER_CUT]++;
        sim_doom(s, one->a, true, FAULT_CRASH_DELAY_US);
        break;
    case FAULT_WIPE:
        sim_kill(s, one->a);
        sim_wipe(s, one->a);
        f->wiped = one->a;
        break;
    case FAULT_JOIN: (void)faults_join(f); break;
    case FAULT_LEAVE:
        if (faults_can_spare(f, one->a))
            t->counts[TALLY_LEAVE] += operator_ask(f->ring_operator, RING_LEAVE, one->a, 0);
        break;
    case FAULT_WEIGHT:
        t->counts[TALLY_WEIGHT] +=
            operator_ask(f->ring_operator, RING_WEIGHT, one->a, (uint32_t)sim_between(s, 1, 3));
        break;
    case FAULT_REMOVE: faults_lose(f, one->a); break;
    case FAULT_RESTORE: back_up(f, one); break;
    case FAULT_MOVE:
        t->counts[TALLY_MOVED]++;
        sim_kill(s, one->a);
        sim_move(s, one->a);
        break;
    case FAULT_ZONE:
        t->counts[TALLY_ZONE_OUTAGE]++;
        sim_kill(s, one->a);
        break;
    case FAULT_DAMAGE: tear(f, one->a); break;
    case FAULT_STOP:
        t->counts[TALLY_STOP]++;
        sim_stop(s, one->a);
        break;
    case FAULT_PAUSE:
        t->counts[TALLY_PAUSE]++;
        sim_pause(s, one->a);
        break;
    case FAULT_OFFSET: t->counts[TALLY_CLOCK_OFFSET]++; break;
    case FAULT_DRIFT:
        t->counts[TALLY_CLOCK_DRIFT]++;
        setup->drift_us = sim_now_us(s);
        break;
    case FAULT_JUMP:
        t->counts[TALLY_CLOCK_JUMP]++;
        f->jumped_ms[one->a] = one->amount; /* where it stands now, not how far it went */
        break;
    default: break;
    }
}

/* ---- the end ---- */

/* Whose store was refused gets a blank one, as it was told. */
void faults_revive(struct faults *f, uint32_t node)
{
    if (sim_node(f->sim, node) || !faults_present(f, node))
        return;
    if (sim_store_refused(f->sim, node))
        sim_wipe(f->sim, node);
    (void)sim_start(f->sim, node);
}

/* Not while another member is given up for a change of the ring: too few that know it would be left. */
static void put_back(struct faults *f, uint32_t node)
{
    const struct ring *ring = sim_ring(f->sim);
    sim_kill(f->sim, node);
    if (faults_present(f, node) && !(ring && sim_ring_gives_up(&ring->value)))
        sim_put_back(f->sim, node, f->backup);
    else
        sim_store_destroy(f->backup); /* or it has left meanwhile */
    f->backup = NULL;
}

static void wind_up(struct faults *f, struct fault *one)
{
    one->active = false;
    if (one->class == FAULT_DRIFT) /* it keeps what it has gained, as a clock does */
        f->jumped_ms[one->a] += (int64_t)(sim_now_us(f->sim) - sim_setup(f->sim, one->a)->drift_us) / 1000 *
                                one->amount / 1000000;
    if (one->class == FAULT_DRIFT)
        sim_setup(f->sim, one->a)->drift_ppm = 0;
    if (one->class == FAULT_PAUSE)
        sim_resume(f->sim, one->a);
    if (is_machine_fault(one->class))
        machine_fault_end(f, one);
    if (one->class == FAULT_RESTORE)
        put_back(f, one->a);
    faults_shape(f);
    if (one->class == FAULT_SNAPSHOTS)
        cluster_fault_restart(f);
    if (is_process_fault(one->class))
        faults_revive(f, one->a);
}

static void fire_end(struct sim *s, struct sim_timer *t)
{
    struct faults *f = container_of(t, struct faults, end);
    uint64_t next_us = UINT64_MAX;
    for (uint32_t i = 0; i < ACTIVE_MAX; i++)
        if (f->active[i].active && f->active[i].until_us <= s->now_us) {
            sim_say(s, f->active[i].a, "fault ends: %s", fault_word(f->active[i].class));
            wind_up(f, &f->active[i]);
        }
    for (uint32_t i = 0; i < ACTIVE_MAX; i++)
        if (f->active[i].active && f->active[i].until_us < next_us)
            next_us = f->active[i].until_us;
    if (next_us != UINT64_MAX)
        sim_schedule(s, &f->end, next_us);
}

static struct fault *free_place(struct faults *f)
{
    for (uint32_t i = 0; i < ACTIVE_MAX; i++)
        if (!f->active[i].active)
            return &f->active[i];
    return NULL;
}

/* Faults that a hub does not come back from, since it has no standby: it is spared them. */
static bool ends_the_hub(const struct faults *f, const struct fault *one)
{
    bool hub = f->sim->config.topology != TOPOLOGY_RING && one->a == SIM_HUB;
    return hub && (one->class == FAULT_WIPE || one->class == FAULT_REMOVE || one->class == FAULT_RESTORE ||
                   one->class == FAULT_LEAVE || one->class == FAULT_DEATH);
}

static void begin(struct faults *f, struct fault one)
{
    struct fault *place = free_place(f);
    if (!place || ends_the_hub(f, &one) || (is_process_fault(one.class) && is_taken(f, one.a)) ||
        (one.class == FAULT_DRIFT && is_drifting(f, one.a)) ||
        ((one.class == FAULT_WIPE || one.class == FAULT_REMOVE || one.class == FAULT_RESTORE) &&
         (f->wiped || sim_unmended(f->sim) || !sim_member(f->sim, one.a) || !faults_can_spare(f, one.a))) ||
        (one.class == FAULT_DAMAGE &&
         (f->wiped || sim_unmended(f->sim) || !sim_ring(f->sim) || !sim_member(f->sim, one.a))))
        return;
    if (one.class >= FAULT_FACTOR && one.class <= FAULT_SNAPSHOTS && !cluster_fault_begin(f, &one))
        return;
    one.active = true;
    *place = one;
    sim_say(f->sim, one.a, "fault begins: %s (%u-%u, %lld) for %.3f s", fault_word(one.class), one.a, one.b,
            (long long)one.amount, (double)(one.until_us - sim_now_us(f->sim)) / 1e6);
    if (is_machine_fault(one.class))
        machine_fault_begin(f, &one);
    else
        strike(f, &one);
    faults_shape(f);
    if (one.class == FAULT_REFUSED_DISK)
        (void)sim_start(f->sim, one.a); /* the service manager tries, and fails */
    uint64_t end_us = heap_contains(&f->end.at) && f->end.at.at < one.until_us ? f->end.at.at : one.until_us;
    sim_schedule(f->sim, &f->end, end_us);
}

/* The failure of a zone is one fault for each of its processes. */
static void begin_everywhere(struct faults *f, struct fault one)
{
    const char *zone = one.class == FAULT_ZONE ? sim_setup(f->sim, one.a)->zone : "";
    if (!zone[0])
        begin(f, one);
    for (one.a = 1; zone[0] && one.a <= f->nodes; one.a++)
        if (strcmp(sim_setup(f->sim, one.a)->zone, zone) == 0)
            begin(f, one);
}

/* How far a wall clock may be off, in proportion to how old a row may be: else its node refuses all rows of
 * the others for as long as it takes them to come up to it. */
static int64_t draw_off_ms(struct sim *s, uint64_t most_ms)
{
    most_ms = most_ms * s->config.row_age_max_ms / ROW_AGE_MAX_MS;
    return (int64_t)sim_between(s, 0, 2 * most_ms) - (int64_t)most_ms;
}

/* How much of it: percent, microseconds, milliseconds, millionths; see the class. */
static int64_t draw_amount(struct sim *s, enum fault_class c)
{
    switch (c) {
    case FAULT_DELAY:
        return (int64_t)sim_between(s, 1, 10) < 6 ? (int64_t)sim_between(s, 1, 9)
                                                  : (int64_t)sim_between(s, 10, 150);
    case FAULT_LOSS: return (int64_t)sim_between(s, 5, 90);
    case FAULT_DUPLICATE:
    case FAULT_REORDER: return (int64_t)sim_between(s, 5, 60);
    case FAULT_SLOW_DISK: return (int64_t)sim_between(s, 5000, 200000);
    case FAULT_OFFSET: return draw_off_ms(s, 5000);
    case FAULT_DRIFT: return (int64_t)sim_between(s, 0, 100000) - 50000;
    case FAULT_JUMP: return draw_off_ms(s, 60000);
    case FAULT_FACTOR: return (int64_t)sim_between(s, 0, 5);
    case FAULT_DEATH:
    case FAULT_RESTORE:
    case FAULT_SNAPSHOTS: return (int64_t)sim_between(s, 0, 1);
    default: return is_machine_fault(c) ? machine_fault_amount(s, c) : 0;
    }
}

/* A node that is cut off from some only is still reached through the others, so the cut may last long. */
static uint64_t draw_duration_us(struct sim *s, enum fault_class c)
{
    if (c == FAULT_LONE_ACCEPT) /* No doubt about the row may depend on its age. */
        return s->config.row_age_max_ms * UINT64_C(1000) + sim_between(s, 1000000, 8000000);
    uint64_t away_us = s->config.aside_us ? 3 * s->config.aside_us + s->config.return_us : 0;
    bool is_short = prng_below(&s->prng, 3) && c != FAULT_PARTIAL;
    if (away_us && (is_process_fault(c) || c == FAULT_PARTITION) && prng_below(&s->prng, 2))
        return sim_between(s, s->config.aside_us, away_us);
    return sim_between(s, 50000, is_short ? 4000000 : 15000000);
}

/* What is not there yet feels nothing. */
static uint32_t draw_process(struct faults *f, uint32_t least)
{
    uint32_t node;
    do
        node = (uint32_t)sim_between(f->sim, least, f->nodes);
    while (node && !f->born[node]);
    return node;
}

/* The range of the draw depends on the classes, so that the seeds of the course keep their faults. */
void faults_draw(struct faults *f, uint64_t classes)
{
    uint64_t enabled = f->classes & classes;
    struct sim *s = f->sim;
    enum fault_class c;
    if (!enabled)
        return;
    uint64_t range = enabled >> FAULT_LONE_ACCEPT ? FAULT_CLASSES
                     : enabled >> FAULT_SLEEP     ? FAULT_LONE_ACCEPT
                     : enabled >> FAULT_FACTOR    ? FAULT_SLEEP
                                                  : FAULT_FACTOR;
    do
        c = (enum fault_class)prng_below(&s->prng, range);
    while (!(enabled >> c & 1u));
    struct fault one = {.class = c};
    bool link = c <= FAULT_CLOG;
    one.a = draw_process(f, 1);
    one.b = link ? draw_process(f, 0) : 0;
    if (link && one.b == one.a)
        one.b = one.a % f->nodes + 1;
    if (link && c != FAULT_PARTIAL && prng_below(&s->prng, 2)) { /* what clients send may be late, too */
        uint32_t end = one.a;
        one.a = one.b;
        one.b = end;
    }
    one.groups = (uint32_t)prng_below(&s->prng, UINT64_C(2) << f->nodes);
    one.amount = draw_amount(s, c);
    faults_inject(f, (struct plan_step){.fault = c,
                                        .node = one.a,
                                        .peer = one.b,
                                        .group = one.groups,
                                        .amount = one.amount,
                                        .duration_us = draw_duration_us(s, c)});
}

void faults_inject(struct faults *f, struct plan_step step)
{
    step.at_us = f->sim->now_us;
    step.action = PLAN_FAULT;
    plan_append(f->sim->config.record, step);
    faults_perform(f, &step);
}

void faults_perform(struct faults *f, const struct plan_step *step)
{
    if (step->node > f->nodes || step->peer > f->nodes)
        return;
    begin_everywhere(f, (struct fault){.class = step->fault,
                                       .a = step->node,
                                       .b = step->peer,
                                       .groups = step->group,
                                       .amount = step->amount,
                                       .until_us = sim_now_us(f->sim) + step->duration_us});
}

void faults_revive_exited(struct faults *f)
{
    for (uint32_t i = 1; i <= f->nodes; i++)
        if (!is_struck(f, i))
            faults_revive(f, i);
}

static void fire_next(struct sim *s, struct sim_timer *t)
{
    struct faults *f = container_of(t, struct faults, next);
    if (!f->on)
        return;
    sim_schedule(s, t, s->now_us + sim_between(s, 0, 2 * f->gap_us));
    faults_revive_exited(f);
    faults_draw(f, ~FAULT_OF_SITES);
}

/* The phases of a change are short: what strikes at any time strikes none of them. */
static void fire_new_ring(struct sim *s, struct sim_timer *t)
{
    struct faults *f = container_of(t, struct faults, new_ring);
    if (f->on && sim_ring(s)->value.phase != RING_STABLE && prng_below(&s->prng, 2))
        faults_draw(f, AT_NEW_RINGS);
}

void faults_begin(struct faults *f, enum fault_class c, uint32_t a, uint32_t b, uint64_t us)
{
    struct fault one = {.class = c, .a = a, .b = b, .until_us = sim_now_us(f->sim) + us};
    one.amount = c == FAULT_RESTORE ? 0 : draw_amount(f->sim, c); /* A scenario expects no restart yet. */
    begin_everywhere(f, one);
}

struct faults *faults_create(struct sim *s, uint64_t enabled, uint64_t gap_us)
{
    struct faults *f = sim_must(calloc(1, sizeof *f));
    f->sim = s;
    f->nodes = s->config.nodes;
    f->ring_operator = operator_create(s);
    for (uint32_t i = 1; i <= f->nodes; i++) {
        f->born[i] = i <= s->config.founders;
        if (enabled & FAULT_BIT(MOVE)) /* all may have moved when they meet again */
            sim_setup(s, i)->told = SIM_ANYBODY;
    }
    uint32_t zones = enabled & FAULT_BIT(ZONE) ? (uint32_t)sim_between(s, 2, 4) : 0;
    for (uint32_t i = 1; zones && i <= f->nodes; i++)
        snprintf(sim_setup(s, i)->zone, sizeof sim_setup(s, i)->zone, "z%u", i % zones);
    f->classes = enabled;
    f->gap_us = gap_us;
    f->next = (struct sim_timer){.fire = fire_next, .embedded = true};
    f->end = (struct sim_timer){.fire = fire_end, .embedded = true};
    f->new_ring = (struct sim_timer){.fire = fire_new_ring, .embedded = true};
    if (enabled & AT_NEW_RINGS)
        s->rings.alarm = &f->new_ring;
    return f;
}

void faults_destroy(struct faults *f)
{
    if (!f)
        return;
    f->sim->rings.alarm = NULL;
    sim_cancel(f->sim, &f->new_ring);
    sim_cancel(f->sim, &f->next);
    sim_cancel(f->sim, &f->end);
    operator_destroy(f->ring_operator);
    for (uint32_t i = 1; i <= f->nodes; i++)
        sim_store_destroy(f->cluster.snapshots[i]);
    sim_store_destroy(f->backup);
    free(f);
}

void faults_on(struct faults *f)
{
    f->on = f->classes != 0;
    if (f->on)
        sim_schedule(f->sim, &f->next, f->sim->now_us + sim_between(f->sim, 0, f->gap_us));
}

static bool all_stopped(struct sim *s, void *arg)
{
    const struct faults *f = arg;
    for (uint32_t i = 0; i < ACTIVE_MAX; i++)
        if (f->active[i].active && f->active[i].class == FAULT_STOP && sim_node(s, f->active[i].a))
            return false;
    for (uint32_t i = 1; i <= f->nodes; i++) /* A short fault can end before its process does. */
        if (sim_node(s, i) && sim_look_stopping(sim_node(s, i)))
            return false;
    return true;
}

/* A process that is about to end does so first: it would not be started again afterwards. */
void faults_heal(struct faults *f)
{
    f->on = false;
    sim_cancel(f->sim, &f->next);
    sim_cancel(f->sim, &f->end);
    (void)sim_run_until(f->sim, all_stopped, f, STOP_LIMIT_US);
    for (uint32_t i = 0; i < ACTIVE_MAX; i++)
        if (f->active[i].active)
            wind_up(f, &f->active[i]);
    memset(f->jumped_ms, 0, sizeof f->jumped_ms);
    faults_shape(f);
    for (uint32_t i = 1; i <= f->nodes; i++) {
        sim_spare(f->sim, i);
        sim_resume(f->sim, i);
        faults_revive(f, i);
    }
    machine_faults_await_clients(f->sim);
}
