/* Scripts by their SHA-1 digest, with least-recently-used eviction. The gateway caches source code for EVALSHA, and each
 * worker caches bytecode. */
#ifndef GATE_LUA_CACHE_H
#define GATE_LUA_CACHE_H

#include "base/list.h"
#include "base/map.h"
#include "gate/redis/lua/protocol.h"

struct script_digest {
    char hex[SCRIPT_DIGEST_LEN + 1]; /* in lower case */
    uint64_t
        scope; /* The same script in another scope is another entry. The two functions below set it to 0. */
};

bool script_digest_of(struct bytes text, struct script_digest *out); /* false: out of memory */
bool script_digest_parse(struct bytes hex, struct script_digest *out);

struct script_cache {
    struct map entries;
    struct list by_use; /* least recently used first */
    size_t bytes, max_bytes, max_count;
};

void script_cache_init(struct script_cache *cache, size_t max_count, size_t max_bytes);

/* Frees all entries. The cache stays usable. */
void script_cache_clear(struct script_cache *cache);

void script_cache_clear_scope(struct script_cache *cache, uint64_t scope);

/* `code` is valid until the next put or clear. */
bool script_cache_get(struct script_cache *cache, const struct script_digest *digest, struct bytes *code);

/* Returns false if the code is larger than the cache, or if memory is short. */
bool script_cache_put(struct script_cache *cache, const struct script_digest *digest, struct bytes code);

/* Visits the entries, most recently used first, until `visit` returns false. */
void script_cache_visit(const struct script_cache *cache,
                        bool (*visit)(const struct script_digest *digest, struct bytes code, void *arg),
                        void *arg);

#endif
