/* The table of scenarios, and the verbs that they are written in. */
#include "sim/scenarios/scenario.h"

#include <stdarg.h>
#include <stdio.h>

#include "sim/run_internal.h"
#include "sim/scenarios/scenario_table.h"

#define REQUEST_TIMEOUT_MS 2000u

const struct scenario *const scenarios[] = {
#define SCENARIO_ROW(name, ...) &scenario_##name,
    SCENARIO_TABLE(SCENARIO_ROW) HUB_SCENARIO_TABLE(SCENARIO_ROW) AWAY_SCENARIO_TABLE(SCENARIO_ROW)
#undef SCENARIO_ROW
        NULL,
};

const struct scenario *scenario_find(const char *name)
{
    for (uint32_t i = 0; scenarios[i]; i++)
        if (strcmp(scenarios[i]->name, name) == 0)
            return scenarios[i];
    return NULL;
}

enum topology scenario_topology(const struct scenario *scenario, enum topology any)
{
#define SCENARIO_ROW(name, topology)  \
    if (scenario == &scenario_##name) \
        return topology;
    HUB_SCENARIO_TABLE(SCENARIO_ROW)
#undef SCENARIO_ROW
    return any;
}

struct sim *sim_of(struct run *r)
{
    return r->sim;
}

uint64_t seed_of(const struct run *r)
{
    return r->config->seed;
}

void say(struct run *r, const char *format, ...)
{
    char text[256];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    sim_say(r->sim, 0, "== %s", text);
}

void rest(struct run *r, uint64_t ms)
{
    sim_run(r->sim, ms * 1000);
}

void load(struct run *r, uint32_t ops_per_s)
{
    (void)ops_per_s;
    if (!r->config->plan)
        workload_begin(r->workload);
}

/* ---- nodes ---- */

void crash(struct run *r, uint32_t node)
{
    say(r, "n%u crashes", node);
    r->sim->tally.counts[TALLY_CRASH]++;
    sim_kill(r->sim, node);
}

void power_cut(struct run *r, uint32_t node)
{
    say(r, "n%u loses power", node);
    r->sim->tally.counts[TALLY_POWER_CUT]++;
    sim_power_cut(r->sim, node);
}

void start(struct run *r, uint32_t node)
{
    say(r, "n%u is started", node);
    (void)sim_start(r->sim, node);
}

void stop(struct run *r, uint32_t node)
{
    say(r, "n%u is stopped", node);
    r->sim->tally.counts[TALLY_STOP]++;
    sim_stop(r->sim, node);
    if (!sim_run_until(r->sim, sim_has_exited, &node, 10000000))
        run_violated(r, "scenario", "n%u has not stopped after 10 s", node);
}

void move(struct run *r, uint32_t node)
{
    char text[ADDR_TEXT_MAX];
    sim_move(r->sim, node);
    r->sim->tally.counts[TALLY_MOVED]++;
    say(r, "n%u will live at %s", node, addr_format(&sim_setup(r->sim, node)->addr, text));
}

void exchange(struct run *r)
{
    struct addr first = sim_setup(r->sim, 1)->addr;
    say(r, "each node will live where the next one did");
    for (uint32_t node = 1; node <= r->founders; node++) {
        struct sim_setup *setup = sim_setup(r->sim, node);
        setup->addr = node < r->founders ? sim_setup(r->sim, node + 1)->addr : first;
        setup->told.port = 0;
    }
}

void tell(struct run *r, uint32_t node, uint32_t other)
{
    say(r, "n%u is told where n%u lives", node, other);
    sim_setup(r->sim, node)->told = sim_setup(r->sim, other)->addr;
}

void tell_clients(struct run *r, uint32_t node)
{
    say(r, "the clients are told where n%u lives", node);
    workload_tell(r->workload, node);
}

void hold(struct run *r, uint32_t node)
{
    say(r, "n%u stands still", node);
    r->sim->tally.counts[TALLY_PAUSE]++;
    sim_pause(r->sim, node);
}

void hold_for(struct run *r, uint32_t node, uint64_t ms)
{
    faults_begin(r->faults, FAULT_PAUSE, node, 0, ms * 1000);
}

void resume(struct run *r, uint32_t node)
{
    say(r, "n%u goes on", node);
    sim_resume(r->sim, node);
}

void wipe(struct run *r, uint32_t node)
{
    faults_begin(r->faults, FAULT_WIPE, node, 0, 1000000);
}

/* ---- the network ---- */

struct sim_link *link_of(struct run *r, uint32_t from, uint32_t to)
{
    return sim_link(r->sim, from, to);
}

void slow_link(struct run *r, uint32_t from, uint32_t to, uint64_t ms)
{
    struct sim_link *link = link_of(r, from, to);
    link->delay_min_us = link->delay_max_us = ms * 1000;
}

void cut_one_way(struct run *r, uint32_t from, uint32_t to)
{
    say(r, "nothing gets from n%u to n%u", from, to);
    sim_cut(r->sim, from, to, true);
}

void cut(struct run *r, uint32_t a, uint32_t b)
{
    say(r, "n%u and n%u are cut off from each other", a, b);
    sim_cut(r->sim, a, b, true);
    sim_cut(r->sim, b, a, true);
}

void split(struct run *r, uint32_t group)
{
    say(r, "the network splits: group %#x and the others", group);
    for (uint32_t i = 0; i <= r->nodes; i++)
        for (uint32_t j = 0; j <= r->nodes; j++)
            if (((group >> i) & 1u) != ((group >> j) & 1u))
                sim_cut(r->sim, i, j, true);
}

void clients_reach(struct run *r, uint32_t group)
{
    for (uint32_t i = 1; i <= r->nodes; i++) {
        sim_cut(r->sim, 0, i, !(group >> i & 1));
        sim_cut(r->sim, i, 0, !(group >> i & 1));
    }
}

void heal(struct run *r)
{
    say(r, "the network is whole");
    sim_heal(r->sim);
}

/* ---- clocks and disks ---- */

void shift_clock(struct run *r, uint32_t node, int64_t ms)
{
    say(r, "the clock of n%u is %+lld ms off", node, (long long)ms);
    r->sim->tally.counts[TALLY_CLOCK_OFFSET]++;
    sim_setup(r->sim, node)->skew_ms = ms;
}

void slow_disk(struct run *r, uint32_t node, uint64_t ms)
{
    say(r, "the disk of n%u takes up to %llu ms", node, (unsigned long long)ms);
    sim_setup(r->sim, node)->disk_extra_us = ms * 1000;
}

void fill_disk(struct run *r, uint32_t node, bool full)
{
    say(r, "the disk of n%u is %s", node, full ? "full" : "no longer full");
    sim_store_full(sim_store(r->sim, node), full);
}

void damage(struct run *r, uint32_t node, const char *key)
{
    say(r, "n%u loses its row of %s, and does not know", node, key);
    sim_store_damage(sim_store(r->sim, node), bytes_str(key));
}

void tear(struct run *r, uint32_t node, const char *key)
{
    uint64_t token = key ? key_token(bytes_str(key)) : 0;
    say(r, "n%u cannot read %s any more", node, key ? key : "any of its rows");
    sim_tear(r->sim, node, (struct token_run){token, key ? token : UINT64_MAX});
}

void doubt(struct run *r, uint32_t node)
{
    say(r, "n%u has all its rows, and cannot know that", node);
    sim_doubt(r->sim, node);
}

/* ---- the ring ---- */

uint32_t join(struct run *r)
{
    uint32_t node = faults_join(r->faults);
    KV_ASSERT(node);
    say(r, "n%u joins", node);
    return node;
}

static void ask_for(struct run *r, enum ring_change_kind kind, uint32_t node, uint32_t weight)
{
    if (!operator_ask(faults_operator(r->faults), kind, node, weight))
        run_violated(r, "scenario", "n%u is no member, and nothing can be asked for it", node);
}

void leave(struct run *r, uint32_t node)
{
    say(r, "n%u is told to leave", node);
    r->sim->tally.counts[TALLY_LEAVE]++;
    ask_for(r, RING_LEAVE, node, 0);
}

void set_factor(struct run *r, const char *datacenter, uint32_t factor)
{
    struct ring_change change = {.kind = RING_REPLICATION};
    say(r, "the operator sets the factor of '%s' to %u", datacenter, factor);
    KV_ASSERT(replication_set(&change.replication, datacenter, factor) &&
              operator_ask_for(faults_operator(r->faults), &change));
}

void lose(struct run *r, uint32_t node)
{
    say(r, "n%u is lost", node);
    faults_lose(r->faults, node);
}

void put_back(struct run *r, uint32_t node, uint64_t ms)
{
    faults_begin(r->faults, FAULT_RESTORE, node, 0, ms * 1000);
}

struct talk {
    uint32_t node;
    uint64_t until;
};

static bool has_sent(struct sim *s, void *arg)
{
    const struct talk *t = arg;
    return s->net.sent[t->node].messages >= t->until;
}

void crash_after(struct run *r, uint32_t node, uint64_t count)
{
    struct talk t = {node, r->sim->net.sent[node].messages + count};
    (void)sim_run_until(r->sim, has_sent, &t, UINT64_C(60000000));
    crash(r, node);
}

uint32_t displaced(struct run *r)
{
    const struct ring *ring = sim_ring(r->sim);
    uint32_t lost[SIM_NODES_MAX + 1] = {0}, most = 0;
    for (uint32_t p = 0; p < ring->value.partitions; p++) {
        struct ring_slot slots[REPLICAS_MAX];
        uint32_t count = ring_slots(ring, p, slots);
        for (uint32_t i = 0; i < count; i++)
            if (slots[i].from != slots[i].to)
                lost[sim_process_of(r->sim, slots[i].from)]++;
    }
    for (uint32_t i = 1; i <= r->nodes; i++)
        most = lost[i] && (!most || lost[i] > lost[most]) ? i : most;
    return most;
}

uint64_t epoch_of(struct run *r, uint32_t node)
{
    const struct node *n = sim_node(r->sim, node);
    return n && node_ring(n) ? node_ring(n)->value.epoch : 0;
}

uint64_t compared_by(struct run *r, uint32_t node)
{
    return sim_look_compared(sim_node(r->sim, node));
}

/* ---- requests ---- */

static int ask(struct run *r, const struct workload_ask *what)
{
    workload_ask(r->workload, what, &r->answer);
    while (!r->answer.done)
        sim_run(r->sim, 1000);
    return r->answer.status;
}

int put(struct run *r, const char *key, const char *value, bool strict)
{
    return ask(r, &(struct workload_ask){.kind = HISTORY_PUT,
                                         .key = key,
                                         .value = value,
                                         .strict = strict,
                                         .timeout_ms = REQUEST_TIMEOUT_MS});
}

int put_once(struct run *r, const char *key, const char *value)
{
    return ask(
        r, &(struct workload_ask){
               .kind = HISTORY_PUT, .key = key, .value = value, .w = 1, .timeout_ms = REQUEST_TIMEOUT_MS});
}

int put_for(struct run *r, const char *key, const char *value, uint64_t ttl_ms)
{
    return ask(r, &(struct workload_ask){.kind = HISTORY_PUT,
                                         .key = key,
                                         .value = value,
                                         .strict = true,
                                         .ttl_ms = ttl_ms,
                                         .timeout_ms = REQUEST_TIMEOUT_MS});
}

bool was_proven(const struct run *r)
{
    return r->answer.proven;
}

int del(struct run *r, const char *key, bool strict)
{
    return ask(r, &(struct workload_ask){
                      .kind = HISTORY_DEL, .key = key, .strict = strict, .timeout_ms = REQUEST_TIMEOUT_MS});
}

int get(struct run *r, const char *key, bool strict, const char **value)
{
    int rc = ask(r, &(struct workload_ask){
                        .kind = HISTORY_GET, .key = key, .strict = strict, .timeout_ms = REQUEST_TIMEOUT_MS});
    if (value)
        *value = (const char *)r->answer.value.data;
    return rc;
}

int64_t lead_of(struct run *r, uint32_t node)
{
    return sim_look_lead_ms(sim_node(r->sim, node));
}

uint32_t places_of(struct run *r, const char *key, uint32_t out[PREFERENCE_MAX])
{
    const struct ring *ring = sim_ring(r->sim);
    if (!ring)
        return 0;
    uint32_t count = ring_preference(ring, ring_partition(ring, key_token(bytes_str(key))), out);
    for (uint32_t i = 0; i < count; i++)
        out[i] = sim_process_of(r->sim, out[i]);
    return count;
}
