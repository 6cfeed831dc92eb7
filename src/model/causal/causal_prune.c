/* Pruning of the version vectors in one row. server/repair/prune.h establishes when that is safe. */
#include "model/causal/causal_internal.h"

#include "kv_error.h"

/* The seal is the birth of an actor, so that the floor which replaces it has the same time. */
int causal_seal(struct row_view row, uint64_t born_hlc, struct row *out, uint64_t *sealed_hlc)
{
    struct causal_state s;
    *out = row_absent();
    int status = causal_decode(row, &s);
    if (status != KV_OK)
        return status;
    if (s.sealed_hlc == 0)
        s.sealed_hlc = vector_sum(&s.seen, born_hlc).born_hlc;
    *sealed_hlc = s.sealed_hlc;
    bool is_new = s.sealed_hlc > s.seen.floor.born_hlc && s.sealed_hlc > s.reset.stamp.hlc;
    status = is_new ? state_to_row(&s, out) : KV_E_NOT_FOUND;
    causal_state_deinit(&s);
    return status;
}

bool causal_is_sealed(struct row_view row, uint64_t born_hlc)
{
    struct causal_state s;
    bool is_sealed = causal_decode(row, &s) == KV_OK && s.sealed_hlc >= born_hlc;
    causal_state_deinit(&s);
    return is_sealed;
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
    if (s.sealed_hlc <= born_hlc)
        s.sealed_hlc = 0;
    status = state_to_row(&s, out);
    causal_state_deinit(&s);
    return status;
}

bool causal_floors_overlap(const struct causal_state *a, const struct causal_state *b)
{
    const struct causal_vector *later = a->seen.floor.born_hlc > b->seen.floor.born_hlc ? &a->seen : &b->seen;
    const struct causal_vector *earlier = later == &a->seen ? &b->seen : &a->seen;
    return later->floor.born_hlc != earlier->floor.born_hlc &&
           vector_sum(earlier, later->floor.born_hlc).count > 0;
}
