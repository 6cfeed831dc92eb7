/* uthash keeps its elements in a list in order of insertion beside the buckets; replacing a value keeps its
 * place. */
#include "base/map.h"

#include "base/assert.h"
#include "base/hash.h"
#include "kv_error.h"

#include <stdlib.h>

/* A failed allocation leaves the table as it was and the element outside, with hh.tbl == NULL. */
#define HASH_NONFATAL_OOM                    1
#define HASH_FUNCTION(keyptr, keylen, hashv) ((hashv) = key_hash(keyptr))

static inline unsigned key_hash(const void *keyptr)
{
    uint64_t key;
    memcpy(&key, keyptr, sizeof key);
    return (unsigned)hash64_mix(key);
}

#include <uthash.h>

struct map_entry {
    uint64_t key;
    void *value;
    UT_hash_handle hh;
};

void map_init(struct map *m)
{
    m->entries = NULL;
}

void map_deinit(struct map *m)
{
    struct map_entry *entry = m->entries;
    HASH_CLEAR(hh, m->entries); /* the buckets; the list of entries is still whole */
    while (entry) {
        struct map_entry *next = entry->hh.next;
        free(entry);
        entry = next;
    }
}

static struct map_entry *find(const struct map *m, uint64_t key)
{
    struct map_entry *entry;
    HASH_FIND(hh, m->entries, &key, sizeof key, entry);
    return entry;
}

void *map_get(const struct map *m, uint64_t key)
{
    struct map_entry *entry = find(m, key);
    return entry ? entry->value : NULL;
}

/* uthash lets a chain reach ten entries, and in a large map each entry costs a cache miss. Without memory, the chains just
 * stay longer. */
static void keep_chains_short(UT_hash_table *table)
{
    int lacked_memory = 0;
    if (table->num_items > table->num_buckets)
        HASH_EXPAND_BUCKETS(hh, table, lacked_memory);
    (void)lacked_memory;
}

int map_set(struct map *m, uint64_t key, void *value)
{
    KV_ASSERT(value != NULL);
    struct map_entry *entry = find(m, key);
    if (entry) {
        entry->value = value;
        return KV_OK;
    }
    entry = calloc(1, sizeof *entry);
    if (!entry)
        return KV_E_NO_MEMORY;
    entry->key = key;
    entry->value = value;
    HASH_ADD(hh, m->entries, key, sizeof entry->key, entry);
    if (!entry->hh.tbl) {
        free(entry);
        return KV_E_NO_MEMORY;
    }
    keep_chains_short(entry->hh.tbl);
    return KV_OK;
}

void *map_remove(struct map *m, uint64_t key)
{
    struct map_entry *entry = find(m, key);
    if (!entry)
        return NULL;
    void *value = entry->value;
    HASH_DEL(m->entries, entry);
    free(entry);
    return value;
}

int map_push(struct map *m, uint64_t key, struct map_link *link)
{
    link->next = map_get(m, key);
    return map_set(m, key, link);
}

void map_drop(struct map *m, uint64_t key, struct map_link *link)
{
    struct map_link *before = map_get(m, key);
    if (before != link) {
        while (before->next != link)
            before = before->next;
        before->next = link->next;
    } else if (link->next) {
        (void)map_set(m, key, link->next); /* replaces: takes no memory */
    } else {
        (void)map_remove(m, key);
    }
}

size_t map_count(const struct map *m)
{
    return HASH_COUNT(m->entries);
}

void map_each(struct map *m, void (*visit)(uint64_t key, void *value, void *arg), void *arg)
{
    struct map_entry *entry, *next;
    HASH_ITER (hh, m->entries, entry, next)
        visit(entry->key, entry->value, arg);
}

void map_deinit_freeing(struct map *m)
{
    for (struct map_entry *e = m->entries; e; e = e->hh.next)
        free(e->value);
    map_deinit(m);
}
