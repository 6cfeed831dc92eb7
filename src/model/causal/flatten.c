/* See flatten.h. */
#include "model/causal/flatten.h"

#include "kv_error.h"
#include "model/causal/causal.h"
#include "model/lock.h"

int row_flatten(struct row *row)
{
    int status = row_unwrap(row);
    if (status != KV_OK || !row_is_mergeable(row))
        return status;
    struct row flat = {.kind = ROW_REGISTER, .flags = row->flags & ROW_TOMBSTONE, .stamp = row->stamp};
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

struct row row_visible_header(const struct row *row, struct bytes payload)
{
    struct row header = *row;
    header.payload = NULL;
    if (row_is_wrapped(row) && wrapped_visible_header(payload, &header) != KV_OK)
        return row_absent();
    header.under_lock = row_is_locked(row);
    return header;
}

struct row row_locked_absence(void)
{
    return (struct row){
        .kind = ROW_REGISTER, .flags = ROW_TOMBSTONE, .under_lock = true, .stamp = {.hlc = 1}};
}

struct row row_stamp_header(const struct row *row)
{
    struct row header = row_is_wrapped(row) ? (struct row){.kind = ROW_REGISTER, .stamp = row->stamp} : *row;
    header.payload = NULL;
    return header;
}
