#include "gate/redis/commands/fullness.h"

#include "base/hash.h"
#include "base/number.h"
#include "gate/redis/redis.h"
#include "report/json_text.h"

#define LOGGED_KEY_BYTES 256u
#define QUIET_MS         60000u

static size_t option_bytes(const struct gate *gate)
{
    return (size_t)gate->o->collection_max_mib << 20;
}

static size_t effective_limit_bytes(const struct gate *gate)
{
    size_t value_bytes = kv_value_limit(gate->kv);
    return min_u64(option_bytes(gate), value_bytes ? value_bytes : SIZE_MAX);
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
                 "passed half of its limit; shrink it, or raise %s\"",
                 (int)key.len, (const char *)key.data, collection_name(collection_kind_of(cell->now.value)),
                 bytes, limit_bytes,
                 limit_bytes < option_bytes(redis->gate) ? "the nodes' --value-max" : "--collection-max");
    buf_deinit(&key);
}

void fullness_check(struct redis *redis, const struct step *step, bool refused)
{
    size_t limit_bytes = effective_limit_bytes(redis->gate);
    for (uint32_t i = 0; i < step->count; i++) {
        const struct cell *cell = &step->cells[i]->cell;
        size_t bytes = collection_counted_bytes(cell->now.value);
        if ((cell->now.changed || refused) && bytes > limit_bytes / 2)
            warn(redis, cell, bytes, limit_bytes);
    }
}

void fullness_tick(struct redis *redis)
{
    struct gate *gate = redis->gate;
    size_t limit_bytes = effective_limit_bytes(gate);
    bool raised = option_bytes(gate) > COLLECTION_MAX_BYTES;
    if (raised && limit_bytes < option_bytes(gate) && limit_bytes != redis->fullness.limit_bytes)
        log_line(&gate->log, LOG_WARN,
                 "event=collection_max_capped limit=%zu text=\"--collection-max %u exceeds the largest value "
                 "that the nodes accept; lower it, or raise the nodes' --value-max\"",
                 limit_bytes, gate->o->collection_max_mib);
    redis->fullness.limit_bytes = limit_bytes;
}
