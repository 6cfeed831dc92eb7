/* Finds the entries whose prefix a key begins with. A lookup costs one hash probe for each prefix length in use, however
 * many entries there are. */
#ifndef GATE_PREFIX_INDEX_H
#define GATE_PREFIX_INDEX_H

#include "base/bytes.h"
#include "base/map.h"
#include "kv.h"

/* Embedded in its owner, which also owns the bytes. */
struct prefix_entry {
    struct map_link same_hash;
    struct bytes prefix;
};

/* {0} is an empty index. */
struct prefix_index {
    struct map entries;
    uint32_t with_length[KV_KEY_MAX_BYTES + 1];
};

/* Several entries may have the same prefix. Returns KV_OK, KV_E_TOO_LARGE or KV_E_NO_MEMORY. */
int prefix_index_add(struct prefix_index *index, struct prefix_entry *entry);
void prefix_index_remove(struct prefix_index *index, struct prefix_entry *entry);

/* Both return the first match if `previous` is NULL, otherwise the next match, and NULL after the last. prefix_index_match
 * finds the prefixes of `key`, shortest first; prefix_index_find finds only entries that equal `prefix`. */
struct prefix_entry *prefix_index_match(const struct prefix_index *index, struct bytes key,
                                        const struct prefix_entry *previous);
struct prefix_entry *prefix_index_find(const struct prefix_index *index, struct bytes prefix,
                                       const struct prefix_entry *previous);

#endif
