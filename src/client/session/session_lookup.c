/* See session_lookup.h. */
#include "client/session/session_lookup.h"

#include <stdlib.h>

#include "client/state.h"
#include "kv_gateway.h"
#include "model/causal/causal.h"
#include "model/garbage/expired.h"

#define PROOFS_MAX 4u

enum lookup_step {
    STEP_USUAL,
    STEP_MAJORITY,
    STEP_REPLICAS,
    STEP_GLOBAL, /* A coordinator reads distant replicas for a confined handle, and looks behind a lock. */
    STEP_MEMBERS,
    STEP_STATUS,
    STEP_RECHECK,
    STEP_CONFIRM, /* A strict read has found its version on single nodes, and may return only what a majority holds. */
    STEP_OVER
};

/* A lookup outlives its `done` until its last request has ended. */
struct lookup {
    struct list link;
    struct session_waiter waiter;
    struct lookup_order order;
    enum lookup_step step;
    uint32_t pending;
    uint32_t unanswered; /* requests of this step that failed or could not be made */
    uint64_t epoch;      /* of the ring when STEP_MEMBERS began */
    uint32_t proofs;     /* How often STEP_MEMBERS or STEP_CONFIRM has begun. */
    uint64_t passed_hlc; /* The token or an answer has shown that this time has passed. */
    bool has_majority;
    bool has_holder; /* A replica has answered, or a coordinator has reported the key absent. */
    struct stamp majority_stamp;
    struct lookup_result result;
    size_t need_count;
    struct session_entry needs[];
};

uint32_t session_timeout_ms(uint64_t now_us, uint64_t deadline_us)
{
    return deadline_us > now_us + 1000 ? (uint32_t)((deadline_us - now_us) / 1000) : 1;
}

int session_ask(struct client *c, uint64_t now_us, const struct client_order *order,
                struct session_route route, struct session_waiter *waiter)
{
    struct client_request *r;
    int rc = c->closed ? KV_E_CLOSED : client_request_create(c, now_us, request_kind_of(order), order, &r);
    if (rc != KV_OK)
        return rc;
    r->waiter = waiter;
    if (route.majority)
        r->r = 0;
    r->via = route.via || (route.like && route.like->via);
    r->via_node = route.like ? route.like->via_node : route.via;
    if (route.like)
        memcpy(r->via_name, route.like->via_name, sizeof r->via_name);
    rc = client_request_launch(c, now_us, r);
    if (rc != KV_OK)
        client_request_destroy(r);
    return rc;
}

static void destroy(struct lookup *l)
{
    for (size_t i = 0; i < l->need_count; i++)
        session_entry_release(&l->needs[i]);
    if (l->result.source)
        client_request_destroy(l->result.source);
    row_release(&l->result.row);
    blob_unref(l->order.key);
    list_remove(&l->link);
    free(l);
}

void session_lookups_destroy(struct list *lookups)
{
    struct list *link;
    while ((link = list_pop_front(lookups)))
        destroy(container_of(link, struct lookup, link));
}

/* Judging. */

/* Whether the row is what remains if the version was deleted and collected. A key that was written again has a later
 * stamp, which satisfies a plain version anyway. An entry that lacks its version vector is judged in the same way, but
 * a merge need not advance its time. */
static bool may_be_collected(const struct session_entry *need, const struct row *row)
{
    bool merged = !need->context && row_is_mergeable(row) && row->stamp.hlc == need->stamp.hlc;
    return row_is_absent(row) || row->stamp.hlc > need->stamp.hlc || merged;
}

/* A round supersedes the undecided rounds below its ballot, so no replica will return their versions. */
static bool has_lost_to_lock(const struct lookup *l, const struct session_entry *need)
{
    struct row stored = {.kind = ROW_REGISTER, .stamp = l->result.ballot};
    return session_entry_met_by(need, &stored);
}

enum evidence { EVIDENCE_SO_FAR, EVIDENCE_ALL_MEMBERS };

static bool meets_all(const struct lookup *l, enum evidence evidence)
{
    for (size_t i = 0; i < l->need_count; i++) {
        const struct session_entry *need = &l->needs[i];
        bool conclusive = evidence == EVIDENCE_ALL_MEMBERS || (need->settled && l->has_majority);
        MUTANT(session_believes_absence, conclusive = true);
        if (!session_entry_met_by(need, &l->result.row) &&
            !(conclusive && (has_lost_to_lock(l, need) || may_be_collected(need, &l->result.row))))
            return false;
    }
    return true;
}

