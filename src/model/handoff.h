/* What a store does when the row of a hint has been delivered. The real store and the simulator's share this rule. */
#ifndef MODEL_HANDOFF_H
#define MODEL_HANDOFF_H

#include "model/row.h"

/* What the node that kept the hint is to the key. */
enum handoff_role {
    HANDOFF_REPLICA,  /* It keeps the row, and anti-entropy compares the row with the other replicas. */
    HANDOFF_FALLBACK, /* It drops the row with the last hint. */
    HANDOFF_SPARE,    /* It is no replica, and keeps the row only for now. */
};

enum handoff_verdict {
    HANDOFF_DONE,   /* The hint can be deleted. */
    HANDOFF_NEWER,  /* The hint now stands for a later write. */
    HANDOFF_CHANGED /* The row has changed since it was read, and must be delivered again. */
};

static inline enum handoff_role handoff_role_of(bool drop_row, bool fallback)
{
    return drop_row ? HANDOFF_FALLBACK : fallback ? HANDOFF_SPARE : HANDOFF_REPLICA;
}

/* `row` is the header of the stored row. A write with a smaller stamp can add to a mergeable or guarded row without raising
 * the stamp of its hint, so only an equal stamp proves that they were delivered. A replica need not insist on that, and
 * would never get rid of the hint of a busy key. */
static inline enum handoff_verdict handoff_judge(const struct row *row, struct stamp hint,
                                                 struct stamp delivered, enum handoff_role role)
{
    int order = stamp_cmp(row->stamp, delivered);
    if (row_has_parts(row) && order == 0)
        return HANDOFF_DONE;
    /* A merge can lower the stamp of such a row, and a plain write without a hint can then replace the row. A higher hint
     * therefore proves that a later write will start another pass only if the stored row is that write. */
    if (stamp_cmp(hint, delivered) > 0)
        return !row_has_parts(row) && stamp_cmp(row->stamp, hint) == 0 ? HANDOFF_NEWER : HANDOFF_CHANGED;
    bool changed = row_has_parts(row) ? role != HANDOFF_REPLICA : role == HANDOFF_FALLBACK && order > 0;
    MUTANT(handoff_trusts_timestamp, changed = changed && !row_has_parts(row));
    return changed ? HANDOFF_CHANGED : HANDOFF_DONE;
}

#endif
