/* See key_order.h. */
#include "server/storage/cache/key_order.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/number.h"
#include "kv_error.h"

#define HEAD_BYTES      4U
#define SPLIT_BYTES     384U /* Behind the first key. */
#define SPLIT_DIVISOR   256U
#define GRANULE_BYTES   64U /* Blocks grow by this much, so that most insertions need no allocation. */
#define ALLOCATOR_BYTES 24U /* What a block costs besides its capacity. */

struct block {
    uint32_t len, cap;
    uint8_t data[];
};

struct entry {
    size_t shared;
    struct bytes rest;
};

static size_t block_count(const struct key_order *o)
{
    return o->blocks.len / sizeof(struct block *);
}

static struct block **block_at(const struct key_order *o, size_t i)
{
    return (struct block **)(void *)o->blocks.data + i;
}

static struct entry entry_at(const struct block *b, size_t at)
{
    return (struct entry){be16_get(b->data + at),
                          bytes_of(b->data + at + HEAD_BYTES, be16_get(b->data + at + 2))};
}

static size_t entry_bytes(struct entry e)
{
    return HEAD_BYTES + e.rest.len;
}

static uint8_t *put_head(uint8_t *at, size_t shared, size_t rest_len)
{
    be16_put(at, shared);
    be16_put(at + 2, rest_len);
    return at + HEAD_BYTES;
}

/* Turns the key before the entry into the entry's key. */
static void decode(struct entry e, struct key_bound *key)
{
    key->len = (size_t)(bytes_put(key->data + e.shared, e.rest) - key->data);
}

/* ---- Searching ---- */

