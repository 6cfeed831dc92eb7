/* The clients of the paged workload. */
#include "sim/workloads/paged.h"

#include <stdlib.h>

#include "collection/pager/collector.h"
#include "round/known.h"
#include "sim/workloads/paged_state.h"

#define TICKING_CLIENTS  2U
#define CRASH_EVERY      12U                 /* operations */
#define QUIET_EVERY      8U                  /* operations */
#define STALL_MAX_US     UINT64_C(4000000)   /* The nodes remove a lock sooner. */
#define BURST_MAX        12U                 /* commands */
#define RECLAIM_LIMIT_US UINT64_C(200000000) /* A page can come from a clock that was a minute ahead. */

static void start_client(struct paged_client *c)
{
    struct paged *p = c->paged;
    struct sim *s = p->sim;
    struct pager_port port = paged_port(c);
    struct pager_config config = {.patience_ms = 1000, .scan_ms = 1500, .partitions = s->config.partitions};
    config.cache_bytes = paged_one_in(p, 2) ? 0 : (size_t)sim_between(s, 1000, 20000);
    config.abandon_ms = (uint32_t)sim_between(s, 0, paged_one_in(p, 2) ? 200 : 3000);
    c->machine = &s->client_machines[s->kv_count % SIM_CLIENT_MACHINES];
    c->kv = sim_kv_create(s);
    c->pager = sim_must(pager_create(&port, &config, prng_u64(&s->prng)));
    c->rounds = (struct rounds){&paged_round_port, c->pager, .conflicts_one_key = 1U << sim_between(s, 0, 4)};
    bool is_writer = c == p->clients || p->unordered; /* The collectors need many new roots to race with. */
    c->pipelines_max = 1U << sim_between(s, 0, 3);
    c->writes_every = is_writer ? 1 : 1U << 2 * sim_between(s, 0, 3);
    c->slow_every = is_writer ? 64 : 2U << sim_between(s, 0, 3);
    c->closed = false;
    for (uint32_t i = 0; i < 8 * PAGED_KEYS; i++) /* A wrong forecast must do no harm. */
        forecast_learn(&c->rounds.forecasts, hash64(paged_key(i % PAGED_KEYS)), false);
    if (c < p->clients + TICKING_CLIENTS)
        sim_schedule(s, &c->tick, s->now_us + 1);
}

/* The client's operations end with KV_E_CLOSED. */
static void stop_client(struct paged_client *c)
{
    struct sim *s = c->paged->sim;
    if (!c->kv)
        return;
    struct pager_stats stats = pager_stats(c->pager);
    s->tally.counts[TALLY_PAGE_WRITTEN] += stats.pages_written;
    s->tally.counts[TALLY_PAGE_DELETED] += stats.pages_deleted;
    s->tally.counts[TALLY_PAGE_MISSED] += stats.restarts;
    c->closed = true;
    pager_destroy(c->pager);
    sim_kv_destroy(c->kv);
    c->kv = NULL;
    paged_close_calls(c);
    KV_ASSERT(c->verb == PAGED_IDLE && c->pipelines == 0 && map_count(&c->rounds.lines) == 0);
    known_forget(&c->rounds);
    map_deinit(&c->rounds.lines);
    sim_cancel(s, &c->crash);
    sim_cancel(s, &c->tick);
}

static void fire_crash(struct sim *s, struct sim_timer *t)
{
    struct paged_client *c = container_of(t, struct paged_client, crash);
    if (paged_one_in(c->paged, 3)) {
        uint64_t us = sim_between(s, 0, STALL_MAX_US);
        c->stalled_until_us = s->now_us + (us >> sim_between(s, 0, 4));
        s->tally.counts[TALLY_CLIENT_PAUSE]++;
        sim_kv_pause(c->kv, c->stalled_until_us - s->now_us);
        return;
    }
    s->tally.counts[TALLY_CLIENT_CRASH]++;
    stop_client(c);
    start_client(c);
}

static void fire_tick(struct sim *s, struct sim_timer *t)
{
    pager_tick(container_of(t, struct paged_client, tick)->pager, s->now_us / 1000);
    sim_schedule(s, t, s->now_us + UINT64_C(1000) * PAGER_TICK_MS);
}

