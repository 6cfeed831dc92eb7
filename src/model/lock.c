/* The encoding of wrapped rows. A lock is stored as follows, with big-endian numbers:
 *
 *     0       1        2            3         4    20    36           52         60        68         72
 *     | state | intent | flags      | retries | id | txn | primary id | acquired | expires | raw size |
 *
 *     72             76                 80           84
 *     | primary size | secondaries size | value size | primary | secondaries | value | */
#include "model/lock.h"

#include "base/backoff.h"
#include "kv_error.h"
#include "model/deed.h"

/* A live client with few keys needs about four round trips between replicas from its first lock to its commit. */
#define GRACE_ROUND_TRIPS 8u

enum lock_flag { LOCK_COMPRESSED = 1 << 0, LOCK_DISPLACED = 1 << 1, LOCK_TRUSTS_SEAL = 1 << 2 };

static void stamp_put(uint8_t *at, struct stamp stamp)
{
    be64_put(at, stamp.hlc);
    be64_put(at + 8, stamp.origin);
}

static struct stamp stamp_get(const uint8_t *at)
{
    return (struct stamp){be64_get(at), be64_get(at + 8)};
}

int lock_secondary_append(struct buf *list, struct lock_secondary secondary)
{
    uint8_t header[LOCK_SECONDARY_HEADER_BYTES];
    stamp_put(header, secondary.id);
    be32_put(header + 16, (uint32_t)secondary.key.len);
    int status = buf_reserve(list, sizeof header + secondary.key.len);
    if (status == KV_OK)
        status = buf_append(list, bytes_of(header, sizeof header));
    return status == KV_OK ? buf_append(list, secondary.key) : status;
}

bool lock_secondary_take(struct bytes *list, struct lock_secondary *out)
{
    struct bytes rest = *list, header;
    if (bytes_take(&rest, LOCK_SECONDARY_HEADER_BYTES, &header) != KV_OK)
        return false;
    uint32_t key_len = be32_get(header.data + 16);
    out->id = stamp_get(header.data);
    if (key_len == 0 || key_len > KEY_MAX_BYTES || stamp_is_zero(out->id) ||
        bytes_take(&rest, key_len, &out->key) != KV_OK)
        return false;
    *list = rest;
    return true;
}

bool lock_secondaries_valid(struct bytes list)
{
    struct lock_secondary secondary;
    while (list.len <= LOCK_SECONDARIES_MAX_BYTES && lock_secondary_take(&list, &secondary))
        continue;
    return list.len == 0;
}

bool lock_secondaries_include(struct bytes list, struct stamp id)
{
    struct lock_secondary secondary;
    while (lock_secondary_take(&list, &secondary))
        if (stamp_cmp(secondary.id, id) == 0)
            return true;
    return false;
}

bool lock_secondaries_are_long(struct bytes list)
{
    struct lock_secondary secondary;
    uint32_t count = 0;
    while (count <= LOCK_SHORT_RECORD_MAX && lock_secondary_take(&list, &secondary))
        count++;
    return count > LOCK_SHORT_RECORD_MAX;
}

uint64_t lock_grace_us(const struct lock *lock, uint64_t round_trip_us)
{
    uint64_t first_us = LOCK_GRACE_US + GRACE_ROUND_TRIPS * round_trip_us;
    return backoff_delay(first_us, lock->retries, first_us << LOCK_GRACE_DOUBLINGS);
}

static size_t lock_size(const struct lock *lock)
{
    return LOCK_HEADER_BYTES + lock->primary.len + lock->secondaries.len + lock->value.len;
}

static uint8_t *lock_encode(const struct lock *lock, uint8_t *at)
{
    at[0] = lock->state;
    at[1] = lock->intent;
    at[2] = (uint8_t)((lock->compressed ? LOCK_COMPRESSED : 0) | (lock->displaced ? LOCK_DISPLACED : 0) |
                      (lock->trusts_seal ? LOCK_TRUSTS_SEAL : 0));
    at[3] = lock->retries;
    stamp_put(at + 4, lock->id);
    stamp_put(at + 20, lock->txn);
    stamp_put(at + 36, lock->primary_id);
    be64_put(at + 52, lock->acquired_hlc);
    be64_put(at + 60, lock->expires_hlc);
    be32_put(at + 68, lock->raw_size);
    be32_put(at + 72, (uint32_t)lock->primary.len);
    be32_put(at + 76, (uint32_t)lock->secondaries.len);
    be32_put(at + 80, (uint32_t)lock->value.len);
    at = bytes_put(at + LOCK_HEADER_BYTES, lock->primary);
    at = bytes_put(at, lock->secondaries);
    return bytes_put(at, lock->value);
}

