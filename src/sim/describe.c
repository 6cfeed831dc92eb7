#include "sim/describe.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/assert.h"
#include "kv_error.h"
#include "model/lock.h"
#include "sim/world/cluster.h"

#define VALUE_SHOWN_BYTES 24u
#define GOSSIP_SHOWN      2u

void text_printf(struct buf *out, const char *format, ...)
{
    va_list args, again;
    va_start(args, format);
    va_copy(again, args);
    int len = vsnprintf(NULL, 0, format, args);
    KV_ASSERT(len >= 0 && buf_reserve(out, (size_t)len + 1) == KV_OK);
    out->len += (size_t)vsnprintf((char *)out->data + out->len, (size_t)len + 1, format, again);
    va_end(again);
    va_end(args);
}

enum message_topic message_topic(enum message_type type)
{
    switch (type) {
    case MSG_REQUEST:
    case MSG_RESPONSE:
    case MSG_WRITE:
    case MSG_WRITE_ACK:
    case MSG_READ:
    case MSG_READ_REPLY: return TOPIC_DATA;
    case MSG_SCAN:
    case MSG_SCAN_PAGE:
    case MSG_RANGE:
    case MSG_RANGE_PAGE:
    case MSG_FOLLOW:
    case MSG_FOLLOWED: return TOPIC_SCAN;
    default: break;
    }
    switch (message_class(type)) {
    case CLASS_CONTROL: return TOPIC_MEMBERSHIP;
    case CLASS_RING: return TOPIC_RING;
    case CLASS_REPAIR: return TOPIC_REPAIR;
    default: return TOPIC_CONNECTION;
    }
}

struct bytes message_key(const struct message *m)
{
    switch (m->type) {
    case MSG_REQUEST: return m->request.key;
    case MSG_WRITE: return m->write.key;
    case MSG_READ: return m->read.key;
    default: return (struct bytes){NULL, 0};
    }
}

const struct row *message_row(const struct message *m)
{
    const struct row *row = NULL;
    switch (m->type) {
    case MSG_REQUEST: row = &m->request.row; break;
    case MSG_RESPONSE: row = &m->response.row; break;
    case MSG_WRITE: row = &m->write.row; break;
    case MSG_READ_REPLY: row = &m->read_reply.row; break;
    default: break;
    }
    return row && !row_is_absent(row) ? row : NULL;
}

const char *describe_status(int status)
{
    switch (status) {
    case KV_E_NOT_FOUND: return "not found";
    case KV_E_NO_NODE: return "no node reachable";
    case KV_E_CONDITION: return "condition not met";
    case KV_E_WRONG_RING: return "different ring epoch";
    case KV_E_STALE: return "too old";
    case KV_E_FULL: return "disk full";
    case KV_E_AGAIN: return "try again";
    case KV_E_CLOSED: return "connection closed";
    case KV_E_NOT_MEMBER: return "not a member";
    case KV_E_NOT_COORDINATOR: return "not the hub";
    default: return kv_error_word(status);
    }
}

const char *describe_outcome(int status)
{
    return status == KV_E_TIMEOUT ? "no quorum" : describe_status(status);
}

void describe_value(struct bytes value, struct buf *out)
{
    if (value.len == 1 && value.data[0] < ' ') { /* Sessions number their elements with one byte. */
        text_printf(out, "0x%02x", value.data[0]);
        return;
    }
    size_t skipped = value.len > VALUE_SHOWN_BYTES ? value.len - VALUE_SHOWN_BYTES : 0;
    text_printf(out, "\"%s",
                skipped ? "..." : ""); /* Appends change the end of a value, so the end is kept. */
    for (size_t i = skipped; i < value.len; i++)
        text_printf(out, "%c", value.data[i] >= ' ' && value.data[i] <= '~' ? value.data[i] : '?');
    text_printf(out, "\"");
}

void describe_timestamp(struct stamp stamp, struct buf *out)
{
    uint64_t counter = stamp.hlc - hlc_from_ms(hlc_to_ms(stamp.hlc));
    text_printf(out, "t=%lld", (long long)hlc_to_ms(stamp.hlc) - (long long)SIM_WALL_MS);
    if (counter > 1) /* The first timestamp of a millisecond has the counter 1. */
        text_printf(out, " (counter %llu)", (unsigned long long)counter);
}

