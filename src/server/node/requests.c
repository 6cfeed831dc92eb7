/* A client's requests, before coordinators or this node's own rows see them: every refusal that needs no
 * other node is made here, at once and by name. Refusals change nothing; a stamp that is refused moves no
 * clock. */
#include "base/mutant.h"
#include "server/node/internal.h"

#include "model/value.h"
#include "ring/quorum.h"
#include "server/node/paged.h"

uint64_t requests_bytes(const struct node *n)
{
    return n->replica.bytes + n->actors.pending_bytes + n->forwarding.bytes +
           (n->coord ? coord_bytes_in_flight(n->coord) : 0) +
           (n->updates ? updates_bytes_in_flight(n->updates) : 0);
}

/* Requests that wait for another data centre pile up when the link is slow. They leave a quarter of the coordinator's
 * slots and memory to the requests that do not. */
static bool crowds_out_local_requests(const struct node *n, const struct message *m)
{
    if (!links_exist(n) || (m->type != MSG_REQUEST && m->type != MSG_SCAN))
        return false;
    if (m->type == MSG_SCAN)
        return !m->scan.local_quorum && scans_active(n->scans) >= SCANS_MAX - SCANS_MAX / 4;
    const struct msg_request *q = &m->request;
    if ((q->flags & (REQ_LOCAL_QUORUM | REQ_LOCAL)) && !(q->flags & REQ_STRICT) && q->op != OP_UPDATE)
        return false;
    return coord_in_flight(n->coord) >= REQUESTS_MAX - REQUESTS_MAX / 4 ||
           requests_bytes(n) + message_weight(m) > INFLIGHT_MAX_BYTES - INFLIGHT_MAX_BYTES / 4;
}

/* Whether requests are taken at all, and by this connection. */
static int admit(const struct node *n, const struct inbound *c, const struct message *m)
{
    if (!centre_coordinates(n, m))
        return KV_E_NOT_COORDINATOR;
    if (join_active(n) && n->ring && m->ring_epoch > adopt_epoch(n))
        return KV_E_AGAIN; /* The client may have learned before this node that the join has succeeded. */
    if (!node_serving(n) || !hlc_settled(n) || n->stopping)
        return KV_E_UNAVAILABLE;
    if (wake_lacks_time(n) && !MUTANT_IS_AWAKE(sleep_serves_early))
        return KV_E_AGAIN;
    if (c->requests > CONN_REQUESTS_MAX)
        return KV_E_OVERLOADED;
    if (requests_bytes(n) + message_weight(m) > INFLIGHT_MAX_BYTES || crowds_out_local_requests(n, m))
        return KV_E_OVERLOADED;
    return KV_OK;
}

static uint32_t bounded_timeout_us(uint32_t timeout_us)
{
    if (timeout_us == 0)
        return (uint32_t)TIMEOUT_DEFAULT_US;
    return timeout_us < TIMEOUT_MAX_US ? timeout_us : (uint32_t)TIMEOUT_MAX_US;
}

/* A request may come from any implementation of the protocol. A value that does not decompress would fail every later read. */
static int check_compressed(const struct node *n, const struct row *row)
{
    struct blob *value = NULL;
    int rc = row->flags & ROW_LZ4 ? value_unpack(row, n->value_max_bytes, &value) : KV_OK;
    blob_unref(value);
    return rc == KV_E_CORRUPT ? KV_E_INVALID : rc;
}

/* Checks every row that a client sends, whether in a REQUEST or in a direct WRITE. */
static int check_row(struct node *n, const struct row *row)
{
    int rc = row->flags & (ROW_UPDATED | ROW_WRAPPED) || row_is_mergeable(row)
                 ? KV_E_INVALID
                 : row_check(row, n->value_max_bytes);
    if (rc != KV_OK)
        return rc;
    if (!clock_accepts(&n->clock, n->now.wall_ms, row->stamp.hlc)) {
        n->asked.invalid_stamps++;
        return KV_E_INVALID;
    }
    if (replica_too_old(n, row->stamp.hlc)) /* No replica would take it. */
        return KV_E_STALE;
    return check_compressed(n, row);
}

