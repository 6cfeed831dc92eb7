/* See spare.h. */
#include "client/lock/spare.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/mutant.h"
#include "base/number.h"
#include "kv_causal.h"
#include "kv_gateway.h"
#include "kv_locality.h"
#include "model/clock.h"

#define SHORTEST_LOCK "state=held token=0 lease_ms=0 id=0 holder="
#define WRITES_MAX    4U /* A lock that changes under so many writes in a row is in use. */

/* The nodes agree on the time within 0.5 s, and a version may be a little older than its write. */
#define HOLD_MARGIN_MS 1000U

/* An id between these bounds is a time between 2004 and 2248. One random id in two million lies there too. */
#define SAVED_MIN_MS (UINT64_C(1) << 40)
#define SAVED_MAX_MS (UINT64_C(1) << 43)

bool spare_may_be_lock(const struct kv_scan_entry *e)
{
    return e->kind <= KV_KIND_PLAIN && e->value_len >= sizeof SHORTEST_LOCK - 1 &&
           e->value_len <= LEASE_MAX_BYTES;
}

/* ---- Saved locks ---- */

struct bytes spare_save(struct bytes value, struct kv_stamp version, char room[LEASE_MAX_BYTES])
{
    struct lease lock;
    if (!lease_parse(value, &lock))
        return value;
    lock.id = hlc_to_ms(version.hlc);
    return bytes_of(room, lease_format(&lock, room));
}

bool spare_is_same_grant(struct bytes a, struct bytes b)
{
    struct lease first, second;
    return lease_parse(a, &first) && lease_parse(b, &second) && first.token == second.token;
}

/* A lock that spare_save has not marked, as in a backup of 0.8.0, counts from its token. That is the time of the grant, so the
 * hold can only end early. A token that is ahead of the time reveals nothing. */
static uint64_t saved_rest_ms(const struct lease *saved, uint64_t now_ms)
{
    bool is_marked = saved->id >= SAVED_MIN_MS && saved->id < SAVED_MAX_MS;
    if (!is_marked && saved->token > now_ms)
        return 0;
    uint64_t age_ms = now_ms - min_u64(now_ms, is_marked ? saved->id : saved->token);
    MUTANT(spare_hold_revived, age_ms = 0);
    return saved->lease_ms - min_u64(saved->lease_ms, age_ms);
}

/* ---- Steps ---- */

void spare_init(struct spare *s, const struct spare_order *o)
{
    uint32_t kept_flags = o->request.flags & (KV_LOCAL_QUORUM | KV_PATIENT);
    s->order = *o;
    s->step = SPARE_READ;
    s->writes = 0;
    s->request =
        (struct kv_request){.flags = kept_flags | KV_SLOPPY | KV_MAJORITY | KV_PAGED | KV_BEFORE_WRITE,
                            .timeout_ms = o->request.timeout_ms,
                            .via = o->request.via};
}

static enum spare_step spare_because(struct spare *s, const char *why, const char *holder)
{
    (void)snprintf(s->why, sizeof s->why, "%s%s", why, holder);
    return SPARE_SPARED;
}

/* Rule 2. `found` is NULL for an absent key. */
static enum spare_step write_over(struct spare *s, const struct kv_result *found, enum kv_what what,
                                  struct bytes value)
{
    s->writes++;
    s->request = s->order.request;
    s->update = (struct kv_update){.condition = found ? KV_IF_STAMP : KV_IF_ABSENT,
                                   .what = what,
                                   .stamp = found ? found->stamp : (struct kv_stamp){0},
                                   .value = value.data,
                                   .value_len = value.len,
                                   .ttl_ms = what == KV_SET ? s->request.ttl_ms : 0};
    MUTANT(spare_unconditional, s->update.condition = KV_ALWAYS);
    return SPARE_UPDATE;
}

/* Rule 4. */
static enum spare_step write_saved(struct spare *s, const struct kv_result *found, struct lease saved,
                                   uint64_t now_ms)
{
    saved.lease_ms = saved_rest_ms(&saved, now_ms);
    saved.held = false;
    saved.id = now_ms;
    (void)write_over(s, found, KV_SET, bytes_of(s->value, lease_format(&saved, s->value)));
    /* The key must outlive the hold, and last until the cluster's time has passed the token. */
    uint64_t needed_ms = max_u64(saved.lease_ms, saved.token - min_u64(saved.token, now_ms));
    if (s->update.ttl_ms && needed_ms)
        s->update.ttl_ms = max_u64(s->update.ttl_ms,
                                   needed_ms + HOLD_MARGIN_MS + (s->request.flags & KV_UNTIL ? now_ms : 0));
    return SPARE_UPDATE;
}

/* Makes the caller's change, in place of a free lock or of a key that has vanished. */
static enum spare_step write_change(struct spare *s, const struct kv_result *found)
{
    enum spare_intent intent = s->order.intent;
    return write_over(s, found, intent == SPARE_DELETE ? KV_REMOVE : KV_SET,
                      intent == SPARE_REPLACE ? s->order.value : bytes_str(""));
}

static bool brings_lock(const struct spare *s, struct lease *saved)
{
    return (s->order.intent == SPARE_REPLACE || s->order.intent == SPARE_CREATE) &&
           lease_parse(s->order.value, saved);
}

