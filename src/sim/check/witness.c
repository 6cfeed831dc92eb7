#include "sim/check/witness.h"

#include "base/assert.h"
#include "base/hash.h"
#include "kv_error.h"
#include "model/lock.h"
#include "model/paged.h"

void witness_deinit(struct witness *w)
{
    table_deinit(&w->purged);
    table_deinit(&w->risen);
    table_deinit(&w->stamped);
    table_deinit(&w->twins);
    buf_deinit(&w->undone.key);
    table_deinit(&w->lost);
    dots_deinit(&w->dots);
}

static void look_for_twin(struct witness *w, struct bytes key, const struct row *row)
{
    struct bytes value = blob_bytes(row->payload);
    if (!w->unique || value.len == 0 || row->flags & ROW_UPDATED ||
        collection_is_page_key(key)) /* The pager repeats the put of a page. */
        return;
    uint32_t token = (uint32_t)hash64(key); /* A transaction may publish one value under several keys. */
    struct record *first = table_find(&w->stamped, token, value);
    if (!first)
        table_find_or_add(&w->stamped, token, value)->stamp = row->stamp;
    else if (stamp_cmp(first->stamp, row->stamp) != 0)
        table_find_or_add(&w->twins, 0, key)->stamp = row->stamp;
}

void witness_written(struct witness *w, struct bytes key, const struct row *row)
{
    if (row_is_mergeable(row)) {
        dots_inspect(&w->dots, key, row);
        return;
    }
    const struct record *grave = table_find(&w->purged, 0, key);
    if (grave && stamp_cmp(row->stamp, grave->stamp) < 0 && !table_find(&w->risen, 0, key) &&
        !table_find(&w->lost, 0, key))
        table_find_or_add(&w->risen, 0, key)->stamp = row->stamp;
    look_for_twin(w, key, row);
}

void witness_merged(struct witness *w, struct bytes key, const struct row *input, const struct row *merged,
                    uint32_t node, uint64_t now_us)
{
    struct row visible = *input;
    if (!row_is_wrapped(merged) ||
        (row_is_wrapped(input) && wrapped_visible_header(blob_bytes(input->payload), &visible)))
        return;
    bool is_put = visible.kind == ROW_REGISTER && !(visible.flags & ROW_UPDATED);
    if (is_put && stamp_cmp(row_visible_stamp(merged), visible.stamp) < 0 &&
        !witness_may_be_purged(w, key, visible.stamp) && !w->undone.key.len) {
        w->undone = (struct undone_put){
            .put = visible.stamp, .kept = row_visible_stamp(merged), .node = node, .at_us = now_us};
        KV_ASSERT(buf_append(&w->undone.key, key) == KV_OK);
    }
}

void witness_purged(struct witness *w, struct bytes key, struct stamp stamp)
{
    struct record *grave = table_find_or_add(&w->purged, 0, key);
    if (stamp_cmp(stamp, grave->stamp) > 0)
        grave->stamp = stamp;
}

void witness_bad_drop(struct witness *w, uint32_t node, const char *why)
{
    if (!w->bad_drop.why)
        w->bad_drop = (struct bad_drop){why, node};
}

void witness_expired(struct witness *w, uint32_t node, const struct row *row, const struct row *tombstone,
                     uint64_t by_hlc)
{
    if (row_is_wrapped(row) || row_is_mergeable(row) || row_is_root(row))
        witness_bad_drop(w, node, "one held a lock, a version, a mergeable state or a root");
    if (!row_is_dead(row, by_hlc))
        witness_bad_drop(w, node, "one had not expired");
    if (!row_is_dead(tombstone, 0))
        witness_bad_drop(w, node, "a lagging clock takes the remaining row for alive");
    if (stamp_cmp(row->stamp, tombstone->stamp) != 0 || (row->flags ^ tombstone->flags) & ROW_ROUND_FLAGS)
        witness_bad_drop(w, node, "the tombstone has another place in the key's order");
}

void witness_lost(struct witness *w, struct bytes key)
{
    (void)table_find_or_add(&w->lost, 0, key);
}

bool witness_may_be_purged(const struct witness *w, struct bytes key, struct stamp stamp)
{
    const struct record *grave = table_find(&w->purged, 0, key);
    return grave && stamp_cmp(stamp, grave->stamp) <= 0;
}
