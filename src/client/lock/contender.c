/* See contender.h. */
#include "client/lock/contender.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/backoff.h"
#include "base/mutant.h"
#include "base/number.h"
#include "model/clock.h"
#include "model/row.h"

#define MS           UINT64_C(1000)
#define POLL_US      (1000 * MS)
#define RETRY_US     (20 * MS)
#define RETRY_MAX_US (500 * MS)
#define RELEASE_MAX_US \
    (5000 * MS) /* For the attempts at a release, whose failure costs the others only time. */
#define LEAVE_MAX_US (1000 * MS) /* For the mark, whose absence costs the next waiter about as much. */
#define LATE_MAX     3U          /* Grants in a row whose answers took half of the TTL. */

/* The nodes agree on the time within 0.5 s, and a version may be older than its write by 100 ms and four round trips. */
#define VERSION_MARGIN_US          (1000 * MS)
#define VERSION_MARGIN_ROUND_TRIPS 4U

const char *contender_check_options(const struct kv_lock_options *o)
{
    if (o->ttl_ms && o->ttl_ms < KV_LOCK_TTL_MIN_MS)
        return "the TTL of a lock must be at least one second";
    if (o->ttl_ms > KV_LOCK_TIME_MAX_MS || o->hold_ms > KV_LOCK_TIME_MAX_MS)
        return "the TTL and the hold of a lock must be at most 366 days";
    return lease_holder_is_valid(bytes_str(o->holder))
               ? NULL
               : "the holder of a lock must be one line of at most 200 bytes";
}

void contender_init(struct contender *c, uint64_t now_us, const struct kv_lock_options *o, uint64_t id)
{
    KV_ASSERT(!contender_check_options(o));
    *c = (struct contender){
        .ttl_ms = o->ttl_ms ? o->ttl_ms : KV_LOCK_TTL_DEFAULT_MS,
        .hold_ms = o->hold_ms,
        .own.id = id,
        .queue = {.state = o->wait_ms == KV_LOCK_NO_WAIT ? QUEUE_LEFT : QUEUE_OUTSIDE, .id = id},
        .doubt_us = UINT64_MAX};
    c->own.ttl_ms = c->ttl_ms;
    (void)snprintf(c->own.holder, sizeof c->own.holder, "%s", o->holder);
    if (o->wait_ms == KV_LOCK_NO_WAIT)
        c->wait_until_us = now_us;
    else
        c->wait_until_us =
            o->wait_ms && o->wait_ms < (UINT64_MAX - now_us) / MS ? now_us + o->wait_ms * MS : UINT64_MAX;
}

uint64_t contender_left_ms(const struct contender *c, uint64_t now_us)
{
    return c->state == CONTENDER_HOLDING && now_us < c->valid_until_us ? (c->valid_until_us - now_us) / MS
                                                                       : 0;
}

/* ---- States and events ---- */

#define FROM(state) (1U << (state))

static void move(struct contender *c, enum contender_state to)
{
    static const unsigned STEPS[] = {
        [CONTENDER_WAITING] = FROM(CONTENDER_TAKING),
        [CONTENDER_TAKING] = FROM(CONTENDER_WAITING),
        [CONTENDER_HOLDING] = FROM(CONTENDER_TAKING),
        [CONTENDER_RELEASING] = FROM(CONTENDER_TAKING) | FROM(CONTENDER_HOLDING),
        [CONTENDER_OVER] = ~FROM(CONTENDER_OVER),
    };
    KV_ASSERT(STEPS[to] & FROM(c->state));
    c->state = to;
}

static void set_obstacle(struct contender *c, int status, const char *why)
{
    if (status != KV_OK && status != c->obstacle && c->state <= CONTENDER_TAKING)
        c->news = KV_LOCK_WAITING;
    c->obstacle = status;
    if (why != c->why)
        (void)snprintf(c->why, sizeof c->why, "%s", why);
}

static void end(struct contender *c, enum kv_lock_event_kind kind, int status, const char *why)
{
    set_obstacle(c, status, why);
    move(c, CONTENDER_OVER);
    c->news = kind;
}