/* Rules 1 and 3. */
static enum spare_step judge_lock(struct spare *s, uint64_t now_ms, const struct kv_result *r,
                                  const struct lease *lock)
{
    struct lease saved;
    bool is_saved = brings_lock(s, &saved), is_held = lock->held;
    bool hold_runs = lock->lease_ms && now_ms < hlc_to_ms(r->stamp.hlc) + lock->lease_ms + HOLD_MARGIN_MS;
    MUTANT(spare_lease_by_timestamp, is_held &= hold_runs);
    MUTANT(spare_token_lowered, if (is_saved && !is_held && !hold_runs) return write_saved(s, r, saved, now_ms));
    if (is_held)
        return spare_because(s, "it is held by ", lock->holder);
    if (hold_runs)
        return spare_because(s, "its hold is still running", "");
    if (s->order.intent == SPARE_RENEW)
        return spare_because(s, "a lock sets its own TTL", "");
    if (is_saved && saved.token == lock->token)
        return SPARE_DONE;
    if (lock->token > (is_saved ? saved.token : now_ms))
        return spare_because(s, "its fencing token would go down", "");
    if (s->writes >= WRITES_MAX)
        return spare_because(s, "it keeps being taken", "");
    return is_saved ? write_saved(s, r, saved, now_ms) : write_change(s, r);
}

/* Another bulk command may just have deleted a free lock, which a contender can now create again. So even the tombstone for an
 * absent key has a condition, if a majority is there to decide it. */
static enum spare_step judge_absence(struct spare *s, const struct kv_result *r)
{
    if (s->step == SPARE_UPDATE)
        return write_change(s, NULL);
    if (r->proven && s->order.intent == SPARE_RENEW)
        return SPARE_ABSENT;
    return r->proven && s->order.intent == SPARE_DELETE ? write_change(s, NULL) : SPARE_NO_LOCK;
}

enum finding { FOUND_NOTHING, FOUND_VALUE, FOUND_OPAQUE /* No lock, and no version for a condition. */ };

static enum spare_step judge(struct spare *s, uint64_t now_ms, const struct kv_result *r, enum finding found)
{
    struct lease lock;
    if (s->order.intent == SPARE_CREATE && found != FOUND_NOTHING)
        return SPARE_PRESENT;
    /* The time is unknown if the machine has slept since the answer. */
    if (s->writes > WRITES_MAX || (!now_ms && brings_lock(s, &lock)))
        return SPARE_FAILED;
    if (found == FOUND_VALUE && lease_parse(bytes_of(r->value, r->value_len), &lock))
        return judge_lock(s, now_ms, r, &lock);
    if (!brings_lock(s, &lock))
        return found == FOUND_NOTHING ? judge_absence(s, r) : SPARE_NO_LOCK;
    (void)write_saved(s, found == FOUND_VALUE ? r : NULL, lock, now_ms);
    if (found == FOUND_OPAQUE)
        s->update.condition = KV_ALWAYS;
    return SPARE_UPDATE;
}

/* A write that needs fewer replicas than a majority must not fail for its read. */
static enum spare_step read_failed(struct spare *s, int status)
{
    if (s->request.r || !(status == KV_E_UNAVAILABLE || (status == KV_E_TIMEOUT && s->order.request.w == 1)))
        return SPARE_FAILED;
    s->request.r = 1;
    return SPARE_READ;
}

static enum spare_step after_read(struct spare *s, uint64_t now_ms, const struct kv_result *r)
{
    switch (r->status) {
    case KV_OK: return judge(s, now_ms, r, r->kind > KV_KIND_PLAIN ? FOUND_OPAQUE : FOUND_VALUE);
    case KV_E_NOT_FOUND: return judge(s, now_ms, r, FOUND_NOTHING);
    case KV_E_CORRUPT:
    case KV_E_TOO_LARGE: return judge(s, now_ms, r, FOUND_OPAQUE);
    default: return read_failed(s, r->status);
    }
}

/* A mass delete is the remedy for full disks, which refuse conditional writes, so it must get past this key. */
static enum spare_step delete_refused(struct spare *s)
{
    return s->update.condition == KV_IF_ABSENT
               ? SPARE_NO_LOCK
               : spare_because(s, "too few of its replicas can take a conditional write", "");
}

static enum spare_step after_update(struct spare *s, uint64_t now_ms, const struct kv_result *r)
{
    switch (r->status) {
    case KV_OK: return s->order.intent == SPARE_REPLACE_LATER ? SPARE_NO_LOCK : SPARE_DONE;
    case KV_E_NOT_FOUND: return SPARE_ABSENT;
    case KV_E_CONDITION: return judge(s, now_ms, r, r->stamp.hlc ? FOUND_VALUE : FOUND_NOTHING);
    case KV_E_WRONG_TYPE: return judge(s, now_ms, r, FOUND_OPAQUE);
    case KV_E_UNAVAILABLE:
    case KV_E_OVERLOADED:
    case KV_E_FULL: return s->order.intent == SPARE_DELETE && !r->unknown ? delete_refused(s) : SPARE_FAILED;
    default: return SPARE_FAILED;
    }
}

void spare_answered(struct spare *s, uint64_t now_ms, const struct kv_result *r)
{
    KV_ASSERT(s->step == SPARE_READ || s->step == SPARE_UPDATE);
    s->step = s->step == SPARE_READ ? after_read(s, now_ms, r) : after_update(s, now_ms, r);
}