static void describe_version(struct stamp stamp, const struct describe_names *names, struct buf *out)
{
    if (names && names->version)
        names->version(stamp, out, names->arg);
    else
        describe_timestamp(stamp, out);
}

static void describe_member(uint32_t id, const struct describe_names *names, struct buf *out)
{
    if (names && names->member)
        names->member(id, out, names->arg);
    else
        text_printf(out, "n%u", id);
}

static void describe_visible_row(const struct row *row, const struct describe_names *names, struct buf *out)
{
    if (row_is_absent(row)) {
        text_printf(out, "nothing");
        return;
    }
    if (row_is_mergeable(row) && row->payload) {
        describe_state(row, out);
        return;
    }
    if (row->flags & ROW_TOMBSTONE) {
        text_printf(out, "tombstone ");
    } else if (row->payload && row->flags & ROW_LZ4) {
        text_printf(out, "%u bytes ", row->raw_size);
    } else if (row->payload) {
        describe_value(blob_bytes(row->payload), out);
        text_printf(out, " ");
    }
    describe_version(row->stamp, names, out);
    if (row->expires_hlc)
        text_printf(out, " (expires at %lld)",
                    (long long)hlc_to_ms(row->expires_hlc) - (long long)SIM_WALL_MS);
}

void describe_row(const struct row *row, const struct describe_names *names, struct buf *out)
{
    struct row visible = row_ref(row);
    if (row->payload)
        (void)row_unwrap(&visible);
    describe_visible_row(&visible, names, out);
    row_release(&visible);
    struct lock lock;
    if (row_is_locked(row))
        text_printf(out, " (%s)",
                    row_lock(row, &lock) && lock_is_sealed(&lock) ? "locked, sealed" : "locked");
}

void describe_gossip(const struct gossip *gossip, const struct describe_names *names, struct buf *out)
{
    describe_member(gossip->member, names, out);
    text_printf(out, " %s #%llu.%u", member_state_name(gossip->state), (unsigned long long)gossip->generation,
                gossip->incarnation);
}

void describe_ring(const struct ring_value *ring, struct buf *out)
{
    static const char *const changes[] = {
        [RING_JOIN] = "add",
        [RING_LEAVE] = "drain",
        [RING_REMOVE] = "remove",
        [RING_WEIGHT] = "change the weight of",
        [RING_ZONE] = "change the zone of",
        [RING_ASIDE] = "evict",
    };
    static const char *const phases[] = {"about to", "streaming data to", "switching replicas to"};
    text_printf(out, "[%u members", ring->member_count);
    if (ring->queue_count)
        text_printf(out, "; %s", ring->undo ? "undoing the attempt to" : phases[ring->phase]);
    for (uint32_t i = 0; i < ring->queue_count; i++) {
        const struct ring_change *change = &ring->queue[i];
        const struct member *member = ring_value_find(ring, change->member);
        text_printf(out, "%s %s %s", i ? "," : "", changes[change->kind],
                    member ? member->name : change->name);
    }
    text_printf(out, "]");
}

static void describe_encoded_ring(const struct blob *encoded, struct buf *out)
{
    struct ring_value ring;
    if (ring_value_decode(blob_bytes(encoded), &ring) != KV_OK) {
        text_printf(out, "[no value]");
        return;
    }
    describe_ring(&ring, out);
    ring_value_deinit(&ring);
}

static const char *describe_round(const struct msg_request *request)
{
    switch (request->update.what) {
    case UPDATE_READ: return "linearizable read";
    case UPDATE_LOCK: return "lock";
    case UPDATE_COMMIT: return "commit";
    case UPDATE_ABORT: return request->lock.applies ? "seal unless committed" : "abort unless committed";
    case UPDATE_RELEASE: return "release the lock";
    default: return "conditional write";
    }
}

static void describe_request(const struct msg_request *request, const struct describe_names *names,
                             struct buf *out)
{
    switch (request->op) {
    case OP_GET: text_printf(out, "get"); break;
    case OP_STAMP: text_printf(out, "newest version?"); break;
    case OP_CAUSAL: text_printf(out, "operation"); break;
    case OP_UPDATE:
        if (request->update.what == UPDATE_PUT) {
            text_printf(out, "confirm put ");
            describe_row(&request->row, names, out);
        } else {
            text_printf(out, "%s", describe_round(request));
        }
        break;
    default:
        text_printf(out, "put ");
        describe_row(&request->row, names, out);
        break;
    }
}

