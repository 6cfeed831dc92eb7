/* See locks.h. */
#include "sim/workloads/locks.h"

#include <stdio.h>
#include <stdlib.h>

#include "sim/workloads/locks_check.h"

#define MS UINT64_C(1000)

#define KEY            "lock"
#define TTL_MS         2000U
#define CALM_TTL_MS    10000U /* A run without faults may have round trips of 400 ms. */
#define CLOCK_ERROR_MS 6000U
#define IDLE_LIMIT_US  (90000 * MS) /* For the last turns, after all faults have ended. */

enum style {
    STYLE_MIXED,
    STYLE_SPARSE,  /* The key expires between the turns, and some contenders stall before they create it. */
    STYLE_CROWDED, /* The queue is never empty, and waiters die even in a run without faults. */
    STYLE_CRON,    /* In the last turns nobody waits, and the first holder dies. */
    STYLES,
};

struct player {
    struct locks *all;
    struct lock_witness *is;
    struct kv_follower *watch;
    struct sim_timer timer;
    uint64_t release_us; /* When it ends its work, or its wait. */
    uint64_t stalls_us;  /* Until when it holds back the write that it has prepared, or 0. */
    uint64_t last_grant_us;
};

/* One node's messages are seconds late for a while. */
struct slowness {
    struct sim_timer timer;
    uint32_t node;
    uint64_t delay_us, until_us;
};

struct locks {
    struct run *run;
    struct sim *sim;
    enum style style;
    struct player players[LOCK_PLAYERS];
    struct lock_check check;
    struct slowness slow;
    uint64_t until_us, ttl_ms;
    uint64_t final_us; /* When the last turns began, or UINT64_MAX. */
    uint32_t last_grants;
    bool is_lost;
    uint64_t turns, grants;
};

static bool one_in(struct sim *s, uint32_t count)
{
    return prng_below(&s->prng, count) == 0;
}

static uint32_t number_of(const struct player *p)
{
    return (uint32_t)(p - p->all->players) + 1;
}

static struct contender_time time_of(const struct player *p)
{
    return lock_witness_time(p->all->sim, p->is);
}

static bool disturbs(const struct locks *l)
{
    return !l->run->calm && l->sim->now_us < l->until_us;
}

static void start_process(struct player *p)
{
    struct sim *s = p->all->sim;
    sim_kv_destroy(p->is->kv);
    p->is->kv = sim_kv_create(s);
    p->is->state = PLAYER_IDLE;
    p->stalls_us = 0;
    if (disturbs(p->all))
        sim_kv_place(p->is->kv, (uint32_t)sim_between(s, 0, s->config.founders));
}

static void kill_process(struct player *p)
{
    struct sim *s = p->all->sim;
    sim_say(s, 0, "contender %u is killed", number_of(p));
    start_process(p);
    p->all->check.has_deaths = true;
    p->release_us = s->now_us + sim_between(s, 1, 1000 * MS);
}

/* ---- The driver ---- */

static void wake(struct player *p)
{
    sim_schedule(p->all->sim, &p->timer, p->all->sim->now_us + 1);
}

static void on_answer(const struct kv_result *r, void *arg)
{
    struct player *p = arg;
    struct lock_check *check = &p->all->check;
    check->slowest_us = max_u64(check->slowest_us, p->all->sim->now_us - p->is->sent_us);
    contender_answered(&p->is->contender, time_of(p), r);
    wake(p);
}

static void on_queue_answer(const struct kv_result *r, void *arg)
{
    struct player *p = arg;
    if (p->is->contender.queue.state == QUEUE_JOINING) {
        p->is->joined_us = r->status == KV_OK ? p->all->sim->now_us : 0;
        p->is->passed_us = 0;
    }
    queue_answered(&p->is->contender.queue, r);
    wake(p);
}

static void on_event(const struct kv_event *e, void *arg)
{
    struct player *p = arg;
    contender_observed(&p->is->contender, time_of(p), e);
    wake(p);
}

