/* Pruning of the version vectors in one row. repair/prune.h establishes when that is safe. */
#include "model/causal_internal.h"

#include "kv_error.h"

/* A key that each of three replicas has written once is not worth a round of messages to every member. */
#define ENTRIES_UNPRUNED_MAX 3u

bool causal_needs_pruning(struct row_view row)
{
    struct causal_state s;
    if (!row_is_mergeable(&row.head) || (row.head.flags & ROW_TOMBSTONE) || causal_decode(row, &s) != KV_OK)
        return false;
    bool needs = s.seen.len > 1 && s.seen.len + s.cancelled.len > ENTRIES_UNPRUNED_MAX;
    causal_state_deinit(&s);
    return needs;
}

/* A floor stands for all operations of its actors. The cancelled vector can therefore be pruned only up to an actor
 * whose operations, and those of all older actors, were all observed by deletes. */
static void prune_cancelled(struct causal_state *s, uint64_t born_hlc)
{
    for (size_t i = s->cancelled.len; i > 0; i--) {
        uint64_t cut = s->cancelled.entries[i - 1].actor.born_hlc;
        if (cut <= born_hlc && cut >= s->seen.floor.born_hlc &&
            vector_sum(&s->cancelled, cut).count == vector_sum(&s->seen, cut).count) {
            vector_prune(&s->cancelled, cut);
            return;
        }
    }
}

int causal_prune(struct row_view row, uint64_t born_hlc, struct row *out)
{
    struct causal_state s;
    *out = row_absent();
    int status = causal_decode(row, &s);
    if (status != KV_OK)
        return status;
    prune_cancelled(&s, born_hlc);
    vector_prune(&s.seen, born_hlc);
    status = state_to_row(&s, out);
    causal_state_deinit(&s);
    return status;
}
