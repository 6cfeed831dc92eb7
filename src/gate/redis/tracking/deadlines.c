#include "gate/redis/tracking/deadlines.h"

#include <stdlib.h>

#include "base/hash.h"
#include "base/list.h"
#include "kv_error.h"

struct deadline {
    struct map_link same_hash;
    struct heap_node time;
    uint32_t len;
    bool recurs;
    uint8_t key[];
};

/* The map and the heap need about twice as much for a key as the struct does. */
static size_t cost_of(struct bytes key)
{
    return 3 * sizeof(struct deadline) + key.len;
}

static struct deadline *find(const struct deadlines *all, struct bytes key)
{
    for (struct map_link *it = map_get(&all->by_key, hash64(key)); it; it = it->next) {
        struct deadline *d = container_of(it, struct deadline, same_hash);
        if (bytes_eq(bytes_of(d->key, d->len), key))
            return d;
    }
    return NULL;
}

bool deadlines_contain(const struct deadlines *all, struct bytes key)
{
    return find(all, key) != NULL;
}

bool deadlines_recur(const struct deadlines *all, struct bytes key)
{
    const struct deadline *d = find(all, key);
    return d && d->recurs;
}

int deadlines_add(struct deadlines *all, struct bytes key, uint64_t at_ms, bool recurs)
{
    struct deadline *d = find(all, key);
    if (d) {
        d->recurs |= recurs;
        return at_ms < d->time.at ? heap_set(&all->by_time, &d->time, at_ms) : KV_OK;
    }
    d = calloc(1, sizeof *d + key.len);
    if (!d || map_push(&all->by_key, hash64(key), &d->same_hash) != KV_OK) {
        free(d);
        return KV_E_NO_MEMORY;
    }
    d->len = (uint32_t)key.len;
    d->recurs = recurs;
    memcpy(d->key, key.data, key.len);
    all->bytes += cost_of(key);
    int rc = heap_set(&all->by_time, &d->time, at_ms);
    if (rc != KV_OK)
        deadlines_remove(all, key);
    return rc;
}

void deadlines_remove(struct deadlines *all, struct bytes key)
{
    struct deadline *d = find(all, key);
    if (!d)
        return;
    map_drop(&all->by_key, hash64(key), &d->same_hash);
    heap_remove(&all->by_time, &d->time);
    all->bytes -= cost_of(key);
    free(d);
}

bool deadlines_due(const struct deadlines *all, uint64_t now_ms, struct bytes *key)
{
    struct heap_node *first = heap_first(&all->by_time);
    if (!first || first->at > now_ms)
        return false;
    const struct deadline *d = container_of(first, struct deadline, time);
    *key = bytes_of(d->key, d->len);
    return true;
}

void deadlines_clear(struct deadlines *all)
{
    for (struct bytes key; deadlines_due(all, UINT64_MAX, &key);)
        deadlines_remove(all, key);
    map_deinit(&all->by_key);
    heap_deinit(&all->by_time);
    *all = (struct deadlines){0};
}
