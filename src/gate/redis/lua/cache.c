#include "gate/redis/lua/cache.h"

#include <stdlib.h>

#include "base/hash.h"
#include "gate/word.h"
#include "kv_error.h"
#include "net/tls/digest.h"

static const char HEX[] = "0123456789abcdef";

struct entry {
    struct list link;
    struct script_digest digest;
    size_t len;
    uint8_t code[];
};

bool script_digest_of(struct bytes text, struct script_digest *out)
{
    uint8_t digest[DIGEST_BYTES];
    if (digest_of(text, digest) != KV_OK)
        return false;
    for (size_t i = 0; i < DIGEST_BYTES; i++) {
        out->hex[2 * i] = HEX[digest[i] >> 4];
        out->hex[2 * i + 1] = HEX[digest[i] & 15];
    }
    out->hex[SCRIPT_DIGEST_LEN] = 0;
    out->scope = 0;
    return true;
}

bool script_digest_parse(struct bytes hex, struct script_digest *out)
{
    if (hex.len != SCRIPT_DIGEST_LEN)
        return false;
    for (size_t i = 0; i < hex.len; i++) {
        int digit = hex_digit(hex.data[i]);
        if (digit < 0)
            return false;
        out->hex[i] = HEX[digit];
    }
    out->hex[SCRIPT_DIGEST_LEN] = 0;
    out->scope = 0;
    return true;
}

static uint64_t key_of(const struct script_digest *digest)
{
    return hash64(bytes_of(digest->hex, SCRIPT_DIGEST_LEN)) ^ digest->scope;
}

void script_cache_init(struct script_cache *cache, size_t max_count, size_t max_bytes)
{
    *cache = (struct script_cache){.max_count = max_count, .max_bytes = max_bytes};
    list_init(&cache->by_use);
}

static void evict(struct script_cache *cache, uint64_t key)
{
    struct entry *e = map_remove(&cache->entries, key);
    if (!e)
        return;
    list_remove(&e->link);
    cache->bytes -= e->len;
    free(e);
}

static void evict_oldest(struct script_cache *cache)
{
    evict(cache, key_of(&container_of(cache->by_use.next, struct entry, link)->digest));
}

void script_cache_clear(struct script_cache *cache)
{
    while (map_count(&cache->entries))
        evict_oldest(cache);
}

void script_cache_clear_scope(struct script_cache *cache, uint64_t scope)
{
    list_each_safe (it, &cache->by_use) {
        const struct entry *e = container_of(it, struct entry, link);
        if (e->digest.scope == scope)
            evict(cache, key_of(&e->digest));
    }
}

bool script_cache_get(struct script_cache *cache, const struct script_digest *digest, struct bytes *code)
{
    struct entry *e = map_get(&cache->entries, key_of(digest));
    if (!e || strcmp(e->digest.hex, digest->hex) != 0)
        return false;
    list_remove(&e->link);
    list_push_back(&cache->by_use, &e->link);
    *code = bytes_of(e->code, e->len);
    return true;
}

bool script_cache_put(struct script_cache *cache, const struct script_digest *digest, struct bytes code)
{
    struct bytes cached;
    if (script_cache_get(cache, digest, &cached))
        return true;
    if (code.len > cache->max_bytes)
        return false;
    evict(cache, key_of(digest)); /* Another digest may have the same key. */
    while (map_count(&cache->entries) >= cache->max_count || cache->bytes + code.len > cache->max_bytes)
        evict_oldest(cache);
    struct entry *e = malloc(sizeof *e + code.len);
    if (!e || map_set(&cache->entries, key_of(digest), e) != KV_OK) {
        free(e);
        return false;
    }
    e->digest = *digest;
    e->len = code.len;
    if (code.len)
        memcpy(e->code, code.data, code.len);
    list_push_back(&cache->by_use, &e->link);
    cache->bytes += code.len;
    return true;
}

void script_cache_visit(const struct script_cache *cache,
                        bool (*visit)(const struct script_digest *digest, struct bytes code, void *arg),
                        void *arg)
{
    for (const struct list *it = cache->by_use.prev; it != &cache->by_use; it = it->prev) {
        const struct entry *e = container_of(it, struct entry, link);
        if (!visit(&e->digest, bytes_of(e->code, e->len), arg))
            return;
    }
}
