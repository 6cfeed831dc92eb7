/* See expired.h. */
#include "model/garbage/expired.h"

#include "model/clock.h"
#include "model/paged.h"

uint64_t row_payload_expiry(const struct row *head)
{
    bool wrapped = head->flags & ROW_WRAPPED;
    MUTANT(expiry_drops_wrapped, wrapped = false);
    MUTANT(expiry_drops_lock, if (head->flags & ROW_LOCKED) return head->stamp.hlc);
    if (head->kind != ROW_REGISTER || wrapped || !head->expires_hlc || !head->raw_size)
        return 0;
    return head->expires_hlc > head->stamp.hlc ? head->expires_hlc : head->stamp.hlc;
}

struct row row_without_expired_payload(const struct row *row, uint64_t by_hlc)
{
    bool is_root = row_is_root(row);
    MUTANT(expiry_drops_root, is_root = false);
    MUTANT(expiry_ignores_renewal, by_hlc = UINT64_MAX);
    if (!row_payload_has_expired(row, by_hlc) || is_root)
        return row_absent();
    struct row tombstone = {
        .kind = ROW_REGISTER, .flags = ROW_TOMBSTONE | (row->flags & ROW_ROUND_FLAGS), .stamp = row->stamp};
    MUTANT(expiry_restamps, tombstone.stamp.hlc = by_hlc);
    MUTANT(expiry_forgets_round, tombstone.flags = ROW_TOMBSTONE);
    MUTANT(expiry_empties_value, tombstone.flags ^= ROW_TOMBSTONE; tombstone.expires_hlc = row->expires_hlc);
    return tombstone;
}

bool row_may_have_expired(const struct row *visible, uint64_t hlc, uint32_t keep_ms)
{
    if (row_is_absent(visible))
        return false;
    /* The reader's clock may lag behind that of the node which has dropped the payload. */
    return row_is_dead(visible, 0) ? hlc_is_older(visible->stamp.hlc, hlc, keep_ms / 2)
                                   : row_is_dead(visible, hlc);
}
