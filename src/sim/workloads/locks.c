/* See locks.h. */
#include "sim/workloads/locks.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/lock/contender.h"
#include "sim/run_internal.h"

#define MS UINT64_C(1000)

#define KEY           "lock"
#define PLAYERS       4U
#define TTL_MS        2000U
#define CALM_TTL_MS   10000U       /* A run without faults may have round trips of 400 ms. */
#define IDLE_LIMIT_US (90000 * MS) /* For the last turns, after all faults have ended. */

/* One process, which runs one contender after another. */
struct player {
    struct locks *all;
    struct sim_kv *kv;
    struct kv_follower *watch;
    struct sim_timer timer;
    enum { PLAYER_IDLE, PLAYER_ASKING, PLAYER_WORKING, PLAYER_RELEASING } state;
    struct contender contender;
    uint64_t release_us;           /* When it ends its work, or its wait. */
    uint32_t freezes;              /* Of its machine, before this contender began. */
    struct kv_stamp first_version; /* It may judge this version by the cluster's time. */
    bool is_ousted; /* A newcomer may have ended its lease early, because the clocks are wrong. */
    uint64_t last_grant_us;
};

struct locks {
    struct run *run;
    struct sim *sim;
    struct player players[PLAYERS];
    uint64_t until_us, ttl_ms;
    uint64_t final_us; /* When the last turns began, or UINT64_MAX. */
    uint64_t token;    /* The highest that was granted. */
    bool is_lost;
    char violation[256];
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
    return (struct contender_time){machine_clock_boot_us(sim_kv_clock(p->kv), p->all->sim->now_us),
                                   sim_kv_time_ms(p->kv)};
}

/* ---- The checker ---- */

static void __attribute__((format(printf, 2, 3))) violate(struct locks *l, const char *format, ...)
{
    va_list args;
    if (l->violation[0])
        return;
    int len = snprintf(l->violation, sizeof l->violation, "at %.3f ms, ", (double)l->sim->now_us / 1e3);
    va_start(args, format);
    (void)vsnprintf(l->violation + len, sizeof l->violation - (size_t)len, format, args);
    va_end(args);
}

/* A hypervisor has hidden a pause from the boot clock, so the player may believe in a lease that is long over. */
static bool was_frozen(const struct player *p)
{
    return sim_kv_clock(p->kv)->freezes != p->freezes;
}

/* Only the holder whose own version is replaced is exempt, and only if the clocks' error can explain the rest of its lease. */
static void note_shortcut(const struct player *p, const struct kv_update *u)
{
    struct locks *l = p->all;
    if (u->condition != KV_IF_STAMP || memcmp(&u->stamp, &p->first_version, sizeof u->stamp) != 0)
        return;
    for (struct player *other = l->players; other < l->players + PLAYERS; other++)
        other->is_ousted |= other->state != PLAYER_IDLE &&
                            other->contender.own.id == p->contender.view.lease.id &&
                            contender_left_ms(&other->contender, time_of(other).us) <
                                (uint64_t)(l->sim->skew_max_ms - l->sim->skew_min_ms);
}

static void judge_grant(struct player *p, uint64_t token)
{
    struct locks *l = p->all;
    l->grants++;
    if (was_frozen(p))
        return;
    if (token <= l->token || token > LEASE_TOKEN_MAX)
        violate(l, "contender %u got the token %llu after %llu", number_of(p), (unsigned long long)token,
                (unsigned long long)l->token);
    l->token = token;
    for (const struct player *other = l->players; other < l->players + PLAYERS; other++) {
        if (other == p || other->state != PLAYER_WORKING || other->is_ousted || was_frozen(other))
            continue;
        uint64_t left_ms = contender_left_ms(&other->contender, time_of(other).us);
        if (left_ms > 0)
            violate(l, "contender %u got the lock, while contender %u had %llu ms of its lease left",
                    number_of(p), number_of(other), (unsigned long long)left_ms);
    }
}

