/* See prefixes.h. This file has the clients' common life. */
#include <stdlib.h>

#include "sim/workloads/prefixes_state.h"

#define SHORT_PAUSE_US UINT64_C(700000)
#define LONG_PAUSE_US  UINT64_C(6000000) /* This outlasts a lease and the wait for its heir. */
#define SETTLE_US \
    UINT64_C(5000000) /* A node that has only just left the ring answers with an incomplete page. */
#define IDLE_LIMIT_US UINT64_C(90000000) /* For the last requests, after all faults have ended. */

uint32_t prefixes_below(struct prefixes_load *l, uint32_t count)
{
    return (uint32_t)prng_below(&l->sim->prng, count);
}

bool prefixes_one_in(struct prefixes_load *l, uint32_t count)
{
    return prefixes_below(l, count) == 0;
}

static void fire(struct sim *s, struct sim_timer *t)
{
    struct actor *a = container_of(t, struct actor, timer);
    if (!a->is_busy && s->now_us >= a->load->until_us)
        return;
    a->is_busy = true;
    a->act(a);
}

struct actor *actor_create(struct prefixes_load *l, actor_fn *act, void *job, uint64_t gap_us)
{
    KV_ASSERT(l->actor_count < PREFIXES_ACTORS_MAX);
    struct actor *a = &l->actors[l->actor_count++];
    *a = (struct actor){.load = l,
                        .kv = sim_kv_create(l->sim),
                        .timer = {.fire = fire, .embedded = true},
                        .act = act,
                        .job = job,
                        .gap_us = gap_us};
    sim_schedule(l->sim, &a->timer, l->sim->now_us + sim_between(l->sim, 1, gap_us));
    return a;
}

void actor_submit(struct actor *a, struct client_order order, struct kv_request request)
{
    request.timeout_ms = request.timeout_ms ? request.timeout_ms : PREFIXES_TIMEOUT_MS;
    order.request = &request;
    order.arg = a;
    KV_ASSERT(sim_kv_submit(a->kv, &order) == KV_OK);
}

void actor_continue(struct actor *a, bool may_pause)
{
    struct prefixes_load *l = a->load;
    uint64_t pause_us = 0;
    if (may_pause && !l->run->calm && l->sim->now_us < l->until_us && prefixes_one_in(l, 24))
        pause_us = sim_between(l->sim, 1, prefixes_one_in(l, 8) ? LONG_PAUSE_US : SHORT_PAUSE_US);
    sim_schedule(l->sim, &a->timer, l->sim->now_us + pause_us);
}

void actor_rest(struct actor *a, int status)
{
    struct prefixes_load *l = a->load;
    l->done++;
    l->ok += status == KV_OK || status == KV_E_CONDITION || status == KV_E_NOT_FOUND;
    sim_note(l->sim, (uint32_t)(a - l->actors), (uint64_t)(int64_t)status);
    a->is_busy = false;
    sim_schedule(l->sim, &a->timer, l->sim->now_us + sim_between(l->sim, 1, 2 * a->gap_us));
}

static bool is_idle(struct sim *s, void *load)
{
    const struct prefixes_load *l = load;
    (void)s;
    for (uint32_t i = 0; i < l->actor_count; i++)
        if (l->actors[i].is_busy)
            return false;
    return true;
}

static void await_idle(struct prefixes_load *l)
{
    if (!sim_run_until(l->sim, is_idle, l, IDLE_LIMIT_US) && !run_failed(l->run))
        run_violated(l->run, "bounded", "a request on a prefix has not ended");
}

void actor_run_once(struct actor *a)
{
    a->is_busy = true;
    actor_continue(a, false);
    await_idle(a->load);
}

struct prefixes_load *prefixes_create(struct run *r, uint64_t us)
{
    struct prefixes_load *l = sim_must(calloc(1, sizeof *l));
    l->run = r;
    l->sim = r->sim;
    l->until_us = r->sim->now_us + us;
    uint64_t gap_us = us * PREFIXES_ACTORS_MAX / max_u64(r->config->ops, 1) + 1;
    l->tree = tree_load_create(l, gap_us);
    l->money = money_load_create(l, gap_us);
    return l;
}

void prefixes_end(struct prefixes_load *l)
{
    if (l)
        l->until_us = 0;
}

void prefixes_destroy(struct prefixes_load *l)
{
    if (!l)
        return;
    l->run->result->ops += l->done;
    l->run->result->ops_ok += l->ok;
    for (uint32_t i = 0; i < l->actor_count; i++) {
        sim_kv_destroy(l->actors[i].kv);
        sim_cancel(l->sim, &l->actors[i].timer);
    }
    tree_load_destroy(l->tree);
    money_load_destroy(l->money);
    free(l);
}

void prefixes_lost(struct prefixes_load *l)
{
    l->is_lost = true;
}

void run_verify_prefixes(struct run *r)
{
    if (!r->prefixes)
        return;
    await_idle(r->prefixes);
    sim_run(r->sim, SETTLE_US);
    if (!run_failed(r))
        tree_load_verify(r->prefixes);
    if (!run_failed(r))
        money_load_verify(r->prefixes);
}
