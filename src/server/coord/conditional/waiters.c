/* Requests that wait for a lock. They stay in the queue of their key's contest (contest_batch.c), which is parked while nothing
 * else is to be done. The holder's next request resumes the contest. A parked contest also polls the replicas, because the
 * release may go through another coordinator.
 *
 * A waiter causes no round of its own, so the holder keeps the one-round path (streak.h). Waiters do not
 * count towards the flow control of their connection, which may also carry the holder's requests. The
 * grace period of a lock counts from the time when the lock was granted, so several abandoned locks do not
 * add up their delays. */
#include <stdlib.h>

#include "server/coord/conditional/contest.h"
#include "kv_error.h"
#include "model/paged.h"

#define POLL_US          UINT64_C(50000)
#define POLL_ROUND_TRIPS 4u

#define REPLY_MARGIN_US UINT64_C(100000)

static bool began_before(const struct asker *a, const struct asker *b)
{
    return a->arrived_us + b->change.lock.age_us < b->arrived_us + a->change.lock.age_us;
}

/* In the order of arrival, a transaction would hold its first lock while it waits through the whole queue of its second
 * key. Those in that queue do the same, so the times for which locks are held would multiply from key to key. */
void waiters_enqueue(struct contest *c, struct asker *a)
{
    struct list *before = c->waiting.prev;
    while (before != &c->waiting && began_before(a, container_of(before, struct asker, link)))
        before = before->prev;
    list_push_front(before, &a->link);
}

static bool may_come_back(const struct contest *c, const struct asker *a)
{
    return a->patient && !c->blocker.stuck;
}

/* The refusal has to reach the client before its own deadline, after which it would report an unknown outcome. */
static uint64_t give_up_us(const struct contest *c, const struct asker *a)
{
    if (may_come_back(c, a)) /* A request whose turn comes later might lack the time for its round. */
        return a->arrived_us + (a->deadline_us - a->arrived_us) / 2;
    uint64_t margin_us = REPLY_MARGIN_US + 2 * c->round_trip_us,
             most_us = (a->deadline_us - a->arrived_us) / 4;
    return a->deadline_us - (margin_us < most_us ? margin_us : most_us);
}

/* The clock of the node that granted the lock may be ahead, so this node also measures how long it has seen the lock. */
static bool is_overdue(struct contest *c, const struct step *at, const struct lock *lock)
{
    if (stamp_cmp(c->blocker.id, lock->id) != 0)
        c->blocker = (struct blocker){.id = lock->id, .seen_us = at->now.mono_us};
    uint64_t grace_us = lock_grace_us(lock, c->round_trip_us);
    return at->now.mono_us - c->blocker.seen_us >= grace_us ||
           (at->hlc > lock->acquired_hlc && at->hlc - lock->acquired_hlc >= hlc_from_ms(grace_us / 1000));
}

uint32_t updates_lock_waiters(const struct updates *u, uint64_t conn)
{
    const uint32_t *count = map_get(&u->waiting_by_conn, conn);
    return count ? *count : 0;
}

static void count_waiter(struct updates *u, struct asker *a)
{
    uint32_t *count = map_get(&u->waiting_by_conn, a->from.conn);
    if (!count) {
        count = calloc(1, sizeof *count);
        if (!count || map_set(&u->waiting_by_conn, a->from.conn, count) != KV_OK) {
            free(count);
            return;
        }
    }
    ++*count;
}

void waiter_uncount(struct updates *u, struct asker *a)
{
    uint32_t *count = a->wait != WAIT_NEVER ? map_get(&u->waiting_by_conn, a->from.conn) : NULL;
    a->wait = WAIT_NEVER;
    if (count && --*count == 0)
        free(map_remove(&u->waiting_by_conn, a->from.conn));
}

void waiters_deinit(struct updates *u)
{
    map_deinit_freeing(&u->waiting_by_conn);
}

