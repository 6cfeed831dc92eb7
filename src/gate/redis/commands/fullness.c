#include "gate/redis/commands/fullness.h"

#include "base/hash.h"
#include "base/number.h"
#include "gate/redis/redis.h"
#include "report/json_text.h"

#define LOGGED_KEY_BYTES 256u
#define QUIET_MS         60000u

const char *fullness_remedy(const struct gate *gate)
{
    return paging_limit_bytes(gate) < PAGER_COLLECTION_MAX_BYTES ? "raise kvgate --collection-max"
                                                                 : "use several keys";
}

/* The search costs little beside the write of a large collection. */
static bool may_log(struct fullness *f, uint64_t key_hash, uint64_t now_ms)
{
    if (now_ms < f->logs[f->oldest].quiet_until_ms)
        return false;
    for (uint32_t i = 0; i < FULLNESS_LOGS; i++)
        if (f->logs[i].key_hash == key_hash && now_ms < f->logs[i].quiet_until_ms)
            return false;
    f->logs[f->oldest] = (struct fullness_log){key_hash, now_ms + QUIET_MS};
    f->oldest = (f->oldest + 1) % FULLNESS_LOGS;
    return true;
}

static void warn(struct redis *redis, const struct cell *cell, size_t bytes, size_t limit_bytes)
{
    struct buf key = {0};
    redis->gate->metrics.large_collection_writes++;
    if (may_log(&redis->fullness, hash64(cell->key), uv_now(redis->gate->loop)) &&
        json_text_bytes(&key, bytes_of(cell->key.data, min_u64(cell->key.len, LOGGED_KEY_BYTES))) == KV_OK)
        log_line(&redis->gate->log, LOG_WARN,
                 "event=collection_large key=%.*s type=%s bytes=%zu limit=%zu text=\"the collection has "
                 "passed half of its limit; shrink it, or %s\"",
                 (int)key.len, (const char *)key.data, collection_name(collection_kind_of(cell->now.value)),
                 bytes, limit_bytes, fullness_remedy(redis->gate));
    buf_deinit(&key);
}

void fullness_check(struct redis *redis, const struct step_state *step, bool refused)
{
    size_t limit_bytes = paging_limit_bytes(redis->gate);
    for (uint32_t i = 0; i < step->count; i++) {
        const struct cell *cell = &step->cells[i]->cell;
        size_t bytes = collection_counted_bytes(cell->now.value);
        if ((cell->now.changed || refused) && bytes > limit_bytes / 2)
            warn(redis, cell, bytes, limit_bytes);
    }
}