/* The only block that may hold the key. The set must not be empty. */
static size_t block_of(const struct key_order *o, struct bytes key)
{
    size_t low = 1, high = block_count(o);
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        /* The blocks of the last steps are not in the processor's cache, so both candidates for the next step are fetched now. */
        __builtin_prefetch(*block_at(o, low + (middle - low) / 2));
        __builtin_prefetch(*block_at(o, middle + (high - middle) / 2));
        if (bytes_cmp(entry_at(*block_at(o, middle), 0).rest, key) <= 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low - 1;
}

struct spot {
    size_t at;     /* The first entry that is not below the key. */
    size_t shared; /* By the key and the entry before that one. */
    size_t common; /* How many bytes of the rest of the entry at `at` the key also has. */
    bool found;
};

/* An entry that shares more with its predecessor than the key does is below the key, and one that shares less is above it. So no
 * key has to be decoded. */
static struct spot find(const struct block *b, struct bytes key)
{
    struct spot s = {0};
    for (size_t line = GRANULE_BYTES; line < b->len; line += GRANULE_BYTES)
        __builtin_prefetch(b->data + line);
    for (struct entry e; s.at < b->len; s.at += entry_bytes(e)) {
        e = entry_at(b, s.at);
        if (e.shared < s.shared)
            break;
        if (e.shared > s.shared)
            continue;
        size_t common = 0, left = key.len - s.shared;
        while (common < left && common < e.rest.len && e.rest.data[common] == key.data[s.shared + common])
            common++;
        if (common == left || (common < e.rest.len && e.rest.data[common] > key.data[s.shared + common])) {
            s.common = common;
            s.found = common == left && common == e.rest.len;
            break;
        }
        s.shared += common;
    }
    return s;
}

/* ---- Blocks ---- */

/* Sets the capacity for `len` bytes. `*b` may be NULL. */
static int fit(struct key_order *o, struct block **b, size_t len)
{
    size_t cap = (len + GRANULE_BYTES - 1) / GRANULE_BYTES * GRANULE_BYTES;
    size_t before = *b ? (*b)->cap + ALLOCATOR_BYTES : 0;
    if (*b && (*b)->cap == cap)
        return KV_OK;
    struct block *fitted = realloc(*b, sizeof *fitted + cap);
    if (!fitted)
        return KV_E_NO_MEMORY;
    fitted->cap = (uint32_t)cap;
    o->bytes += cap + ALLOCATOR_BYTES - before;
    *b = fitted;
    return KV_OK;
}

/* Inserts a block with one key, which entries that were encoded behind that key may follow. */
static int insert_block(struct key_order *o, size_t i, struct bytes key, struct bytes entries)
{
    struct block *b = NULL;
    size_t len = HEAD_BYTES + key.len + entries.len;
    if (buf_reserve(&o->blocks, sizeof(struct block *)) != KV_OK || fit(o, &b, len) != KV_OK)
        return KV_E_NO_MEMORY;
    b->len = (uint32_t)len;
    bytes_put(bytes_put(put_head(b->data, 0, key.len), key), entries);
    memmove(block_at(o, i + 1), block_at(o, i), (block_count(o) - i) * sizeof(struct block *));
    *block_at(o, i) = b;
    o->blocks.len += sizeof(struct block *);
    return KV_OK;
}

static void remove_block(struct key_order *o, size_t i)
{
    o->bytes -= (*block_at(o, i))->cap + ALLOCATOR_BYTES;
    free(*block_at(o, i));
    o->blocks.len -= sizeof(struct block *);
    memmove(block_at(o, i), block_at(o, i + 1), (block_count(o) - i) * sizeof(struct block *));
}

void key_order_deinit(struct key_order *o)
{
    while (block_count(o))
        remove_block(o, block_count(o) - 1);
    buf_deinit(&o->blocks);
    KV_ASSERT(o->bytes == 0);
}

/* A search reads half a block, and a split moves half of the pointers. Blocks therefore grow with the square root of a large set.
 * Without memory the block merely stays long. */
static void split_if_long(struct key_order *o, size_t i)
{
    struct block *b = *block_at(o, i);
    struct entry e = entry_at(b, 0);
    size_t at = 0, first_bytes = entry_bytes(e);
    struct key_bound key;
    if (b->len - first_bytes <= max_u64(SPLIT_BYTES, o->blocks.len / SPLIT_DIVISOR))
        return;
    decode(e, &key);
    do {
        at += entry_bytes(e);
        e = entry_at(b, at);
        decode(e, &key);
    } while (at + entry_bytes(e) < (first_bytes + b->len) / 2);
    size_t next = at + entry_bytes(e);
    if (insert_block(o, i + 1, key_bound_bytes(&key), bytes_of(b->data + next, b->len - next)) != KV_OK)
        return;
    b->len = (uint32_t)at;
    (void)fit(o, block_at(o, i), at);
}

/* Replaces `removed` bytes at `at` by room for `added` bytes. */
static void splice(struct block *b, size_t at, size_t removed, size_t added)
{
    memmove(b->data + at + added, b->data + at + removed, b->len - at - removed);
    b->len = (uint32_t)(b->len - removed + added);
    KV_ASSERT(b->len <= b->cap);
}

/* ---- Changes ---- */

int key_order_add(struct key_order *o, struct bytes key)
{
    if (block_count(o) == 0)
        return insert_block(o, 0, key, (struct bytes){0});
    size_t i = block_of(o, key);
    struct spot s = find(*block_at(o, i), key);
    struct bytes rest = bytes_of(key.data + s.shared, key.len - s.shared);
    if (s.found)
        return KV_OK;
    if (fit(o, block_at(o, i), (*block_at(o, i))->len + HEAD_BYTES + rest.len - s.common) != KV_OK)
        return KV_E_NO_MEMORY;
    struct block *b = *block_at(o, i);
    if (s.common) { /* The next key now shares more with its predecessor. */
        size_t next_len = entry_at(b, s.at).rest.len - s.common;
        splice(b, s.at, s.common, 0);
        put_head(b->data + s.at, s.shared + s.common, next_len);
    }
    splice(b, s.at, 0, HEAD_BYTES + rest.len);
    bytes_put(put_head(b->data + s.at, s.shared, rest.len), rest);
    split_if_long(o, i);
    return KV_OK;
}

void key_order_remove(struct key_order *o, struct bytes key)
{
    if (block_count(o) == 0)
        return;
    size_t i = block_of(o, key);
    struct block *b = *block_at(o, i);
    struct spot s = find(b, key);
    if (!s.found)
        return;
    struct entry gone = entry_at(b, s.at);
    size_t next_at = s.at + entry_bytes(gone);
    struct entry next = next_at < b->len ? entry_at(b, next_at) : (struct entry){0};
    if (next.shared > gone.shared) { /* The next key keeps the bytes that it shared with this one alone. */
        size_t kept = next.shared - gone.shared;
        splice(b, s.at + HEAD_BYTES + kept, entry_bytes(gone) - kept, 0);
        put_head(b->data + s.at, gone.shared, kept + next.rest.len);
    } else {
        splice(b, s.at, entry_bytes(gone), 0);
    }
    if (b->len == 0)
        remove_block(o, i);
    else
        (void)fit(o, block_at(o, i), b->len);
}

/* ---- Reading ---- */

void key_batch_deinit(struct key_batch *b)
{
    buf_deinit(&b->text);
    buf_deinit(&b->ends);
}

size_t key_batch_count(const struct key_batch *b)
{
    return b->ends.len / sizeof(uint32_t);
}

struct bytes key_batch_at(const struct key_batch *b, size_t i)
{
    size_t at = b->reverse ? key_batch_count(b) - 1 - i : i;
    uint32_t begin = at ? be32_get(b->ends.data + (at - 1) * sizeof(uint32_t)) : 0;
    return bytes_of(b->text.data + begin, be32_get(b->ends.data + at * sizeof(uint32_t)) - begin);
}

static int copy_block(const struct block *b, const struct key_range *range, struct key_batch *out)
{
    struct key_bound key;
    for (size_t at = 0; at < b->len; at += entry_bytes(entry_at(b, at))) {
        decode(entry_at(b, at), &key);
        if (key_range_has(range, key_bound_bytes(&key)) &&
            (buf_append(&out->text, key_bound_bytes(&key)) ||
             buf_append_be32(&out->ends, (uint32_t)out->text.len)))
            return KV_E_NO_MEMORY;
    }
    return KV_OK;
}

/* The range begins in the block of its bound, or else in the next one. */
int key_order_first(const struct key_order *o, const struct key_range *range, struct key_batch *out)
{
    buf_clear(&out->text);
    buf_clear(&out->ends);
    out->reverse = range->reverse;
    if (block_count(o) == 0)
        return KV_OK;
    size_t last = block_count(o) - 1;
    size_t i = !range->reverse ? block_of(o, range->from) : range->to.len ? block_of(o, range->to) : last;
    int status = copy_block(*block_at(o, i), range, out);
    if (status != KV_OK || key_batch_count(out) || i == (range->reverse ? 0 : last))
        return status;
    return copy_block(*block_at(o, range->reverse ? i - 1 : i + 1), range, out);
}