/* A release turns the intent into a row, which every replica must accept. */
static bool intent_valid(const struct lock *lock)
{
    if (lock->intent != LOCK_INTENT_PUT)
        return lock->intent <= LOCK_INTENT_BURY && lock->value.len == 0;
    struct row row = {
        .kind = ROW_REGISTER, .flags = lock->compressed ? ROW_LZ4 : 0, .raw_size = lock->raw_size};
    return lock->raw_size <= VALUE_MAX_CEILING_BYTES && row_sizes_agree(&row, lock->value.len);
}

static bool lock_valid(const struct lock *lock)
{
    if (stamp_is_zero(lock->id) || lock->primary.len > KEY_MAX_BYTES || !intent_valid(lock))
        return false;
    if (lock->state == LOCK_COMMITTED)
        return lock_is_primary(lock) && lock_secondaries_valid(lock->secondaries);
    return lock->state == LOCK_HELD && lock->secondaries.len == 0;
}

static bool lock_take(struct bytes *in, struct lock *out)
{
    struct bytes header;
    if (bytes_take(in, LOCK_HEADER_BYTES, &header) != KV_OK)
        return false;
    const uint8_t *at = header.data;
    *out = (struct lock){
        .state = at[0],
        .intent = at[1],
        .compressed = at[2] & LOCK_COMPRESSED,
        .displaced = at[2] & LOCK_DISPLACED,
        .trusts_seal = at[2] & LOCK_TRUSTS_SEAL,
        .retries = at[3],
        .id = stamp_get(at + 4),
        .txn = stamp_get(at + 20),
        .primary_id = stamp_get(at + 36),
        .acquired_hlc = be64_get(at + 52),
        .expires_hlc = be64_get(at + 60),
        .raw_size = be32_get(at + 68),
    };
    return bytes_take(in, be32_get(at + 72), &out->primary) == KV_OK &&
           bytes_take(in, be32_get(at + 76), &out->secondaries) == KV_OK &&
           bytes_take(in, be32_get(at + 80), &out->value) == KV_OK && lock_valid(out);
}

static bool ballot_take(struct bytes *in, struct stamp *out)
{
    struct bytes encoded;
    if (bytes_take(in, BALLOT_BYTES, &encoded) != KV_OK)
        return false;
    *out = stamp_get(encoded.data);
    return !stamp_is_zero(*out);
}

int wrapped_visible_header(struct bytes payload, struct row *out)
{
    static const uint8_t absent[ROW_HEADER_BYTES];
    *out = row_absent();
    if (bytes_starts_with(payload, bytes_of(absent, sizeof absent)))
        return KV_OK;
    if (row_decode_header(payload, out) == KV_OK && !row_is_wrapped(out))
        return KV_OK;
    *out = row_absent();
    return KV_E_CORRUPT;
}

int wrapped_decode(const struct row *outer, struct bytes payload, struct wrapped *out)
{
    *out = (struct wrapped){0};
    if (!row_is_wrapped(outer) || wrapped_visible_header(payload, &out->visible) != KV_OK)
        return KV_E_CORRUPT;
    /* NOLINTNEXTLINE(clang-analyzer-core.NullPointerArithm): a payload that has a header has data. */
    struct bytes rest = bytes_of(payload.data + ROW_HEADER_BYTES, payload.len - ROW_HEADER_BYTES);
    if ((row_is_overlaid(outer) && !ballot_take(&rest, &out->ballot)) ||
        (row_is_locked(outer) && !lock_take(&rest, &out->lock)) ||
        out->visible.raw_size > VALUE_MAX_CEILING_BYTES || !row_sizes_agree(&out->visible, rest.len)) {
        *out = (struct wrapped){0};
        return KV_E_CORRUPT;
    }
    out->visible_payload = rest;
    return KV_OK;
}

int wrapped_encode(const struct wrapped *parts, struct row *out)
{
    struct row visible = parts->visible;
    bool locked = parts->lock.state != LOCK_NONE, overlaid = !stamp_is_zero(parts->ballot);
    struct blob *payload = blob_create(ROW_HEADER_BYTES + (overlaid ? BALLOT_BYTES : 0) +
                                       (locked ? lock_size(&parts->lock) : 0) + parts->visible_payload.len);
    *out = row_absent();
    if (!payload)
        return KV_E_NO_MEMORY;
    *out = (struct row){
        .kind = ROW_REGISTER, .flags = ROW_WRAPPED, .raw_size = payload->len, .payload = payload};
    visible.flags &= (uint8_t)~ROW_GUARDED;
    row_encode_header(&visible, payload->data);
    uint8_t *at = payload->data + ROW_HEADER_BYTES;
    if (overlaid) {
        out->flags |= ROW_GUARDED | ROW_OVERLAID;
        stamp_put(at, parts->ballot);
        at += BALLOT_BYTES;
    }
    bytes_put(locked ? lock_encode(&parts->lock, at) : at, parts->visible_payload);
    if (locked)
        out->flags |= ROW_LOCKED;
    else if (row_is_absent(&visible) || (visible.flags & ROW_TOMBSTONE))
        out->flags |= ROW_TOMBSTONE;
    else
        out->expires_hlc = visible.expires_hlc;
    if (!locked)
        out->flags |= visible.flags & ROW_PRUNABLE;
    return KV_OK;
}

