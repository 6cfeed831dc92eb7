#include "gate/watch/prefix_index.h"

#include "base/hash.h"
#include "base/list.h"

int prefix_index_add(struct prefix_index *index, struct prefix_entry *entry)
{
    if (entry->prefix.len > KV_KEY_MAX_BYTES)
        return KV_E_TOO_LARGE;
    int rc = map_push(&index->entries, hash64(entry->prefix), &entry->same_hash);
    index->with_length[entry->prefix.len] += rc == KV_OK;
    return rc;
}

void prefix_index_remove(struct prefix_index *index, struct prefix_entry *entry)
{
    map_drop(&index->entries, hash64(entry->prefix), &entry->same_hash);
    index->with_length[entry->prefix.len]--;
}

struct prefix_entry *prefix_index_find(const struct prefix_index *index, struct bytes prefix,
                                       const struct prefix_entry *previous)
{
    struct map_link *it = previous ? previous->same_hash.next : map_get(&index->entries, hash64(prefix));
    for (; it; it = it->next) {
        struct prefix_entry *entry = container_of(it, struct prefix_entry, same_hash);
        if (bytes_eq(entry->prefix, prefix))
            return entry;
    }
    return NULL;
}

struct prefix_entry *prefix_index_match(const struct prefix_index *index, struct bytes key,
                                        const struct prefix_entry *previous)
{
    struct prefix_entry *found = previous ? prefix_index_find(index, previous->prefix, previous) : NULL;
    size_t longest = key.len < KV_KEY_MAX_BYTES ? key.len : KV_KEY_MAX_BYTES;
    for (size_t len = previous ? previous->prefix.len + 1 : 0; !found && len <= longest; len++)
        if (index->with_length[len])
            found = prefix_index_find(index, bytes_of(key.data, len), NULL);
    return found;
}
