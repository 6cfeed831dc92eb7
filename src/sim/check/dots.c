#include "sim/check/dots.h"

#include <stdio.h>
#include <stdlib.h>

#include "model/causal/causal.h"
#include "sim/world/internal.h"

enum subject { VECTOR_ENTRY = 1, DOT_OF_VALUE, VALUE };

void dots_deinit(struct dots *d)
{
    map_deinit_freeing(&d->meanings);
}

static uint64_t hash_dot(const struct causal_actor *actor, uint64_t count)
{
    return hash64_mix(hash64_mix(hash64_mix(actor->born_hlc) + actor->nonce) + actor->member_id) + count;
}

/* Records the meaning of a new name, and returns false if a known name had another meaning. */
static bool is_consistent(struct dots *d, struct bytes key, enum subject subject, uint64_t name,
                          uint64_t meaning)
{
    uint64_t slot = hash64_seeded(key, hash64_mix(name) + subject);
    uint64_t *first = map_get(&d->meanings, slot);
    if (first)
        return *first == meaning;
    first = sim_must(malloc(sizeof *first));
    *first = meaning;
    KV_ASSERT(map_set(&d->meanings, slot, first) == KV_OK);
    d->judged++;
    return true;
}

static void report(struct dots *d, struct bytes key, const struct causal_actor *actor, uint64_t count,
                   const char *problem)
{
    if (d->violation[0])
        return;
    (void)snprintf(d->key, sizeof d->key, "%.*s", (int)key.len, (const char *)key.data);
    (void)snprintf(d->violation, sizeof d->violation,
                   "for the key \"%s\", dot %llu of the actor that member %u began at t=%lld %s", d->key,
                   (unsigned long long)count, actor->member_id,
                   (long long)hlc_to_ms(actor->born_hlc) - (long long)SIM_WALL_MS, problem);
}

void dots_inspect(struct dots *d, struct bytes key, const struct row *row)
{
    struct causal_state state;
    if (!row_is_mergeable(row))
        return;
    KV_ASSERT(causal_decode(row_view_of(row), &state) == KV_OK);
    for (size_t i = 0; i < state.seen.len; i++) {
        const struct causal_entry *e = &state.seen.entries[i];
        if (!is_consistent(d, key, VECTOR_ENTRY, hash_dot(&e->actor, e->count),
                           hash64_mix(e->last_hlc) + e->total))
            report(d, key, &e->actor, e->count, "names two operations");
    }
    for (size_t i = 0; i < state.value_count; i++) {
        const struct causal_value *v = &state.values[i];
        uint64_t dot = hash_dot(&v->actor, v->count), value = hash64(v->bytes);
        if (!is_consistent(d, key, DOT_OF_VALUE, dot, value))
            report(d, key, &v->actor, v->count, "names two values");
        if (state.kind == ROW_CAUSAL && !is_consistent(d, key, VALUE, value, dot))
            report(d, key, &v->actor, v->count, "names a put that already has another dot");
    }
    causal_state_deinit(&state);
}
