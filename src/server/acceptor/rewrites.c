/* The pace of rewrites. A replica that does not vouch for an old row makes every strict read of it ask another replica. When such a
 * read finds the row, the replica therefore asks the key's proposer to write the row again under a new ballot. The value and the
 * version stay. No reader waits for that, and a request that is lost is made again by a later read. */
#include "server/acceptor/internal.h"

#define REWRITE_BYTES_PER_US 8u
#define REWRITE_BURST_US     UINT64_C(100000)

/* A recent put is about to be confirmed, a lock is about to be released, and the next ring raises the floors again. */
static bool is_worthwhile(const struct acceptor_step *at, const struct row *row)
{
    return hlc_is_older(row->stamp.hlc, at->hlc, RESERVATION_US / 1000) && !row_is_locked(row) &&
           at->ring->value.phase == RING_STABLE;
}

bool acceptor_asks_rewrite(struct acceptor *a, const struct acceptor_step *at, uint64_t token,
                           const struct row *row)
{
    struct rewrites *all = &a->rewrites;
    uint64_t *next_us = &all->next_us[token % REWRITE_SLOTS];
    if (at->now_us < *next_us || at->now_us + REWRITE_BURST_US < all->paid_us || !is_worthwhile(at, row))
        return false;
    *next_us = at->now_us + REWRITE_PAUSE_US;
    all->paid_us = max_u64(all->paid_us, at->now_us) + row->raw_size / REWRITE_BYTES_PER_US;
    all->asked++;
    return true;
}
