/* Version vectors with a floor. */
#include "model/causal/causal_internal.h"

#include "kv_error.h"

#include <stdlib.h>

int actor_cmp(const struct causal_actor *a, const struct causal_actor *b)
{
    if (a->born_hlc != b->born_hlc)
        return u64_cmp(a->born_hlc, b->born_hlc);
    return a->member_id != b->member_id ? u64_cmp(a->member_id, b->member_id) : u64_cmp(a->nonce, b->nonce);
}

static int actor_entry_cmp(const void *actor, const void *entry)
{
    return actor_cmp(actor, &((const struct causal_entry *)entry)->actor);
}

struct causal_entry *vector_find(const struct causal_vector *v, const struct causal_actor *actor)
{
    return v->len ? bsearch(actor, v->entries, v->len, sizeof *v->entries, actor_entry_cmp) : NULL;
}

bool vector_covers(const struct causal_vector *v, const struct causal_actor *actor, uint64_t count)
{
    if (actor->born_hlc <= v->floor.born_hlc)
        return true;
    const struct causal_entry *e = vector_find(v, actor);
    return e && e->count >= count;
}

/* The first field decides between rows that nodes wrote. The other fields make the order total, so that replicas
 * converge even on a row that a client made up. */
static bool floor_is_later(const struct causal_floor *a, const struct causal_floor *b)
{
    const uint64_t x[] = {a->born_hlc, a->count, a->last_hlc, a->prunings, a->total};
    const uint64_t y[] = {b->born_hlc, b->count, b->last_hlc, b->prunings, b->total};
    for (size_t i = 0; i < sizeof x / sizeof x[0]; i++)
        if (x[i] != y[i])
            return x[i] > y[i];
    return false;
}

static struct causal_entry later_entry(const struct causal_entry *a, const struct causal_entry *b)
{
    int order = u64_cmp(a->count, b->count);
    if (order == 0)
        order = a->last_hlc != b->last_hlc ? u64_cmp(a->last_hlc, b->last_hlc) : u64_cmp(a->total, b->total);
    struct causal_entry later = order >= 0 ? *a : *b;
    MUTANT(counter_sums_replicas, later.total = order ? a->total + b->total : later.total);
    return later;
}

int vector_merge(struct causal_vector *v, const struct causal_vector *other)
{
    struct causal_vector merged = {.floor =
                                       floor_is_later(&other->floor, &v->floor) ? other->floor : v->floor};
    if (v->len == 0 && other->len == 0) {
        v->floor = merged.floor;
        return KV_OK;
    }
    merged.entries = malloc((v->len + other->len) * sizeof *merged.entries);
    if (!merged.entries)
        return KV_E_NO_MEMORY;
    for (size_t i = 0, j = 0; i < v->len || j < other->len;) {
        int order = i == v->len       ? 1
                    : j == other->len ? -1
                                      : actor_cmp(&v->entries[i].actor, &other->entries[j].actor);
        struct causal_entry e = order < 0   ? v->entries[i]
                                : order > 0 ? other->entries[j]
                                            : later_entry(&v->entries[i], &other->entries[j]);
        i += order <= 0;
        j += order >= 0;
        if (e.actor.born_hlc > merged.floor.born_hlc)
            merged.entries[merged.len++] = e;
    }
    free(v->entries);
    *v = merged;
    return KV_OK;
}

void vector_forget(struct causal_vector *v, uint64_t hlc)
{
    if (v->floor.last_hlc <= hlc)
        v->floor = (struct causal_floor){0};
    size_t kept = 0;
    for (size_t i = 0; i < v->len; i++)
        if (v->entries[i].last_hlc > hlc)
            v->entries[kept++] = v->entries[i];
    v->len = kept;
}

struct causal_floor vector_sum(const struct causal_vector *v, uint64_t born_hlc)
{
    struct causal_floor sum = v->floor;
    for (size_t i = 0; i < v->len && v->entries[i].actor.born_hlc <= born_hlc; i++) {
        const struct causal_entry *e = &v->entries[i];
        sum.born_hlc = e->actor.born_hlc;
        sum.count += e->count;
        sum.total += e->total;
        if (e->last_hlc > sum.last_hlc)
            sum.last_hlc = e->last_hlc;
    }
    return sum;
}

void vector_prune(struct causal_vector *v, uint64_t born_hlc)
{
    size_t pruned = 0;
    while (pruned < v->len && v->entries[pruned].actor.born_hlc <= born_hlc)
        pruned++;
    if (pruned == 0)
        return;
    v->floor = vector_sum(v, born_hlc);
    v->floor.prunings++;
    v->len -= pruned;
    memmove(v->entries, v->entries + pruned, v->len * sizeof *v->entries);
}
