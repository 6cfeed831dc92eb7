/* Three coordinators of conditional writes and three model replicas, connected by a queue of messages that the test
 * delivers in any order. Keys are the single letters from "a". The replicas keep promises like real ones. They remember
 * the requests in a row perfectly or, if `forgetful` is set, not at all. */
#ifndef TESTS_UNIT_LOCK_CLUSTER_H
#define TESTS_UNIT_LOCK_CLUSTER_H

#include <stdlib.h>

#include "server/coord/conditional/update.h"
#include "model/id.h"
#include "unit/server/coord/coord_support.h"

#define NODES         3u
#define KEYS          4u
#define ENVELOPES_MAX 4096u
#define HISTORY_MAX   8192u
#define REPLIES_MAX   8192u
#define CLIENT_CONN   1u

struct envelope {
    uint32_t from, to; /* Member ids; 0 is a client. */
    uint64_t conn;
    struct message message;
    struct buf key, primary, deeds;
};

struct acceptor {
    struct stamp promised;
    struct row row;
};

struct written_row {
    struct stamp stamp, base;
    struct buf deeds;
};

struct cluster {
    struct world *world;
    struct node_model {
        struct updates *updates;
        struct acceptor keys[KEYS];
        bool forgetful;
        bool withdraws; /* The replica has shown no put to a strict read. */
    } nodes[NODES + 1];
    struct envelope queue[ENVELOPES_MAX];
    uint32_t queued;
    struct written_row history[HISTORY_MAX];
    uint32_t history_count;
    struct msg_response replies[REPLIES_MAX]; /* The first reply to each request, by its id. */
    bool replied[REPLIES_MAX];
    uint32_t request_count;
    uint32_t prepares, accepts; /* Rounds, as member 1 sees them. */
    uint64_t start_us, start_hlc;
    bool forgetful;
    struct stamp tables_begin; /* Unless it is zero, the replicas know only the rows made after this one. */
};

static inline struct step cluster_step(struct cluster *c)
{
    uint64_t hlc = c->start_hlc + hlc_from_ms((c->world->now.mono_us - c->start_us) / 1000);
    return (struct step){.now = c->world->now, .hlc = hlc, .out = &c->world->out};
}

static inline struct bytes key_of(uint32_t index)
{
    return bytes_of(&"abcdefgh"[index], 1);
}

static inline uint32_t first_home(const struct cluster *c, uint32_t key)
{
    uint32_t homes[REPLICAS_MAX];
    ring_homes(c->world->ring, ring_partition(c->world->ring, key_token(key_of(key))), homes);
    return homes[0];
}

static inline bool is_last_row(void *node, uint64_t token, struct stamp stamp)
{
    const struct node_model *model = node;
    for (uint32_t key = 0; key < KEYS; key++)
        if (key_token(key_of(key)) == token)
            return stamp_cmp(model->keys[key].promised, stamp) == 0;
    return false;
}

static inline struct cluster *cluster_create(uint64_t seed)
{
    struct cluster *c = calloc(1, sizeof *c);
    assert_non_null(c);
    c->world = world_create(NODES, NODES, 0);
    c->start_us = c->world->now.mono_us;
    c->start_hlc = c->world->hlc;
    struct step at = cluster_step(c);
    for (uint32_t id = 1; id <= NODES; id++) {
        struct node_model *node = &c->nodes[id];
        assert_int_equal(updates_create(c->world->coord, seed * NODES + id, 1000, &node->updates), KV_OK);
        updates_self(node->updates, id);
        updates_last(node->updates, is_last_row, node);
        updates_ring_set(node->updates, &at, c->world->ring);
    }
    return c;
}

static inline void envelope_free(struct envelope *e)
{
    message_release(&e->message);
    buf_deinit(&e->key);
    buf_deinit(&e->primary);
    buf_deinit(&e->deeds);
}

static inline void cluster_destroy(struct cluster *c)
{
    for (uint32_t id = 1; id <= NODES; id++) {
        updates_destroy(c->nodes[id].updates);
        for (uint32_t key = 0; key < KEYS; key++)
            row_release(&c->nodes[id].keys[key].row);
    }
    for (uint32_t i = 0; i < c->queued; i++)
        envelope_free(&c->queue[i]);
    for (uint32_t i = 0; i < c->history_count; i++)
        buf_deinit(&c->history[i].deeds);
    for (uint32_t i = 0; i <= c->request_count; i++)
        row_release(&c->replies[i].row);
    world_destroy(c->world);
    free(c);
}

static inline void keep_bytes(struct buf *store, struct bytes *bytes)
{
    assert_int_equal(buf_set(store, *bytes), KV_OK);
    *bytes = buf_bytes(store);
}