static const char *describe_verdict(enum put_verdict verdict)
{
    switch (verdict) {
    case PUT_IN_ORDER: return " (in order)";
    case PUT_REJECTED: return " (out of order)";
    case PUT_UNKNOWN: return " (order unknown)";
    default: return "";
    }
}

static void describe_response(const struct msg_response *response, const struct describe_names *names,
                              struct buf *out)
{
    text_printf(out, "%s", describe_outcome(response->status));
    if (response->status == KV_OK && !row_is_absent(&response->row)) {
        text_printf(out, ": ");
        describe_row(&response->row, names, out);
    }
    if (response->status == KV_OK)
        text_printf(out, "%s", describe_verdict(response->verdict));
}

static void describe_write(const struct msg_write *write, const struct describe_names *names, struct buf *out)
{
    text_printf(out, "%s ",
                write->flags & WRITE_BACK        ? "read repair"
                : write->flags & WRITE_HANDOFF   ? "hinted handoff"
                : write->row.flags & ROW_UPDATED ? "accept"
                                                 : "write");
    describe_row(&write->row, names, out);
    for (uint32_t i = 0; i < write->hint_count; i++) {
        text_printf(out, "%s", i ? ", " : ", hint for ");
        describe_member(write->hints[i], names, out);
    }
}

static void describe_read(const struct msg_read *read, struct buf *out)
{
    if (stamp_is_zero(read->promise)) {
        text_printf(out, "%s", read->stamp_only ? "read version" : "read");
        return;
    }
    text_printf(out, "prepare ballot ");
    describe_timestamp(read->promise, out);
}

static void describe_read_reply(const struct msg_read_reply *reply, const struct describe_names *names,
                                struct buf *out)
{
    if (reply->status != KV_OK) {
        text_printf(out, "refused: %s", describe_status(reply->status));
        return;
    }
    text_printf(out, "%shas ", reply->promised ? "promise; " : "");
    describe_row(&reply->row, names, out);
    if (reply->rejected)
        text_printf(out, "%s", describe_verdict(PUT_REJECTED));
    if (reply->behind)
        text_printf(out, " (may lack recent writes)");
}

static void describe_rumours(const struct gossip *gossip, uint32_t count, const struct describe_names *names,
                             struct buf *out)
{
    for (uint32_t i = 0; i < count && i < GOSSIP_SHOWN; i++) {
        text_printf(out, "%s", i ? ", " : " + ");
        describe_gossip(&gossip[i], names, out);
    }
    if (count > GOSSIP_SHOWN)
        text_printf(out, " and %u more", count - GOSSIP_SHOWN);
}

static void describe_probe(const struct message *m, const struct describe_names *names, struct buf *out)
{
    if (m->type == MSG_PING_REQ) {
        text_printf(out, "ping-req ");
        describe_member(m->probe.target, names, out);
    } else {
        text_printf(out, "%s", m->type == MSG_PING ? "ping" : m->type == MSG_ACK ? "ack" : "nack");
    }
    describe_rumours(m->probe.gossip, m->probe.count, names, out);
}

static void describe_ballot(struct ballot ballot, const struct describe_names *names, struct buf *out)
{
    text_printf(out, "%llu.", (unsigned long long)ballot.round);
    describe_member(ballot.member, names, out);
}

static void describe_paxos(const struct message *m, const struct describe_names *names, struct buf *out)
{
    static const char *const steps[] = {"prepare", "promise", "accept", "accepted", "reject"};
    const struct msg_paxos *paxos = &m->paxos;
    text_printf(out, "%s ballot ", steps[m->type - MSG_PREPARE]);
    describe_ballot(paxos->ballot, names, out);
    if (m->type == MSG_PREPARE)
        text_printf(out, " for epoch %llu", (unsigned long long)paxos->epoch);
    if (m->type == MSG_PREEMPTED || (m->type == MSG_PROMISE && paxos->value)) {
        text_printf(out, "; has %s ", m->type == MSG_PREEMPTED ? "promised" : "accepted");
        describe_ballot(paxos->other, names, out);
    }
    if (paxos->value) {
        text_printf(out, " ");
        describe_encoded_ring(paxos->value, out);
    }
}