static void judge_end(struct player *p, const struct kv_lock_event *e)
{
    struct locks *l = p->all;
    bool is_broken = e->kind == KV_LOCK_LOST && e->status == KV_E_CONDITION;
    if (is_broken && !p->is_ousted && !was_frozen(p))
        violate(l, "contender %u was told that its lock had been broken, although nobody broke it",
                number_of(p));
    if (l->run->calm && e->status != KV_OK && e->status != KV_E_BUSY)
        violate(l, "contender %u failed without a fault: %s", number_of(p), e->message);
}

/* ---- The driver ---- */

static void wake(struct player *p)
{
    sim_schedule(p->all->sim, &p->timer, p->all->sim->now_us + 1);
}

static void on_answer(const struct kv_result *r, void *arg)
{
    struct player *p = arg;
    if (r->status == KV_OK && !p->first_version.hlc)
        p->first_version = r->stamp;
    contender_answered(&p->contender, time_of(p), r);
    wake(p);
}

static void on_event(const struct kv_event *e, void *arg)
{
    struct player *p = arg;
    contender_observed(&p->contender, time_of(p), e);
    wake(p);
}

static void send_update(struct player *p)
{
    struct sim *s = p->all->sim;
    const struct kv_update *u = &p->contender.update;
    note_shortcut(p, u);
    /* A short timeout leaves many outcomes unknown. */
    struct kv_request hasty = {.timeout_ms = 1 + (uint32_t)(s->config.delay_max_us / MS)};
    bool disturbs = !p->all->run->calm && s->now_us < p->all->until_us;
    struct client_order order = {.op = CLIENT_UPDATE,
                                 .key = bytes_str(KEY),
                                 .value = bytes_of(u->value, u->value_len),
                                 .update = u,
                                 .request = disturbs && one_in(s, 8) ? &hasty : NULL,
                                 .callback.result = on_answer,
                                 .arg = p};
    KV_ASSERT(sim_kv_submit(p->kv, &order) == KV_OK);
    if (disturbs && one_in(s, 12))
        sim_kv_pause(p->kv, sim_between(s, 0, 2 * p->all->ttl_ms * MS));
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
    if (e->kind == KV_LOCK_ACQUIRED) {
        judge_grant(p, e->token);
        p->state = PLAYER_WORKING;
        p->last_grant_us = s->now_us;
        p->release_us =
            s->now_us + (one_in(s, 5) ? sim_between(s, 0, 2 * l->ttl_ms * MS) : sim_between(s, 0, 2 * MS));
    } else if (e->kind >= KV_LOCK_RELEASED) {
        judge_end(p, e);
        p->state = PLAYER_IDLE;
        p->release_us = s->now_us + sim_between(s, 1, 300 * MS);
        l->turns++;
    }
}

/* Returns the virtual time at which the player wants to run again. */
static uint64_t drive(struct player *p)
{
    struct sim *s = p->all->sim;
    while (p->state != PLAYER_IDLE && sim_kv_resumes_us(p->kv) <= s->now_us) {
        struct contender_time now = time_of(p);
        switch (contender_next(&p->contender, now)) {
        case CONTENDER_SEND: send_update(p); break;
        case CONTENDER_TELL: take_event(p, &p->contender.event); break;
        case CONTENDER_WATCH:
            p->watch = sim_kv_follow(
                p->kv, &(struct client_following){
                           .prefix = bytes_str(KEY), .flags = KV_ONE_KEY, .told = on_event, .arg = p});
            break;
        case CONTENDER_UNWATCH: sim_kv_unfollow(p->kv, p->watch); break;
        case CONTENDER_SLEEP:
            return min_u64(p->release_us, s->now_us + min_u64(p->contender.wake_us - now.us, IDLE_LIMIT_US));
        }
    }
    return p->state == PLAYER_IDLE ? p->release_us : s->now_us;
}

/* ---- The players ---- */

static void start_process(struct player *p)
{
    struct sim *s = p->all->sim;
    sim_kv_destroy(p->kv);
    p->kv = sim_kv_create(s);
    p->state = PLAYER_IDLE;
    if (!p->all->run->calm && s->now_us < p->all->until_us)
        sim_kv_place(p->kv, (uint32_t)sim_between(s, 0, s->config.founders));
}