static void send_update(struct player *p, const char *suffix, const struct kv_update *u, kv_result_fn done)
{
    struct sim *s = p->all->sim;
    char key[sizeof KEY + QUEUE_SUFFIX_BYTES];
    (void)snprintf(key, sizeof key, KEY "%s", suffix);
    /* A short timeout leaves many outcomes unknown. */
    struct kv_request hasty = {.timeout_ms = 1 + (uint32_t)(s->config.delay_max_us / MS)};
    struct client_order order = {.op = CLIENT_UPDATE,
                                 .key = bytes_str(key),
                                 .value = bytes_of(u->value, u->value_len),
                                 .update = u,
                                 .request = disturbs(p->all) && one_in(s, 8) ? &hasty : NULL,
                                 .callback.result = done,
                                 .arg = p};
    KV_ASSERT(sim_kv_submit(p->is->kv, &order) == KV_OK);
    if (disturbs(p->all) && one_in(s, 16))
        sim_kv_pause(p->is->kv, sim_between(s, 0, 2 * p->all->ttl_ms * MS));
}

/* A stall lets another contender create, release and lose the key between this one's choice of a token and its write. */
static void send_or_stall(struct player *p)
{
    struct sim *s = p->all->sim;
    const struct kv_update *u = &p->is->contender.update;
    if (!p->stalls_us && u->condition == KV_IF_ABSENT && disturbs(p->all) && one_in(s, 3)) {
        p->stalls_us = s->now_us + sim_between(s, 1000 * MS, 8000 * MS);
        return;
    }
    p->stalls_us = 0;
    p->is->sent_us = s->now_us;
    send_update(p, "", u, on_answer);
}

static void begin_watch(struct player *p)
{
    char key[sizeof KEY + QUEUE_SUFFIX_BYTES];
    (void)snprintf(key, sizeof key, KEY "%s", p->is->contender.watch.suffix);
    p->watch = sim_kv_follow(p->is->kv,
                             &(struct client_following){
                                 .prefix = bytes_str(key), .flags = KV_ONE_KEY, .told = on_event, .arg = p});
}

static uint64_t work_us(const struct locks *l)
{
    if (l->style == STYLE_CROWDED)
        return sim_between(l->sim, 0, 200 * MS);
    return sim_between(l->sim, 0, one_in(l->sim, 5) ? 2 * l->ttl_ms * MS : 2 * MS);
}

static uint64_t rest_us(const struct locks *l)
{
    return sim_between(l->sim, 1,
                       l->style == STYLE_SPARSE    ? 10000 * MS
                       : l->style == STYLE_CROWDED ? MS
                                                   : 300 * MS);
}

static void take_event(struct player *p, const struct kv_lock_event *e)
{
    static const char *const WORDS[] = {
        "", "waits", "has the lock", "has renewed", "has released", "has lost", "has failed"};
    struct locks *l = p->all;
    struct sim *s = l->sim;
    sim_note(s, number_of(p), (uint64_t)e->kind << 56 | e->token);
    sim_say(s, 0, "contender %u %s, token %llu: %s", number_of(p), WORDS[e->kind],
            (unsigned long long)e->token, e->message);
    lock_check_event(&l->check, p->is);
    if (e->kind == KV_LOCK_ACQUIRED) {
        l->grants++;
        p->is->state = PLAYER_WORKING;
        p->last_grant_us = s->now_us;
        p->release_us = s->now_us + work_us(l);
        if (l->style == STYLE_CRON && p->is->began_us >= l->final_us && l->last_grants++ == 0)
            kill_process(p);
    } else if (e->kind >= KV_LOCK_RELEASED) {
        p->is->state = PLAYER_IDLE;
        p->release_us = s->now_us + rest_us(l);
        l->turns++;
    }
}