/* The messages whose meaning does not depend on their fields. */
static const char *fixed_text(enum message_type type)
{
    switch (type) {
    case MSG_HELLO: return "handshake";
    case MSG_WELCOME: return "handshake reply";
    case MSG_RING_GET: return "current ring?";
    case MSG_FOUND: return "bootstrap";
    case MSG_SCAN: return "scan";
    case MSG_SCAN_PAGE: return "scan results";
    case MSG_RANGE: return "read key range";
    case MSG_RANGE_PAGE: return "rows of key range";
    case MSG_SETTLED: return "report on earlier puts";
    case MSG_FOLLOW: return "watch";
    case MSG_FOLLOWED: return "watch notification";
    case MSG_HEARTBEAT: return "heartbeat";
    case MSG_HEARTBEAT_ACK: return "heartbeat ack";
    case MSG_LIST_GET: return "member list?";
    case MSG_LIST: return "member list";
    case MSG_CHANGE: return "request a ring change";
    case MSG_PROGRESS: return "streaming progress";
    case MSG_ROOTS: return "anti-entropy: Merkle roots";
    case MSG_LEAVES: return "anti-entropy: Merkle leaves";
    case MSG_COMPARE: return "anti-entropy: row hashes";
    case MSG_COMPARED: return "anti-entropy: rows that differ";
    case MSG_MERGE: return "anti-entropy: missing rows";
    case MSG_MERGED: return "anti-entropy: ack";
    case MSG_RELAY: return "writes for another data centre";
    case MSG_RELAYED: return "relay: ack";
    case MSG_REPAIR: return "start anti-entropy";
    case MSG_REPAIR_REPLY: return "anti-entropy started";
    case MSG_PURGE_REPLY: return "tombstone collection: reply";
    case MSG_STATUS_GET: return "which nodes are up?";
    case MSG_STATUS: return "node states";
    case MSG_STATS_GET: return "metrics?";
    case MSG_STATS: return "metrics";
    default: return "administration";
    }
}

void describe_message(const struct message *m, const struct describe_names *names, struct buf *out)
{
    switch (m->type) {
    case MSG_REQUEST: describe_request(&m->request, names, out); break;
    case MSG_RESPONSE: describe_response(&m->response, names, out); break;
    case MSG_WRITE: describe_write(&m->write, names, out); break;
    case MSG_READ: describe_read(&m->read, out); break;
    case MSG_READ_REPLY: describe_read_reply(&m->read_reply, names, out); break;
    case MSG_WRITE_ACK:
        if (m->write_ack.status == KV_OK)
            text_printf(out, "ack%s", describe_verdict(m->write_ack.verdict));
        else
            text_printf(out, "refused: %s", describe_status(m->write_ack.status));
        break;
    case MSG_REFUSED: text_printf(out, "refused: %s", describe_status(m->refused.status)); break;
    case MSG_PING:
    case MSG_PING_REQ:
    case MSG_ACK:
    case MSG_NACK: describe_probe(m, names, out); break;
    case MSG_SYNC:
    case MSG_SYNC_REPLY:
        text_printf(out, "%s", m->type == MSG_SYNC ? "push-pull" : "push-pull reply");
        describe_rumours(m->sync.gossip, m->sync.count, names, out);
        break;
    case MSG_PREPARE:
    case MSG_PROMISE:
    case MSG_ACCEPT:
    case MSG_ACCEPTED:
    case MSG_PREEMPTED: describe_paxos(m, names, out); break;
    case MSG_RING:
        text_printf(out, "ring of epoch %llu ", (unsigned long long)m->ring_epoch);
        describe_encoded_ring(m->ring.value, out);
        break;
    case MSG_CHANGE_REPLY:
        text_printf(out, "ring change: %s", describe_status(m->change_reply.status));
        break;
    case MSG_PURGE:
        text_printf(out, "tombstone collection: %s", m->purge.step == PURGE_DELETE ? "delete" : "check");
        break;
    default: text_printf(out, "%s", fixed_text(m->type)); break;
    }
}