int row_wrap(const struct row *visible, const struct lock *lock, struct row *out)
{
    struct wrapped parts = {.visible = *visible, .visible_payload = blob_bytes(visible->payload)};
    if (lock)
        parts.lock = *lock;
    return wrapped_encode(&parts, out);
}

int row_unwrap(struct row *row)
{
    if (!row_is_wrapped(row))
        return KV_OK;
    struct wrapped wrapped;
    int status = wrapped_decode(row, blob_bytes(row->payload), &wrapped);
    wrapped.visible.payload = blob_copy(wrapped.visible_payload);
    if (wrapped.visible_payload.len && !wrapped.visible.payload)
        status = KV_E_NO_MEMORY;
    row_release(row);
    if (status == KV_OK)
        *row = wrapped.visible;
    return status;
}

bool row_lock(const struct row *row, struct lock *out)
{
    struct wrapped wrapped;
    if (!row_is_locked(row) || wrapped_decode(row, blob_bytes(row->payload), &wrapped) != KV_OK)
        return false;
    *out = wrapped.lock;
    return true;
}

bool lock_is_superseded(const struct lock *lock, const struct row *visible)
{
    struct stamp shown = {visible->stamp.hlc, row_is_mergeable(visible) ? 0 : visible->stamp.origin};
    return lock->displaced && stamp_cmp(shown, lock->id) > 0;
}

bool row_hides_write(const struct row *row, struct lock *out)
{
    struct wrapped parts;
    if (!row_is_locked(row) || wrapped_decode(row, blob_bytes(row->payload), &parts) != KV_OK)
        return false;
    *out = parts.lock;
    bool is_published = stamp_cmp(parts.visible.stamp, out->id) == 0;
    if (out->intent == LOCK_INTENT_READ || is_published || lock_is_superseded(out, &parts.visible))
        return false;
    return out->intent == LOCK_INTENT_PUT || !row_is_dead(&parts.visible, 0);
}

int lock_intended_row(const struct lock *lock, struct row *out)
{
    *out = (struct row){.kind = ROW_REGISTER, .flags = ROW_TOMBSTONE};
    if (lock->intent == LOCK_INTENT_PUT)
        *out = (struct row){.kind = ROW_REGISTER,
                            .flags = lock->compressed ? ROW_LZ4 : 0,
                            .raw_size = lock->raw_size,
                            .expires_hlc = lock->expires_hlc,
                            .payload = blob_copy(lock->value)};
    return lock->value.len && !out->payload ? KV_E_NO_MEMORY : KV_OK;
}

bool row_has_long_record(const struct row *row, struct bytes payload)
{
    struct wrapped wrapped;
    return row_is_locked(row) && payload.len / LOCK_SECONDARY_HEADER_BYTES > LOCK_SHORT_RECORD_MAX &&
           wrapped_decode(row, payload, &wrapped) == KV_OK &&
           lock_secondaries_are_long(wrapped.lock.secondaries);
}

struct stamp row_visible_stamp(const struct row *row)
{
    struct row visible;
    if (row_is_wrapped(row) && wrapped_visible_header(blob_bytes(row->payload), &visible) == KV_OK)
        return visible.stamp;
    return row->stamp;
}

bool lock_request_valid(const struct lock_request *request, uint8_t verb, struct bytes key,
                        const struct row *row)
{
    bool has_id = !stamp_is_zero(request->id), has_txn = !stamp_is_zero(request->txn);
    switch ((enum update_what)verb) {
    case UPDATE_LOCK:
        return has_txn && has_id == (request->primary.len > 0) && !bytes_eq(request->primary, key) &&
               (request->intent != LOCK_INTENT_PUT || !(row->flags & ROW_TOMBSTONE));
    case UPDATE_COMMIT:
        return has_id && !(row->flags & ROW_LZ4) && lock_secondaries_valid(blob_bytes(row->payload));
    case UPDATE_ABORT: return has_id;
    case UPDATE_RELEASE: return has_id || (has_txn && !request->applies);
    default: return false;
    }
}
