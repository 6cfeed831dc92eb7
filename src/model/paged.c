#include "model/paged.h"

#include <lz4.h>

#include "base/collection_magic.h"
#include "kv_error.h"
#include "model/lock.h"

/* These describe the header of model/collection/collection.h. */
#define HEADER_BYTES 16
#define SIZE_OFFSET  12

uint64_t row_paged_bytes(const struct row *row, struct bytes payload)
{
    struct wrapped wrapped;
    uint8_t header[HEADER_BYTES];
    if (row_is_wrapped(row)) {
        if (wrapped_decode(row, payload, &wrapped) != KV_OK)
            return 0;
        row = &wrapped.visible;
        payload = wrapped.visible_payload;
    }
    if (row->flags & ROW_LZ4) {
        int len = LZ4_decompress_safe_partial((const char *)payload.data, (char *)header, (int)payload.len,
                                              HEADER_BYTES, HEADER_BYTES);
        payload = bytes_of(header, len > 0 ? (size_t)len : 0);
    }
    if (row_is_mergeable(row) || payload.len < HEADER_BYTES || !collection_is_root(payload))
        return 0;
    return HEADER_BYTES + (uint64_t)be32_get(payload.data + SIZE_OFFSET);
}

bool row_needs_large_support(struct bytes key, const struct row *row, struct bytes payload)
{
    bool is_bare = !row_is_wrapped(row) && !row_is_locked(row) && !(row->flags & ROW_LZ4);
    if (is_bare &&
        !collection_is_root(payload)) /* Every write asks this twice, so the usual row makes no call. */
        return collection_is_page_key(key);
    return (collection_is_page_key(key) && !key_is_private_primary(key)) ||
           row_paged_bytes(row, payload) > 0 || row_has_long_record(row, payload);
}
