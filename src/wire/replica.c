/* Between coordinator and replica, the hottest messages of all: WRITE, WRITE_ACK, READ, READ_REPLY. */
#include "wire/codec.h"

#include "base/assert.h"
#include "kv_error.h"

#define WRITE_FLAGS (WRITE_HANDOFF | WRITE_BACK | WRITE_RELAY)

static void put_deeds(struct encoder *e, const struct deed *deeds, uint32_t count)
{
    if (!wire_put_list(e, count, DEEDS_MAX))
        return;
    for (uint32_t i = 0; i < count; i++) {
        const struct deed *deed = &deeds[i];
        Gureum__Deed item = GUREUM__DEED__INIT;
        item.hlc = deed->id.hlc;
        item.origin = deed->id.origin;
        item.version_hlc = deed->version.hlc;
        item.version_origin = deed->version.origin;
        item.fate = deed->fate;
        item.flags = deed->flags;
        item.status = deed->status;
        item.expires_hlc = deed->expires_hlc;
        item.value = wire_bytes(bytes_of(deed->value, deed->len));
        wire_put_item(e, &item);
    }
}

static const struct deed *take_deeds(struct decoder *d, Gureum__Deed *const *items, size_t count)
{
    struct deed *deeds = wire_take_list(d, count, DEEDS_MAX, sizeof *deeds);
    for (size_t i = 0; deeds && i < count; i++) {
        const Gureum__Deed *item = items[i];
        deeds[i] = (struct deed){
            .id = {item->hlc, item->origin},
            .version = {item->version_hlc, item->version_origin},
            .fate = wire_take_u8(d, item->fate, DEED_DONE),
            .flags = wire_take_u8(d, item->flags, DEED_FLAGS),
            .len = wire_take_u8(d, (uint32_t)item->value.len, DEED_VALUE_BYTES),
            .status = wire_take_status(d, item->status),
            .expires_hlc = item->expires_hlc,
        };
        if (deeds[i].len)
            memcpy(deeds[i].value, item->value.data, deeds[i].len);
    }
    return deeds;
}

static void write_encode(struct encoder *e, const struct message *m)
{
    const struct msg_write *write = &m->write;
    KV_ASSERT(write->hint_count <= HOLDERS_MAX);
    Gureum__Row row;
    Gureum__Write body = GUREUM__WRITE__INIT;
    body.key = wire_key(e, write->key);
    body.row = wire_row(&write->row, &row);
    body.began_hlc = write->began_hlc;
    body.flags = write->flags;
    body.n_hints = write->hint_count;
    body.hints = (uint32_t *)write->hints; /* only read */
    body.base_hlc = write->base.hlc;
    body.base_origin = write->base.origin;
    body.base_put = write->base_put;
    body.offer = write->offer;
    body.ends_reservation = write->ends_reservation;
    wire_put_body(e, &body);
    put_deeds(e, write->deeds, write->deed_count);
    wire_put_payload(e, write->row.payload);
}

static void write_decode(struct decoder *d, const void *body, struct message *m)
{
    const Gureum__Write *b = body;
    if (b->n_hints > HOLDERS_MAX) {
        wire_fail(d, KV_E_MALFORMED);
        return;
    }
    m->write = (struct msg_write){
        .key = wire_take_key(d, b->key),
        .row = wire_take_row(d, b->row, WIRE_ROW_WHOLE),
        .began_hlc = b->began_hlc,
        .flags = wire_take_u8(d, b->flags, WRITE_FLAGS),
        .hint_count = (uint8_t)b->n_hints,
        .base = {b->base_hlc, b->base_origin},
        .base_put = b->base_put != 0,
        .offer = b->offer != 0,
        .ends_reservation = b->ends_reservation != 0,
        .deed_count = (uint32_t)b->n_deeds,
        .deeds = take_deeds(d, b->deeds, b->n_deeds),
    };
    for (size_t i = 0; i < b->n_hints; i++)
        m->write.hints[i] = b->hints[i];
}

static void write_ack_encode(struct encoder *e, const struct message *m)
{
    Gureum__WriteAck body = GUREUM__WRITE_ACK__INIT;
    body.status = m->write_ack.status;
    body.sequence = m->write_ack.sequence;
    body.verdict = m->write_ack.verdict;
    body.queue_us = m->write_ack.time.queue_us;
    body.disk_us = m->write_ack.time.disk_us;
    wire_put_body(e, &body);
}