static bool all_are_dead(const struct lookup *l)
{
    for (size_t i = 0; i < l->need_count; i++)
        if (!l->needs[i].expires_hlc || l->needs[i].expires_hlc > l->result.hlc)
            return false;
    return row_is_dead(&l->result.row, l->result.hlc);
}

static bool any_is_settled(const struct lookup *l)
{
    for (size_t i = 0; i < l->need_count; i++)
        if (l->needs[i].settled)
            return true;
    return false;
}

static void conclude(struct client *c, uint64_t now_us, struct lookup *l, enum lookup_verdict verdict)
{
    l->step = STEP_OVER;
    l->result.verdict = verdict;
    l->result.deadline_us = l->order.deadline_us;
    l->result.by_majority = l->has_majority && stamp_cmp(l->majority_stamp, l->result.row.stamp) == 0;
    l->order.done(c, now_us, &l->result, l->order.arg);
}

static bool is_majority_read(const struct client *c, const struct client_request *r)
{
    return (r->flags & (KV_STRICT | KV_LOCAL)) == KV_STRICT && session_is_majority(c, r->r);
}

static bool needs_confirmation(const struct client *c, const struct lookup *l)
{
    return l->order.goal != LOOKUP_SETTLE && l->step > STEP_MAJORITY && l->step != STEP_CONFIRM &&
           is_majority_read(c, l->order.like) && !row_is_mergeable(&l->result.row) &&
           stamp_cmp(l->majority_stamp, l->result.row.stamp) != 0;
}

/* The search reads single nodes, so it must itself keep the coordinators' rule that an expiry needs a holder of the partition. */
static bool is_expiry_in_doubt(const struct lookup *l)
{
    return !l->has_holder && !l->has_majority &&
           row_may_have_expired(&l->result.row, l->result.hlc, EXPIRY_KEEP_MS);
}

/* Ends the lookup if the rows so far decide it. */
static void conclude_if_met(struct client *c, uint64_t now_us, struct lookup *l)
{
    bool settles = l->order.goal == LOOKUP_SETTLE;
    if (needs_confirmation(c, l) || is_expiry_in_doubt(l))
        return;
    if (meets_all(l, EVIDENCE_SO_FAR))
        conclude(c, now_us, l, settles && l->step != STEP_MAJORITY ? LOOKUP_TOO_OLD : LOOKUP_MET);
    else if (!settles && all_are_dead(l))
        conclude(c, now_us, l, LOOKUP_BOTH_DEAD);
}

/* Asking. */

static void ask(struct client *c, uint64_t now_us, struct lookup *l, const struct client_order *order,
                struct session_route route)
{
    int rc = session_ask(c, now_us, order, route, &l->waiter);
    if (rc == KV_OK) {
        l->pending++;
        return;
    }
    l->unanswered++;
    l->result.refusal = rc;
}

static void read_row(struct client *c, uint64_t now_us, struct lookup *l, const struct kv_request *request,
                     struct session_route route)
{
    static const struct kv_causal_op GET = {.action = KV_CAUSAL_GET};
    struct client_order order = client_causal_order(blob_bytes(l->order.key), &GET, request, NULL, NULL);
    ask(c, now_us, l, &order, route);
}

bool session_is_majority(const struct client *c, uint32_t quorum)
{
    return quorum == 0 || (!c->ring_stale && quorum >= quorum_lasting_majority(&c->ring_value));
}

/* The reads of a lookup have explicit timeouts, so they must ask for the wait that a default timeout includes. */
static bool waits_for_locks(const struct client *c, const struct client_request *like)
{
    bool distant = client_distance_us(c) >= CLIENT_TIMEOUT_ROUND_TRIPS * CLIENT_HEDGE_MIN_US;
    return (like->flags & KV_PATIENT) || (like->distance_us != UINT64_MAX && distant);
}

