/* The kind of request that performs one step of a transaction. A step is a conditional write, except for a publication, which is
 * a put. It bypasses the windows (txn_runner.h).
 *
 * A validating read goes straight to a majority of the replicas. A node reads the key in a Paxos round instead if the replicas differ or
 * report a lock, or if the key is within EXPIRY_MARGIN_MS of its expiry. The second read of a value above 4 KiB also uses a node, which
 * returns only the version. So does a gateway while a blocked command waits for one of the keys, because the write that wakes the command
 * may not have reached a majority yet. */
#include "base/mutant.h"
#include "client/kinds/keyed.h"
#include "client/txn/txn_run.h"

/* The client only estimates the cluster's time, so a node judges a value that expires within this distance from the question. */
#define EXPIRY_MARGIN_MS (4 * CLOCK_DRIFT_MAX_MS)

static struct row written_row(const struct txn_key *key)
{
    struct row row = row_ref(&key->row);
    row.kind = ROW_REGISTER;
    if (key->ttl_leader)
        row.expires_hlc = key->ttl_leader->expires_hlc;
    return row;
}

/* The put has the lock's id as its version. That is above the old value, and below the release and every later write, so the
 * put changes nothing once the lock is gone. */
static void describe_publication(const struct txn_key *key, struct client_request *r)
{
    uint64_t ttl_ms = key->update.ttl_ms;
    r->row = written_row(key);
    r->row.stamp = key->lock_id;
    MUTANT(txn_publish_restamped, r->row.stamp = (struct stamp){0});
    r->fate = FATE_UNKNOWN;
    r->rules =
        (struct request_rules){ROUTE_FIRST_REPLICA, REPEAT_FREELY, EFFECT_REWRITES, DIRECT_NONE, LANE_URGENT};
    if (key->intent == LOCK_INTENT_DELETE)
        r->row.flags = ROW_TOMBSTONE;
    else if (ttl_ms == KV_TTL_KEEP)
        r->row.expires_hlc = key->seen.found ? key->seen.expires_hlc : 0;
    else if (ttl_ms && !r->row.expires_hlc)
        r->row.expires_hlc = key->lock_id.hlc + hlc_from_ms(ttl_ms);
}

void txn_step_describe(struct txn_step *step, struct client_request *r)
{
    const struct txn *t = &step->run->txn;
    const struct txn_key *key = step->key;
    r->update.step = step;
    /* Such a step is answered without waiting for other locks, and its transaction may hold some. */
    if (txn_never_waits(key->verb) || key->verb >= TXN_STEP_COMMIT)
        r->rules.lane = LANE_URGENT;
    /* A replica that leaves the value out reports its ballot instead of the version. */
    if (t->phase == TXN_READ && !key->omits_value && !(step->run->carrier->flags & KV_THROUGH_NODE))
        r->rules.direct = DIRECT_READ_DECIDED;
    switch (key->verb) {
    case TXN_STEP_WRITE:
    case TXN_STEP_TRY_LOCK:
    case TXN_STEP_LOCK:
        r->update.change = key->update;
        MUTANT(txn_claim_ignores_id, if (t->role == TXN_CLAIMS) r->update.change.condition = UPDATE_ALWAYS);
        r->update.change.what = key->verb != TXN_STEP_WRITE      ? UPDATE_LOCK
                                : key->intent == LOCK_INTENT_PUT ? UPDATE_SET
                                                                 : UPDATE_REMOVE;
        r->row = written_row(key);
        break;
    case TXN_STEP_COMMIT:
        r->update.change.what = UPDATE_COMMIT;
        r->fate = t->phase == TXN_COMMIT_AGAIN ? FATE_UNKNOWN : FATE_UNDONE;
        r->row.payload = t->commit_record ? blob_ref(t->commit_record) : NULL;
        r->row.raw_size = (uint32_t)blob_bytes(t->commit_record).len;
        break;
    case TXN_STEP_APPLY:
    case TXN_STEP_DISCARD: r->update.change.what = UPDATE_RELEASE; break;
    case TXN_STEP_PUBLISH: describe_publication(key, r); break;
    case TXN_NO_STEP:
    case TXN_STEP_SETTLE:
    case TXN_STEP_TRY_READ:
    case TXN_STEP_READ: break;
    }
}

