/* The encoding of the records of a lock log. */
#include "model/lock_log.h"

#include "kv_error.h"

int lock_record_append(struct buf *log, struct bytes key, const struct wrapped *row)
{
    bool commits = row->lock.state == LOCK_COMMITTED;
    uint8_t encoded[ROW_HEADER_BYTES];
    row_encode_header(&row->visible, encoded);
    struct bytes header = bytes_of(encoded, commits || row_is_absent(&row->visible) ? 0 : sizeof encoded);
    struct bytes rest = commits ? row->lock.secondaries : row->visible_payload;
    size_t size = 1 + LOCK_SECONDARY_HEADER_BYTES + key.len + header.len + rest.len;
    int rc = buf_append_be32(log, (uint32_t)size);
    rc = rc ? rc : buf_append_byte(log, (uint8_t)(commits ? LOCK_RECORD_COMMIT : LOCK_RECORD_IMAGE));
    rc = rc ? rc : lock_secondary_append(log, (struct lock_secondary){key, row->lock.id});
    rc = rc ? rc : buf_append(log, header);
    return rc ? rc : buf_append(log, rest);
}

int lock_record_take(struct bytes *log, struct lock_record *out)
{
    struct bytes rest = *log;
    uint32_t size;
    uint8_t kind;
    if (bytes_take_be32(&rest, &size) != KV_OK || bytes_take(&rest, size, &out->all_locks) != KV_OK)
        return KV_E_AGAIN;
    if (bytes_take_byte(&out->all_locks, &kind) != KV_OK)
        return KV_E_MALFORMED;
    out->body = out->all_locks;
    if (!lock_secondary_take(&out->body, &out->lock))
        return KV_E_MALFORMED;
    if (kind == LOCK_RECORD_COMMIT ? !lock_secondaries_valid(out->body) : kind != LOCK_RECORD_IMAGE)
        return KV_E_MALFORMED;
    out->kind = kind;
    *log = rest;
    return KV_OK;
}