/* A client measures the TTL of a put from its timestamp, and takes a new timestamp if the old one is stale. */
static int check_expiry(const struct node *n, const struct row *row)
{
    return row->expires_hlc && hlc_has_lagged(n, row->stamp.hlc) ? KV_E_STALE : KV_OK;
}

/* ---- REQUEST ---- */

static int check_request(struct node *n, const struct msg_request *q)
{
    if (q->key.len > KEY_MAX_BYTES)
        return KV_E_TOO_LARGE;
    if (!key_ok(q->key) || q->op < OP_GET || q->op > OP_CAUSAL || (q->flags & ~REQ_FLAGS))
        return KV_E_INVALID;
    if (q->r > n->ring->value.replicas || q->w > n->ring->value.replicas)
        return KV_E_INVALID;
    if (((q->flags & REQ_LOCAL) && q->op != OP_GET) || ((q->flags & REQ_AGAIN) && q->op < OP_UPDATE))
        return KV_E_INVALID;
    if (q->op == OP_GET || q->op == OP_STAMP)
        return KV_OK;
    int rc = check_row(n, &q->row);
    if (rc == KV_OK && q->op == OP_PUT)
        rc = check_expiry(n, &q->row);
    if (rc != KV_OK || q->op != OP_UPDATE || !update_is_lock_verb(q->update.what))
        return rc;
    return lock_request_valid(&q->lock, q->update.what, q->key, &q->row) ? KV_OK : KV_E_INVALID;
}

static void refuse_request(struct node *n, struct endpoint to, const struct message *m, int status)
{
    if (status == KV_E_UNAVAILABLE)
        n->asked.unavailable++;
    else if (status == KV_E_NOT_COORDINATOR)
        n->centre_refused++; /* it asks the hub next: nothing has failed */
    else
        n->asked.refused++;
    struct message *r = outbox_send(n->out, to, MSG_RESPONSE, m->id);
    r->response.status = status;
    r->response.coordinator = n->self;
}

static bool sets_expiry(const struct msg_request *q)
{
    if (q->op == OP_UPDATE && q->update.ttl_ms && q->update.ttl_ms != UPDATE_TTL_KEEP)
        return q->update.what == UPDATE_SET || q->update.what == UPDATE_EXPIRE ||
               q->update.what == UPDATE_LOCK || q->update.what == UPDATE_ADD_WITH_TTL;
    return (q->op == OP_PUT || q->op == OP_UPDATE) && q->row.expires_hlc;
}

/* Returns true if the request sets an expiry while the cluster time may be late (hlc.c, rule 5), and then refuses it. */
static bool refuses_expiry(struct node *n, const struct inbound *c, const struct message *m)
{
    const struct msg_request *q = &m->request;
    bool is_lone_write =
        n->ring->homes == 1 || (q->op == OP_PUT && (q->w == 1 || (!q->w && (q->flags & REQ_LOCAL_QUORUM))));
    const char *obstacle = sets_expiry(q) ? hlc_ttl_obstacle(n, is_lone_write) : NULL;
    if (obstacle && c->member) {
        refuse_request(n, to_conn(c->id), m, KV_E_UNAVAILABLE);
    } else if (obstacle) {
        n->asked.unavailable++;
        outbox_send(n->out, to_conn(c->id), MSG_REFUSED, m->id)->refused =
            (struct msg_refused){.status = KV_E_UNAVAILABLE, .text = obstacle};
        conns_answered(n, c->id);
    }
    return obstacle != NULL;
}

/* Any member may be the key's proposer. A member that forwards the request has made this check already. */
static bool refuses_new_verb(struct node *n, const struct inbound *c, const struct message *m)
{
    return !c->member && m->request.op == OP_UPDATE && m->request.update.what == UPDATE_ADD_WITH_TTL &&
           support_refuses(n, c->id, m->id, RELEASE(0, 9, 0), "an increment with a TTL");
}

/* Whether a strict put should go to its proposer instead of being offered. A round cannot wait for more than a majority. */
static bool advises_round(const struct node *n, const struct msg_request *q)
{
    return q->w <= majority_of(n->ring->homes) &&
           acceptor_is_unsteady(n->acceptor, ACCEPTOR_STEP(n), key_token(q->key));
}