/* A read outside a transaction has no `waits` field, and always waits. A sweep comes again anyway. */
static bool may_wait(const struct contest *c, const struct modify *change)
{
    uint8_t verb = change->update.what;
    if (verb == UPDATE_SWEEP)
        return !c->blocker.stuck;
    bool chooses = verb == UPDATE_LOCK || (verb == UPDATE_READ && !stamp_is_zero(change->lock.txn));
    return !chooses || change->lock.waits;
}

void waiter_block(struct updates *u, const struct step *at, struct contest *c, struct asker *a,
                  const struct lock *lock)
{
    if (is_overdue(c, at, lock))
        resolver_start(&u->resolver, at, c, lock);
    if (!may_wait(c, &a->change)) {
        update_refuse(u, at, c, a, KV_E_BUSY);
        return;
    }
    if (a->wait == WAIT_NEVER) {
        /* A private primary's next lock always waits for its last one, which is no contention. */
        u->counters.lock_waits += !key_is_private_primary(buf_bytes(&c->key));
        count_waiter(u, a);
    }
    a->wait = WAIT_BLOCKED;
    a->change.waited = true;
    waiter_expire(u, at, c, a);
}

bool waiter_expire(struct updates *u, const struct step *at, struct contest *c, struct asker *a)
{
    if (a->wait != WAIT_BLOCKED || at->now.mono_us < give_up_us(c, a))
        return false;
    if (may_come_back(c, a)) {
        update_invite_back(u, at, c, a);
        return true;
    }
    u->counters.lock_wait_timeouts++;
    update_refuse(u, at, c, a, KV_E_BUSY);
    return true;
}

/* Only a LOCK keeps its age when it is sent again, so the other patient requests go first. They share the next LOCK's round. */
void waiters_unblock(struct contest *c)
{
    struct list ahead;
    list_init(&ahead);
    list_each_safe (it, &c->waiting) {
        struct asker *a = container_of(it, struct asker, link);
        if (a->wait != WAIT_BLOCKED)
            continue;
        a->wait = WAIT_RESUMED;
        if (a->patient && a->change.update.what != UPDATE_LOCK) {
            list_remove(it);
            list_push_back(&ahead, it);
        }
    }
    list_splice(&ahead, &c->waiting);
    list_splice(&c->waiting, &ahead);
}

bool waiters_all_blocked(const struct contest *c)
{
    list_each (it, &c->waiting)
        if (container_of(it, struct asker, link)->wait != WAIT_BLOCKED)
            return false;
    return true;
}

void waiters_park(struct updates *u, const struct step *at, struct contest *c)
{
    if (!c->poll_us)
        c->poll_us = at->now.mono_us + POLL_US + POLL_ROUND_TRIPS * c->round_trip_us;
    uint64_t wake_us = c->poll_us;
    list_each (it, &c->waiting) {
        uint64_t due_us = give_up_us(c, container_of(it, struct asker, link));
        wake_us = due_us < wake_us ? due_us : wake_us;
    }
    c->phase = PHASE_PARKED;
    contest_wake(u, c, wake_us);
}

void waiters_dismiss_client(struct updates *u, const struct step *at, struct contest *c, uint64_t origin)
{
    list_each_safe (it, &c->waiting) {
        struct asker *a = container_of(it, struct asker, link);
        if (a->wait == WAIT_BLOCKED && a->change.update.what == UPDATE_LOCK &&
            a->change.lock.txn.origin == origin)
            update_turn_away(u, at, c, a, KV_E_AGAIN);
    }
}

void updates_connection_closed(struct updates *u, uint64_t conn)
{
    for (uint32_t i = 0; u->active && i < u->slot_count; i++) {
        struct contest *c = u->contests[i];
        list_each_safe (it, &c->waiting) {
            struct asker *a = container_of(it, struct asker, link);
            if (a->from.conn == conn && a->change.update.what == UPDATE_LOCK) {
                contest_remove(u, c, a);
                asker_free(a);
            }
        }
    }
}
