/* The simulator's side of round/port.h, and the pipelines of a gateway's clients. */
#include <stdlib.h>

#include "base/number.h"
#include "sim/workloads/paged_state.h"

#define PIPELINE_MAX 6U

struct pipeline {
    struct list followers;
    uint32_t count, ended;
    struct paged_command commands[PIPELINE_MAX];
};

static struct paged_client *gateway_of(const struct rounds *all)
{
    return container_of(all, struct paged_client, rounds);
}

static struct paged_command *command_of(const struct round_member *m)
{
    return container_of(m, struct paged_command, member);
}

static struct paged_client *owner_of(const struct step_state *step)
{
    return gateway_of(round_member_of(round_members(step)->next)->all);
}

/* ---- pipelines ---- */

static void enter(void *command)
{
    struct paged_command *c = command;
    bool is_simple = c->access_count == 1 && c->keys.count == 1;
    c->member.kind = is_simple && paged_one_in(c->gateway->paged, 4) ? TURN_RUN : TURN_STEP;
    if (c->watches.failed)
        paged_round_port.fail(&c->member, c->watch_reads.status, ROUND_NOT_APPLIED, "");
    else if (is_simple)
        line_enter(&c->member, c->keys.at[0].key);
    else
        line_enter_all(&c->member, &c->keys);
}

static void on_watched(struct watch_reads *reads)
{
    struct paged_command *c = container_of(reads, struct paged_command, watch_reads);
    struct paged *p = c->gateway->paged;
    uint64_t us = paged_one_in(p, 2) ? 16 * paged_while_us(p->sim) : 0;
    c->watched_us = p->sim->now_us;
    c->exec_us = c->watched_us + us;
    paged_sleep(c->gateway, us, enter, c);
}

void paged_send_command(struct paged_client *gateway, uint32_t read_key)
{
    struct paged *p = gateway->paged;
    struct pipeline *line = gateway->open_pipeline;
    if (!line || line->count == PIPELINE_MAX || paged_one_in(p, 3)) {
        if (gateway->pipelines >= gateway->pipelines_max + (read_key < PAGED_KEYS))
            return;
        gateway->pipelines++;
        gateway->open_pipeline = line = sim_must(calloc(1, sizeof *line));
        list_init(&line->followers);
    }
    struct paged_command *c = &line->commands[line->count++];
    *c =
        (struct paged_command){.gateway = gateway,
                               .number = paged_record_start(p),
                               .watch_reads = {&gateway->rounds, &c->watches, &c->arena, .done = on_watched}};
    arena_init(&c->arena, ROUND_ARENA_BYTES);
    bool watches = line->count == 1 && read_key == PAGED_KEYS && paged_one_in(p, 5);
    paged_command_draw(c, watches, read_key);
    c->member = (struct round_member){&gateway->rounds, &c->arena, &line->followers, TURN_FOLLOW,
                                      .combines = !watches && !paged_one_in(p, 8)};
    paged_op(p, c->number)->after = line->count > 1 ? c[-1].number : 0;
    if (line->count > 1)
        line_follow(&c->member, &c->keys);
    else if (watches && watch_add(&c->watches, paged_key(c->accesses[0].key)))
        watch_read(&c->watch_reads);
    else
        enter(c);
}

static void end_command(struct round_member *m, int status, enum round_failure failure, const char *message)
{
    (void)message;
    struct paged_command *c = command_of(m);
    struct paged *p = c->gateway->paged;
    struct pipeline *line = container_of(m->followers, struct pipeline, followers);
    KV_ASSERT(c == &line->commands[line->ended]);
    paged_record_end(p, c->number, status, failure == ROUND_OUTCOME_UNKNOWN);
    line_leave(m);
    watch_forget(&c->watches);
    arena_deinit(&c->arena);
    if (++line->ended == line->count) {
        c->gateway->pipelines--;
        if (c->gateway->open_pipeline == line)
            c->gateway->open_pipeline = NULL;
        free(line);
    } else if (!c[1].member.step) {
        list_remove(&c[1].member.link);
        enter(c + 1);
    }
}

static void read_back(void *paged)
{
    struct paged *p = paged;
    paged_send_command(&p->clients[1], p->last_key);
}

/* A stale read is most likely right after another gateway's write. */
static void succeed(struct round_member *m, uint8_t acked)
{
    (void)acked;
    struct paged_command *c = command_of(m);
    struct paged *p = c->gateway->paged;
    p->last_key = c->run.source;
    if (p->left && !p->unordered && c->gateway != &p->clients[1] &&
        paged_op(p, c->number)->writes[c->run.source])
        paged_sleep(&p->clients[1], 0, read_back, p);
    end_command(m, KV_OK, ROUND_NOT_APPLIED, "");
}

/* ---- members ---- */