static void enter(struct client *c, uint64_t now_us, struct client_request *r)
{
    const struct txn *t = &r->update.step->run->txn;
    r->admitted_us = now_us;
    r->deadline_us = now_us + r->timeout_us;
    if (t->phase >= TXN_COMMIT && t->repeats > 0) { /* The same step has just failed. */
        client_request_move(r, REQUEST_READY);
        client_request_retry(c, now_us, r, TXN_REPEAT_PAUSE_US, t->repeats);
    } else {
        client_request_begin(c, now_us, r);
    }
}

/* A commit record may exceed the limit of a value. */
static int objection(const struct client *c, struct client_request *r, const struct client_node *p)
{
    const struct txn_step *step = r->update.step;
    int status = keyed_objection(c, r, p);
    return status == KV_E_TOO_LARGE && step->key->verb == TXN_STEP_COMMIT ? KV_OK : status;
}

static void fill(struct client *c, uint64_t now_us, struct client_request *r, struct message *question)
{
    const struct txn_step *step = r->update.step;
    const struct txn *t = &step->run->txn;
    const struct txn_key *key = step->key;
    struct msg_request *m = &question->request;
    if (key->verb == TXN_STEP_PUBLISH) {
        keyed_fill(now_us, r, OP_PUT, m);
    } else {
        update_fill_round(c, now_us, r, &r->update.change, m);
        m->flags |= r->fate == FATE_UNKNOWN ? REQ_AGAIN : 0;
    }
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

static void judge(struct client *c, uint64_t now_us, const struct try *t, const struct message *answer)
{
    const struct msg_response *m = &answer->response;
    struct txn_step *step = t->request->update.step;
    if (!update_take(c, now_us, t, m))
        return;
    struct txn_answer *a = &step->key->answer;
    bool found = !row_is_absent(&m->row) && !(m->row.flags & ROW_TOMBSTONE);
    a->lock = m->lock;
    a->mergeable = found && m->row.flattened_from && step->run->txn.phase == TXN_READ;
    a->version = (struct txn_version){found, row_is_absent(&m->row) ? m->dead_stamp : m->row.stamp,
                                      m->row.expires_hlc};
    client_request_finish(c, now_us, t->request, m->status);
}

static void judge_quorum(struct client *c, uint64_t now_us, struct client_request *r,
                         const struct client_node *p)
{
    (void)p;
    const struct row *row = &r->coordination.found;
    uint64_t asked_hlc = r->coordination.asked_hlc;
    bool near_expiry = row->expires_hlc && !hlc_is_older(row->expires_hlc, asked_hlc, EXPIRY_MARGIN_MS) &&
                       !hlc_is_older(asked_hlc, row->expires_hlc, EXPIRY_MARGIN_MS);
    if (near_expiry || row->flattened_from) { /* A node must judge the row. */
        client_turn_to_node(c, now_us, r);
        return;
    }
    bool found = !row_is_dead(row, asked_hlc);
    r->update.step->key->answer.version = (struct txn_version){
        .found = found, .stamp = row->stamp, .expires_hlc = found ? row->expires_hlc : 0};
    get_judge_quorum_with(c, now_us, r, get_take_value);
}

/* The end of a wait for a lock must not become KV_E_TIMEOUT, after which the transaction would start again. */
static void give_up(struct client *c, uint64_t now_us, struct client_request *r, int status)
{
    (status == KV_E_AGAIN ? client_request_finish : client_request_give_up)(c, now_us, r, status);
}

const struct request_kind STEP_REQUEST = {
    .question = MSG_REQUEST,
    .answer = MSG_RESPONSE,
    .rules = {.route = ROUTE_PROPOSER,
              .repeat = REPEAT_DEDUPLICATED,
              .effect = EFFECT_WRITES,
              .lane = LANE_BYPASS},
    .init = update_init,
    .enter = enter,
    .objection = objection,
    .fill = fill,
    .judge = judge,
    .judge_quorum = judge_quorum,
    .give_up = give_up,
    .finish = update_finish,
};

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
