/* Rows: what can be one, and how they look on disk (see row.h). */
#include "model/row.h"

#include "kv_error.h"
#include "model/limits.h"
#include "model/lock.h"

#define ROW_FLAGS (ROW_TOMBSTONE | ROW_LZ4 | ROW_ROUND_FLAGS)

/* One byte of an lz4 block never yields more; what claims to is a bomb or damaged. */
#define LZ4_EXPANSION_MAX 255u

/* A locked row must never be collected, so it is neither a tombstone nor does it expire. */
static bool register_flags_ok(const struct row *r)
{
    unsigned source = r->flags & (ROW_ROUND_FLAGS | ROW_OVERLAID), rest = r->flags & ~source;
    if ((source & ~(unsigned)ROW_UPDATED) && source != ROW_ROUND_FLAGS &&
        source != (ROW_GUARDED | ROW_OVERLAID))
        return false;
    if (!(r->flags & ROW_WRAPPED))
        return (r->flags & ~ROW_FLAGS) == 0;
    if (r->flags & ROW_LOCKED)
        return rest == (ROW_WRAPPED | ROW_LOCKED) && r->expires_hlc == 0;
    return !(rest & ~(unsigned)(ROW_WRAPPED | ROW_TOMBSTONE | ROW_PRUNABLE));
}

/* The very last hlc is refused because no clock could mint above it. */
static bool fields_ok(const struct row *r)
{
    bool kind_ok =
        row_is_mergeable(r)
            ? r->kind <= ROW_SET && (r->flags & ~(ROW_TOMBSTONE | ROW_PRUNABLE)) == 0 && r->expires_hlc == 0
            : r->kind == ROW_REGISTER && register_flags_ok(r);
    return kind_ok && r->stamp.hlc != 0 && r->stamp.hlc != UINT64_MAX;
}

bool row_sizes_agree(const struct row *r, size_t payload_bytes)
{
    if (row_is_mergeable(r))
        return payload_bytes == r->raw_size;
    if (r->flags & ROW_WRAPPED)
        return payload_bytes == r->raw_size && payload_bytes >= ROW_HEADER_BYTES;
    if (r->flags & ROW_TOMBSTONE)
        return !(r->flags & ROW_LZ4) && payload_bytes == 0 && r->raw_size == 0;
    if (r->flags & ROW_LZ4)
        return payload_bytes < r->raw_size && r->raw_size <= (uint64_t)payload_bytes * LZ4_EXPANSION_MAX;
    return payload_bytes == r->raw_size;
}

uint32_t row_size_max(const struct row *r, uint32_t value_max_bytes)
{
    return row_is_wrapped(r) ? wrapped_max_bytes(value_max_bytes) : value_max_bytes;
}

int row_check(const struct row *r, uint32_t value_max_bytes)
{
    if (!fields_ok(r))
        return KV_E_INVALID;
    if (r->raw_size > row_size_max(r, value_max_bytes))
        return KV_E_TOO_LARGE;
    return row_sizes_agree(r, blob_bytes(r->payload).len) ? KV_OK : KV_E_INVALID;
}

void row_encode_header(const struct row *r, uint8_t out[ROW_HEADER_BYTES])
{
    out[0] = r->kind;
    out[1] = r->flags;
    out[2] = 0;
    out[3] = 0;
    be32_put(out + 4, r->raw_size);
    be64_put(out + 8, r->stamp.hlc);
    be64_put(out + 16, r->stamp.origin);
    be64_put(out + 24, r->expires_hlc);
}

int row_decode_header(struct bytes in, struct row *out)
{
    *out = row_absent();
    if (in.len < ROW_HEADER_BYTES)
        return KV_E_CORRUPT;
    const uint8_t *p = in.data;
    struct row r = {
        .kind = p[0],
        .flags = p[1],
        .raw_size = be32_get(p + 4),
        .stamp = {.hlc = be64_get(p + 8), .origin = be64_get(p + 16)},
        .expires_hlc = be64_get(p + 24),
    };
    if (!fields_ok(&r) || p[2] != 0 || p[3] != 0)
        return KV_E_CORRUPT;
    *out = r;
    return KV_OK;
}

int row_peek(struct bytes in, struct row *out)
{
    int status = row_decode_header(in, out);
    if (status != KV_OK)
        return status;
    if (out->raw_size <= row_size_max(out, VALUE_MAX_CEILING_BYTES) &&
        row_sizes_agree(out, in.len - ROW_HEADER_BYTES))
        return KV_OK;
    *out = row_absent();
    return KV_E_CORRUPT;
}

int row_decode(struct bytes in, struct row *out)
{
    int status = row_peek(in, out);
    if (status != KV_OK || in.len == ROW_HEADER_BYTES)
        return status;
    out->payload = blob_copy(bytes_of(in.data + ROW_HEADER_BYTES, in.len - ROW_HEADER_BYTES));
    if (out->payload)
        return KV_OK;
    *out = row_absent();
    return KV_E_NO_MEMORY;
}

/* What is no row decodes as the absent row, which loses against every row. */
int row_merge_encoded(struct bytes a, struct bytes b)
{
    struct row row_a, row_b;
    (void)row_peek(a, &row_a);
    (void)row_peek(b, &row_b);
    return row_wins(&row_b, &row_a) ? 1 : 0;
}

struct row row_ref(const struct row *r)
{
    struct row copy = *r;
    if (copy.payload)
        copy.payload = blob_ref(copy.payload);
    return copy;
}

void row_release(struct row *r)
{
    blob_unref(r->payload);
    *r = row_absent();
}
