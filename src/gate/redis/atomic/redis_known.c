/* Values that this gate wrote last. A change that depends on what is there is worked out on such a value, and written if
 * that is there still: one round with the key's homes. If something else is, they say so with what it is, which costs no
 * more than to ask first. No client is answered from here alone. */
#include <stdlib.h>

#include "base/hash.h"
#include "gate/redis/redis.h"

#define KNOWN_MAX       16384u /* of keys whose hashes are alike the last one is known */
#define KNOWN_MAX_BYTES (16u << 10)
#define KNOWN_BYTES     (32u << 20) /* of all */

struct last_value {
    struct buf key, value;
    struct kv_stamp stamp; /* 0: it is not there yet, or not known */
    uint64_t ends_ms;      /* 0: never */
    uint32_t serial;       /* of the write */
};

static struct last_value *slot(const struct redis *redis, struct bytes key)
{
    return &redis->known[hash64(key) % KNOWN_MAX];
}

static void forget_values(struct redis *redis)
{
    for (uint32_t i = 0; redis->known && i < KNOWN_MAX; i++) {
        struct last_value *k = &redis->known[i];
        buf_deinit(&k->key);
        buf_deinit(&k->value);
        k->stamp = (struct kv_stamp){0};
        k->serial++;
    }
    redis->known_bytes = 0;
}

struct writing known_writing(struct redis *redis, struct bytes key, const struct kv_update *u)
{
    if (u->what != KV_SET)
        return (struct writing){0}; /* what is known may be old from now on, and is not found then */
    if (!redis->known && !(redis->known = calloc(KNOWN_MAX, sizeof *redis->known)))
        return (struct writing){0};
    struct last_value *k = slot(redis, key);
    size_t had = k->key.cap + k->value.cap;
    k->stamp = (struct kv_stamp){0};
    k->serial++;
    if (u->before || u->value_len > KNOWN_MAX_BYTES)
        return (struct writing){0};
    bool kept =
        buf_set(&k->key, key) == KV_OK && buf_set(&k->value, bytes_of(u->value, u->value_len)) == KV_OK;
    redis->known_bytes += k->key.cap + k->value.cap - had;
    if (redis->known_bytes > KNOWN_BYTES) { /* there is no room more: all go */
        forget_values(redis);
        kept = false;
    }
    return kept ? (struct writing){k, k->serial} : (struct writing){0};
}

void known_written(struct gate *g, struct writing w, const struct kv_result *r, bool until)
{
    struct last_value *k = w.known;
    if (r->status != KV_OK || !k || k->serial != w.serial)
        return;
    k->stamp = r->stamp;
    k->ends_ms = r->ttl_ms && !until ? gate_now_ms(g) + r->ttl_ms : r->ttl_ms;
}

bool known_value(const struct redis *redis, struct bytes key, bool until, struct arena *arena,
                 struct kv_result *out)
{
    const struct last_value *k = redis->known ? slot(redis, key) : NULL;
    if (!k || !k->stamp.hlc || !bytes_eq(buf_bytes(&k->key), key))
        return false;
    /* Without the time, the command must read, which brings it. */
    uint64_t now_ms = kv_time_ms(redis->gate->kv);
    if (!now_ms || (k->ends_ms && k->ends_ms <= now_ms))
        return false;
    struct bytes value = arena_copy(arena, buf_bytes(&k->value));
    if (value.len != k->value.len)
        return false;
    *out = (struct kv_result){.status = KV_OK,
                              .value = value.data,
                              .value_len = value.len,
                              .stamp = k->stamp,
                              .ttl_ms = k->ends_ms && !until ? k->ends_ms - now_ms : k->ends_ms,
                              .message = ""};
    return true;
}

void known_forget(struct redis *redis)
{
    forget_values(redis);
    free(redis->known);
    redis->known = NULL;
}
