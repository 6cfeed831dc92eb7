/* Turns the requests that wait in a contest into a batch, and computes the row that results from it.
 *
 * A request that meets a lock keeps its place in the queue and is marked as blocked. The requests behind it, among them
 * the holder's own, are still applied. When one of those removes the lock, the queue is walked from its head again, so a
 * release and the next LOCK share a round. */
#include "server/coord/conditional/contest.h"
#include "base/mutant.h"
#include "base/number.h"
#include "server/coord/conditional/modify_lock.h"
#include "kv_error.h"

/* The values that one batch may produce; each request has its own answer. */
#define BATCH_MAX_BYTES (16u << 20)
#define BATCH_MAX       (DEEDS_MAX - 1) /* An absorbed put takes one deed. */

/* A write may have a version that is this much, and four round trips, older than the write itself. */
#define BALLOT_SLACK_MS 100u

static bool is_latecomer(const struct contest *c, const struct asker *a)
{
    return a->arrived_us > c->sent_us;
}

static bool has_expired_since_prepare(const struct contest *c, const struct modify_base *base)
{
    return !base->there && base->version == 0 && !row_is_dead(&base->row, c->asked_hlc);
}

/* A read takes effect at the prepare, when such a value was still there. A write is judged at the present time, because it would
 * otherwise revive the value. */
static void apply(const struct contest *c, struct asker *a, struct modify_base *base)
{
    uint32_t before = base->version;
    bool reads_earlier =
        a->change.update.what == UPDATE_READ && !is_latecomer(c, a) && has_expired_since_prepare(c, base);
    MUTANT(expiry_late_in_round, reads_earlier = false);
    base->there |= reads_earlier;
    modify_apply(&a->change, base);
    base->there &= !reads_earlier;
    MUTANT(update_refusal_unrecorded, return);
    if (a->again && base->version == before && !update_is_lock_verb(a->change.update.what))
        base->rewrites = true; /* The replicas must recall the answer. The visible row keeps its version. */
}

/* A write must replace the unordered puts that preceded it. A put or a delete therefore needs a ballot above its own timestamp.
 * Other writes accept a slightly older ballot, so that a hot key rarely leaves the one-round path. */
static bool needs_later_ballot(const struct contest *c, const struct asker *a)
{
    uint8_t verb = a->change.update.what;
    bool replaces = verb == UPDATE_PUT || verb == UPDATE_REMOVE ||
                    (verb == UPDATE_LOCK && a->change.lock.intent == LOCK_INTENT_DELETE);
    bool writes = verb != UPDATE_READ && verb != UPDATE_SWEEP && !update_ends_lock(verb);
    uint64_t slack_ms = replaces ? 0 : BALLOT_SLACK_MS + 4 * c->round_trip_us / 1000;
    MUTANT(streak_keeps_old_time, writes = replaces);
    return (writes && a->stamp.hlc >= hlc_add_ms(c->ballot.hlc, slack_ms)) ||
           a->arrived_us > c->sent_us + RESERVATION_USABLE_US;
}

/* No reservation keeps mergeable writes out, so only a prepare after its arrival shows a reader all acknowledged states. */
static bool needs_fresh_prepare(const struct updates *u, const struct contest *c, const struct asker *a)
{
    bool skips_prepare = c->ballot.origin != u->origin;
    return a->change.wants_state && (skips_prepare || is_latecomer(c, a));
}

/* Once its client has reported the put as unordered, a confirmation could overtake that client's next write. */
static bool has_expired(const struct asker *a, uint64_t hlc)
{
    return a->change.update.what == UPDATE_PUT && hlc >= (uint64_t)a->change.update.number;
}

/* Repair spreads the ballot beneath a put regardless of promises, so only a new ballot proves what it contains. A read
 * needs no such proof, nor does a request that a mergeable state refuses. Every mergeable write preempts an accept, so on
 * a busy key that request would starve its batch. */
static bool relies_on_ballot(const struct asker *a, enum recall recall, const struct modify_base *base)
{
    uint8_t verb = a->change.update.what;
    bool judges_value = verb == UPDATE_LOCK || (verb != UPDATE_PUT && !update_is_lock_verb(verb));
    bool refused = recall == RECALL_MAKE && judges_value && a->change.status != KV_OK;
    return verb != UPDATE_READ && !(refused && base->there && row_is_mergeable(&base->row));
}

