/* The pager's life cycle, and its cache, which evicts the least recently used page. */
#include <stdlib.h>

#include "base/assert.h"
#include "collection/pager/state.h"
#include "model/limits.h"

#define CACHE_SHARE_MAX 4U /* One page may take a quarter of the cache. */

struct pager_config pager_defaults(void)
{
    return (struct pager_config){.patience_ms = 5000,
                                 .grace_ms = 10000,
                                 .abandon_ms = 60000,
                                 .scan_ms = 30000,
                                 .partitions = RING_PARTITIONS};
}

struct pager *pager_create(const struct pager_port *port, const struct pager_config *config, uint64_t seed)
{
    KV_ASSERT(config->partitions > 0);
    struct pager *pager = malloc(sizeof *pager);
    if (!pager)
        return NULL;
    *pager = (struct pager){.port = *port, .config = *config};
    prng_init(&pager->prng, seed);
    page_set_init(&pager->cache);
    page_set_init(&pager->fetches);
    list_init(&pager->tasks);
    return pager;
}

void pager_destroy(struct pager *pager)
{
    if (!pager)
        return;
    pager->is_closing = true;
    while (!list_empty(&pager->tasks)) {
        struct task *task = container_of(pager->tasks.next, struct task, link);
        task_check(task, KV_E_CLOSED);
        task_end(task);
    }
    schedule_destroy(pager->schedule);
    page_set_clear(&pager->cache);
    page_set_clear(&pager->fetches);
    free(pager);
}

static void lock(const struct pager *pager)
{
    if (pager->config.lock)
        pager->config.lock(pager->config.lock_arg);
}

static void unlock(const struct pager *pager)
{
    if (pager->config.unlock)
        pager->config.unlock(pager->config.lock_arg);
}

struct pager_stats pager_stats(struct pager *pager)
{
    lock(pager);
    struct pager_stats stats = pager->stats;
    stats.cache_bytes = pager->cache.bytes;
    unlock(pager);
    return stats;
}

struct bytes cache_find(struct pager *pager, struct bytes key, const struct page_id *id, struct arena *arena)
{
    struct bytes page = {0};
    lock(pager);
    struct page_record *record = page_set_find(&pager->cache, key, id);
    if (record) {
        list_remove(&record->link);
        list_push_back(&pager->cache.records, &record->link);
        pager->stats.cache_hits++;
        page = arena_copy(arena, blob_bytes(record->page));
    }
    unlock(pager);
    return page;
}

void cache_add(struct pager *pager, struct bytes key, const struct page_id *id, struct bytes page)
{
    struct page_set *cache = &pager->cache;
    if (page.len == 0 || page.len > pager->config.cache_bytes / CACHE_SHARE_MAX)
        return;
    lock(pager);
    struct page_record *record = page_set_note(cache, key, id);
    if (record && page_set_keep(cache, record, page) != KV_OK)
        page_set_remove(cache, record);
    while (cache->bytes > pager->config.cache_bytes)
        page_set_remove(cache, container_of(cache->records.next, struct page_record, link));
    unlock(pager);
}

void cache_remove(struct pager *pager, struct bytes key, const struct page_id *id)
{
    lock(pager);
    struct page_record *record = page_set_find(&pager->cache, key, id);
    if (record)
        page_set_remove(&pager->cache, record);
    unlock(pager);
}
