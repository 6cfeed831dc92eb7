#include "server/node/gateways.h"

#include <stdlib.h>

#include "base/assert.h"

struct gateway_entry {
    uint64_t expires_us;
    size_t len;
    uint8_t data[GATEWAY_REGISTRATION_MAX_BYTES];
};

void gateways_deinit(struct gateways *g)
{
    free(g->entries);
    *g = (struct gateways){0};
}

static void drop_expired(struct gateways *g, uint64_t now_us)
{
    for (uint32_t i = g->count; i-- > 0;)
        if (g->entries[i].expires_us <= now_us)
            memmove(&g->entries[i], &g->entries[--g->count], sizeof *g->entries);
}

static struct gateway_entry *find_or_add(struct gateways *g, const uint8_t *id)
{
    for (uint32_t i = 0; i < g->count; i++)
        if (memcmp(g->entries[i].data, id, GATEWAY_ID_BYTES) == 0)
            return &g->entries[i];
    if (g->count == GATEWAYS_MAX)
        return NULL;
    struct gateway_entry *entries = realloc(g->entries, (g->count + 1) * sizeof *entries);
    if (!entries)
        return NULL;
    g->entries = entries;
    return &entries[g->count++];
}

uint32_t gateways_register(struct gateways *g, uint64_t now_us, struct bytes registration,
                           struct arena *arena, const struct bytes **list)
{
    KV_ASSERT(registration.len >= GATEWAY_ID_BYTES && registration.len <= GATEWAY_REGISTRATION_MAX_BYTES);
    drop_expired(g, now_us);
    struct gateway_entry *entry = find_or_add(g, registration.data);
    if (entry) {
        entry->expires_us = now_us + GATEWAY_TTL_US;
        entry->len = registration.len;
        memcpy(entry->data, registration.data, registration.len);
    }
    struct bytes *copy = g->count ? arena_alloc(arena, g->count * sizeof *copy) : NULL;
    if (!copy)
        return 0;
    for (uint32_t i = 0; i < g->count; i++) {
        copy[i] = arena_copy(arena, bytes_of(g->entries[i].data, g->entries[i].len));
        if (!copy[i].data)
            return 0;
    }
    *list = copy;
    return g->count;
}
