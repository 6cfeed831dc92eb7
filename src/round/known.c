/* See known.h. */
#include <stdlib.h>

#include "base/hash.h"
#include "round/state.h"

#define KNOWN_MAX       16384u /* of keys whose hashes are alike the last one is known */
#define KNOWN_MAX_BYTES (16u << 10)
#define KNOWN_BYTES     (32u << 20) /* of all */

/* A transaction saves a whole round trip only if it knows all its keys, so it also keeps larger values. So does a paged
 * collection, whose root can be somewhat larger than a page. */
#define COMMITTED_MAX_BYTES (1u << 20)

struct last_value {
    struct buf key, value;
    bool valid; /* The nodes have confirmed the value and its version. */
    bool there, contested;
    struct kv_stamp stamp;
    uint64_t ends_ms; /* 0: never */
    uint32_t serial;  /* of the write */
};

static struct last_value *slot(const struct rounds *all, struct bytes key)
{
    return &all->known[hash64(key) % KNOWN_MAX];
}

static void forget_values(struct rounds *all)
{
    for (uint32_t i = 0; all->known && i < KNOWN_MAX; i++) {
        struct last_value *k = &all->known[i];
        buf_deinit(&k->key);
        buf_deinit(&k->value);
        k->valid = false;
        k->serial++;
    }
    all->known_bytes = 0;
}

static struct last_value *find(const struct rounds *all, struct bytes key)
{
    struct last_value *k = all->known ? slot(all, key) : NULL;
    return k && bytes_eq(buf_bytes(&k->key), key) ? k : NULL;
}

void known_drop(struct rounds *all, struct bytes key)
{
    struct last_value *k = find(all, key);
    if (!k)
        return;
    k->valid = false;
    k->serial++;
}

static struct writing keep(struct rounds *all, struct bytes key, const struct kv_result *r, size_t most_bytes)
{
    if (r->value_len >
        (collection_is_root(bytes_of(r->value, r->value_len)) ? COMMITTED_MAX_BYTES : most_bytes)) {
        known_drop(all, key);
        return (struct writing){0};
    }
    if (!all->known && !(all->known = calloc(KNOWN_MAX, sizeof *all->known)))
        return (struct writing){0};
    struct last_value *k = slot(all, key);
    size_t had = k->key.cap + k->value.cap;
    k->valid = false;
    k->serial++;
    k->contested = k->contested && bytes_eq(buf_bytes(&k->key), key);
    k->there = r->status == KV_OK;
    k->ends_ms = k->there ? r->ttl_ms : 0;
    bool kept =
        buf_set(&k->key, key) == KV_OK && buf_set(&k->value, bytes_of(r->value, r->value_len)) == KV_OK;
    all->known_bytes += k->key.cap + k->value.cap - had;
    if (all->known_bytes > KNOWN_BYTES) {
        forget_values(all);
        kept = false;
    }
    return kept ? (struct writing){k, k->serial} : (struct writing){0};
}

struct writing known_writing(struct rounds *all, struct bytes key, const struct kv_update *u)
{
    if (u->what == KV_SET && !u->before)
        return keep(all, key, &(struct kv_result){.value = u->value, .value_len = u->value_len},
                    KNOWN_MAX_BYTES);
    known_drop(all, key);
    return (struct writing){0};
}

void known_written(struct writing w, const struct kv_result *r)
{
    struct last_value *k = w.known;
    if (r->status != KV_OK || !r->stamp.hlc || !k || k->serial != w.serial)
        return;
    k->valid = true;
    k->stamp = r->stamp;
    k->ends_ms = r->ttl_ms;
}

struct writing known_committing(struct rounds *all, struct bytes key, const struct kv_result *state)
{
    return keep(all, key, state, COMMITTED_MAX_BYTES);
}

void known_committed(struct writing w, struct kv_stamp version)
{
    struct last_value *k = w.known;
    if (!k || k->serial != w.serial || (k->there && !version.hlc))
        return;
    k->valid = true;
    k->stamp = version;
}

void known_read(struct rounds *all, struct bytes key, const struct kv_result *r)
{
    struct last_value *k = find(all, key);
    if (k && k->valid)
        k->contested = r->status == KV_OK ? !same_version(k->stamp, r->stamp) : k->there && !k->ends_ms;
    known_committed(keep(all, key, r, KNOWN_MAX_BYTES), r->stamp);
}

void known_contest(struct rounds *all, struct bytes key)
{
    struct last_value *k = find(all, key);
    if (k)
        k->contested = true;
}

bool known_is_contested(const struct rounds *all, struct bytes key)
{
    const struct last_value *k = find(all, key);
    return k && k->contested;
}

bool known_value(const struct rounds *all, struct bytes key, struct kv_result *out)
{
    const struct last_value *k = find(all, key);
    if (!k || !k->valid)
        return false;
    /* Without the time, the command must read, which brings it. */
    uint64_t now_ms = rounds_now_ms(all, ROUND_CLOCK_CLUSTER);
    if (!now_ms || (k->ends_ms && k->ends_ms <= now_ms))
        return false;
    *out = (struct kv_result){.status = k->there ? KV_OK : KV_E_NOT_FOUND,
                              .value = k->value.data,
                              .value_len = k->value.len,
                              .stamp = k->stamp,
                              .ttl_ms = k->ends_ms,
                              .message = ""};
    return true;
}

void known_forget(struct rounds *all)
{
    forget_values(all);
    free(all->known);
    all->known = NULL;
}
