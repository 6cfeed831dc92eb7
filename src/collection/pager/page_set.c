#include "collection/pager/page_set.h"

#include <stdlib.h>

#include "base/hash.h"
#include "collection/pager/page_id.h"

#define RECORD_BYTES (2 * sizeof(struct page_record)) /* With its share of the map. */

void page_set_init(struct page_set *set)
{
    *set = (struct page_set){0};
    list_init(&set->records);
}

void page_set_clear(struct page_set *set)
{
    list_each_safe (it, &set->records)
        page_set_remove(set, container_of(it, struct page_record, link));
    map_deinit(&set->by_hash);
}

static uint64_t hash_of(struct bytes key, const struct page_id *id)
{
    return hash64_seeded(bytes_of(id, sizeof *id), hash64(key));
}

struct page_record *page_set_find(const struct page_set *set, struct bytes key, const struct page_id *id)
{
    for (struct map_link *it = map_get(&set->by_hash, hash_of(key, id)); it; it = it->next) {
        struct page_record *record = container_of(it, struct page_record, chain);
        if (page_id_eq(&record->id, id))
            return record;
    }
    return NULL;
}

struct page_record *page_set_note(struct page_set *set, struct bytes key, const struct page_id *id)
{
    struct page_record *record = page_set_find(set, key, id);
    if (record)
        return record;
    uint64_t hash = hash_of(key, id);
    record = calloc(1, sizeof *record);
    if (!record || map_push(&set->by_hash, hash, &record->chain) != KV_OK) {
        free(record);
        return NULL;
    }
    record->hash = hash;
    record->id = *id;
    list_push_back(&set->records, &record->link);
    return record;
}

int page_set_keep(struct page_set *set, struct page_record *record, struct bytes page)
{
    if (record->page)
        return KV_OK;
    record->page = blob_copy(page);
    if (!record->page)
        return KV_E_NO_MEMORY;
    set->bytes += RECORD_BYTES + page.len;
    return KV_OK;
}

void page_set_remove(struct page_set *set, struct page_record *record)
{
    set->bytes -= record->page ? RECORD_BYTES + record->page->len : 0;
    map_drop(&set->by_hash, record->hash, &record->chain);
    list_remove(&record->link);
    list_remove(&record->queued);
    blob_unref(record->page);
    free(record);
}

struct page_record *page_queue_pop(struct list *queue)
{
    struct list *link = list_pop_front(queue);
    return link ? container_of(link, struct page_record, queued) : NULL;
}

void page_queue_clear(struct list *queue)
{
    while (!list_empty(queue))
        list_pop_front(queue);
}
