/* See guarded.h. */
#include "model/guarded.h"

#include "base/mutant.h"
#include "kv_error.h"

static bool is_unwrapped_round(const struct row *row)
{
    return (row->flags & (ROW_UPDATED | ROW_WRAPPED)) == ROW_UPDATED;
}

bool rows_merge_by_stamp(const struct row *a, const struct row *b)
{
    if (!row_has_parts(a) && !row_has_parts(b))
        return true;
    if (row_is_mergeable(a) || row_is_mergeable(b))
        return false;
    MUTANT(order_put_replaces_lock, return true);
    int order = stamp_cmp(a->stamp, b->stamp);
    const struct row *high = order > 0 ? a : b, *low = order > 0 ? b : a;
    return order == 0 || row_is_absent(low) || is_unwrapped_round(high) ||
           (is_unwrapped_round(low) && (high->flags & ROW_UPDATED));
}

/* Presents any register as a wrapped row, whose `ballot` is that of row_ballot. */
static int split(struct row_view row, struct wrapped *out)
{
    *out = (struct wrapped){.visible = row.head, .visible_payload = row.payload};
    int status = KV_OK;
    if (row_is_wrapped(&row.head))
        status = row.payload.len ? wrapped_decode(&row.head, row.payload, out) : KV_E_AGAIN;
    if (!row_is_put(&row.head) && !row_is_overlaid(&row.head))
        out->ballot = row.head.stamp;
    return status;
}

static struct stamp overlay_stamp(struct stamp ballot, struct stamp put)
{
    uint64_t hlc = ballot.hlc > put.hlc ? ballot.hlc : put.hlc;
    uint64_t hash = hash64_mix(ballot.hlc + hash64_mix(ballot.origin));
    return (struct stamp){hlc < UINT64_MAX - 1 ? hlc + 1 : UINT64_MAX - 1,
                          hash64_mix(put.hlc + hash64_mix(put.origin + hash))};
}

static int overlay(struct wrapped round, const struct wrapped *put, struct row *out)
{
    if (!row_sizes_agree(&put->visible, put->visible_payload.len))
        return KV_E_AGAIN;
    round.visible = put->visible;
    round.visible_payload = put->visible_payload;
    round.lock.displaced = true;
    int status = wrapped_encode(&round, out);
    if (status == KV_OK)
        out->stamp = overlay_stamp(round.ballot, put->visible.stamp);
    return status;
}

int guarded_merge(struct row_view a, struct row_view b, enum merge_result *result, struct row *merged)
{
    struct wrapped x, y;
    int x_status = split(a, &x), y_status = split(b, &y);
    if (x_status == KV_E_AGAIN || y_status == KV_E_AGAIN)
        return KV_E_AGAIN;
    if (x_status != KV_OK || y_status != KV_OK) {
        *result = row_wins(&b.head, &a.head) ? MERGE_SECOND : MERGE_FIRST;
        return KV_OK;
    }
    int order = stamp_cmp(x.ballot, y.ballot);
    bool first = order ? order > 0 : stamp_cmp(x.visible.stamp, y.visible.stamp) >= 0;
    const struct wrapped *round = first ? &x : &y, *other = first ? &y : &x;
    *result = first ? MERGE_FIRST : MERGE_SECOND;
    MUTANT(order_abort_discards_put, if (stamp_cmp(other->visible.stamp, round->ballot) < 0) return KV_OK);
    if (!row_is_put(&other->visible) || stamp_cmp(other->visible.stamp, round->visible.stamp) <= 0)
        return KV_OK;
    *result = MERGE_NEW;
    return overlay(*round, other, merged);
}

struct stamp row_ballot(struct row_view row)
{
    struct wrapped parts;
    if (row_is_overlaid(&row.head) && split(row, &parts) == KV_OK)
        return parts.ballot;
    return row_is_put(&row.head) ? (struct stamp){0} : row.head.stamp;
}

struct stamp row_unabsorbed_put(struct row_view row)
{
    struct row visible;
    if (row_is_overlaid(&row.head) && wrapped_visible_header(row.payload, &visible) == KV_OK)
        return visible.stamp;
    return row_is_put(&row.head) ? row.head.stamp : (struct stamp){0};
}

int row_rewrap(struct row *row)
{
    struct wrapped parts;
    struct row wrapped;
    if (split(row_view_of(row), &parts) != KV_OK)
        return KV_E_CORRUPT;
    parts.ballot = (struct stamp){0};
    int status = wrapped_encode(&parts, &wrapped);
    if (status == KV_OK) {
        row_release(row);
        *row = wrapped;
    }
    return status;
}
