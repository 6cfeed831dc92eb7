/* A get. It may be repeated and hedged freely, and asks further nodes if one reports an absence that it cannot prove, or has
 * reached only a minority (detour.h). */
#include "client/kinds/keyed.h"
#include "kv_gateway.h"

#define DOUBTS_MAX 2U /* Of five nodes, two may have been cut off. */

int get_init(struct client *c, struct client_request *r, const struct client_order *o)
{
    (void)c, (void)o;
    if (r->flags & KV_STRICT) /* A strict get may need a Paxos round. */
        r->rules.route = ROUTE_PROPOSER;
    return KV_OK;
}

void get_fill(struct client *c, uint64_t now_us, struct client_request *r, struct message *m)
{
    (void)c;
    keyed_fill(now_us, r, OP_GET, &m->request);
    m->request.wants_state = r->rules.direct == DIRECT_READ_STATE || (r->flags & KV_TOMBSTONE_VERSION);
}

int get_take_value(struct client *c, struct client_request *r, const struct row *row, int *status)
{
    (void)c;
    return *status == KV_OK ? keyed_result_value(r, row) : KV_OK;
}

/* ---- A coordinator's answer ---- */

static struct stamp version_of(const struct msg_response *m)
{
    return m->status == KV_OK ? m->row.stamp : m->dead_stamp;
}

static bool shows_state(const struct msg_response *m)
{
    return row_is_mergeable(&m->row) || m->row.flattened_from;
}

/* Versions do not order mergeable states. The row of a round may have lost, which only a majority can tell. */
static bool is_newer(const struct msg_response *kept, const struct msg_response *m)
{
    if (shows_state(kept) || shows_state(m))
        return stamp_is_zero(version_of(m));
    return (kept->plain_version || m->minority) && stamp_cmp(version_of(kept), version_of(m)) > 0;
}

/* Returns true if the get does not take this answer, or not yet. */
static bool looks_further(struct client *c, uint64_t now_us, const struct try *t,
                          const struct msg_response *m)
{
    struct client_request *r = t->request;
    if (r->detour && is_newer(detour_kept(r), m)) {
        detour_dismiss(c, now_us, r, m);
        return true;
    }
    /* A node that was cut off, or has asked nodes that were, finds no row where others have one. */
    if (m->status == KV_E_NOT_FOUND && !m->proven && !r->via_node && r->doubted < DOUBTS_MAX) {
        r->doubted++;
        r->get.deleted = stamp_max(r->get.deleted, m->dead_stamp);
        client_request_go(c, now_us, r);
        return true;
    }
    return client_transfer_drops(c, now_us, r, &m->row) || detour_begin(c, now_us, t, m);
}

/* The result of a get is at least as new as the row of each replica that answered. If this client is connected to such a
 * replica, a KV_EVERY_COPY watch therefore learns of every later version. */
static bool is_connected_home(struct client *c, const struct client_request *r, uint32_t member)
{
    const struct client_node *p = member ? map_get(&c->members, member) : NULL;
    if (!p || p->member != member || p->state != NODE_READY || c->ring_stale)
        return false;
    const struct ring *ring = client_ring(c);
    if (!ring || ring->value.epoch != c->ring_value.epoch || ring->value.phase != RING_STABLE)
        return false;
    uint32_t ids[REPLICAS_MAX];
    uint32_t count = ring_homes(ring, ring_partition(ring, key_token(blob_bytes(r->key))), ids);
    for (uint32_t i = 0; i < count; i++)
        if (ids[i] == member)
            return true;
    return false;
}

void get_judge_with(struct client *c, uint64_t now_us, const struct try *t, const struct msg_response *m,
                    get_take_fn *take)
{
    struct client_request *r = t->request;
    struct msg_response absence;
    /* A second opinion must not turn an earlier answer into a failure, and a write must stay available. */
    if (m->no_holder && (r->doubted || r->detour || (r->flags & KV_BEFORE_WRITE))) {
        absence = *m;
        absence.status = KV_E_NOT_FOUND;
        absence.no_holder = false;
        m = &absence;
    }
    if (!keyed_is_answer(c, now_us, t, m, false) || looks_further(c, now_us, t, m))
        return;
    detour_end(r);
    if (m->status == KV_OK && !shows_state(m) && stamp_cmp(m->row.stamp, r->get.deleted) < 0) {
        absence = *m; /* This node has missed the delete. */
        absence.status = KV_E_NOT_FOUND;
        absence.dead_stamp = r->get.deleted;
        absence.row = (struct row){.kind = ROW_REGISTER, .flags = ROW_TOMBSTONE, .stamp = r->get.deleted};
        m = &absence;
    }
    int status = m->status;
    int rc = take(c, r, &m->row, &status);
    if (rc != KV_OK) {
        keyed_undecoded(c, now_us, t, rc, KV_E_CORRUPT, 0);
        return;
    }
    keyed_result_response(c, now_us, t, m, m->row.stamp);
    r->done.result.from_homes = is_connected_home(c, r, m->read_home);
    client_request_finish(c, now_us, r, status);
}

/* ---- The replicas' answers ---- */

/* All replicas that were asked hold the same row, or none. If they are a majority, no write-back is needed. */
void get_judge_quorum_with(struct client *c, uint64_t now_us, struct client_request *r, get_take_fn *take)
{
    const struct coordination *d = &r->coordination;
    struct kv_result *out = &r->done.result;
    bool dead = row_is_dead(&d->found, d->asked_hlc);
    int status = dead ? KV_E_NOT_FOUND : KV_OK;
    int rc = take(c, r, &d->found, &status);
    if (rc != KV_OK) {
        if (rc != KV_E_NO_MEMORY)
            client_log(c, "node=%s event=damaged_value", client_node_name(d->asked.homes[0]));
        client_turn_to_node(c, now_us, r);
        return;
    }
    keyed_result_quorum(now_us, r, d->asked.homes[0], status);
    if (status == KV_OK || r->rules.direct == DIRECT_READ_STATE || (r->flags & KV_ABSENT_VERSION))
        out->stamp = client_public_stamp(d->found.stamp);
    out->ttl_ms = status == KV_OK ? keyed_ttl_ms(c, now_us, r, d->found.expires_hlc) : 0;
    out->proven = dead && quorum_proves_absence(&d->quorum, d->acked);
    out->from_homes = true;
    client_request_finish(c, now_us, r, status);
}

/* ---- The kind ---- */

static void judge(struct client *c, uint64_t now_us, const struct try *t, const struct message *m)
{
    get_judge_with(c, now_us, t, &m->response, get_take_value);
}

static void judge_quorum(struct client *c, uint64_t now_us, struct client_request *r,
                         const struct client_node *p)
{
    (void)p;
    get_judge_quorum_with(c, now_us, r, get_take_value);
}

void get_finish(struct client *c, uint64_t now_us, struct client_request *r)
{
    keyed_finish(c, now_us, r);
    if (r->done.result.status == KV_E_UNAVAILABLE && r->refusal.status == KV_E_BUSY)
        r->done.result.message =
            "a transaction kept the key locked until the timeout. The nodes resolve an abandoned lock once "
            "the transaction's keys have a majority of their replicas; a plain read does not wait for "
            "locks";
}

const struct request_kind GET_REQUEST = {
    .question = MSG_REQUEST,
    .answer = MSG_RESPONSE,
    .rules = {.route = ROUTE_NEAR_REPLICA, .repeat = REPEAT_FREELY, .direct = DIRECT_READ},
    .init = get_init,
    .fill = get_fill,
    .judge = judge,
    .judge_quorum = judge_quorum,
    .finish = get_finish,
};