static void write_ack_decode(struct decoder *d, const void *body, struct message *m)
{
    const Gureum__WriteAck *b = body;
    m->write_ack = (struct msg_write_ack){
        .status = wire_take_status(d, b->status),
        .sequence = b->sequence,
        .verdict = wire_take_u8(d, b->verdict, PUT_UNKNOWN),
    };
    m->write_ack.time = (struct replica_time){b->queue_us, b->disk_us};
}

static void read_encode(struct encoder *e, const struct message *m)
{
    Gureum__Read body = GUREUM__READ__INIT;
    body.key = wire_key(e, m->read.key);
    body.stamp_only = m->read.stamp_only;
    body.wants_state = m->read.wants_state;
    body.local_quorum = m->read.local_quorum;
    body.plain = m->read.plain;
    body.promise_hlc = m->read.promise.hlc;
    body.promise_origin = m->read.promise.origin;
    wire_put_body(e, &body);
    put_deeds(e, m->read.deeds, m->read.deed_count);
}

static void read_decode(struct decoder *d, const void *body, struct message *m)
{
    const Gureum__Read *b = body;
    m->read = (struct msg_read){
        .key = wire_take_key(d, b->key),
        .stamp_only = b->stamp_only != 0,
        .wants_state = b->wants_state != 0,
        .local_quorum = b->local_quorum != 0,
        .plain = b->plain != 0,
        .promise = {b->promise_hlc, b->promise_origin},
        .deed_count = (uint32_t)b->n_deeds,
        .deeds = take_deeds(d, b->deeds, b->n_deeds),
    };
}

static void read_reply_encode(struct encoder *e, const struct message *m)
{
    Gureum__Row row;
    Gureum__ReadReply body = GUREUM__READ_REPLY__INIT;
    body.status = m->read_reply.status;
    body.row = wire_row(&m->read_reply.row, &row);
    body.promised = m->read_reply.promised;
    body.behind = m->read_reply.behind;
    body.holds = m->read_reply.holds;
    body.full = m->read_reply.full;
    body.ballot_hlc = m->read_reply.ballot.hlc;
    body.ballot_origin = m->read_reply.ballot.origin;
    body.locked = m->read_reply.locked;
    body.rejected = m->read_reply.rejected;
    body.guarded = m->read_reply.guarded;
    body.queue_us = m->read_reply.time.queue_us;
    body.disk_us = m->read_reply.time.disk_us;
    wire_put_body(e, &body);
    put_deeds(e, m->read_reply.deeds, m->read_reply.deed_count);
    wire_put_payload(e, m->read_reply.row.payload);
}

static void read_reply_decode(struct decoder *d, const void *body, struct message *m)
{
    const Gureum__ReadReply *b = body;
    m->read_reply = (struct msg_read_reply){
        .status = wire_take_status(d, b->status),
        .row = wire_take_row(d, b->row, WIRE_ROW_ANY),
        .promised = b->promised != 0,
        .behind = b->behind != 0,
        .holds = b->holds != 0,
        .full = b->full != 0,
        .ballot = {b->ballot_hlc, b->ballot_origin},
        .locked = b->locked != 0,
        .rejected = b->rejected != 0,
        .guarded = b->guarded != 0,
        .deed_count = (uint32_t)b->n_deeds,
        .deeds = take_deeds(d, b->deeds, b->n_deeds),
    };
    m->read_reply.time = (struct replica_time){b->queue_us, b->disk_us};
}

static void settled_encode(struct encoder *e, const struct message *m)
{
    Gureum__Settled body = GUREUM__SETTLED__INIT;
    body.failed = m->settled.failed;
    wire_put_body(e, &body);
}

static void settled_decode(struct decoder *d, const void *body, struct message *m)
{
    (void)d;
    const Gureum__Settled *b = body;
    m->settled.failed = b->failed != 0;
}

const struct codec codec_settled = {&gureum__settled__descriptor, settled_encode, settled_decode};
const struct codec codec_write = {&gureum__write__descriptor, write_encode, write_decode};
const struct codec codec_write_ack = {&gureum__write_ack__descriptor, write_ack_encode, write_ack_decode};
const struct codec codec_read = {&gureum__read__descriptor, read_encode, read_decode};
const struct codec codec_read_reply = {&gureum__read_reply__descriptor, read_reply_encode, read_reply_decode};