static bool has(const struct round_member *m, enum member_trait trait)
{
    const struct paged_command *c = command_of(m);
    if (trait == TRAIT_LEADS_PIPELINE)
        return command_of(round_member_of(m->followers->next)) == c + 1;
    return trait > TRAIT_CACHES ? paged_one_in(c->gateway->paged, 8) : c->traits >> trait & 1U;
}

static bool run(struct round_member *m, struct task *resume)
{
    struct paged_command *c = command_of(m);
    struct serial_op *op = paged_op(c->gateway->paged, c->number);
    *op = (struct serial_op){.start_us = op->start_us, .after = op->after};
    c->run = (struct paged_run){.resume = resume};
    c->view = c->gateway->closed ? NULL : sim_must(page_view_create(c->gateway->pager, SIZE_MAX));
    paged_command_continue(c);
    return false;
}

static bool keep_reply(struct round_member *m, size_t *reply_bytes)
{
    ++*reply_bytes;
    page_view_destroy(command_of(m)->view);
    step_settle(m->step, true);
    return !command_of(m)->run.failed;
}

static void drop_reply(struct round_member *m)
{
    command_of(m)->run.resume = NULL;
}

/* ---- the surroundings ---- */

static int submit(struct paged_client *g, struct step_state *step, const struct pager_order *order)
{
    if (step && !(order->request.flags & KV_TXN_PRELOCK))
        paged_note_proofs(g->paged, step->host, order);
    return paged_submit(g, order);
}

static int update(struct rounds *all, struct step_state *step, struct bytes key, const struct kv_update *u,
                  uint32_t flags, kv_result_fn done, void *arg)
{
    return submit(gateway_of(all), step,
                  &(struct pager_order){PAGER_UPDATE, key, bytes_of(u->value, u->value_len), .update = *u,
                                        .request.flags = flags, .on_result = done, .arg = arg});
}

static int transact(struct step_state *step, const struct kv_txn *txn, struct kv_request request,
                    kv_txn_fn done, void *arg)
{
    return submit(
        owner_of(step), step,
        &(struct pager_order){PAGER_TXN, .txn = txn, .request = request, .on_txn = done, .arg = arg});
}

static const char *reason(void)
{
    return "";
}

static uint64_t now_ms(const struct rounds *all, enum round_clock clock)
{
    struct paged_client *g = gateway_of(all);
    uint64_t cluster_ms = g->kv ? sim_kv_time_ms(g->kv) : 0;
    g->cluster_ms = max_u64(max_u64(g->cluster_ms, cluster_ms), SIM_WALL_MS);
    if (clock == ROUND_CLOCK_MONOTONIC)
        return machine_clock_mono_us(g->machine, g->paged->sim->now_us) / 1000;
    if (clock == ROUND_CLOCK_CLUSTER)
        return g->kv ? sim_kv_confirmed_time_ms(g->kv) : 0;
    return cluster_ms ? cluster_ms : g->cluster_ms;
}

static bool is_closed(const struct rounds *all)
{
    return gateway_of(all)->closed;
}

static struct paging_policy policy(const struct rounds *all, struct bytes value, size_t inline_bytes,
                                   bool is_new)
{
    (void)value, (void)inline_bytes, (void)is_new;
    return gateway_of(all)->paged->policy;
}

static void run_task(void *task)
{
    ((struct task *)task)->run(task);
}

static bool slice_over(const struct rounds *all)
{
    return paged_one_in(gateway_of(all)->paged, gateway_of(all)->slow_every);
}

static void defer(struct rounds *all, struct task *task)
{
    struct paged_client *g = gateway_of(all);
    paged_sleep(g, slice_over(all) ? 4 * paged_while_us(g->paged->sim) : 0, run_task, task);
}

static bool charge(struct step_state *step, size_t bytes)
{
    struct paged *p = owner_of(step)->paged;
    return bytes == 0 || !p->faulty || !paged_one_in(p, 200);
}

static void notify(struct step_state *step, enum round_event event)
{
    if (event == ROUND_BEGINS)
        memset(step->host, 0, paged_round_port.host_bytes);
    if (event == ROUND_STORED)
        paged_check_round(owner_of(step)->paged, step);
}

/* A command that has its turn to itself leads a round, as HSET does. */
const struct round_port paged_round_port = {.host_bytes = PAGED_KEYS * sizeof(struct paged_proof),
                                            .update = update,
                                            .txn = transact,
                                            .reason = reason,
                                            .now_ms = now_ms,
                                            .is_closed = is_closed,
                                            .policy = policy,
                                            .defer = defer,
                                            .slice_over = slice_over,
                                            .charge = charge,
                                            .notify = notify,
                                            .has = has,
                                            .run_alone = round_lead,
                                            .run = run,
                                            .keep_reply = keep_reply,
                                            .drop_reply = drop_reply,
                                            .succeed = succeed,
                                            .fail = end_command};