static void read_quorum(struct client *c, uint64_t now_us, struct lookup *l, uint32_t timeout_ms)
{
    const struct client_request *like = l->order.like;
    bool own = l->order.goal != LOOKUP_SETTLE;
    struct kv_request request = {.r = own ? like->r : 0, .timeout_ms = timeout_ms};
    request.flags =
        own ? like->flags & (KV_EXPLAIN | KV_LOCAL | KV_THROUGH_NODE | KV_MAJORITY | KV_BEFORE_WRITE) : 0;
    request.flags |= l->step == STEP_MAJORITY || (like->flags & KV_STRICT) ? KV_STRICT : KV_SLOPPY;
    request.flags |= like->flags & KV_LOCAL_QUORUM ? KV_LOCAL_QUORUM : KV_GLOBAL_QUORUM;
    request.flags |= !l->order.optional && waits_for_locks(c, like) ? KV_PATIENT : 0u;
    bool majority =
        l->step == STEP_MAJORITY && (request.r <= quorum_lasting_majority(&c->ring_value) || c->ring_stale);
    read_row(c, now_us, l, &request, (struct session_route){.like = like, .majority = majority});
}

/* A write that another data centre has acknowledged may be on a minority of all replicas, so all are read. The second read
 * needs only a majority, and usually finds the version while a replica is down. */
static void read_globally(struct client *c, uint64_t now_us, struct lookup *l, uint32_t timeout_ms)
{
    const struct ring *ring = client_ring(c);
    struct kv_request request = {.r = (uint8_t)(ring ? ring->homes : 0),
                                 .flags =
                                     (l->step == STEP_CONFIRM ? KV_STRICT : KV_SLOPPY) | KV_GLOBAL_QUORUM,
                                 .timeout_ms = timeout_ms};
    read_row(c, now_us, l, &request, (struct session_route){0});
    read_row(c, now_us, l, &request, (struct session_route){.majority = true});
}

static void read_member(struct client *c, uint64_t now_us, struct lookup *l, uint32_t member,
                        uint32_t timeout_ms)
{
    struct client_node *p = map_get(&c->members, member);
    struct kv_request request = {.flags = KV_LOCAL | KV_SLOPPY | (l->order.like->flags & KV_EXPLAIN),
                                 .timeout_ms = timeout_ms};
    if (p && p->member == member && p->state != NODE_WAITING && !client_node_is_excluded(c, p))
        read_row(c, now_us, l, &request, (struct session_route){.via = p});
    else
        l->unanswered++;
}

static void read_replicas(struct client *c, uint64_t now_us, struct lookup *l, uint32_t timeout_ms)
{
    const struct ring *ring = client_ring(c);
    uint32_t ids[REPLICAS_MAX];
    uint32_t count =
        ring ? ring_homes(ring, ring_partition(ring, key_token(blob_bytes(l->order.key))), ids) : 0;
    l->unanswered += count == 0;
    for (uint32_t i = 0; i < count; i++)
        read_member(c, now_us, l, ids[i], timeout_ms);
}

/* Steps after which the lookup can go on get only a part of the time, so that a silent node cannot use it up. */
static void begin_step(struct client *c, uint64_t now_us, struct lookup *l, enum lookup_step step)
{
    uint32_t left_ms = session_timeout_ms(now_us, l->order.deadline_us);
    l->step = step;
    l->unanswered = 0;
    switch (step) {
    case STEP_USUAL: read_quorum(c, now_us, l, left_ms); break;
    case STEP_MAJORITY:
        read_quorum(c, now_us, l, l->order.goal == LOOKUP_READ ? (left_ms + 1) / 2 : left_ms);
        break;
    case STEP_REPLICAS: read_replicas(c, now_us, l, (left_ms + 3) / 4); break;
    case STEP_GLOBAL: read_globally(c, now_us, l, (left_ms + 1) / 2); break;
    case STEP_MEMBERS:
        l->epoch = c->ring_value.epoch;
        l->proofs++;
        if (c->ring_stale) { /* The proof cannot wait for the random delay of a routine refresh. */
            c->ring_due_us = now_us;
            client_ring_want(c, now_us, NULL);
            left_ms = (left_ms + 3) / 4; /* A removed member never answers, and the step will be repeated. */
        }
        for (uint32_t i = 0; i < c->ring_value.member_count; i++)
            read_member(c, now_us, l, c->ring_value.members[i].id, left_ms);
        break;
    case STEP_STATUS:
        ask(c, now_us, l,
            &(struct client_order){.op = CLIENT_STATUS,
                                   .request = &(struct kv_request){.timeout_ms = left_ms}},
            (struct session_route){0});
        break;
    case STEP_RECHECK: read_replicas(c, now_us, l, left_ms); break;
    case STEP_CONFIRM:
        l->proofs++;
        row_release(&l->result.row);
        l->result.row = row_absent();
        read_globally(c, now_us, l, left_ms);
        break;
    case STEP_OVER: break;
    }
}