static void check_lease(struct contender *c, uint64_t now_us)
{
    char why[sizeof c->why];
    if (c->state != CONTENDER_HOLDING || now_us < c->valid_until_us)
        return;
    (void)snprintf(why, sizeof why, "the lease was not renewed in time%s%.250s", c->obstacle ? ": " : "",
                   c->why);
    end(c, KV_LOCK_LOST, KV_E_TIMEOUT, why);
}

void contender_release(struct contender *c, uint64_t now_us)
{
    check_lease(c, now_us);
    if (c->state == CONTENDER_WAITING) {
        end(c, KV_LOCK_RELEASED, KV_OK, "");
    } else if (c->state < CONTENDER_RELEASING) {
        if (c->state == CONTENDER_HOLDING)
            c->doubt_us = UINT64_MAX;
        move(c, CONTENDER_RELEASING);
        c->news = 0;
        c->attempt.next_us = c->attempt.failures = 0;
        c->wait_until_us = now_us + min_u64(c->ttl_ms * MS, RELEASE_MAX_US);
    }
}

void contender_close(struct contender *c)
{
    c->queue.state = QUEUE_LEFT;
    if (c->state != CONTENDER_OVER)
        end(c,
            c->state == CONTENDER_HOLDING     ? KV_LOCK_LOST
            : c->state == CONTENDER_RELEASING ? KV_LOCK_RELEASED
                                              : KV_LOCK_FAILED,
            KV_E_CLOSED, "the handle was closed");
}

/* ---- The view of a waiter ---- */

static int version_cmp(struct kv_stamp a, struct kv_stamp b)
{
    return stamp_cmp((struct stamp){a.hlc, a.origin}, (struct stamp){b.hlc, b.origin});
}

static void see_nothing(struct contender *c, int kind, struct kv_stamp version)
{
    c->view.kind = kind;
    c->view.version = version;
    c->view.free_us = c->view.overdue_us = c->view.idle_us = 0;
}

static uint64_t minus(uint64_t a, uint64_t b)
{
    return a - min_u64(a, b);
}

/* Rule 3. */
static void see_lease(struct contender *c, struct contender_time now, struct kv_stamp version,
                      const struct lease *lease)
{
    struct contender_view *v = &c->view;
    if (v->kind == VIEW_LEASE && version_cmp(version, v->version) == 0)
        return;
    uint64_t ends_us = now.us + lease->lease_ms * MS, token = max_u64(v->lease.token, lease->token);
    uint64_t age_us = minus(now.cluster_ms, hlc_to_ms(version.hlc)) * MS;
    uint64_t margin_us = VERSION_MARGIN_US + VERSION_MARGIN_ROUND_TRIPS * v->round_trip_us;
    uint64_t running_us = lease->held ? min_u64(lease->ttl_ms, lease->lease_ms) * MS : 0;
    MUTANT(lock_lease_from_timestamp, running_us = 0);
    MUTANT(lock_renewal_unnoticed, if (v->kind == VIEW_LEASE && v->lease.id == lease->id && lease->held) ends_us = v->free_us, running_us = 0);
    v->idle_us = minus(ends_us, age_us);
    v->overdue_us = minus(ends_us, v->kind == VIEW_UNKNOWN ? minus(age_us, margin_us) : 0);
    v->free_us = max_u64(v->overdue_us, now.us + running_us);
    v->kind = VIEW_LEASE;
    v->version = version;
    v->lease = *lease;
    v->lease.token = token;
}

static void report_busy(struct contender *c, uint64_t now_us)
{
    const struct contender_view *v = &c->view;
    char why[sizeof c->why];
    if (v->lease.held)
        (void)snprintf(why, sizeof why, "the lock is held by %s", v->lease.holder);
    else
        (void)snprintf(why, sizeof why, "the lock is kept for another %llu s after its release by %s",
                       (unsigned long long)((v->free_us - now_us + 1000 * MS - 1) / (1000 * MS)),
                       v->lease.holder);
    set_obstacle(c, KV_E_BUSY, why);
}

