/* Translates the steps of a transaction into requests, and the replies into the steps' answers. See txn_runner.h. */
#include "base/mutant.h"
#include "client/state.h"
#include "client/txn/txn_run.h"

/* The client only estimates the cluster's time, so a node judges a value that expires within this distance from the question. */
#define EXPIRY_MARGIN_MS (4 * CLOCK_DRIFT_MAX_MS)

/* The put has the lock's id as its version. That is above the old value, and below the release and every later write, so the
 * put changes nothing once the lock is gone. */
static void describe_publication(const struct txn_key *key, struct client_request *r)
{
    uint64_t ttl_ms = key->update.ttl_ms;
    r->row = row_ref(&key->row);
    r->row.kind = ROW_REGISTER;
    r->row.stamp = key->lock_id;
    MUTANT(txn_publish_restamped, r->row.stamp = (struct stamp){0});
    r->fate = FATE_UNKNOWN; /* A retry must keep the version. */
    if (key->intent == LOCK_INTENT_DELETE)
        r->row.flags = ROW_TOMBSTONE;
    else if (ttl_ms == KV_TTL_KEEP)
        r->row.expires_hlc = key->seen.found ? key->seen.expires_hlc : 0;
    else if (ttl_ms && !r->row.expires_hlc)
        r->row.expires_hlc = key->lock_id.hlc + hlc_from_ms(ttl_ms);
}

void txn_step_describe(const struct txn *t, const struct txn_key *key, struct client_request *r)
{
    switch (key->verb) {
    case TXN_STEP_WRITE:
    case TXN_STEP_TRY_LOCK:
    case TXN_STEP_LOCK:
        r->update = key->update;
        MUTANT(txn_claim_ignores_id, if (t->role == TXN_CLAIMS) r->update.condition = UPDATE_ALWAYS);
        r->update.what = key->verb != TXN_STEP_WRITE      ? UPDATE_LOCK
                         : key->intent == LOCK_INTENT_PUT ? UPDATE_SET
                                                          : UPDATE_REMOVE;
        r->row = row_ref(&key->row);
        r->row.kind = ROW_REGISTER;
        break;
    case TXN_STEP_COMMIT:
        r->update.what = UPDATE_COMMIT;
        r->fate = t->phase == TXN_COMMIT_AGAIN ? FATE_UNKNOWN : FATE_UNDONE;
        r->row.payload = t->commit_record ? blob_ref(t->commit_record) : NULL;
        r->row.raw_size = (uint32_t)blob_bytes(t->commit_record).len;
        break;
    case TXN_STEP_APPLY:
    case TXN_STEP_DISCARD: r->update.what = UPDATE_RELEASE; break;
    case TXN_STEP_PUBLISH: describe_publication(key, r); break;
    case TXN_NO_STEP:
    case TXN_STEP_SETTLE:
    case TXN_STEP_TRY_READ:
    case TXN_STEP_READ: break;
    }
}

void client_step_fill(const struct txn_step *step, uint64_t now_us, struct msg_request *m)
{
    const struct txn *t = &step->run->txn;
    const struct txn_key *key = step->key;
    m->omits_value = key->omits_value;
    m->lock = (struct lock_request){.txn = t->id, .id = key->lock_id, .applies = key->verb == TXN_STEP_APPLY};
    m->lock.waits = !txn_never_waits(key->verb);
    if (m->update.what != UPDATE_LOCK)
        return;
    m->lock.intent = key->intent;
    m->lock.age_us = (uint32_t)min_u64(now_us - step->run->carrier->began_us, UINT32_MAX);
    m->lock.retries = txn_grace_doublings(t);
    m->lock.watches_prelock = t->role == TXN_PRELOCKS;
    if (key != t->primary) {
        m->lock.primary = t->primary->key;
        m->lock.id = t->primary->lock_id;
        MUTANT(txn_locks_in_parallel, m->lock.id = t->id);
    }
}

void client_step_answered(struct txn_step *step, const struct msg_response *m)
{
    struct txn_answer *a = &step->key->answer;
    bool found = !row_is_absent(&m->row) && !(m->row.flags & ROW_TOMBSTONE);
    a->lock = m->lock;
    a->mergeable = found && m->row.flattened_from && step->run->txn.phase == TXN_READ;
    a->version = (struct txn_version){
        found, m->plain_version, row_is_absent(&m->row) ? m->dead_stamp : m->row.stamp, m->row.expires_hlc};
}

/* A replica that leaves the value out reports its ballot instead of the version. */
bool client_step_may_read_directly(const struct txn_step *step)
{
    return step && step->run->txn.phase == TXN_READ && !step->key->omits_value &&
           !(step->run->carrier->flags & KV_THROUGH_NODE);
}

bool client_step_take_row(struct txn_step *step, const struct row *row, uint64_t asked_hlc)
{
    bool near_expiry = row->expires_hlc && !hlc_is_older(row->expires_hlc, asked_hlc, EXPIRY_MARGIN_MS) &&
                       !hlc_is_older(asked_hlc, row->expires_hlc, EXPIRY_MARGIN_MS);
    if (near_expiry || row->flattened_from)
        return false;
    bool found = !row_is_dead(row, asked_hlc);
    step->key->answer.version = (struct txn_version){
        .found = found, .stamp = row->stamp, .expires_hlc = found ? row->expires_hlc : 0};
    return true;
}

/* The locks of a transaction that is refused must still be released, on whichever node. */
enum release client_step_release(const struct txn_step *step)
{
    return step->key->verb <= TXN_STEP_COMMIT && txn_needs_long_record(&step->run->txn) ? RELEASE_0_6
                                                                                        : RELEASE_0_4;
}

bool client_step_needs_value(const struct txn_step *step)
{
    const struct txn *t = &step->run->txn;
    for (const struct txn_condition *c = step->key->conditions; c; c = c->next)
        if (c->test == KV_TXN_VALUE)
            return true;
    for (uint32_t i = 0; i < t->read_count; i++)
        if (&t->keys[t->reads[i]] == step->key)
            return true;
    return false;
}

bool client_step_is_urgent(const struct txn_step *step)
{
    return step && (txn_never_waits(step->key->verb) || step->key->verb >= TXN_STEP_COMMIT);
}