static void begin_turn(struct player *p)
{
    static const uint64_t WAITS_MS[] = {0, 0, 1000, KV_LOCK_NO_WAIT};
    struct locks *l = p->all;
    struct sim *s = l->sim;
    bool is_last = s->now_us >= l->until_us;
    /* An answer for the previous contender must not reach this one. */
    if (is_last || sim_kv_pending(p->kv) || one_in(s, 4))
        start_process(p);
    struct kv_lock_options options = {.ttl_ms = l->ttl_ms,
                                      .wait_ms = is_last ? 0 : WAITS_MS[prng_below(&s->prng, 4)],
                                      .hold_ms = one_in(s, 16) ? sim_between(s, 1, 3000) : 0,
                                      .holder = "player"};
    contender_init(&p->contender, time_of(p).us, &options, prng_u64(&s->prng));
    p->state = PLAYER_ASKING;
    p->release_us =
        !is_last && one_in(s, 8) ? s->now_us + sim_between(s, 0, 4 * s->config.delay_max_us) : UINT64_MAX;
    p->freezes = sim_kv_clock(p->kv)->freezes - (sim_kv_clock(p->kv)->state == MACHINE_FROZEN);
    p->first_version = (struct kv_stamp){0};
    p->is_ousted = false;
}

static bool has_had_last_turn(const struct player *p)
{
    return p->state == PLAYER_IDLE && p->last_grant_us >= p->all->final_us;
}

static void fire(struct sim *s, struct sim_timer *t)
{
    struct player *p = container_of(t, struct player, timer);
    struct locks *l = p->all;
    bool goes_on = s->now_us < l->until_us;
    if (sim_kv_resumes_us(p->kv) > s->now_us) {
        sim_schedule(s, t, sim_kv_resumes_us(p->kv));
        return;
    }
    if (p->state != PLAYER_IDLE && goes_on && !l->run->calm && one_in(s, 150)) {
        sim_say(s, 0, "contender %u is killed", number_of(p));
        start_process(p);
        p->release_us = s->now_us + sim_between(s, 1, 1000 * MS);
    } else if (s->now_us >= p->release_us && p->state != PLAYER_IDLE) {
        contender_release(&p->contender, time_of(p).us);
        p->state = PLAYER_RELEASING;
        p->release_us = UINT64_MAX;
    } else if (s->now_us >= p->release_us) {
        if (!goes_on && (l->final_us == UINT64_MAX || has_had_last_turn(p)))
            return;
        begin_turn(p);
    }
    sim_schedule(s, t, max_u64(drive(p), s->now_us + 1));
}

struct locks *locks_create(struct run *r, uint64_t us)
{
    struct locks *l = sim_must(calloc(1, sizeof *l));
    *l = (struct locks){.run = r,
                        .sim = r->sim,
                        .until_us = r->sim->now_us + us,
                        .ttl_ms = r->calm ? CALM_TTL_MS : TTL_MS,
                        .final_us = UINT64_MAX};
    for (struct player *p = l->players; p < l->players + PLAYERS; p++) {
        *p = (struct player){.all = l, .timer = {.fire = fire, .embedded = true}};
        start_process(p);
        wake(p);
    }
    return l;
}

void locks_destroy(struct locks *l)
{
    if (!l)
        return;
    l->run->result->ops += l->turns;
    l->run->result->ops_ok += min_u64(l->grants, l->turns);
    for (struct player *p = l->players; p < l->players + PLAYERS; p++) {
        sim_cancel(l->sim, &p->timer);
        sim_kv_destroy(p->kv);
    }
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
    for (const struct player *p = l->players; p < l->players + PLAYERS; p++)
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
    for (struct player *p = l->players; p < l->players + PLAYERS; p++)
        wake(p);
    if (!sim_run_until(r->sim, all_have_had_last_turn, l, IDLE_LIMIT_US + PLAYERS * 2 * l->ttl_ms * MS))
        run_violated(r, "exclusive", "after all faults have ended, a contender does not get the lock");
    if (l->is_lost || run_failed(r))
        return;
    r->result->judged += l->grants;
    r->result->ops_judged += l->turns;
    if (!l->violation[0])
        return;
    observe_violation(r->sim, "exclusive", bytes_str(KEY), 0, 0);
    run_violated(r, "exclusive", "%s", l->violation);
}
