/* Turns the requests that wait in a contest into a batch, and computes the row that results from it.
 *
 * A request that meets a lock keeps its place in the queue and is marked as blocked. The requests behind it, among them
 * the holder's own, are still applied. When one of those removes the lock, the queue is walked from its head again, so a
 * release and the next LOCK share a round. */
#include "coord/contest.h"
#include "coord/modify_lock.h"
#include "kv_error.h"

/* The values that one batch may produce; each request has its own answer. */
#define BATCH_MAX_BYTES (16u << 20)

static void apply(struct asker *a, struct modify_base *base)
{
    uint32_t before = base->version;
    modify_apply(&a->change, base);
    if (a->again && base->version == before && !update_is_lock_verb(a->change.update.what))
        modify_leave_trace(&a->change, base);
}

static void fill(struct updates *u, const struct step *at, struct contest *c, struct modify_base *base)
{
    uint64_t made = 0;
    uint32_t count = 0;
    struct list *next = c->waiting.next;
    while (next != &c->waiting && made < BATCH_MAX_BYTES && count < DEEDS_MAX) {
        struct asker *a = container_of(next, struct asker, link);
        next = next->next;
        enum recall recall = recall_judge(c, a, base, !u->forgets);
        if ((recall == RECALL_MAKE || recall == RECALL_WAIT) && modify_is_blocked(&a->change, base)) {
            if (recall == RECALL_MAKE)
                recall_note_unapplied(c, a);
            waiter_block(u, at, c, a, &base->lock);
            continue;
        }
        if (recall == RECALL_WAIT)
            return;
        count++;
        if (recall == RECALL_LOST) {
            update_lose_track(u, at, c, a);
            continue;
        }
        bool was_locked = base->lock.state != LOCK_NONE;
        uint64_t holder = base->lock.txn.origin;
        if (recall == RECALL_MAKE)
            apply(a, base);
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

void contest_apply(struct updates *u, const struct step *at, struct contest *c)
{
    struct modify_base base = modify_begin(&c->newest, at->hlc, u->value_max_bytes);
    base.ballot = c->ballot;
    contest_forget_gone(c);
    waiters_unblock(c);
    if (base.status == KV_OK)
        fill(u, at, c, &base);
    else
        update_fail_all(u, at, c, &c->waiting, base.status == KV_E_CORRUPT ? KV_E_CORRUPT : KV_E_OVERLOADED);
    c->base = c->newest.stamp;
    c->base_put = !(c->newest.flags & ROW_UPDATED);
    c->changes = base.version;
    c->writes = base.version || base.rewrites;
    row_release(&c->result);
    c->result = modify_end(&base);
    if (base.status != KV_OK) {
        update_fail_all(u, at, c, &c->batch, KV_E_OVERLOADED);
        c->writes = false;
    }
}
