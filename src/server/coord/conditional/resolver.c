#include "server/coord/conditional/resolver.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/mutant.h"
#include "base/number.h"
#include "server/coord/conditional/contest.h"
#include "server/coord/coord.h"
#include "kv_error.h"
#include "model/id.h"

/* Another coordinator gets this long for a stage, before this node coordinates the stage itself. */
#define REMOTE_PATIENCE_US UINT64_C(200000)
#define LOCAL_PATIENCE_US  UINT64_C(3000000)
#define STAGE_ROUND_TRIPS  6u

#define SWEEP_TIMEOUT_US 5000000u

/* A window of a long record keeps the other coordinators busy, so they get this much longer for each of its locks. */
#define WINDOW_PATIENCE_US UINT64_C(5000)

/* After a failure, a long record is kept for this time, so that the waiters do not fetch it and walk through it without pause. */
#define LINGER_US UINT64_C(5000000)

/* A window takes at most this fraction of a node's contests. */
#define WINDOW_DIVISOR     8u
#define STAGE_REQUESTS_MAX (CONTESTS_MAX / WINDOW_DIVISOR + 1)

/* The id of a request is the serial of its stage, followed by its index within the stage. */
#define INDEX_BITS 8u
static_assert(STAGE_REQUESTS_MAX <= 1u << INDEX_BITS, "every request of a stage has an index");

enum stage {
    STAGE_FOLLOW, /* Waits until another resolution has learned the outcome, which may bring the commit record. */
    STAGE_SEAL,              /* Dooms the transaction unless it has committed. */
    STAGE_ABORT,             /* Removes the sealed lock. */
    STAGE_APPLY_SECONDARIES, /* Applies the next window of the commit record. */
    STAGE_APPLY_PRIMARY,
    STAGE_APPLY_OWN, /* Applies only the lock that was met, because another resolution applies the rest. */
    STAGE_DISCARD_OWN,
    STAGE_FAILED,
};

enum answer { ANSWER_AWAITED, ANSWER_FAILED, ANSWER_FINAL };

/* The progress through a commit record. */
struct walk {
    struct bytes rest, after_window; /* The entries from the current window on, and those behind it. */
    bool has_gaps;                   /* A window has failed, so the primary lock must stay. */
};

struct resolution {
    struct list link;
    struct lock_secondary own,
        primary;     /* The lock that was met, and its primary lock. They may be the same. */
    uint64_t holder; /* The origin of the client. */
    struct blob *record;
    struct walk walk;
    enum stage stage;
    uint64_t serial; /* Zero while the stage's requests have not been sent. */
    uint64_t due_us;
    uint64_t round_trip_us;
    bool local; /* Another coordinator has failed, so this node coordinates the remaining requests. */
    uint8_t answers[STAGE_REQUESTS_MAX]; /* enum answer */
    uint32_t sent, unanswered, failed;
    uint8_t keys[];
};

void resolver_init(struct resolver *r)
{
    *r = (struct resolver){.due_us = UINT64_MAX};
    list_init(&r->resolutions);
}

static bool seeks_outcome(const struct resolution *job)
{
    return job->stage == STAGE_SEAL || job->stage == STAGE_ABORT;
}

static void drop(struct resolver *r, struct resolution *job)
{
    list_remove(&job->link);
    if (--r->count == 0)
        r->due_us = UINT64_MAX;
    blob_unref(job->record);
    free(job);
}

void resolver_deinit(struct resolver *r)
{
    list_each_safe (it, &r->resolutions)
        drop(r, container_of(it, struct resolution, link));
}

static void schedule(struct resolver *r, const struct step *at, struct resolution *job, enum stage stage)
{
    MUTANT(txn_abort_unsealed, stage = stage == STAGE_SEAL ? STAGE_ABORT : stage);
    job->stage = stage;
    job->serial = 0;
    memset(job->answers, ANSWER_AWAITED, sizeof job->answers);
    job->due_us = r->due_us = at->now.mono_us;
}

static bool is_sibling(const struct resolution *a, const struct resolution *b)
{
    return a != b && stamp_cmp(a->primary.id, b->primary.id) == 0 && bytes_eq(a->primary.key, b->primary.key);
}

static bool has_sibling_in(const struct resolver *r, const struct resolution *job, enum stage stage)
{
    list_each (it, &r->resolutions) {
        const struct resolution *other = container_of(it, struct resolution, link);
        if (other->stage == stage && is_sibling(job, other))
            return true;
    }
    return false;
}

