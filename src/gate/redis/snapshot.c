#include "gate/redis/snapshot.h"

#include "base/assert.h"
#include "gate/redis/redis.h"

int snapshot_read(const struct command *c, const struct bytes *keys, uint32_t count, kv_txn_fn done,
                  void *arg)
{
    struct kv_key reads[KV_TXN_KEYS_MAX];
    KV_ASSERT(count <= KV_TXN_KEYS_MAX);
    for (uint32_t i = 0; i < count; i++)
        reads[i] = (struct kv_key){keys[i].data, keys[i].len};
    struct kv_txn txn = {.reads = reads, .read_count = count};
    return kv_txn(c->gate->kv, &txn, NULL, done, arg);
}

struct kv_result snapshot_result(const struct kv_txn_entry *entry)
{
    if (!entry->found)
        return (struct kv_result){.status = KV_E_NOT_FOUND, .message = "", .value = "", .from_homes = true};
    return (struct kv_result){.status = KV_OK,
                              .message = "",
                              .value = entry->value,
                              .value_len = entry->value_len,
                              .stamp = entry->stamp,
                              .ttl_ms = entry->ttl_ms,
                              .from_homes = true};
}