/* Going on. */

/* Within one stable ring, rows move only from other members to the replicas, and the replicas are asked last. */
static bool proof_holds(const struct client *c, const struct lookup *l)
{
    bool same_ring = c->ring_value.epoch == l->epoch && !c->ring_stale && c->ring_value.phase == RING_STABLE;
    MUTANT(session_skips_silent, return meets_all(l, EVIDENCE_ALL_MEMBERS));
    if (l->order.goal == LOOKUP_SETTLE && !l->needs[0].context && row_is_mergeable(&l->result.row) &&
        stamp_cmp(l->majority_stamp, l->result.row.stamp) != 0)
        return false; /* The version may be part of what the majority lacks. */
    return l->unanswered == 0 && same_ring && meets_all(l, EVIDENCE_ALL_MEMBERS);
}

/* The session may have seen a committed write that is still behind its lock, where only a get of a majority finds it. */
static bool needs_global_read(const struct client *c, const struct lookup *l)
{
    bool is_confined = c->locality.confined && client_spans_datacenters(c);
    MUTANT(session_ignores_lock, return is_confined);
    return is_confined || !stamp_is_zero(l->result.ballot);
}

/* Returns the step after one that has not met the versions, or STEP_OVER and the verdict. */
static enum lookup_step next_step(const struct client *c, const struct lookup *l,
                                  enum lookup_verdict *verdict)
{
    bool settles = l->order.goal == LOOKUP_SETTLE;
    *verdict = LOOKUP_TOO_OLD;
    if (needs_confirmation(c, l))
        return STEP_CONFIRM;
    if (l->step >= STEP_MEMBERS && l->step <= STEP_RECHECK &&
        (c->ring_value.epoch != l->epoch || c->ring_stale) && l->proofs < PROOFS_MAX)
        return STEP_MEMBERS; /* The proof has asked the members of an outdated ring. */
    switch (l->step) {
    case STEP_USUAL:
        if (l->unanswered)
            *verdict = LOOKUP_FAILED;
        if (l->unanswered || (l->order.like->flags & KV_LOCAL))
            return STEP_OVER;
        return l->order.goal == LOOKUP_READ_MAJORITY || (any_is_settled(l) && !l->has_majority)
                   ? STEP_MAJORITY
                   : STEP_REPLICAS;
    case STEP_MAJORITY:
        if (l->unanswered && l->order.goal != LOOKUP_READ) {
            *verdict = LOOKUP_NO_MAJORITY;
            return STEP_OVER;
        }
        if (!l->unanswered && !l->has_majority && c->ring_stale)
            return STEP_MAJORITY; /* The ring has changed, so the request's own R may no longer be a majority. */
        return !settles ? STEP_REPLICAS : meets_all(l, EVIDENCE_ALL_MEMBERS) ? STEP_MEMBERS : STEP_OVER;
    case STEP_REPLICAS: return needs_global_read(c, l) ? STEP_GLOBAL : STEP_MEMBERS;
    case STEP_GLOBAL: return STEP_MEMBERS;
    case STEP_MEMBERS: return proof_holds(c, l) ? STEP_STATUS : STEP_OVER;
    case STEP_STATUS: return proof_holds(c, l) ? STEP_RECHECK : STEP_OVER;
    case STEP_RECHECK: *verdict = proof_holds(c, l) ? LOOKUP_MET : *verdict; break;
    case STEP_CONFIRM:
        if (l->proofs >= PROOFS_MAX)
            break;
        /* The version may have been collected since a single node returned it, or may be on its way to a majority. */
        return !l->unanswered && meets_all(l, EVIDENCE_ALL_MEMBERS) ? STEP_MEMBERS : STEP_CONFIRM;
    case STEP_OVER: break;
    }
    return STEP_OVER;
}

static void advance(struct client *c, uint64_t now_us, struct lookup *l)
{
    while (l->step != STEP_OVER && l->pending == 0) {
        enum lookup_verdict verdict;
        enum lookup_step step = next_step(c, l, &verdict);
        if (step == STEP_OVER)
            conclude(c, now_us, l, verdict);
        else
            begin_step(c, now_us, l, step);
    }
    if (l->pending == 0)
        destroy(l);
}

/* An evicted member is missing from a client's ring, and may still hold rows. */
static bool lists_all_members(const struct lookup *l, const struct kv_status *s)
{
    for (uint32_t i = 0; i < s->count; i++)
        if (s->members[i].ring == KV_RING_ASIDE)
            return false;
    return s->status == KV_OK && s->epoch == l->epoch;
}