static void fire_next(struct sim *s, struct sim_timer *t)
{
    static const enum paged_verb MIX[] = {PAGED_COLLECT, PAGED_COLLECT, PAGED_COLLECT,   PAGED_COLLECT,
                                          PAGED_BACKUP,  PAGED_BACKUP,  PAGED_OVERWRITE, PAGED_EXPIRE,
                                          PAGED_EXPIRE,  PAGED_RESTORE, PAGED_RESTORE};
    struct paged_client *c = container_of(t, struct paged_client, next);
    struct paged *p = c->paged;
    if (p->left == 0)
        return;
    if (c->burst_left == 0) {
        p->left--;
        if (paged_one_in(p, QUIET_EVERY))
            paged_quiet_begin(c);
        c->burst_left = paged_one_in(p, 2) ? (uint32_t)sim_between(s, 1, p->unordered ? 1 : BURST_MAX) : 0;
        if (p->faulty && paged_one_in(p, CRASH_EVERY))
            sim_schedule(s, &c->crash, s->now_us + sim_between(s, 1, 20 * s->config.delay_max_us));
    }
    if (c->burst_left) {
        struct paged_client *gateway = &p->clients[sim_between(s, 0, p->gateways) % p->gateways];
        for (uint32_t count = !p->unordered && paged_one_in(p, 6) ? 5 : 1; count > 0; count--)
            paged_send_command(gateway, PAGED_KEYS);
        sim_schedule(s, t,
                     s->now_us + 1 + sim_between(s, 0, --c->burst_left ? paged_while_us(s) : p->gap_us));
        return;
    }
    enum paged_verb verb = MIX[sim_between(s, 0, sizeof MIX / sizeof *MIX - (p->unordered ? 1 : 5))];
    bool writes = verb != PAGED_COLLECT && verb != PAGED_BACKUP;
    paged_begin(c, verb, writes ? paged_one_in(p, 4) : (uint32_t)sim_between(s, 0, p->keys - 1));
}

uint32_t paged_record_start(struct paged *p)
{
    struct serial_op op = {.start_us = p->sim->now_us};
    KV_ASSERT(buf_append(&p->ops, bytes_of(&op, sizeof op)) == KV_OK);
    return (uint32_t)(p->ops.len / sizeof op);
}

void paged_record_end(struct paged *p, uint32_t number, int status, bool unknown)
{
    struct serial_op *op = paged_op(p, number);
    struct run_result *result = p->run->result;
    bool ok = status == KV_OK || status == KV_E_NOT_FOUND;
    op->outcome = ok ? SERIAL_DONE : unknown ? SERIAL_UNKNOWN : SERIAL_NOT_APPLIED;
    op->end_us = p->sim->now_us;
    sim_say(p->sim, 0, "paged #%u, begun at %.3f ms: %s%s", number, (double)op->start_us / 1e3,
            kv_error_word(status), op->outcome == SERIAL_UNKNOWN ? ", outcome unknown" : "");
    for (uint32_t key = 0; key < PAGED_KEYS; key++) {
        const char *name = (const char *)paged_key(key).data;
        if (op->reads[key] >= SERIAL_PRESENT)
            sim_say(p->sim, 0, "paged #%u finds %s%s", number, op->reads[key] == SERIAL_ABSENT ? "no " : "",
                    name);
        else if (op->reads[key])
            sim_say(p->sim, 0, "paged #%u reads %s as #%u wrote it", number, name, op->reads[key]);
        if (op->writes[key])
            sim_say(p->sim, 0, "paged #%u %s %s", number,
                    op->writes[key] == SERIAL_DELETE ? "deletes" : "writes", name);
    }
    if (status == KV_E_CORRUPT)
        run_violated(p->run, "whole", "a client has found that a page is lost or damaged");
    result->ops++;
    result->ops_ok += ok;
    result->ops_judged += ok;
}

void paged_operation_ended(struct paged_client *c, int status)
{
    struct paged *p = c->paged;
    paged_record_end(p, c->number, status, true);
    page_view_destroy(c->view);
    c->verb = PAGED_IDLE;
    sim_schedule(p->sim, &c->next, p->sim->now_us + sim_between(p->sim, 1, p->gap_us + 1));
}