static struct blob *record_of_sibling(const struct resolver *r, const struct resolution *job)
{
    list_each (it, &r->resolutions) {
        const struct resolution *other = container_of(it, struct resolution, link);
        if (other->record && is_sibling(job, other))
            return other->record;
    }
    return NULL;
}

static void wake_followers(struct resolver *r, const struct step *at, const struct resolution *job,
                           enum stage stage)
{
    list_each (it, &r->resolutions) {
        struct resolution *other = container_of(it, struct resolution, link);
        if (other->stage == STAGE_FOLLOW && is_sibling(job, other)) {
            other->local = job->local;
            schedule(r, at, other, stage);
        }
    }
}

void resolver_start(struct resolver *r, const struct step *at, const struct contest *c,
                    const struct lock *lock)
{
    struct bytes key = buf_bytes(&c->key);
    list_each (it, &r->resolutions)
        if (stamp_cmp(container_of(it, struct resolution, link)->own.id, lock->id) == 0)
            return;
    struct resolution *job =
        r->count < RESOLUTIONS_MAX ? calloc(1, sizeof *job + key.len + lock->primary.len) : NULL;
    if (!job)
        return;
    job->own = (struct lock_secondary){bytes_of(memcpy(job->keys, key.data, key.len), key.len), lock->id};
    job->primary = job->own;
    job->holder = lock->txn.origin;
    job->round_trip_us = c->round_trip_us;
    if (!lock_is_primary(lock)) {
        memcpy(job->keys + key.len, lock->primary.data, lock->primary.len);
        job->primary =
            (struct lock_secondary){bytes_of(job->keys + key.len, lock->primary.len), lock->primary_id};
    }
    list_push_front(&r->resolutions, &job->link);
    r->count++;
    job->stage = STAGE_FOLLOW;
    job->due_us = UINT64_MAX;
    if (!has_sibling_in(r, job, STAGE_SEAL) && !has_sibling_in(r, job, STAGE_ABORT))
        schedule(r, at, job, STAGE_SEAL);
    MUTANT(txn_seal_undecided, if (lock_is_sealed(lock)) schedule(r, at, job, STAGE_ABORT));
}

/* Clients use the first live replica, so that is where the key's waiters are. */
static uint32_t coordinator_of(const struct updates *u, struct bytes key)
{
    uint32_t homes[REPLICAS_MAX];
    uint32_t count = ring_homes(u->ring, ring_partition(u->ring, key_token(key)), homes);
    for (uint32_t i = 0; i < count; i++)
        if (coord_peer_reachable(u->coord, homes[i]))
            return homes[i];
    return u->self;
}

static struct msg_request request_of(const struct updates *u, const struct step *at, enum update_what what,
                                     struct bytes key, uint64_t timeout_us)
{
    return (struct msg_request){.op = OP_UPDATE,
                                .timeout_us = (uint32_t)timeout_us,
                                .key = key,
                                .row = {.kind = ROW_REGISTER, .stamp = {at->hlc, u->origin}},
                                .update = {.what = (uint8_t)what}};
}

static void send_request(struct updates *u, const struct step *at, struct resolution *job,
                         struct lock_secondary target)
{
    uint32_t index = job->sent++;
    if (job->answers[index] == ANSWER_FINAL) /* The stage is being repeated for other keys. */
        return;
    uint32_t coordinator = job->local ? u->self : coordinator_of(u, target.key);
    uint64_t patience_us = coordinator == u->self ? LOCAL_PATIENCE_US : REMOTE_PATIENCE_US;
    patience_us += STAGE_ROUND_TRIPS * job->round_trip_us;
    struct message m = {.type = MSG_REQUEST, .id = id_make(ID_UPDATE, job->serial << INDEX_BITS | index)};
    m.request = request_of(u, at, seeks_outcome(job) ? UPDATE_ABORT : UPDATE_RELEASE,
                           arena_copy(&at->out->arena, target.key), LOCAL_PATIENCE_US + patience_us);
    m.request.lock.id = target.id;
    m.request.lock.applies = job->stage != STAGE_ABORT && job->stage != STAGE_DISCARD_OWN;
    job->answers[index] = ANSWER_AWAITED;
    job->unanswered++;
    if (at->now.mono_us + patience_us < job->due_us)
        job->due_us = at->now.mono_us + patience_us;
    if (!m.request.key.len)
        return; /* Without memory, the stage times out. */
    if (coordinator == u->self)
        updates_request(u, at, to_peer(u->self), &m);
    else
        outbox_send(at->out, to_peer(coordinator), MSG_REQUEST, m.id)->request = m.request;
}

