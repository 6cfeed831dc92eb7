/* See guarded.h. */
#include "model/guarded.h"

#include "base/mutant.h"
#include "kv_error.h"
#include "model/causal/flatten.h"
#include "model/clock.h"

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

/* The row comes straight from a write, and no round has made it. */
static bool is_unballoted(const struct row *row)
{
    return row_is_put(row) || row_is_mergeable(row);
}

/* Presents any row as a wrapped row, whose `ballot` is that of row_ballot. */
static int split(struct row_view row, struct wrapped *out)
{
    *out = (struct wrapped){.visible = row.head, .visible_payload = row.payload};
    int status = KV_OK;
    if (row_is_wrapped(&row.head))
        status = row.payload.len ? wrapped_decode(&row.head, row.payload, out) : KV_E_AGAIN;
    out->visible.flags &= (uint8_t)~ROW_GUARDED;
    if (!is_unballoted(&row.head) && !row_is_overlaid(&row.head))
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

static struct row_view value_of(const struct wrapped *parts)
{
    return (struct row_view){parts->visible, parts->visible_payload};
}

static bool has_payload(struct row_view value)
{
    return row_sizes_agree(&value.head, value.payload.len);
}

static int overlay(struct wrapped round, struct row_view value, struct row *out)
{
    if (!has_payload(value))
        return KV_E_AGAIN;
    round.visible = value.head;
    round.visible_payload = value.payload;
    round.lock.displaced = true;
    int status = wrapped_encode(&round, out);
    if (status == KV_OK)
        out->stamp = overlay_stamp(round.ballot, value.head.stamp);
    return status;
}

/* Leaves `out` absent if the write adds nothing to the value of the round. */
static int add_write(const struct wrapped *round, struct row_view write, struct row *out)
{
    struct row_view value = value_of(round);
    if (!rows_merge_by_stamp(&value.head, &write.head) && (!has_payload(value) || !has_payload(write)))
        return KV_E_AGAIN;
    enum merge_result result;
    struct row joined;
    int status = causal_merge_values(value, write, &result, &joined);
    if (status == KV_OK && result != MERGE_FIRST)
        status = overlay(*round, result == MERGE_NEW ? row_view_of(&joined) : write, out);
    row_release(&joined);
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
    int status = is_unballoted(&other->visible) ? add_write(round, value_of(other), merged) : KV_OK;
    if (row_is_absent(merged))
        return status;
    *result = MERGE_NEW;
    /* Of two states under one ballot, the one with the lower stamp may contain the other. */
    if (stamp_cmp(merged->stamp, (first ? b : a).head.stamp) == 0) {
        *result = first ? MERGE_SECOND : MERGE_FIRST;
        row_release(merged);
    }
    return KV_OK;
}

struct stamp row_ballot(struct row_view row)
{
    struct wrapped parts;
    if (row_is_overlaid(&row.head) && split(row, &parts) == KV_OK)
        return parts.ballot;
    return is_unballoted(&row.head) ? (struct stamp){0} : row.head.stamp;
}

struct stamp row_unabsorbed_put(struct row_view row)
{
    struct row shown = row_is_overlaid(&row.head) ? row_visible_header(&row.head, row.payload) : row.head;
    return row_is_put(&shown) ? shown.stamp : (struct stamp){0};
}

struct stamp row_position(struct row_view row)
{
    if (row_is_overlaid(&row.head))
        return stamp_max(row_ballot(row), row_unabsorbed_put(row));
    return row_is_mergeable(&row.head) ? (struct stamp){0} : row.head.stamp;
}

/* A node takes a request until it is ROW_AGE_MAX_MS old, and then answers within the request's timeout. */
bool row_may_be_refused(const struct row *row, uint64_t hlc)
{
    return (row->flags & ROW_UPDATED) && !row_is_overlaid(row) &&
           !hlc_is_older(row->stamp.hlc, hlc, ROW_AGE_MAX_MS + TIMEOUT_MAX_US / 1000);
}

bool row_shows_state(struct row_view row)
{
    struct row visible = row_visible_header(&row.head, row.payload);
    return row_is_mergeable(&visible);
}

int row_unguard(struct row *row)
{
    int status = row_is_guarded(row) ? row_unwrap(row) : KV_OK;
    row->flags &= (uint8_t)~ROW_GUARDED;
    return status;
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