/* Returns the virtual time at which the player wants to run again. */
static uint64_t drive(struct player *p)
{
    struct sim *s = p->all->sim;
    struct contender *c = &p->is->contender;
    while (p->is->state != PLAYER_IDLE && sim_kv_resumes_us(p->is->kv) <= s->now_us && !p->stalls_us) {
        struct contender_time now = time_of(p);
        switch (contender_next(c, now)) {
        case CONTENDER_SEND: send_or_stall(p); break;
        case CONTENDER_QUEUE: send_update(p, c->queue.suffix, &c->queue.update, on_queue_answer); break;
        case CONTENDER_TELL: take_event(p, &c->event); break;
        case CONTENDER_WATCH: begin_watch(p); break;
        case CONTENDER_UNWATCH: sim_kv_unfollow(p->is->kv, p->watch); break;
        case CONTENDER_SLEEP:
            return min_u64(p->release_us, s->now_us + min_u64(c->wake_us - now.us, IDLE_LIMIT_US));
        }
    }
    return p->is->state == PLAYER_IDLE ? p->release_us : s->now_us;
}

/* ---- The players ---- */

static uint64_t wait_ms(const struct locks *l)
{
    static const uint64_t WAITS_MS[] = {0, 0, 1000, KV_LOCK_NO_WAIT};
    if (l->sim->now_us >= l->until_us)
        return l->style == STYLE_CRON ? KV_LOCK_NO_WAIT : 0;
    return l->style == STYLE_CROWDED ? 0 : WAITS_MS[prng_below(&l->sim->prng, 4)];
}

static void begin_turn(struct player *p)
{
    struct locks *l = p->all;
    struct sim *s = l->sim;
    struct lock_witness *is = p->is;
    bool is_last = s->now_us >= l->until_us;
    /* An answer for the previous contender must not reach this one. */
    if (is_last || sim_kv_pending(is->kv) || one_in(s, 4))
        start_process(p);
    struct kv_lock_options options = {.ttl_ms = l->ttl_ms, .wait_ms = wait_ms(l), .holder = "player"};
    if (l->style != STYLE_CROWDED && one_in(s, l->style == STYLE_SPARSE ? 4 : 16))
        options.hold_ms = sim_between(s, 1, 3000);
    contender_init(&is->contender, time_of(p).us, &options, prng_u64(&s->prng));
    is->contender.expire_ms = l->style == STYLE_SPARSE ? KV_LOCK_TTL_MIN_MS : 0;
    is->state = PLAYER_ASKING;
    is->began_us = s->now_us;
    is->joined_us = 0;
    is->freezes = sim_kv_clock(is->kv)->freezes - (sim_kv_clock(is->kv)->state == MACHINE_FROZEN);
    is->clock_error_ms = 0;
    if (!is_last && (!l->run->calm || l->check.has_deaths) && one_in(s, 4))
        is->clock_error_ms = (int64_t)sim_between(s, 0, 2 * (uint64_t)CLOCK_ERROR_MS) - CLOCK_ERROR_MS;
    p->release_us = UINT64_MAX;
    if (!is_last && one_in(s, 8))
        p->release_us = s->now_us + sim_between(s, 0, one_in(s, 2) ? 300 * MS : 4 * s->config.delay_max_us);
}

static bool has_had_last_turn(const struct player *p)
{
    return p->is->state == PLAYER_IDLE && p->last_grant_us >= p->all->final_us;
}

static bool dies(const struct player *p)
{
    const struct locks *l = p->all;
    bool is_exposed =
        l->run->calm ? l->style == STYLE_CROWDED && p->is->contender.queue.state == QUEUE_BEHIND : true;
    return p->is->state != PLAYER_IDLE && l->sim->now_us < l->until_us && is_exposed && one_in(l->sim, 150);
}

static void fire(struct sim *s, struct sim_timer *t)
{
    struct player *p = container_of(t, struct player, timer);
    struct locks *l = p->all;
    uint64_t resumes_us = max_u64(sim_kv_resumes_us(p->is->kv), p->stalls_us);
    if (resumes_us > s->now_us) {
        sim_schedule(s, t, resumes_us);
        return;
    }
    if (p->stalls_us) {
        send_or_stall(p);
    } else if (dies(p)) {
        kill_process(p);
    } else if (s->now_us >= p->release_us && p->is->state != PLAYER_IDLE) {
        contender_release(&p->is->contender, time_of(p).us);
        p->is->state = PLAYER_RELEASING;
        p->release_us = UINT64_MAX;
    } else if (s->now_us >= p->release_us) {
        if (s->now_us >= l->until_us && (l->final_us == UINT64_MAX || has_had_last_turn(p)))
            return;
        begin_turn(p);
    }
    sim_schedule(s, t, max_u64(drive(p), s->now_us + 1));
}