void contender_observed(struct contender *c, struct contender_time now, const struct kv_event *e)
{
    struct lease lease;
    if (c->watch.state == WATCH_MARK && e->kind == KV_EVENT_PUT) {
        queue_see_mark(&c->queue, bytes_of(e->value, e->value_len));
        c->view.poll_us = c->queue.state == QUEUE_FIRST ? now.us : c->view.poll_us;
    }
    if (c->watch.state <= WATCH_MARK)
        return;
    if (e->kind == KV_EVENT_READY || e->kind == KV_EVENT_CUT_OFF)
        c->watch.state = e->kind == KV_EVENT_READY ? WATCH_CURRENT : WATCH_BEHIND;
    else if (c->view.kind == VIEW_UNKNOWN || version_cmp(e->stamp, c->view.version) <= 0)
        return;
    else if (e->kind != KV_EVENT_PUT || !lease_parse(bytes_of(e->value, e->value_len), &lease))
        see_nothing(c, VIEW_UNKNOWN,
                    e->stamp); /* The lock may be broken, which only a linearizable read can tell. */
    else if (lease.id != c->own.id)
        see_lease(c, now, e->stamp, &lease);
}

/* `lease` is NULL if the answer has no value, or another one. */
static void see_answer(struct contender *c, struct contender_time now, const struct kv_result *r,
                       const struct lease *lease)
{
    bool watch_is_ahead =
        version_cmp(c->view.version, c->attempt.viewed) != 0 && version_cmp(c->view.version, r->stamp) > 0;
    c->view.poll_us = now.us + POLL_US;
    c->view.round_trip_us = now.us - c->attempt.sent_us;
    if (watch_is_ahead)
        return;
    if (lease)
        see_lease(c, now, r->stamp, lease);
    else if (r->status == KV_OK)
        end(c, KV_LOCK_FAILED, KV_E_WRONG_TYPE,
            "the key holds a value that is not a lock; choose another name, or delete the key");
    else
        see_nothing(c, r->status == KV_E_NOT_FOUND ? VIEW_ABSENT : VIEW_UNKNOWN, (struct kv_stamp){0});
}

/* ---- Answers ---- */

static bool is_temporary(int status)
{
    return status == KV_E_NO_NODE || status == KV_E_UNAVAILABLE || status == KV_E_TIMEOUT ||
           status == KV_E_OVERLOADED || status == KV_E_BUSY || status == KV_E_AGAIN ||
           status == KV_E_NO_MEMORY;
}

/* A holder keeps trying until its lease ends. So does a contender that may have written, because the others believe it. */
static void failed(struct contender *c, uint64_t now_us, const struct kv_result *r, bool wrote)
{
    c->attempt.next_us =
        now_us + backoff_delay(RETRY_US, c->attempt.failures++, min_u64(RETRY_MAX_US, c->ttl_ms * MS / 10));
    MUTANT(lock_timeout_is_refusal, wrote = false);
    if (wrote && r->unknown)
        c->doubt_us = min_u64(c->doubt_us, c->attempt.sent_us);
    bool doubts = c->doubt_us != UINT64_MAX, hopeless = !is_temporary(r->status);
    if (c->state == CONTENDER_TAKING && !doubts)
        move(c, CONTENDER_WAITING);
    if (c->state == CONTENDER_RELEASING && !doubts && !c->valid_until_us)
        end(c, KV_LOCK_RELEASED, KV_OK, "");
    else if (c->state == CONTENDER_RELEASING && (hopeless || now_us >= c->wait_until_us))
        end(c, KV_LOCK_RELEASED, r->status, r->message);
    else if (c->state == CONTENDER_TAKING &&
             (hopeless || now_us >= max_u64(c->wait_until_us, c->doubt_us + c->ttl_ms * MS)))
        end(c, KV_LOCK_FAILED, r->status, r->message);
    else if (c->state == CONTENDER_WAITING && hopeless)
        end(c, KV_LOCK_FAILED, r->status, r->message);
    else
        set_obstacle(c, r->status == KV_E_BUSY ? KV_E_UNAVAILABLE : r->status, r->message);
}

/* Rule 5. */
static bool has_old_token(const struct contender *c, struct kv_stamp version)
{
    MUTANT(lock_creator_keeps_token, return false);
    return !c->base.hlc && c->own.token < hlc_to_ms(version.hlc);
}

