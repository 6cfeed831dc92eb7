/* See queue.h. */
#include "client/lock/queue.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/mutant.h"
#include "base/number.h"

#define DONE        "done"
#define TAIL_TTL_MS 86400000U /* Waiters that arrive further apart are in no order. */
#define MARK_TTL_MS 60000U

#define GRACE_US          UINT64_C(1000000)
#define GRACE_ROUND_TRIPS 8U /* The first waiter needs about four to learn of its turn and take the lock. */
#define SENIORITY_US      UINT64_C(10000000)

void queue_mark_suffix(uint64_t id, char out[QUEUE_SUFFIX_BYTES])
{
    (void)snprintf(out, QUEUE_SUFFIX_BYTES, LEASE_QUEUE_SUFFIX "/%016" PRIx64, id);
}

static void prepare_id(struct queue *q, uint64_t id, uint64_t ttl_ms)
{
    int len = snprintf(q->value, sizeof q->value, "%016" PRIx64, id);
    q->update = (struct kv_update){.value = q->value, .value_len = (size_t)len, .ttl_ms = ttl_ms};
}

/* Rule 1. */
void queue_join(struct queue *q, uint64_t now_us, const struct lease *lock, bool is_free)
{
    KV_ASSERT(q->state <= QUEUE_OUTSIDE);
    q->state = QUEUE_JOINING;
    q->turn = q->turn_before = lock->turn;
    q->since_us = q->since_us ? q->since_us : now_us;
    (void)snprintf(q->suffix, sizeof q->suffix, LEASE_QUEUE_SUFFIX);
    prepare_id(q, q->id, TAIL_TTL_MS);
    q->update.condition = is_free ? KV_IF_PRESENT : KV_ALWAYS;
    q->update.before = true;
}

/* Rule 2. */
bool queue_leave(struct queue *q, bool is_served)
{
    if (q->state <= QUEUE_OUTSIDE)
        q->state = QUEUE_LEFT;
    if (q->state == QUEUE_JOINING || q->state >= QUEUE_LEAVING)
        return false;
    MUTANT(lock_waiter_leaves_silently, if (!is_served) {
        q->state = QUEUE_LEFT;
        return false;
    });
    queue_mark_suffix(q->id, q->suffix);
    if (q->state == QUEUE_BEHIND && !is_served)
        prepare_id(q, q->predecessor, MARK_TTL_MS);
    else
        q->update = (struct kv_update){.value = DONE, .value_len = strlen(DONE), .ttl_ms = MARK_TTL_MS};
    q->state = QUEUE_LEAVING;
    q->turn = is_served ? q->turn : 0;
    return true;
}

/* Anything but another waiter's id means that nobody is ahead. */
static void follow(struct queue *q, struct bytes id)
{
    q->state = lease_parse_id(id, &q->predecessor) && q->predecessor != q->id ? QUEUE_BEHIND : QUEUE_FIRST;
}

void queue_answered(struct queue *q, const struct kv_result *r)
{
    KV_ASSERT(q->state == QUEUE_JOINING || q->state >= QUEUE_LEAVING);
    if (q->state != QUEUE_JOINING) {
        q->state = QUEUE_LEFT;
    } else if (r->status == KV_OK) {
        follow(q, bytes_of(r->value, r->value_len));
        q->turn = q->state == QUEUE_BEHIND ? r->stamp.hlc : q->turn;
    } else {
        q->state = r->status == KV_E_CONDITION ? QUEUE_ALONE : r->unknown ? QUEUE_UNORDERED : QUEUE_LEFT;
        q->turn = 0;
    }
}

void queue_see_mark(struct queue *q, struct bytes mark)
{
    if (q->state == QUEUE_BEHIND)
        follow(q, mark);
}

/* Rule 4. The turn that was there at the exchange overtakes nobody, even if it comes from a clock that was ahead. */
void queue_see_lock(struct queue *q, const struct lease *lock)
{
    bool is_overtaken = lock->turn > q->turn && lock->turn != q->turn_before;
    MUTANT(lock_overtaken_waiter_stays, is_overtaken = false);
    if (is_overtaken && (q->state == QUEUE_BEHIND || q->state == QUEUE_FIRST))
        q->state = QUEUE_OUTSIDE;
    else if (q->state == QUEUE_BEHIND && lock->id == q->predecessor)
        q->state = QUEUE_FIRST;
}

/* Rule 3. The period is shorter for those who have waited longer, so the order usually survives a death. Short round trips
 * do not count, because their noise would outweigh that difference. */
uint64_t queue_grace_us(const struct queue *q, uint64_t free_since_us, uint64_t round_trip_us)
{
    if (q->state == QUEUE_ALONE || q->state > QUEUE_BEHIND)
        return 0;
    MUTANT(lock_waiter_ignores_queue, return 0);
    MUTANT(lock_dead_waiter_blocks, if (q->state == QUEUE_BEHIND) return UINT64_MAX / 2);
    uint64_t waited_us = q->since_us ? free_since_us - min_u64(free_since_us, q->since_us) : 0;
    return max_u64(GRACE_US, GRACE_ROUND_TRIPS * round_trip_us) +
           GRACE_US * SENIORITY_US / (SENIORITY_US + waited_us);
}
