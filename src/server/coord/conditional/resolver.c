#include "server/coord/conditional/resolver.h"

#include <stdlib.h>

#include "base/mutant.h"
#include "server/coord/conditional/contest.h"
#include "server/coord/coord.h"
#include "kv_error.h"
#include "model/id.h"

/* Another coordinator gets this long for a stage, before this node coordinates the stage itself. */
#define REMOTE_PATIENCE_US UINT64_C(200000)
#define LOCAL_PATIENCE_US  UINT64_C(3000000)
#define STAGE_ROUND_TRIPS  6u

#define SWEEP_TIMEOUT_US 5000000u

/* The id of a request is the serial of its stage, followed by its index within the stage. */
#define INDEX_BITS 7u
_Static_assert(LOCK_KEYS_MAX <= 1u << INDEX_BITS, "every request of a stage has an index");

enum stage {
    STAGE_ABORT,             /* Aborts the transaction unless it has committed. */
    STAGE_APPLY_SECONDARIES, /* Applies every lock in the commit record. */
    STAGE_APPLY_PRIMARY,
    STAGE_APPLY_OWN, /* Applies only the lock that was met, because another resolution applies the rest. */
    STAGE_DISCARD_OWN,
};

struct resolution {
    struct list link;
    struct lock_secondary own,
        primary;     /* The lock that was met, and its primary lock. They may be the same. */
    uint64_t holder; /* The origin of the client. */
    struct blob *record;
    enum stage stage;
    uint64_t serial; /* Zero while the stage's requests have not been sent. */
    uint64_t due_us;
    uint64_t round_trip_us;
    bool local; /* Another coordinator has failed, so this node coordinates the remaining requests. */
    bool answered[LOCK_KEYS_MAX];
    uint32_t sent, unanswered;
    uint8_t keys[];
};