/* The merged row may come from the earliest question, and a value that has expired since then may have been renewed. */
static void take_time(struct lookup *l, const struct client_request *r)
{
    const struct kv_result *answer = &r->done.result;
    const struct row *row = &r->causal.state;
    if (answer->status == KV_E_NOT_FOUND && !(row->flags & ROW_TOMBSTONE))
        l->passed_hlc = max_u64(l->passed_hlc, row->expires_hlc);
    if (!l->result.asked_ms || r->asked_ms < l->result.asked_ms)
        l->result.asked_ms = r->asked_ms;
    l->result.hlc = max_u64(l->passed_hlc, hlc_from_ms(l->result.asked_ms));
}

static bool take_row(struct client *c, struct lookup *l, const struct client_request *r)
{
    const struct row *row = &r->causal.state;
    int status = r->done.result.status;
    if ((status != KV_OK && status != KV_E_NOT_FOUND) || row_merge(&l->result.row, row, NULL) != KV_OK)
        return false;
    if (stamp_cmp(r->causal.ballot, l->result.ballot) > 0) {
        l->result.ballot = r->causal.ballot;
        l->result.guarded = r->causal.guarded;
    }
    take_time(l, r);
    l->has_holder |= l->step == STEP_REPLICAS || (l->step != STEP_MEMBERS && status == KV_E_NOT_FOUND);
    if (is_majority_read(c, r)) {
        l->has_majority = true;
        l->majority_stamp = row->stamp;
    }
    return true;
}

static void answered(struct client *c, uint64_t now_us, struct session_waiter *waiter,
                     struct client_request *r)
{
    struct lookup *l = container_of(waiter, struct lookup, waiter);
    struct client_request *unused = r;
    l->pending--;
    if ((r->flags & KV_PATIENT) && r->deadline_us > l->order.deadline_us)
        l->order.deadline_us = r->deadline_us; /* The wait for a lock must leave time for the next steps. */
    if (l->step == STEP_STATUS) {
        l->unanswered += !lists_all_members(l, &r->done.status);
    } else if (l->step != STEP_OVER) {
        bool taken = take_row(c, l, r);
        MUTANT(expiry_late_in_session, l->result.hlc = max_u64(l->result.hlc, client_clock_peek(&c->clock, now_us)));
        MUTANT(expiry_late_in_session, l->has_holder = true); /* A search of the replicas would hide this bug. */
        l->unanswered += !taken;
        if (taken || l->step <= STEP_MAJORITY) {
            unused = l->result.source;
            l->result.source = r;
        }
        if (taken && (l->has_majority || l->order.goal != LOOKUP_READ_MAJORITY))
            conclude_if_met(c, now_us, l);
    }
    if (unused)
        client_request_recycle(c, unused);
    advance(c, now_us, l);
}

static struct lookup *create(const struct lookup_order *order)
{
    const struct session_entry *entries = order->only ? order->only : order->token->entries;
    size_t count = order->only ? 1 : order->token->count, needed = 0;
    struct bytes key = blob_bytes(order->key);
    for (size_t i = 0; i < count; i++)
        needed += bytes_eq(blob_bytes(entries[i].key), key);
    struct lookup *l = calloc(1, sizeof *l + needed * sizeof *entries);
    if (!l)
        return NULL;
    for (size_t i = 0; i < count; i++)
        if (bytes_eq(blob_bytes(entries[i].key), key))
            l->needs[l->need_count++] = session_entry_ref(&entries[i]);
    l->waiter.answered = answered;
    l->order = *order;
    l->result.hlc = l->passed_hlc = order->token->hlc;
    blob_ref(order->key);
    return l;
}

int session_lookup(struct client *c, uint64_t now_us, const struct lookup_order *order)
{
    struct lookup *l = create(order);
    if (!l)
        return KV_E_NO_MEMORY;
    list_push_back(&c->sessions.lookups, &l->link);
    if (order->goal == LOOKUP_READ_MAJORITY && (order->like->flags & KV_LOCAL))
        conclude(c, now_us, l, LOOKUP_NO_MAJORITY);
    else
        begin_step(c, now_us, l, order->goal == LOOKUP_READ ? STEP_USUAL : STEP_MAJORITY);
    advance(c, now_us, l);
    return KV_OK;
}