static bool met_primary(const struct resolution *job)
{
    return stamp_cmp(job->own.id, job->primary.id) == 0;
}

/* The lock that was met has waiters, so it does not wait for its turn in the record. */
static void send_window(struct updates *u, const struct step *at, struct resolution *job)
{
    uint64_t window = max_u64(u->contests_max / WINDOW_DIVISOR, 1);
    struct walk *walk = &job->walk;
    struct lock_secondary secondary;
    walk->after_window = walk->rest;
    while (job->sent < window && lock_secondary_take(&walk->after_window, &secondary))
        send_request(u, at, job, secondary);
    if (walk->after_window.len && !met_primary(job))
        send_request(u, at, job, job->own);
    if (lock_secondaries_are_long(blob_bytes(job->record)))
        job->due_us += job->unanswered * WINDOW_PATIENCE_US;
}

static void send_stage(struct updates *u, const struct step *at, struct resolution *job)
{
    bool at_primary = seeks_outcome(job) || job->stage == STAGE_APPLY_PRIMARY;
    KV_ASSERT(job->stage != STAGE_FOLLOW && job->stage != STAGE_FAILED);
    job->serial = ++u->resolver.serial;
    job->sent = job->unanswered = job->failed = 0;
    job->due_us = UINT64_MAX;
    if (job->stage == STAGE_APPLY_SECONDARIES)
        send_window(u, at, job);
    else
        send_request(u, at, job, at_primary ? job->primary : job->own);
    KV_ASSERT(job->unanswered > 0);
}

static void mark_stuck(struct updates *u, const struct resolution *job)
{
    struct contest *c = contest_find(u, key_token(job->own.key), job->own.key);
    if (c && stamp_cmp(c->blocker.id, job->own.id) == 0)
        c->blocker.stuck = true;
}

static void end_window(struct resolver *r, const struct step *at, struct resolution *job)
{
    job->walk.rest = job->walk.after_window;
    MUTANT(txn_resolver_forgets_gaps, job->walk.has_gaps = false);
    if (job->walk.rest.len) {
        job->local = false;
        schedule(r, at, job, STAGE_APPLY_SECONDARIES);
    } else if (!job->walk.has_gaps) {
        schedule(r, at, job, STAGE_APPLY_PRIMARY);
    } else {
        schedule(r, at, job, STAGE_FAILED);
        job->due_us += lock_secondaries_are_long(blob_bytes(job->record)) ? LINGER_US : 0;
    }
}

/* One key without a majority must not keep the keys behind it locked, so a walk goes on after a failure. */
static void fail_stage(struct updates *u, const struct step *at, struct resolution *job)
{
    struct resolver *r = &u->resolver;
    if (job->stage == STAGE_APPLY_SECONDARIES) {
        mark_stuck(u, job);
        job->walk.has_gaps = true;
        end_window(r, at, job);
        return;
    }
    if (seeks_outcome(job))
        wake_followers(r, at, job, STAGE_FAILED);
    schedule(r, at, job, STAGE_FAILED);
}

/* A lock that the record does not list is a read lock, or was taken by a late duplicate of a LOCK. */
static enum stage stage_after_commit(const struct resolver *r, const struct resolution *job)
{
    if (met_primary(job))
        return job->record ? STAGE_APPLY_SECONDARIES : STAGE_APPLY_PRIMARY;
    if (!lock_secondaries_include(blob_bytes(job->record), job->own.id)) {
        MUTANT(txn_resolver_applies_unrecorded, return STAGE_APPLY_OWN);
        return STAGE_DISCARD_OWN;
    }
    bool is_walked = has_sibling_in(r, job, STAGE_APPLY_SECONDARIES) ||
                     has_sibling_in(r, job, STAGE_APPLY_PRIMARY) || has_sibling_in(r, job, STAGE_FAILED);
    return is_walked ? STAGE_APPLY_OWN : STAGE_APPLY_SECONDARIES;
}

/* If the primary lock is gone, either the transaction was aborted or all its recorded locks are already applied. The followers
 * then ask for themselves, because their locks may be younger than this answer. */
