/* See locks_check.h. */
#include "sim/workloads/locks_check.h"

#include <stdarg.h>
#include <stdio.h>

#define MS UINT64_C(1000)

#define FAST_US       (100 * MS)  /* Slower round trips can add up to the queue's grace period. */
#define IDLE_MAX_US   (900 * MS)  /* That period is at least a second. */
#define PASSED_MAX_US (3000 * MS) /* A waiter reads the lock every second. */

static void __attribute__((format(printf, 4, 5)))
violate(struct lock_check *c, const char *invariant, const struct lock_witness *w, const char *format, ...)
{
    va_list args;
    if (c->invariant)
        return;
    c->invariant = invariant;
    int len = snprintf(c->violation, sizeof c->violation, "at %.3f ms, contender %d ",
                       (double)c->run->sim->now_us / 1e3, (int)(w - c->players) + 1);
    va_start(args, format);
    (void)vsnprintf(c->violation + len, sizeof c->violation - (size_t)len, format, args);
    va_end(args);
}

struct contender_time lock_witness_time(const struct sim *s, const struct lock_witness *w)
{
    uint64_t cluster_ms = sim_kv_time_ms(w->kv);
    return (struct contender_time){machine_clock_boot_us(sim_kv_clock(w->kv), s->now_us),
                                   cluster_ms ? cluster_ms + (uint64_t)w->clock_error_ms : 0};
}

/* A hypervisor has hidden a pause from the boot clock, so the player may believe in a lease that is long over. */
static bool was_frozen(const struct lock_witness *w)
{
    return sim_kv_clock(w->kv)->freezes != w->freezes;
}

static void check_exclusive(struct lock_check *c, const struct lock_witness *w, uint64_t token)
{
    const struct sim *s = c->run->sim;
    if (token <= c->token || token > LEASE_TOKEN_MAX)
        violate(c, "exclusive", w, "got the token %llu after %llu", (unsigned long long)token,
                (unsigned long long)c->token);
    c->token = token;
    if (c->run->calm && !w->clock_error_ms && s->now_us < c->hold_until_us)
        violate(c, "exclusive", w, "got the lock %llu ms before the end of a hold",
                (unsigned long long)((c->hold_until_us - s->now_us) / MS));
    c->hold_until_us = w->sent_us + w->contender.hold_ms * MS;
    for (const struct lock_witness *other = c->players; other < c->players + LOCK_PLAYERS; other++) {
        if (other == w || other->state != PLAYER_WORKING || was_frozen(other))
            continue;
        uint64_t left_ms = contender_left_ms(&other->contender, lock_witness_time(s, other).us);
        if (left_ms > 0)
            violate(c, "exclusive", w, "got the lock, while contender %d had %llu ms of its lease left",
                    (int)(other - c->players) + 1, (unsigned long long)left_ms);
    }
}

/* Only contenders without a limit on their wait count, because the others take a free lock at that limit. So does a newcomer whose
 * clock makes the lock look idle. Neither publishes a turn, so neither overtakes anybody for good. */
static void check_fair(struct lock_check *c, const struct lock_witness *w)
{
    uint64_t now_us = c->run->sim->now_us;
    for (struct lock_witness *other = c->players; other < c->players + LOCK_PLAYERS; other++) {
        if (other->state != PLAYER_ASKING || !other->joined_us ||
            other->contender.wait_until_us != UINT64_MAX)
            continue;
        if (!c->has_deaths && c->free_since_us &&
            now_us > max_u64(c->free_since_us, other->joined_us) + IDLE_MAX_US)
            violate(c, "fair", other, "has waited for a free lock since %.3f ms",
                    (double)c->free_since_us / 1e3);
        if (w->contender.wait_until_us != UINT64_MAX || (w->clock_error_ms && !w->joined_us) ||
            w->began_us <= other->joined_us)
            continue;
        other->passed_us = other->passed_us ? other->passed_us : now_us;
        if (!c->has_deaths || now_us > other->passed_us + PASSED_MAX_US)
            violate(c, "fair", w,
                    "got the lock before contender %d, which has been in the queue since %.3f ms",
                    (int)(other - c->players) + 1, (double)other->joined_us / 1e3);
    }
}

void lock_check_event(struct lock_check *c, const struct lock_witness *w)
{
    const struct kv_lock_event *e = &w->contender.event;
    if (e->kind == KV_LOCK_ACQUIRED && !was_frozen(w))
        check_exclusive(c, w, e->token);
    if (e->kind == KV_LOCK_ACQUIRED && c->run->calm && c->slowest_us < FAST_US)
        check_fair(c, w);
    if (e->kind == KV_LOCK_ACQUIRED)
        c->free_since_us = 0;
    if (e->kind == KV_LOCK_RELEASED && e->token == c->token && !w->contender.hold_ms)
        c->free_since_us = c->run->sim->now_us;
    if (e->kind == KV_LOCK_LOST && e->status == KV_E_CONDITION && !was_frozen(w))
        violate(c, "exclusive", w, "was told that its lock had been broken, although nobody broke it");
    if (e->kind >= KV_LOCK_RELEASED && c->run->calm && e->status != KV_OK && e->status != KV_E_BUSY)
        violate(c, "exclusive", w, "failed without a fault: %s", e->message);
}
