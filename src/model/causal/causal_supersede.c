/* Makes a state that brings saved values back, in one step and beyond the limits of an operation. */
#include "model/causal/causal_internal.h"

#include "kv_error.h"
#include "model/clock.h"

#include <stdlib.h>

static int compare_values(const void *a, const void *b)
{
    return value_cmp(a, b);
}

/* The dots follow the order of the original writes, so that the newest sibling stays the newest. */
static int compare_times(const void *a, const void *b)
{
    const struct causal_value *x = a, *y = b;
    return x->hlc != y->hlc ? u64_cmp(x->hlc, y->hlc) : value_cmp(x, y);
}

static int take_values(struct causal_state *s, const struct causal_state *saved, struct causal_entry *e)
{
    struct causal_value *values = calloc(saved->value_count + 1, sizeof *values);
    size_t len = 0;
    if (!values)
        return KV_E_NO_MEMORY;
    if (saved->reset.is_sibling)
        values[len++].bytes = saved->reset.value;
    for (size_t i = 0; i < saved->value_count; i++)
        if (saved->kind != ROW_SET || i == 0 || !bytes_eq(saved->values[i].bytes, saved->values[i - 1].bytes))
            values[len++] = saved->values[i];
    qsort(values, len, sizeof *values, compare_times);
    for (size_t i = 0; i < len; i++) {
        e->count = i + 1;
        e->last_hlc = e->actor.born_hlc + (saved->kind == ROW_CAUSAL ? i : 0);
        values[i] = (struct causal_value){values[i].bytes, e->actor, e->count, e->last_hlc};
    }
    qsort(values, len, sizeof *values, compare_values);
    free(s->values);
    s->values = values;
    s->value_count = len;
    return KV_OK;
}

int causal_supersede(struct row_view live, struct row_view saved, struct row *out)
{
    struct causal_state s = {0}, wanted;
    *out = row_absent();
    int status = causal_decode(saved, &wanted);
    if (status == KV_OK)
        status = causal_decode_as(live, wanted.kind, &s);
    uint64_t born_hlc = hlc_merge(live.head.stamp.hlc, saved.head.stamp.hlc) + 1;
    struct causal_entry e = {.actor = {.born_hlc = born_hlc, .nonce = saved.head.stamp.origin},
                             .count = 1,
                             .last_hlc = born_hlc,
                             .total = (uint64_t)causal_counter_value(&wanted)};
    s.reset = (struct causal_reset){.stamp = s.reset.stamp};
    if (status == KV_OK)
        status = s.kind == ROW_COUNTER ? vector_merge(&s.cancelled, &s.seen) : take_values(&s, &wanted, &e);
    if (status == KV_OK)
        status = vector_merge(&s.seen, &(struct causal_vector){.entries = &e, .len = 1});
    if (status == KV_OK)
        status = state_to_row(&s, out);
    causal_state_deinit(&s);
    causal_state_deinit(&wanted);
    return status;
}