static inline void keep_deeds(struct buf *store, const struct deed **deeds, uint32_t count)
{
    assert_int_equal(buf_set(store, bytes_of(*deeds, count * sizeof **deeds)), KV_OK);
    *deeds = (const struct deed *)(void *)store->data;
}

/* Queues a copy of the message. */
static inline struct envelope *post(struct cluster *c, uint32_t from, uint32_t to,
                                    const struct message *original)
{
    assert_true(c->queued < ENVELOPES_MAX);
    struct envelope *e = &c->queue[c->queued++];
    *e = (struct envelope){.from = from, .to = to, .conn = CLIENT_CONN, .message = *original};
    struct message *m = &e->message;
    if (m->type == MSG_REQUEST) {
        keep_bytes(&e->key, &m->request.key);
        keep_bytes(&e->primary, &m->request.lock.primary);
        m->request.row = row_ref(&m->request.row);
    } else if (m->type == MSG_RESPONSE) {
        m->response.row = row_ref(&m->response.row);
        m->response.trace = NULL;
    } else if (m->type == MSG_READ) {
        keep_bytes(&e->key, &m->read.key);
        keep_deeds(&e->deeds, &m->read.deeds, m->read.deed_count);
    } else if (m->type == MSG_READ_REPLY) {
        keep_deeds(&e->deeds, &m->read_reply.deeds, m->read_reply.deed_count);
        m->read_reply.row = row_ref(&m->read_reply.row);
    } else if (m->type == MSG_WRITE) {
        keep_bytes(&e->key, &m->write.key);
        keep_deeds(&e->deeds, &m->write.deeds, m->write.deed_count);
        m->write.row = row_ref(&m->write.row);
    }
    return e;
}

/* Backfills are left out, since the protocol does not depend on them. */
static inline void collect(struct cluster *c, uint32_t from)
{
    struct outbox *out = &c->world->out;
    for (uint32_t i = 0; i < out->count; i++) {
        const struct effect *e = &out->effects[i];
        if (e->type == EF_SEND && id_owner(e->send.message.id) != ID_COORD)
            post(c, from, e->send.to.peer, &e->send.message);
    }
    outbox_reset(out);
    updates_check(c->nodes[from].updates);
}

static inline struct deed recall_deed(const struct cluster *c, struct stamp row, struct deed asked)
{
    struct stamp id = asked.id;
    if (c->forgetful)
        return (struct deed){.id = id, .fate = DEED_UNKNOWN};
    for (uint32_t i = c->history_count; i-- > 0;) {
        const struct written_row *w = &c->history[i];
        if (stamp_cmp(w->stamp, row) != 0)
            continue;
        for (size_t at = 0; at < w->deeds.len; at += sizeof(struct deed)) {
            struct deed deed;
            memcpy(&deed, w->deeds.data + at, sizeof deed);
            deed.flags &= (uint8_t)~DEED_LAST;
            if (stamp_cmp(deed.id, id) == 0)
                return deed;
        }
        row = w->base;
    }
    uint64_t since = c->tables_begin.hlc + (asked.flags & DEED_PUT ? 0 : DEED_SPAN_HLC);
    bool vouches =
        stamp_is_zero(c->tables_begin) || id.hlc > since || asked.first_ballot_hlc > c->tables_begin.hlc;
    return (struct deed){.id = id, .fate = vouches ? DEED_NONE : DEED_UNKNOWN};
}

static inline void serve_read(struct cluster *c, const struct envelope *e)
{
    static struct deed deeds[DEEDS_MAX];
    const struct msg_read *read = &e->message.read;
    struct acceptor *a = &c->nodes[e->to].keys[read->key.data[0] - 'a'];
    bool promised = stamp_cmp(read->promise, a->promised) > 0;
    a->promised = promised ? read->promise : a->promised;
    c->prepares += e->to == 1;
    for (uint32_t i = 0; i < read->deed_count; i++)
        deeds[i] = c->nodes[e->to].forgetful ? (struct deed){.id = read->deeds[i].id}
                                             : recall_deed(c, a->row.stamp, read->deeds[i]);
    for (uint32_t i = 0; i < read->deed_count; i++)
        if (c->nodes[e->to].withdraws && deed_asks_withdrawal(&read->deeds[i]))
            deeds[i].flags |= DEED_UNREAD;
    struct message reply = {
        .type = MSG_READ_REPLY,
        .id = e->message.id,
        .read_reply = {.row = a->row, .promised = promised, .deed_count = read->deed_count, .deeds = deeds}};
    post(c, e->to, e->from, &reply);
}

