/* See recent.h. */
#include "server/acceptor/recent.h"

#include <stdlib.h>

#include "model/clock.h"

#define FIRST_CAP 256u

static uint64_t digest_of(uint64_t token, struct stamp put)
{
    return hash64_mix(put.hlc + hash64_mix(put.origin + token)) | UINT64_C(1) << 63;
}

static uint64_t *cell_of(const struct recent_generation *g, uint64_t digest)
{
    uint64_t mask = g->cap - 1, at = digest & mask;
    while (g->digests[at] && g->digests[at] != digest)
        at = (at + 1) & mask;
    return &g->digests[at];
}

static bool resize(struct recent_generation *g, uint32_t cap)
{
    struct recent_generation next = {calloc(cap, sizeof *next.digests), cap, g->count, g->newest_hlc};
    if (!next.digests)
        return false;
    for (uint32_t i = 0; i < g->cap; i++)
        if (g->digests[i])
            *cell_of(&next, g->digests[i]) = g->digests[i];
    free(g->digests);
    *g = next;
    return true;
}

void recent_add(struct recent *set, uint32_t limit, uint64_t token, struct stamp put)
{
    struct recent_generation *g = &set->young;
    if (g->count >= limit) {
        set->forgotten_hlc = hlc_merge(set->forgotten_hlc, set->old.newest_hlc);
        free(set->old.digests);
        set->old = *g;
        *g = (struct recent_generation){0};
    }
    if (2 * g->count >= g->cap && !resize(g, g->cap ? 2 * g->cap : FIRST_CAP)) {
        set->forgotten_hlc = hlc_merge(set->forgotten_hlc, put.hlc);
        return;
    }
    uint64_t digest = digest_of(token, put), *cell = cell_of(g, digest);
    g->count += !*cell;
    *cell = digest;
    g->newest_hlc = hlc_merge(g->newest_hlc, put.hlc);
}

static bool generation_has(const struct recent_generation *g, uint64_t token, struct stamp put)
{
    return g->count && put.hlc <= g->newest_hlc && *cell_of(g, digest_of(token, put));
}

bool recent_has(const struct recent *set, uint64_t token, struct stamp put)
{
    return generation_has(&set->young, token, put) || generation_has(&set->old, token, put);
}

void recent_deinit(struct recent *set)
{
    free(set->young.digests);
    free(set->old.digests);
}
