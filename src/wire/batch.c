#include "wire/batch.h"

#include "base/assert.h"
#include "base/mutant.h"
#include "kv_error.h"
#include "wire/codec.h"

enum { AT_TYPE = 2, AT_FLAGS = 3, AT_ID = 4, HEAD_BYTES = 12 };
enum { AT_RAW_SIZE = 3, AT_VERSION = 7, AT_EXPIRY = 23, ROW_BYTES = 31 };

#define STAMP_BYTES       16U
#define MESSAGE_MAX_BYTES (HEAD_BYTES + 2 + STAMP_BYTES + ROW_BYTES + BATCH_DATA_MAX_BYTES)

enum read_flag { STAMP_ONLY = 1, WANTS_STATE = 2, PLAIN = 4, LOCAL_QUORUM = 8 };
enum put_flag { OFFER = 1, RELAY = 2 };
enum reply_flag { BEHIND = 1, LOCKED = 2, GUARDED = 4, HAS_BALLOT = 8 };

bool batch_takes(const struct message *m)
{
    switch (m->type) {
    case MSG_READ: return m->read.key.len <= BATCH_DATA_MAX_BYTES;
    case MSG_WRITE: return m->write.key.len + blob_bytes(m->write.row.payload).len <= BATCH_DATA_MAX_BYTES;
    case MSG_WRITE_ACK: return true;
    case MSG_READ_REPLY: return blob_bytes(m->read_reply.row.payload).len <= BATCH_DATA_MAX_BYTES;
    default: return false;
    }
}

/* ---- encoding: each function returns the end of what it has written ---- */

static uint8_t *put_stamp(uint8_t *at, struct stamp stamp)
{
    be64_put(at, stamp.hlc);
    be64_put(at + sizeof stamp.hlc, stamp.origin);
    return at + STAMP_BYTES;
}

static uint8_t *put_row(uint8_t *at, const struct row *row)
{
    if (row_is_absent(row))
        return at;
    at[0] = row->kind;
    at[1] = row->flags;
    at[2] = row->flattened_from;
    be32_put(at + AT_RAW_SIZE, row->raw_size);
    be64_put(put_stamp(at + AT_VERSION, row->stamp), row->expires_hlc);
    return bytes_put(at + ROW_BYTES, blob_bytes(row->payload));
}

static uint8_t *put_read(uint8_t *at, uint8_t *flags, const struct msg_read *m)
{
    KV_ASSERT(stamp_is_zero(m->promise) && m->deed_count == 0);
    *flags = (m->stamp_only ? STAMP_ONLY : 0) | (m->wants_state ? WANTS_STATE : 0) | (m->plain ? PLAIN : 0) |
             (m->local_quorum ? LOCAL_QUORUM : 0);
    return bytes_put(at, m->key);
}

static uint8_t *put_write(uint8_t *at, uint8_t *flags, const struct msg_write *m)
{
    KV_ASSERT(!(m->flags & ~WRITE_RELAY) && m->hint_count == 0 && m->deed_count == 0);
    *flags = (m->offer ? OFFER : 0) | (m->flags ? RELAY : 0);
    be16_put(at, m->key.len);
    return put_row(bytes_put(at + 2, m->key), &m->row);
}

static uint8_t *put_ack(uint8_t *at, uint8_t *flags, const struct msg_write_ack *m)
{
    *flags = 0;
    *at++ = (uint8_t)-m->status;
    *at++ = m->verdict;
    return at;
}

static uint8_t *put_reply(uint8_t *at, uint8_t *flags, const struct msg_read_reply *m)
{
    bool has_ballot = !stamp_is_zero(m->ballot);
    *flags = (m->behind ? BEHIND : 0) | (m->locked ? LOCKED : 0) | (m->guarded ? GUARDED : 0) |
             (has_ballot ? HAS_BALLOT : 0);
    MUTANT(batch_drops_locked, *flags &= (uint8_t)~LOCKED);
    *at++ = (uint8_t)-m->status;
    return put_row(has_ballot ? put_stamp(at, m->ballot) : at, &m->row);
}

static uint8_t *put_message(uint8_t *at, const struct message *m)
{
    uint8_t *end = at + HEAD_BYTES, *flags = at + AT_FLAGS;
    switch (m->type) {
    case MSG_READ: end = put_read(end, flags, &m->read); break;
    case MSG_WRITE: end = put_write(end, flags, &m->write); break;
    case MSG_WRITE_ACK: end = put_ack(end, flags, &m->write_ack); break;
    default: end = put_reply(end, flags, &m->read_reply); break;
    }
    be16_put(at, (size_t)(end - at));
    at[AT_TYPE] = (uint8_t)m->type;
    be64_put(at + AT_ID, m->id);
    return end;
}

/* The header has the clock of the latest message. */
int batch_append(const struct message *m, struct buf *out, size_t *open_bytes)
{
    KV_ASSERT(batch_takes(m) && *open_bytes <= out->len);
    if (buf_reserve(out, WIRE_HEADER_BYTES + MESSAGE_MAX_BYTES) != KV_OK)
        return KV_E_NO_MEMORY;
    uint8_t *end = out->data + out->len, *header = end - *open_bytes;
    if (*open_bytes == 0 || *open_bytes + MESSAGE_MAX_BYTES > BATCH_MAX_BYTES ||
        !wire_header_suits(header, m)) {
        header = end;
        end += WIRE_HEADER_BYTES;
    }
    end = put_message(end, m);
    *open_bytes = (size_t)(end - header);
    wire_put_header(m, WIRE_BATCH, (uint32_t)(*open_bytes - WIRE_HEADER_BYTES), 0, header);
    out->len = (size_t)(end - out->data);
    return KV_OK;
}

