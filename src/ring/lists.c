/* Allocation and sharing of preference lists. The placement algorithm that fills them is in place.c. */
#include "ring/place.h"

#include <stdlib.h>

#include "kv_error.h"

static uint32_t min_u32(uint32_t a, uint32_t b)
{
    return a < b ? a : b;
}

static int allocate_and_fill(struct ring_lists *l)
{
    const struct ring_value *value = &l->of;
    l->homes = min_u32(value->replicas, value->member_count);
    l->width = min_u32(PREFERENCE_MAX, value->member_count);
    l->table = calloc((size_t)value->partitions * l->width, sizeof *l->table);
    l->owned = calloc(value->member_count, sizeof *l->owned);
    return l->table && l->owned ? ring_lists_fill(l) : KV_E_NO_MEMORY;
}

int ring_lists_create(struct ring_value *of, struct ring_lists **out)
{
    *out = NULL;
    struct ring_lists *l = calloc(1, sizeof *l);
    if (!l) {
        ring_value_deinit(of);
        return KV_E_NO_MEMORY;
    }
    l->users = 1;
    l->of = *of;
    int status = allocate_and_fill(l);
    if (status == KV_OK)
        *out = l;
    else
        ring_lists_release(l);
    return status;
}

bool ring_lists_fit(const struct ring_lists *l, const struct ring_value *of)
{
    if (l->of.partitions != of->partitions || l->of.replicas != of->replicas ||
        l->of.member_count != of->member_count)
        return false;
    for (uint32_t i = 0; i < of->member_count; i++) {
        const struct member *a = &l->of.members[i], *b = &of->members[i];
        if (a->id != b->id || a->weight != b->weight || strcmp(a->zone, b->zone) != 0)
            return false;
    }
    return true;
}

struct ring_lists *ring_lists_share(struct ring_lists *l)
{
    l->users++;
    return l;
}

void ring_lists_release(struct ring_lists *l)
{
    if (!l || --l->users > 0)
        return;
    ring_value_deinit(&l->of);
    free(l->table);
    free(l->owned);
    free(l);
}