/* Every change of the other faults resets the links, so the delay is set again and again. */
static void slow_down(struct sim *s, struct sim_timer *t)
{
    struct slowness *slow = container_of(t, struct slowness, timer);
    bool lasts = s->now_us < slow->until_us;
    for (uint32_t from = 0; from <= s->config.founders; from++) {
        struct sim_link *link = sim_link(s, from, slow->node);
        if (from != slow->node)
            link->delay_min_us = link->delay_max_us = lasts ? slow->delay_us : 0;
    }
    if (lasts)
        sim_schedule(s, t, s->now_us + 100 * MS);
}

/* The checkers of other workloads and of data centres do not know this fault, so their runs do not have it. */
static void plan_slowness(struct locks *l, uint64_t us)
{
    struct sim *s = l->sim;
    l->slow.timer = (struct sim_timer){.fire = slow_down, .embedded = true};
    if (l->run->calm || l->run->config->workload != WORKLOAD_LOCKS || run_has_datacenters(l->run->config) ||
        one_in(s, 2))
        return;
    l->slow.node = (uint32_t)sim_between(s, 1, s->config.founders);
    l->slow.delay_us = sim_between(s, 500 * MS, 4000 * MS);
    l->slow.until_us = s->now_us + sim_between(s, us / 2, us * 3 / 4);
    sim_schedule(s, &l->slow.timer, s->now_us + sim_between(s, 1, us / 2));
}

struct locks *locks_create(struct run *r, uint64_t us)
{
    struct locks *l = sim_must(calloc(1, sizeof *l));
    *l = (struct locks){.run = r,
                        .sim = r->sim,
                        .style = (enum style)prng_below(&r->sim->prng, STYLES),
                        .check.run = r,
                        .until_us = r->sim->now_us + us,
                        .ttl_ms = r->calm ? CALM_TTL_MS : TTL_MS,
                        .final_us = UINT64_MAX};
    for (struct player *p = l->players; p < l->players + LOCK_PLAYERS; p++) {
        *p = (struct player){
            .all = l, .is = &l->check.players[p - l->players], .timer = {.fire = fire, .embedded = true}};
        start_process(p);
        wake(p);
    }
    plan_slowness(l, us);
    return l;
}

void locks_destroy(struct locks *l)
{
    if (!l)
        return;
    l->run->result->ops += l->turns;
    l->run->result->ops_ok += min_u64(l->grants, l->turns);
    for (struct player *p = l->players; p < l->players + LOCK_PLAYERS; p++) {
        sim_cancel(l->sim, &p->timer);
        sim_kv_destroy(p->is->kv);
    }
    sim_cancel(l->sim, &l->slow.timer);
    free(l);
}

void locks_lost(struct locks *l, struct bytes key)
{
    l->is_lost |= bytes_eq(key, bytes_str(KEY));
}

/* ---- The verdict ---- */

static bool all_have_had_last_turn(struct sim *s, void *locks)
{
    const struct locks *l = locks;
    (void)s;
    for (const struct player *p = l->players; p < l->players + LOCK_PLAYERS; p++)
        if (!has_had_last_turn(p))
            return false;
    return true;
}

void run_verify_locks(struct run *r)
{
    struct locks *l = r->locks;
    if (!l)
        return;
    l->final_us = r->sim->now_us;
    for (struct player *p = l->players; p < l->players + LOCK_PLAYERS; p++)
        wake(p);
    if (!sim_run_until(r->sim, all_have_had_last_turn, l, IDLE_LIMIT_US + 2 * l->ttl_ms * MS * LOCK_PLAYERS))
        run_violated(r, "exclusive", "after all faults have ended, a contender does not get the lock");
    if (l->is_lost || run_failed(r))
        return;
    r->result->judged += l->grants;
    r->result->ops_judged += l->turns;
    if (!l->check.invariant)
        return;
    observe_violation(r->sim, l->check.invariant, bytes_str(KEY), 0, 0);
    run_violated(r, l->check.invariant, "%s", l->check.violation);
}
