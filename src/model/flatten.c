/* See flatten.h. */
#include "model/flatten.h"

#include "kv_error.h"
#include "model/causal.h"

int row_flatten(struct row *row)
{
    if (!row_is_mergeable(row))
        return KV_OK;
    struct row flat = {.kind = ROW_REGISTER, .flags = row->flags & ROW_TOMBSTONE, .stamp = row->stamp};
    int status = KV_OK;
    if (!(row->flags & ROW_TOMBSTONE)) {
        flat.raw_size = row->raw_size;
        if (row->payload)
            status = causal_flatten(row_view_of(row), &flat);
    }
    flat.flattened_from = row->kind;
    row_release(row);
    if (status == KV_OK)
        *row = flat;
    return status;
}