/* The key holds this contender's lease, but that does not count as a grant or a renewal. The next write follows at once. */
static void found_own(struct contender *c, struct kv_stamp version)
{
    if (has_old_token(c, version))
        c->own.token = hlc_to_ms(version.hlc);
    c->base = version;
    if (!c->valid_until_us)
        c->doubt_us = min_u64(c->doubt_us, c->attempt.sent_us);
}

/* Rule 2. */
static void lease_written(struct contender *c, uint64_t now_us, struct kv_stamp version, uint32_t failures)
{
    uint64_t from_us = c->attempt.sent_us, ttl_us = c->ttl_ms * MS;
    MUTANT(lock_lease_from_answer, from_us = now_us);
    if (c->state == CONTENDER_RELEASING || has_old_token(c, version)) {
        found_own(c, version);
    } else if (c->state == CONTENDER_HOLDING || now_us - from_us <= ttl_us / 2) {
        c->news =
            c->state == CONTENDER_TAKING || c->news == KV_LOCK_ACQUIRED ? KV_LOCK_ACQUIRED : KV_LOCK_RENEWED;
        if (c->state == CONTENDER_TAKING) {
            move(c, CONTENDER_HOLDING);
            c->hold_until_us = now_us + c->hold_ms * MS;
        }
        c->base = version;
        c->valid_until_us = from_us + ttl_us - ttl_us / 10;
        c->attempt.next_us = from_us + ttl_us / 3;
    } else if ((c->attempt.failures = failures + 1) < LATE_MAX) {
        found_own(c, version);
    } else {
        end(c, KV_LOCK_FAILED, KV_E_TIMEOUT,
            "the cluster takes more than half of the TTL to answer; use a longer TTL");
    }
}

/* Another write has replaced the version on which this contender's writes depend, so none of them can be applied any more. */
static void superseded(struct contender *c, struct contender_time now, const struct kv_result *r,
                       const struct lease *lease)
{
    bool was_held =
        c->state == CONTENDER_HOLDING || (c->doubt_us == UINT64_MAX && now.us < c->valid_until_us);
    if (c->state == CONTENDER_TAKING) {
        move(c, CONTENDER_WAITING);
        c->doubt_us = UINT64_MAX;
        see_answer(c, now, r, lease);
    } else if (was_held) {
        end(c, KV_LOCK_LOST, KV_E_CONDITION, "another write has replaced or deleted the lock's key");
    } else {
        end(c, KV_LOCK_RELEASED, KV_OK, "");
    }
}

void contender_answered(struct contender *c, struct contender_time now, const struct kv_result *r)
{
    int kind = c->attempt.kind;
    KV_ASSERT(kind != ATTEMPT_NONE);
    c->attempt.kind = ATTEMPT_NONE;
    check_lease(c, now.us);
    if (c->state == CONTENDER_OVER)
        return;
    if (r->status != KV_OK && r->status != KV_E_NOT_FOUND && r->status != KV_E_CONDITION) {
        /* A renewal that may have been applied does not explain a stranger's lease, as a release would. */
        failed(c, now.us, r, kind == ATTEMPT_RELEASE || (kind == ATTEMPT_HOLD && !c->valid_until_us));
        return;
    }
    uint32_t failures = c->attempt.failures;
    c->attempt.failures = 0;
    if (c->obstacle != KV_E_BUSY || (kind != ATTEMPT_READ && r->status == KV_OK))
        set_obstacle(c, KV_OK, "");
    struct lease found;
    bool is_lease = lease_parse(bytes_of(r->value, r->value_len), &found),
         is_own = is_lease && found.id == c->own.id;
    if (kind == ATTEMPT_READ)
        see_answer(c, now, r, is_lease ? &found : NULL);
    else if (r->status == KV_OK ? kind == ATTEMPT_RELEASE : is_own && !found.held)
        end(c, KV_LOCK_RELEASED, KV_OK, "");
    else if (r->status == KV_OK)
        lease_written(c, now.us, r->stamp, failures);
    else if (is_own)
        found_own(c, r->stamp);
    else
        superseded(c, now, r, is_lease ? &found : NULL);
}

/* ---- Actions ---- */

