#include "course/bridge/cache.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/hash.h"
#include "kv_error.h"

#define SLOTS     (1u << 18)
#define BYTES_MAX (16u << 20)

struct cached_reply {
    size_t offset, request_size, reply_size;
};

bool reply_cache_find(const struct reply_cache *cache, struct bytes request, struct buf *reply)
{
    if (!cache->slots)
        return false;
    const struct cached_reply *slot = &cache->slots[hash64(request) % SLOTS];
    const uint8_t *line = cache->lines.data + slot->offset;
    if (slot->request_size != request.len || memcmp(line, request.data, request.len) != 0)
        return false;
    KV_ASSERT(buf_append(reply, bytes_of(line + request.len, slot->reply_size)) == KV_OK);
    return true;
}

void reply_cache_add(struct reply_cache *cache, struct bytes request, struct bytes reply)
{
    if (!cache->slots || cache->lines.len > BYTES_MAX) {
        free(cache->slots);
        cache->slots = calloc(SLOTS, sizeof *cache->slots);
        KV_ASSERT(cache->slots);
        buf_clear(&cache->lines);
    }
    cache->slots[hash64(request) % SLOTS] = (struct cached_reply){cache->lines.len, request.len, reply.len};
    KV_ASSERT(buf_append(&cache->lines, request) == KV_OK && buf_append(&cache->lines, reply) == KV_OK);
}