void resolver_init(struct resolver *r)
{
    *r = (struct resolver){.due_us = UINT64_MAX};
    list_init(&r->resolutions);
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
    job->stage = stage;
    job->serial = 0;
    job->due_us = r->due_us = at->now.mono_us;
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
    schedule(r, at, job, STAGE_ABORT);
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
    uint32_t coordinator = job->local ? u->self : coordinator_of(u, target.key);
    uint64_t patience_us = coordinator == u->self ? LOCAL_PATIENCE_US : REMOTE_PATIENCE_US;
    patience_us += STAGE_ROUND_TRIPS * job->round_trip_us;
    struct message m = {.type = MSG_REQUEST, .id = id_make(ID_UPDATE, job->serial << INDEX_BITS | job->sent)};
    m.request = request_of(u, at, job->stage == STAGE_ABORT ? UPDATE_ABORT : UPDATE_RELEASE,
                           arena_copy(&at->out->arena, target.key), LOCAL_PATIENCE_US + patience_us);
    m.request.lock.id = target.id;
    m.request.lock.applies = job->stage != STAGE_ABORT && job->stage != STAGE_DISCARD_OWN;
    job->answered[job->sent++] = false;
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

static void send_stage(struct updates *u, const struct step *at, struct resolution *job)
{
    job->serial = ++u->resolver.serial;
    job->sent = job->unanswered = 0;
    job->due_us = UINT64_MAX;
    if (job->stage != STAGE_APPLY_SECONDARIES) {
        bool at_primary = job->stage == STAGE_ABORT || job->stage == STAGE_APPLY_PRIMARY;
        send_request(u, at, job, at_primary ? job->primary : job->own);
        return;
    }
    struct bytes record = blob_bytes(job->record);
    struct lock_secondary secondary;
    while (lock_secondary_take(&record, &secondary))
        send_request(u, at, job, secondary);
}

static void give_up(struct updates *u, struct resolution *job)
{
    struct contest *c = contest_find(u, key_token(job->own.key), job->own.key);
    if (c && stamp_cmp(c->blocker.id, job->own.id) == 0)
        c->blocker.stuck = true;
    drop(&u->resolver, job);
}

void resolver_tick(struct updates *u, const struct step *at)
{
    struct resolver *r = &u->resolver;
    if (r->due_us > at->now.mono_us)
        return;
    r->due_us = UINT64_MAX;
    list_each_safe (it, &r->resolutions) {
        struct resolution *job = container_of(it, struct resolution, link);
        if (job->due_us <= at->now.mono_us && outbox_room(at->out) > OUT_MAX / 2) {
            bool has_failed = job->serial != 0;
            if (has_failed && job->local) {
                give_up(u, job);
                continue;
            }
            job->local |= has_failed;
            send_stage(u, at, job);
        }
        r->due_us = job->due_us < r->due_us ? job->due_us : r->due_us;
    }
}

static bool met_primary(const struct resolution *job)
{
    return stamp_cmp(job->own.id, job->primary.id) == 0;
}

static bool is_recorded(struct bytes record, struct stamp id)
{
    struct lock_secondary secondary;
    while (lock_secondary_take(&record, &secondary))
        if (stamp_cmp(secondary.id, id) == 0)
            return true;
    return false;
}

static bool is_being_applied(const struct resolver *r, struct stamp primary_id)
{
    list_each (it, &r->resolutions) {
        const struct resolution *job = container_of(it, struct resolution, link);
        if (job->stage == STAGE_APPLY_SECONDARIES && stamp_cmp(job->primary.id, primary_id) == 0)
            return true;
    }
    return false;
}

/* A lock that the record does not list was taken by a late duplicate of a LOCK, and is no part of the transaction. */
static enum stage stage_after_commit(const struct resolver *r, const struct resolution *job)
{
    if (!met_primary(job) && !is_recorded(blob_bytes(job->record), job->own.id)) {
        MUTANT(txn_resolver_applies_unrecorded, return STAGE_APPLY_OWN);
        return STAGE_DISCARD_OWN;
    }
    if (!met_primary(job) && is_being_applied(r, job->primary.id))
        return STAGE_APPLY_OWN;
    return job->record ? STAGE_APPLY_SECONDARIES : STAGE_APPLY_PRIMARY;
}

/* If the primary lock is gone, either the transaction was aborted or all its recorded locks are already applied. */
static void abort_answered(struct updates *u, const struct step *at, struct resolution *job,
                           const struct msg_response *response)
{
    struct resolver *r = &u->resolver;
    /* If another node removes the lock, no batch of this node notices that its holder is dead. */
    struct contest *c = contest_find(u, key_token(job->own.key), job->own.key);
    if (c)
        waiters_dismiss_client(u, at, c, job->holder);
    u->counters.resolved_aborts += response->lock.state == LOCK_ABORTED;
    if (response->lock.state != LOCK_COMMITTED) {
        if (met_primary(job))
            drop(r, job);
        else
            schedule(r, at, job, STAGE_DISCARD_OWN);
    } else if (lock_secondaries_valid(blob_bytes(response->row.payload))) {
        job->record = response->row.payload ? blob_ref(response->row.payload) : NULL;
        schedule(r, at, job, stage_after_commit(r, job));
    } else {
        drop(r, job);
    }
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
    if (!job || index >= job->sent || job->answered[index])
        return;
    /* A faulty client can name a lock of the wrong kind. Such a request will never succeed, and must not block the key. */
    int status = m->response.status;
    bool is_final = (status == KV_E_CONDITION || status == KV_E_INVALID) && m->response.asked;
    if (status != KV_OK && !is_final) {
        job->due_us = r->due_us = at->now.mono_us; /* The stage fails as if it had timed out. */
        return;
    }
    job->answered[index] = true;
    if (--job->unanswered)
        return;
    if (job->stage == STAGE_ABORT) {
        abort_answered(u, at, job, &m->response);
    } else if (job->stage == STAGE_APPLY_SECONDARIES) {
        schedule(r, at, job, STAGE_APPLY_PRIMARY);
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