static void fill(struct updates *u, const struct step *at, struct contest *c, struct modify_base *base)
{
    uint64_t made = 0;
    uint32_t count = 0;
    struct list *next = c->waiting.next;
    while (next != &c->waiting && made < BATCH_MAX_BYTES && count < BATCH_MAX) {
        struct asker *a = container_of(next, struct asker, link);
        next = next->next;
        if (has_expired(a, at->hlc)) {
            update_turn_away(u, at, c, a, KV_E_AGAIN);
            continue;
        }
        enum recall recall = recall_judge(c, a, base);
        if ((recall == RECALL_MAKE || recall == RECALL_WAIT) && modify_is_blocked(&a->change, base)) {
            if (recall == RECALL_MAKE)
                recall_note_unapplied(c, a);
            waiter_block(u, at, c, a, &base->lock);
            continue;
        }
        if (recall == RECALL_WAIT || needs_later_ballot(c, a) || needs_fresh_prepare(u, c, a))
            return;
        count++;
        if (recall == RECALL_LOST) {
            update_lose_track(u, at, c, a);
            continue;
        }
        bool was_locked = base->lock.state != LOCK_NONE;
        uint64_t holder = base->lock.txn.origin;
        if (recall == RECALL_MAKE && !update_reads_stored(&a->change.update))
            apply(c, a, base);
        base->rewrites |= row_is_overlaid(&c->newest) && relies_on_ballot(a, recall, base);
        a->first_ballot_hlc = min_u64(a->first_ballot_hlc, c->ballot.hlc);
        list_remove(&a->link);
        list_push_back(&c->batch, &a->link);
        made += blob_bytes(base->row.payload).len;
        if (was_locked && base->lock.state == LOCK_NONE) {
            if (a->stamp.origin != holder)
                waiters_dismiss_client(u, at, c, holder);
            waiters_unblock(c);
            next = c->waiting.next;
        }
    }
}

/* A batch that writes nothing takes effect at the prepare. That is too early for the requests that arrived after the prepare,
 * and for the refusals that rest on a later expiry. */
static void postpone_unconfirmed(struct contest *c, bool expired_late)
{
    for (struct list *it = c->batch.prev, *before = it->prev; it != &c->batch;
         it = before, before = it->prev) {
        const struct asker *a = container_of(it, struct asker, link);
        if (is_latecomer(c, a) || (expired_late && a->change.update.what != UPDATE_READ)) {
            list_remove(it);
            list_push_front(&c->waiting, it);
        }
    }
}

void contest_apply(struct updates *u, const struct step *at, struct contest *c)
{
    struct modify_base base = modify_begin(&c->newest, at->hlc, u->value_max_bytes);
    base.ballot = c->ballot;
    c->base = (struct basis){.stamp = c->newest.stamp,
                             .ballot = contest_ballot_of(&c->newest),
                             .put = !(c->newest.flags & ROW_ROUND_FLAGS)};
    bool expired_late = has_expired_since_prepare(c, &base);
    MUTANT(expiry_late_in_refusal, expired_late = false);
    contest_forget_gone(c);
    waiters_unblock(c);
    if (base.status == KV_OK)
        fill(u, at, c, &base);
    else
        update_fail_all(u, at, c, &c->waiting, base.status == KV_E_CORRUPT ? KV_E_CORRUPT : KV_E_OVERLOADED);
    c->base.absorbed = base.absorbed;
    c->changes = base.version;
    c->writes = base.version || base.rewrites;
    row_release(&c->result);
    c->result = modify_end(&base);
    if (base.status != KV_OK) {
        update_fail_all(u, at, c, &c->batch, KV_E_OVERLOADED);
        c->writes = false;
    }
    MUTANT(update_answers_latecomer, return);
    if (!c->writes)
        postpone_unconfirmed(c, expired_late);
}

/* Another's row is there: whether ours was before it the homes may recall. */
static void doubt(struct contest *c)
{
    list_each (it, &c->batch)
        container_of(it, struct asker, link)->again = true;
    c->repeats = true;
    c->open_accepts = 0;
}

void contest_renew_batch(struct updates *u, const struct step *at, struct contest *c)
{
    bool overtaken = c->open_accepts && !contest_tried(c, c->newest.stamp) &&
                     stamp_cmp(c->newest.stamp, c->base.stamp) != 0;
    MUTANT(update_blind, overtaken = false);
    if (overtaken)
        doubt(c);
    if (!c->open_accepts)
        contest_take_back(c);
    if (list_empty(&c->batch)) {
        c->open_accepts = c->tried_count = 0;
        contest_apply(u, at, c);
    }
}

/* A strict read may have returned the newest row, even if that is an earlier attempt of this very batch. An attempt that the
 * prepare has not found was never decided, so its version is free to change. */
int contest_keep_version(struct contest *c)
{
    bool is_own = c->open_accepts && contest_tried(c, c->newest.stamp);
    MUTANT(version_lost_in_retry, is_own = false);
    MUTANT(version_lost_in_rewrite, if (!c->writes && !row_is_wrapped(&c->result)) return KV_OK);
    if (is_own) {
        row_release(&c->result);
        c->result = row_ref(&c->newest);
    }
    return is_own || !c->writes ? row_rewrap(&c->result) : KV_OK;
}