/* A request is forwarded at most once under each ring, so it cannot circle. An older ring may have led it to a former proposer. */
static bool may_forward(const struct node *n, const struct inbound *c, const struct message *m)
{
    MUTANT(forwarded_only_once, return !c->member);
    return !c->member || m->ring_epoch < adopt_epoch(n);
}

static void request(struct node *n, struct inbound *c, struct message *m)
{
    struct endpoint from = to_conn(c->id);
    struct msg_request *q = &m->request;
    int rc = admit(n, c, m);
    if (rc == KV_OK && (refuses_new_verb(n, c, m) || refuses_expiry(n, c, m)))
        return;
    if (rc == KV_OK)
        rc = check_request(n, q);
    if (rc == KV_OK)
        rc = paged_check_request(c, q);
    if (rc == KV_OK)
        rc = transfers_admit(n, c, m);
    if (rc != KV_OK) {
        refuse_request(n, from, m, rc);
        return;
    }
    q->timeout_us = bounded_timeout_us(q->timeout_us);
    if (q->op == OP_PUT || q->op == OP_CAUSAL) {
        clock_receive(&n->clock, q->row.stamp.hlc);
        health_note_write(n, m);
    }
    if (q->op == OP_STAMP && !advises_round(n, q))
        q->flags &= (uint8_t)~REQ_OFFER; /* The coordinator gives that advice if the flag stays. */
    /* The special reads are for members. A stored row would show a client the other keys of a transaction. */
    if (!c->member && q->op == OP_UPDATE && q->update.what == UPDATE_READ)
        q->update.number = 0;
    if (q->flags & REQ_LOCAL) {
        n->asked.local_gets++;
        replica_local_get(n, from, m);
    } else if (q->op == OP_UPDATE && q->update.what == UPDATE_READ &&
               q->update.number == UPDATE_READ_REWRITES) {
        outbox_send(n->out, from, MSG_RESPONSE, m->id)->response.status = KV_OK;
        rewrite_begin(n, q->key);
    } else if (q->op == OP_UPDATE) {
        if (may_forward(n, c, m) && forward_request(n, from, m))
            return;
        if (forward_lacks_time(n, q))
            refuse_request(n, from, m, KV_E_UNAVAILABLE);
        else
            updates_request(n->updates, step_of(n), from, m);
    } else if (q->op == OP_CAUSAL) {
        rc = actors_request(n, from, m);
        if (rc != KV_OK)
            refuse_request(n, from, m, rc);
    } else if (q->op == OP_GET && (q->flags & REQ_STRICT) && forward_lacks_time(n, q)) {
        refuse_request(n, from, m, KV_E_UNAVAILABLE);
    } else {
        coord_request(n->coord, step_of(n), from, m);
    }
}

/* ---- WRITE and READ, of a client that coordinates its own requests ---- */

/* Its place among the homes of the key; below 0: it is none. */
static int place_of(const struct node *n, struct bytes key)
{
    uint32_t homes[REPLICAS_MAX];
    uint32_t count = ring_homes(n->ring, ring_partition(n->ring, key_token(key)), homes);
    for (uint32_t i = 0; i < count; i++)
        if (homes[i] == n->self)
            return (int)i;
    return -1;
}

/* The same limits as for a request; besides, only homes are asked, and a write is as old as its stamp,
 * whatever the client says. While the ring changes a slot may have two homes: nodes coordinate then. */