static inline void serve_write(struct cluster *c, const struct envelope *e)
{
    const struct msg_write *write = &e->message.write;
    struct acceptor *a = &c->nodes[e->to].keys[write->key.data[0] - 'a'];
    struct stamp ballot = write->flags & WRITE_BACK ? write->base : write->row.stamp;
    struct wrapped wrapped;
    assert_int_equal(row_check(&write->row, 1000), KV_OK);
    assert_true(!row_is_wrapped(&write->row) ||
                (wrapped_decode(&write->row, blob_bytes(write->row.payload), &wrapped) == KV_OK &&
                 stamp_cmp(wrapped.visible.stamp, write->row.stamp) <= 0));
    c->accepts += e->to == 1;
    bool accepted = stamp_cmp(ballot, a->promised) >= 0;
    if (accepted && row_wins(&write->row, &a->row)) {
        a->promised = ballot;
        row_release(&a->row);
        a->row = row_ref(&write->row);
    }
    if (accepted && !write->flags) {
        assert_true(c->history_count < HISTORY_MAX);
        struct written_row *w = &c->history[c->history_count++];
        *w = (struct written_row){.stamp = write->row.stamp, .base = write->base};
        assert_int_equal(buf_set(&w->deeds, buf_bytes(&e->deeds)), KV_OK);
    }
    struct message ack = {.type = MSG_WRITE_ACK, .id = e->message.id};
    ack.write_ack.status = accepted ? KV_OK : KV_E_AGAIN;
    post(c, e->to, e->from, &ack);
}

static inline struct envelope take_envelope(struct cluster *c, uint32_t index)
{
    struct envelope e = c->queue[index];
    memmove(&c->queue[index], &c->queue[index + 1], (--c->queued - index) * sizeof e);
    return e;
}

static inline void lose(struct cluster *c, uint32_t index)
{
    struct envelope e = take_envelope(c, index);
    envelope_free(&e);
}

static inline void deliver(struct cluster *c, uint32_t index)
{
    struct envelope e = take_envelope(c, index);
    const struct message *m = &e.message;
    struct updates *u = c->nodes[e.to].updates;
    struct step at = cluster_step(c);
    if (!e.to) {
        if (!c->replied[m->id]) {
            c->replied[m->id] = true;
            c->replies[m->id] = m->response;
            c->replies[m->id].row = row_ref(&m->response.row);
        }
    } else if (m->type == MSG_READ) {
        serve_read(c, &e);
    } else if (m->type == MSG_WRITE) {
        serve_write(c, &e);
    } else if (m->type == MSG_REQUEST) {
        updates_request(u, &at, e.from ? to_peer(e.from) : to_conn(e.conn), m);
    } else if (m->type == MSG_RESPONSE) {
        updates_resolver_answer(u, &at, m);
    } else {
        updates_answer(u, &at, e.from, m);
    }
    if (e.to)
        collect(c, e.to);
    envelope_free(&e);
}

static inline void advance(struct cluster *c, uint64_t us)
{
    c->world->now.mono_us += us;
    struct step at = cluster_step(c);
    for (uint32_t id = 1; id <= NODES; id++) {
        coord_peer_answered(c->world->coord, at.now, id, 0);
        if (updates_deadline_us(c->nodes[id].updates) <= at.now.mono_us)
            updates_tick(c->nodes[id].updates, &at);
        collect(c, id);
    }
}

/* Delivers all messages in order, without letting time pass. */
static inline void settle(struct cluster *c)
{
    do {
        while (c->queued)
            deliver(c, 0);
        advance(c, 0);
    } while (c->queued);
}

static inline void run_for_ms(struct cluster *c, uint32_t ms)
{
    settle(c);
    for (uint32_t i = 0; i < ms; i++) {
        advance(c, MS);
        settle(c);
    }
}

/* Queues a client's request for `node`, and returns its id. A zero timeout or stamp gets a default. */
static inline uint32_t submit(struct cluster *c, uint32_t node, uint32_t key, struct msg_request request,
                              struct bytes payload)
{
    assert_true(c->request_count + 1 < REPLIES_MAX);
    struct message m = {.type = MSG_REQUEST, .id = ++c->request_count, .request = request};
    struct stamp fresh = {cluster_step(c).hlc + c->request_count, request.lock.txn.origin};
    m.request.op = OP_UPDATE;
    m.request.key = key_of(key);
    m.request.timeout_us = request.timeout_us ? request.timeout_us : 2000000;
    m.request.row = (struct row){.kind = ROW_REGISTER,
                                 .raw_size = (uint32_t)payload.len,
                                 .stamp = stamp_is_zero(request.row.stamp) ? fresh : request.row.stamp,
                                 .payload = blob_copy(payload)};
    assert_true(!update_is_lock_verb(request.update.what) ||
                lock_request_valid(&request.lock, request.update.what, m.request.key, &m.request.row));
    post(c, 0, node, &m);
    message_release(&m);
    return c->request_count;
}

#endif