static enum contender_action sleep_until(struct contender *c, uint64_t at_us)
{
    c->wake_us = c->state == CONTENDER_HOLDING ? min_u64(at_us, c->valid_until_us) : at_us;
    return CONTENDER_SLEEP;
}

static enum contender_action begin_attempt(struct contender *c, uint64_t now_us, int kind)
{
    c->attempt = (struct contender_attempt){kind, now_us, c->view.version, 0, c->attempt.failures};
    return CONTENDER_SEND;
}

/* Rule 5. Returns the TTL of the key. The nodes' time has reached at least that of the version which the release replaces.
 * A waiter may believe in a hold for the margin longer, and a newcomer that finds no key does not queue. */
static uint64_t key_ttl_ms(const struct contender *c)
{
    uint64_t kept_ms = c->own.lease_ms ? c->own.lease_ms + VERSION_MARGIN_US / MS : 0,
             ahead_ms = c->base.hlc ? minus(c->own.token, hlc_to_ms(c->base.hlc)) : 0;
    MUTANT(lock_expires_in_hold, kept_ms = 0);
    MUTANT(lock_expires_before_token, ahead_ms = 0);
    if (c->own.held || !c->expire_ms || ahead_ms > KV_LOCK_TIME_MAX_MS)
        return 0;
    return max_u64(kept_ms, ahead_ms) + c->expire_ms;
}

/* Rule 1. The lease covers the hold, which therefore survives the holder's death. */
static enum contender_action write_own(struct contender *c, uint64_t now_us)
{
    uint64_t hold_ms =
        c->state == CONTENDER_TAKING ? c->hold_ms : (minus(c->hold_until_us, now_us) + MS - 1) / MS;
    c->own.held = c->state != CONTENDER_RELEASING;
    c->own.lease_ms = max_u64(c->own.held ? c->ttl_ms : 0, hold_ms);
    c->update = (struct kv_update){.condition = c->base.hlc ? KV_IF_STAMP : KV_IF_ABSENT,
                                   .stamp = c->base,
                                   .value = c->value,
                                   .value_len = lease_format(&c->own, c->value),
                                   .ttl_ms = key_ttl_ms(c)};
    MUTANT(lock_release_unconditional, if (!c->own.held) c->update.condition = KV_ALWAYS);
    return begin_attempt(c, now_us, c->own.held ? ATTEMPT_HOLD : ATTEMPT_RELEASE);
}

static enum contender_action take(struct contender *c, struct contender_time now)
{
    move(c, CONTENDER_TAKING);
    c->base = c->view.version;
    c->own.turn = c->queue.turn;
    c->own.token = max_u64(c->view.lease.token + 1, max_u64(now.cluster_ms, hlc_to_ms(c->base.hlc)));
    MUTANT(lock_token_from_clock, c->own.token = now.cluster_ms);
    return write_own(c, now.us);
}

static bool is_busy(const struct contender *c, uint64_t now_us)
{
    return c->view.kind == VIEW_LEASE && now_us < c->view.free_us;
}

/* A failure hides whether the lock is still busy, until an answer or the watch says more. A holder that seems dead is outwaited even
 * after the end of the wait, because it would otherwise block every contender whose wait is shorter than its TTL. */
static void check_wait(struct contender *c, uint64_t now_us)
{
    bool is_failing = c->obstacle != KV_OK && c->obstacle != KV_E_BUSY;
    bool seems_dead = now_us >= c->view.overdue_us;
    MUTANT(lock_dead_holder_is_busy, seems_dead = false);
    if (is_busy(c, now_us) && (!is_failing || c->watch.state == WATCH_CURRENT))
        report_busy(c, now_us);
    if (now_us >= c->wait_until_us && (is_failing || (is_busy(c, now_us) && !seems_dead)))
        end(c, KV_LOCK_FAILED, c->obstacle, c->why);
}

/* Returns when it is this contender's turn to replace the version that it knows. */
static uint64_t turn_us(const struct contender *c, uint64_t now_us)
{
    const struct contender_view *v = &c->view;
    if (v->kind != VIEW_LEASE)
        return v->kind == VIEW_ABSENT ? 0 : UINT64_MAX;
    if (now_us >= c->wait_until_us) /* A lock that nobody holds is not reported as busy. */
        return v->free_us;
    return max_u64(v->free_us, v->idle_us + queue_grace_us(&c->queue, v->idle_us, v->round_trip_us));
}