static void learn_outcome(struct updates *u, const struct step *at, struct resolution *job,
                          enum lock_state state, struct blob *record)
{
    struct resolver *r = &u->resolver;
    /* If another node removes the lock, no batch of this node notices that its holder is dead. */
    struct contest *c = contest_find(u, key_token(job->own.key), job->own.key);
    if (c)
        waiters_dismiss_client(u, at, c, job->holder);
    wake_followers(r, at, job, STAGE_SEAL);
    u->counters.resolved_aborts += state == LOCK_ABORTED;
    if (state != LOCK_COMMITTED) {
        if (met_primary(job))
            drop(r, job);
        else
            schedule(r, at, job, STAGE_DISCARD_OWN);
    } else if (lock_secondaries_valid(blob_bytes(record))) {
        job->record = blob_bytes(record).len ? blob_ref(record) : NULL;
        job->walk.rest = blob_bytes(record);
        schedule(r, at, job, stage_after_commit(r, job));
    } else {
        drop(r, job);
    }
}

static void continue_resolution(struct updates *u, const struct step *at, struct resolution *job)
{
    struct blob *record = seeks_outcome(job) ? record_of_sibling(&u->resolver, job) : NULL;
    bool has_failed = job->serial != 0;
    if (record) {
        learn_outcome(u, at, job, LOCK_COMMITTED, record);
    } else if (job->stage == STAGE_FAILED) {
        mark_stuck(u, job);
        drop(&u->resolver, job);
    } else if (has_failed && job->local) {
        fail_stage(u, at, job);
    } else {
        job->local |= has_failed;
        send_stage(u, at, job);
    }
}

void resolver_tick(struct updates *u, const struct step *at)
{
    struct resolver *r = &u->resolver;
    if (r->due_us > at->now.mono_us)
        return;
    list_each_safe (it, &r->resolutions) {
        struct resolution *job = container_of(it, struct resolution, link);
        if (job->due_us <= at->now.mono_us && outbox_room(at->out) > OUT_MAX / 2)
            continue_resolution(u, at, job);
    }
    r->due_us = UINT64_MAX;
    list_each (it, &r->resolutions)
        r->due_us = min_u64(r->due_us, container_of(it, struct resolution, link)->due_us);
}

static struct resolution *resolution_of(const struct resolver *r, uint64_t serial)
{
    list_each (it, &r->resolutions) {
        struct resolution *job = container_of(it, struct resolution, link);
        if (serial && job->serial == serial)
            return job;
    }
    return NULL;
}

void updates_resolver_answer(struct updates *u, const struct step *at, const struct message *m)
{
    struct resolver *r = &u->resolver;
    struct resolution *job = resolution_of(r, id_serial(m->id) >> INDEX_BITS);
    uint32_t index = (uint32_t)(m->id & ((1u << INDEX_BITS) - 1));
    if (!job || index >= job->sent || job->answers[index] != ANSWER_AWAITED)
        return;
    /* A faulty client can name a lock of the wrong kind. Such a request will never succeed, and must not block the key. */
    int status = m->response.status;
    bool is_final = (status == KV_E_CONDITION || status == KV_E_INVALID) && m->response.asked;
    job->answers[index] = status == KV_OK || is_final ? ANSWER_FINAL : ANSWER_FAILED;
    job->failed += job->answers[index] == ANSWER_FAILED;
    /* A failure ends a stage at once, unless further windows would pile up on its unanswered requests. */
    if (--job->unanswered && (!job->failed || job->walk.after_window.len))
        return;
    if (job->failed) {
        job->due_us = r->due_us = at->now.mono_us; /* The stage fails as if it had timed out. */
    } else if (job->stage == STAGE_SEAL && m->response.lock.state == LOCK_HELD) {
        schedule(r, at, job, STAGE_ABORT);
    } else if (seeks_outcome(job)) {
        learn_outcome(u, at, job, m->response.lock.state, m->response.row.payload);
    } else if (job->stage == STAGE_APPLY_SECONDARIES) {
        end_window(r, at, job);
    } else {
        u->counters.resolved_commits += m->response.lock.state == LOCK_COMMITTED;
        drop(r, job);
    }
}

void updates_sweep(struct updates *u, const struct step *at, struct bytes key)
{
    struct message m = {.type = MSG_REQUEST, .id = id_make(ID_UPDATE, 0)};
    m.request = request_of(u, at, UPDATE_SWEEP, key, SWEEP_TIMEOUT_US);
    if (!contest_find(u, key_token(key), key))
        updates_request(u, at, to_peer(u->self), &m);
}