/* ---- decoding ---- */

/* A wrong size yields all that is left, which wire_decode then refuses. */
struct bytes batch_next(const struct wire_header *h, struct bytes *body)
{
    struct bytes all = *body;
    size_t size = h->type == WIRE_BATCH && all.len >= HEAD_BYTES ? be16_get(all.data) : 0;
    bool is_last = size < HEAD_BYTES || size >= all.len;
    *body = is_last ? (struct bytes){0} : bytes_of(all.data + size, all.len - size);
    return is_last ? all : bytes_of(all.data, size);
}

uint64_t batch_id(struct bytes message)
{
    return message.len >= HEAD_BYTES ? be64_get(message.data + AT_ID) : 0;
}

/* Missing bytes are an error, and read as zeros. */
static const uint8_t *take(struct decoder *d, struct bytes *in, size_t count)
{
    static const uint8_t ZEROS[ROW_BYTES];
    const uint8_t *front = in->data;
    if (count > in->len) {
        wire_fail(d, KV_E_MALFORMED);
        return ZEROS;
    }
    *in = bytes_of(front + count, in->len - count);
    return front;
}

static struct bytes take_key(struct decoder *d, struct bytes *in, size_t len)
{
    static_assert(MESSAGE_MAX_BYTES <= KEY_MAX_BYTES, "a key in a batch cannot be too long");
    if (len == 0 || len > in->len) {
        wire_fail(d, KV_E_MALFORMED);
        return (struct bytes){0};
    }
    struct bytes key = arena_copy(d->arena, bytes_of(take(d, in, len), len));
    if (!key.data)
        wire_fail(d, KV_E_NO_MEMORY);
    return key;
}

static struct stamp stamp_at(const uint8_t *at)
{
    return (struct stamp){be64_get(at), be64_get(at + sizeof(uint64_t))};
}

static struct row take_row(struct decoder *d, struct bytes in, enum wire_row kind)
{
    if (in.len == 0 && kind == WIRE_ROW_ANY)
        return row_absent();
    const uint8_t *at = take(d, &in, ROW_BYTES);
    struct row row = {.kind = at[0],
                      .flags = at[1],
                      .flattened_from = at[2],
                      .raw_size = be32_get(at + AT_RAW_SIZE),
                      .stamp = stamp_at(at + AT_VERSION),
                      .expires_hlc = be64_get(at + AT_EXPIRY),
                      .payload = blob_copy(in)};
    if (in.len && !row.payload)
        wire_fail(d, KV_E_NO_MEMORY);
    wire_check_row(d, &row, kind);
    return row;
}

static void take_read(struct decoder *d, struct bytes in, uint8_t flags, struct msg_read *m)
{
    m->key = take_key(d, &in, in.len);
    m->stamp_only = flags & STAMP_ONLY;
    m->wants_state = flags & WANTS_STATE;
    m->plain = flags & PLAIN;
    m->local_quorum = flags & LOCAL_QUORUM;
}

static void take_write(struct decoder *d, struct bytes in, uint8_t flags, struct msg_write *m)
{
    size_t key_len = be16_get(take(d, &in, 2));
    m->key = take_key(d, &in, key_len);
    m->row = take_row(d, in, WIRE_ROW_WHOLE);
    m->began_hlc = m->row.stamp.hlc;
    m->offer = flags & OFFER;
    m->flags = flags & RELAY ? WRITE_RELAY : 0;
}

static void take_ack(struct decoder *d, struct bytes in, struct msg_write_ack *m)
{
    const uint8_t *at = take(d, &in, 2);
    m->status = wire_take_status(d, -at[0]);
    m->verdict = wire_take_u8(d, at[1], PUT_UNKNOWN);
}

static void take_reply(struct decoder *d, struct bytes in, uint8_t flags, struct msg_read_reply *m)
{
    m->status = wire_take_status(d, -*take(d, &in, 1));
    if (flags & HAS_BALLOT)
        m->ballot = stamp_at(take(d, &in, STAMP_BYTES));
    m->row = take_row(d, in, WIRE_ROW_ANY);
    m->behind = flags & BEHIND;
    m->locked = flags & LOCKED;
    m->guarded = flags & GUARDED;
}

void wire_take_batched(struct decoder *d, struct bytes in, struct message *out)
{
    size_t size = in.len;
    const uint8_t *head = take(d, &in, HEAD_BYTES);
    bool is_sound = be16_get(head) == size && size <= MESSAGE_MAX_BYTES && !d->payload;
    message_init(out, is_sound ? head[AT_TYPE] : MSG_NONE, be64_get(head + AT_ID));
    switch (out->type) {
    case MSG_READ: take_read(d, in, head[AT_FLAGS], &out->read); break;
    case MSG_WRITE: take_write(d, in, head[AT_FLAGS], &out->write); break;
    case MSG_WRITE_ACK: take_ack(d, in, &out->write_ack); break;
    case MSG_READ_REPLY: take_reply(d, in, head[AT_FLAGS], &out->read_reply); break;
    default: wire_fail(d, KV_E_MALFORMED); break;
    }
}