struct paged *paged_create(struct run *r, uint64_t us)
{
    struct paged *p = sim_must(malloc(sizeof *p));
    uint32_t ops = r->config->ops / (r->config->workload == WORKLOAD_SWARM ? 5 : 1);
    *p = (struct paged){
        .run = r, .sim = r->sim, .left = ops, .gap_us = us * PAGED_CLIENTS / (ops + 1), .faulty = !r->calm};
    p->kind = paged_one_in(p, 4) ? COLLECTION_SORTED : COLLECTION_HASH;
    p->policy.page_bytes = (uint32_t)sim_between(p->sim, PAGE_MIN_BYTES, UINT64_C(2) * PAGE_MIN_BYTES);
    p->policy.inline_max_bytes = (size_t)sim_between(p->sim, PAGE_MIN_BYTES, UINT64_C(3) * PAGE_MIN_BYTES);
    page_set_init(&p->pages);
    p->gateways = (uint32_t)sim_between(p->sim, 2, 3);
    p->unordered = paged_one_in(p, 2);
    p->keys = (uint32_t)sim_between(p->sim, PAGED_TOOL_KEYS,
                                    p->unordered && !paged_one_in(p, 4) ? PAGED_TOOL_KEYS : PAGED_KEYS);
    p->fault_every = p->unordered ? 6 : 6U << 2 * sim_between(p->sim, 0, 2);
    p->exempt = p->unordered ? (1U << PAGED_TOOL_KEYS) - 1 : 0;
    for (struct paged_client *c = p->clients; c < p->clients + PAGED_CLIENTS; c++) {
        *c = (struct paged_client){.paged = p,
                                   .next = {.fire = fire_next, .embedded = true},
                                   .tick = {.fire = fire_tick, .embedded = true},
                                   .crash = {.fire = fire_crash, .embedded = true}};
        list_init(&c->calls);
        start_client(c);
        sim_schedule(p->sim, &c->next, p->sim->now_us + 1);
    }
    return p;
}

void paged_end(struct paged *p)
{
    for (uint32_t i = 0; p && i < PAGED_CLIENTS; i++) {
        p->left = 0;
        p->faulty = false;
        stop_client(&p->clients[i]);
        sim_cancel(p->sim, &p->clients[i].next);
    }
}

void paged_destroy(struct paged *p)
{
    if (!p)
        return;
    paged_end(p);
    for (struct paged_client *c = p->clients; c < p->clients + PAGED_CLIENTS; c++) {
        buf_deinit(&c->value);
        for (uint32_t i = 0; i < PAGED_KEYS; i++)
            buf_deinit(&c->rows[i].value);
    }
    for (uint32_t i = 0; i < p->quiet_count; i++)
        buf_deinit(&p->quiet[i].value);
    buf_deinit(&p->ops);
    map_deinit_freeing(&p->deletions);
    page_set_clear(&p->pages);
    free(p);
}

static bool is_idle(struct sim *s, void *client)
{
    (void)s;
    return ((const struct paged_client *)client)->verb == PAGED_IDLE;
}

/* Returns whether the client has read all collections. */
static bool audit(struct paged_client *c)
{
    struct run *r = c->paged->run;
    uint64_t ok_before = r->result->ops_ok;
    for (uint32_t i = 0; i < PAGED_KEYS && !run_failed(r); i++) {
        paged_begin(c, PAGED_BACKUP, i);
        if (!sim_run_until(r->sim, is_idle, c, SETTLE_LIMIT_US))
            run_violated(r, "bounded", "the read of a collection has not ended");
    }
    return r->result->ops_ok == ok_before + PAGED_KEYS;
}

void run_verify_paged(struct run *r)
{
    struct paged *p = r->paged;
    if (!p)
        return;
    struct paged_client *c = p->clients;
    uint64_t end_us = r->sim->now_us + RECLAIM_LIMIT_US;
    start_client(c);
    while (!run_failed(r)) {
        sim_run(r->sim, PAGED_TTL_MAX_MS * UINT64_C(1000));
        bool is_readable = audit(c) && paged_quiet_read(c);
        const struct quiet_key *erased = paged_find_erased_put(p);
        uint32_t garbage = paged_count_garbage(p, c->rows);
        if (is_readable && garbage == 0 && !erased)
            break;
        if (r->sim->now_us > end_us && !is_readable)
            run_violated(r, "usable", "a collection cannot be read after all faults have ended");
        else if (r->sim->now_us > end_us && erased)
            run_violated(
                r, "kept",
                "the acknowledged put of %s is gone, although only collectors have written the key since",
                erased->name);
        else if (r->sim->now_us > end_us)
            run_violated(r, "reclaimed", "%u rows of unused pages and tickets are left", garbage);
    }
    paged_end(p);
    paged_check_history(p);
}
