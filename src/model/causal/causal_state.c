/* The merge of two decoded states of one kind. */
#include "model/causal/causal_internal.h"

#include "kv_error.h"

#include <stdlib.h>

/* If both rows have the same reset, a context that covered its value in either of them has covered it for good. */
static void reset_merge(struct causal_reset *r, const struct causal_reset *other)
{
    int order = stamp_cmp(other->stamp, r->stamp);
    if (order > 0 || (order == 0 && !other->is_sibling))
        *r = *other;
}

/* A value that only one state has is new to the other, unless the other's vector covers its dot: then an operation
 * there has replaced or removed it. */
static bool survives(const struct causal_value *v, const struct causal_state *lacking)
{
    MUTANT(causal_keeps_replaced, return true);
    MUTANT(causal_drops_sibling, if (vector_sum(&lacking->seen, UINT64_MAX).last_hlc > v->hlc) return false);
    return !vector_covers(&lacking->seen, &v->actor, v->count);
}

static int values_merge(struct causal_state *s, const struct causal_state *other)
{
    if (s->value_count == 0 && other->value_count == 0)
        return KV_OK;
    struct causal_value *merged = malloc((s->value_count + other->value_count) * sizeof *merged);
    if (!merged)
        return KV_E_NO_MEMORY;
    size_t len = 0;
    for (size_t i = 0, j = 0; i < s->value_count || j < other->value_count;) {
        int order = i == s->value_count       ? 1
                    : j == other->value_count ? -1
                                              : value_cmp(&s->values[i], &other->values[j]);
        struct causal_value v = order <= 0 ? s->values[i] : other->values[j];
        if (order == 0 && other->values[j].hlc > v.hlc)
            v.hlc = other->values[j].hlc;
        if (v.hlc > s->reset.stamp.hlc && (order == 0 || survives(&v, order < 0 ? other : s)))
            merged[len++] = v;
        i += order <= 0;
        j += order >= 0;
    }
    free(s->values);
    s->values = merged;
    s->value_count = len;
    return KV_OK;
}

int state_merge(struct causal_state *s, const struct causal_state *other)
{
    reset_merge(&s->reset, &other->reset);
    int status = values_merge(s, other);
    if (status == KV_OK)
        status = vector_merge(&s->seen, &other->seen);
    if (status == KV_OK)
        status = vector_merge(&s->cancelled, &other->cancelled);
    vector_forget(&s->seen, s->reset.stamp.hlc);
    vector_forget(&s->cancelled, s->reset.stamp.hlc);
    if (other->sealed_hlc > s->sealed_hlc)
        s->sealed_hlc = other->sealed_hlc;
    if (s->sealed_hlc <= s->seen.floor.born_hlc || s->sealed_hlc <= s->reset.stamp.hlc)
        s->sealed_hlc = 0;

    /* The reset can take a floor away, and every value must remain covered by the vector. */
    size_t kept = 0;
    for (size_t i = 0; i < s->value_count; i++)
        if (vector_covers(&s->seen, &s->values[i].actor, s->values[i].count))
            s->values[kept++] = s->values[i];
    s->value_count = kept;
    return status;
}