static enum contender_action begin_watch(struct contender *c)
{
    c->watch = (struct contender_watch){.state = WATCH_BEHIND};
    if (c->queue.state == QUEUE_BEHIND) {
        c->watch = (struct contender_watch){.state = WATCH_MARK, .predecessor = c->queue.predecessor};
        queue_mark_suffix(c->queue.predecessor, c->watch.suffix);
    }
    return CONTENDER_WATCH;
}

static bool is_watch_outdated(const struct contender *c)
{
    bool is_behind = c->queue.state == QUEUE_BEHIND;
    if (c->watch.state == WATCH_NONE || c->state >= CONTENDER_HOLDING)
        return c->watch.state != WATCH_NONE;
    return c->watch.state == WATCH_MARK ? !is_behind || c->watch.predecessor != c->queue.predecessor
                                        : is_behind;
}

static enum contender_action keep_waiting(struct contender *c, struct contender_time now)
{
    uint64_t limit_us = c->wait_until_us > now.us ? c->wait_until_us : UINT64_MAX;
    uint64_t poll_us = c->watch.state == WATCH_CURRENT ? UINT64_MAX : c->view.poll_us;
    if (c->attempt.kind != ATTEMPT_NONE)
        return sleep_until(c, limit_us);
    if (now.us < c->attempt.next_us)
        return sleep_until(c, min_u64(limit_us, c->attempt.next_us));
    if (now.us >= turn_us(c, now.us))
        return take(c, now);
    if (c->view.kind == VIEW_UNKNOWN || now.us >= poll_us) {
        c->update = (struct kv_update){.what = KV_READ};
        return begin_attempt(c, now.us, ATTEMPT_READ);
    }
    if (c->queue.state <= QUEUE_OUTSIDE) {
        queue_join(&c->queue, now.us, &c->view.lease, !is_busy(c, now.us));
        return CONTENDER_QUEUE;
    }
    if (c->watch.state == WATCH_NONE && c->queue.state != QUEUE_JOINING)
        return begin_watch(c);
    return sleep_until(c, min_u64(min_u64(limit_us, poll_us), turn_us(c, now.us)));
}

/* A program may exit at the final event, so that event waits for the mark. A loss is reported at once. */
static bool awaits_mark(struct contender *c, uint64_t now_us)
{
    if (c->state != CONTENDER_OVER || c->queue.state == QUEUE_LEFT || !c->news || c->news == KV_LOCK_LOST)
        return false;
    c->leave_until_us = c->leave_until_us ? c->leave_until_us : now_us + LEAVE_MAX_US;
    return now_us < c->leave_until_us;
}

enum contender_action contender_next(struct contender *c, struct contender_time now)
{
    check_lease(c, now.us);
    if (c->state == CONTENDER_WAITING && c->view.kind == VIEW_LEASE)
        queue_see_lock(&c->queue, &c->view.lease);
    if (c->state == CONTENDER_WAITING)
        check_wait(c, now.us);
    if (is_watch_outdated(c)) {
        c->watch.state = WATCH_NONE;
        return CONTENDER_UNWATCH;
    }
    bool stops_queueing =
        c->state >= CONTENDER_HOLDING || (c->state == CONTENDER_WAITING && now.us >= c->wait_until_us);
    if (stops_queueing && queue_leave(&c->queue, c->valid_until_us != 0))
        return CONTENDER_QUEUE;
    if (awaits_mark(c, now.us))
        return sleep_until(c, c->leave_until_us);
    if (c->news) {
        c->event = (struct kv_lock_event){c->news, c->obstacle, c->why, c->valid_until_us ? c->own.token : 0};
        c->news = 0;
        return CONTENDER_TELL;
    }
    if (c->state == CONTENDER_WAITING)
        return keep_waiting(c, now);
    if (c->state == CONTENDER_OVER || c->attempt.kind != ATTEMPT_NONE)
        return sleep_until(c, UINT64_MAX);
    return now.us < c->attempt.next_us ? sleep_until(c, c->attempt.next_us) : write_own(c, now.us);
}