static int check_rows(struct node *n, struct inbound *c, struct message *m, int *place)
{
    struct bytes key = message_row_key(m);
    int rc = n->topology == TOPOLOGY_CENTRAL ? KV_E_NOT_COORDINATOR : admit(n, c, m);
    if (rc != KV_OK)
        return rc;
    if (!key_ok(key))
        return KV_E_INVALID;
    bool stable = n->ring->value.phase == RING_STABLE;
    MUTANT(direct_old_ring, stable = true, m->ring_epoch = n->ring->value.epoch);
    if (!stable)
        return KV_E_WRONG_RING;
    *place = place_of(n, key);
    MUTANT(direct_old_ring, *place = 0);
    if (*place < 0)
        return m->ring_epoch == n->ring->value.epoch ? KV_E_INVALID : KV_E_WRONG_RING;
    if (m->type == MSG_READ)
        return stamp_is_zero(m->read.promise) && !m->read.deed_count ? KV_OK : KV_E_INVALID;
    if (m->write.hint_count || (m->write.flags & ~WRITE_RELAY) || m->write.deed_count)
        return KV_E_INVALID;
    m->write.began_hlc = m->write.row.stamp.hlc;
    MUTANT(direct_stamps, m->write.began_hlc = hlc_now(n); return KV_OK);
    if (m->write.row.expires_hlc && hlc_ttl_obstacle(n, false))
        return KV_E_UNAVAILABLE;
    rc = check_row(n, &m->write.row);
    if (rc == KV_OK)
        rc = check_expiry(n, &m->write.row);
    return rc == KV_OK ? paged_check_write(c, key, &m->write.row) : rc;
}

static void refuse_rows(struct node *n, struct endpoint to, const struct message *m, int status)
{
    bool write = m->type == MSG_WRITE;
    struct message *answer = outbox_send(n->out, to, write ? MSG_WRITE_ACK : MSG_READ_REPLY, m->id);
    if (write)
        answer->write_ack.status = status;
    else
        answer->read_reply.status = status;
    n->replica.refused++;
}

/* A request is one operation, though several homes are asked: the first home of its key, or the one that
 * relays it, counts a put, and the one that is asked for the value a get. */
void requests_check_rows(struct node *n, struct inbound *c, struct message *m)
{
    int place = 0;
    c->requests++;
    int rc = check_rows(n, c, m, &place);
    bool counts = m->type == MSG_WRITE ? place == 0 || (m->write.flags & WRITE_RELAY) : !m->read.stamp_only;
    if (m->type == MSG_WRITE)
        unsettled_wrote(n, c);
    if (rc == KV_OK && m->type == MSG_WRITE)
        health_note_write(n, m);
    if (rc == KV_OK)
        replica_message(n, to_conn(c->id), m, counts);
    else
        refuse_rows(n, to_conn(c->id), m, rc);
}

/* ---- SCAN ---- */

/* A certificate's prefix is checked against the request's, so the range must not reach beyond that. */
static bool is_valid_range(const struct msg_scan *q)
{
    return key_range_is_within(&q->range, q->prefix) && !q->after.token && !q->after.key.len &&
           !q->locked_keys && !q->pages && !q->one_partition && !q->orphans;
}

static void scan(struct node *n, struct inbound *c, struct message *m)
{
    struct msg_scan *q = &m->scan;
    int rc = admit(n, c, m);
    if (rc == KV_OK && (q->after.key.len > KEY_MAX_BYTES || q->prefix.len > KEY_MAX_BYTES))
        rc = KV_E_TOO_LARGE;
    if (rc == KV_OK && q->ordered && !is_valid_range(q))
        rc = KV_E_INVALID;
    if (rc != KV_OK) {
        outbox_send(n->out, to_conn(c->id), MSG_SCAN_PAGE, m->id)->scan_page.status = rc;
        return;
    }
    if (q->ordered && support_refuses(n, c->id, m->id, RELEASE(0, 9, 0), "a listing in order"))
        return;
    if (q->limit == 0 || q->limit > SCAN_PAGE_MAX)
        q->limit = SCAN_PAGE_MAX;
    q->timeout_us = bounded_timeout_us(q->timeout_us);
    n->asked.scans++;
    scans_request(n->scans, step_of(n), to_conn(c->id), m);
}

void requests_check(struct node *n, struct inbound *c, struct message *m)
{
    c->requests++; /* until its answer leaves: node.c */
    if (m->type == MSG_SCAN && m->scan.lock_log)
        lock_log_read(n, to_conn(c->id), m);
    else if (m->type == MSG_SCAN)
        scan(n, c, m);
    else
        request(n, c, m);
}
