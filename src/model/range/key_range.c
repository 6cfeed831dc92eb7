/* See key_range.h. */
#include "model/range/key_range.h"

#include "base/assert.h"
#include "kv_error.h"

static void bound_set(struct key_bound *out, struct bytes bytes)
{
    KV_ASSERT(bytes.len <= KEY_MAX_BYTES);
    out->len = bytes.len;
    if (bytes.len)
        memmove(out->data, bytes.data, bytes.len);
}

bool key_bound_behind_prefix(struct bytes prefix, struct key_bound *out)
{
    while (prefix.len && prefix.data[prefix.len - 1] == UINT8_MAX)
        prefix.len--;
    bound_set(out, prefix);
    if (out->len)
        out->data[out->len - 1]++;
    return out->len > 0;
}

bool key_bound_behind_key(struct bytes key, struct key_bound *out)
{
    if (key.len == KEY_MAX_BYTES) /* No other key begins with it. */
        return key_bound_behind_prefix(key, out);
    bound_set(out, key);
    out->data[out->len++] = 0;
    return true;
}

static bool is_before_end(const struct key_range *r, struct bytes key)
{
    return r->to.len == 0 || bytes_cmp(key, r->to) < 0;
}

bool key_range_has(const struct key_range *r, struct bytes key)
{
    return bytes_cmp(key, r->from) >= 0 && is_before_end(r, key);
}

bool key_range_is_empty(const struct key_range *r)
{
    return !is_before_end(r, r->from);
}

bool key_range_is_within(const struct key_range *r, struct bytes prefix)
{
    struct key_bound end;
    if (key_range_is_empty(r))
        return true;
    if (bytes_cmp(r->from, prefix) < 0)
        return false;
    return !key_bound_behind_prefix(prefix, &end) ||
           (r->to.len && bytes_cmp(r->to, key_bound_bytes(&end)) <= 0);
}

int key_range_cmp(const struct key_range *r, struct bytes a, struct bytes b)
{
    return r->reverse ? bytes_cmp(b, a) : bytes_cmp(a, b);
}

struct bytes key_range_level(const struct key_range *r, struct bytes key)
{
    const uint8_t *found =
        r->separator.len && key.len > r->prefix_len
            ? memmem(key.data + r->prefix_len, key.len - r->prefix_len, r->separator.data, r->separator.len)
            : NULL;
    return bytes_of(key.data, found ? (size_t)(found - key.data) + r->separator.len : 0);
}

bool key_range_splits(const struct key_range *r, struct bytes bound)
{
    return bytes_cmp(bound, r->from) > 0 && is_before_end(r, bound);
}

bool key_range_pass(const struct key_range *r, struct bytes key, bool is_live, struct key_bound *out)
{
    struct bytes level = is_live ? key_range_level(r, key) : (struct bytes){0};
    if (r->reverse)
        bound_set(out, level.len ? level : key);
    else if (level.len ? !key_bound_behind_prefix(level, out) : !key_bound_behind_key(key, out))
        return false;
    return key_range_splits(r, key_bound_bytes(out));
}

struct key_range key_range_before(const struct key_range *r, struct bytes bound)
{
    struct key_range part = *r;
    *(r->reverse ? &part.from : &part.to) = bound;
    return part;
}

struct key_range key_range_behind(const struct key_range *r, struct bytes bound)
{
    struct key_range part = *r;
    *(r->reverse ? &part.to : &part.from) = bound;
    return part;
}

bool key_range_copy(struct key_range *r, struct arena *arena)
{
    size_t len = r->from.len + r->to.len + r->separator.len;
    r->from = arena_copy(arena, r->from);
    r->to = arena_copy(arena, r->to);
    r->separator = arena_copy(arena, r->separator);
    return r->from.len + r->to.len + r->separator.len == len;
}

int owned_range_set(struct owned_range *out, const struct key_range *range)
{
    struct owned_range copy = {.range = *range};
    struct bytes *const parts[] = {&copy.range.from, &copy.range.to, &copy.range.separator};
    if (buf_reserve(&copy.bytes, range->from.len + range->to.len + range->separator.len + 1) != KV_OK)
        return KV_E_NO_MEMORY;
    for (size_t i = 0; i < sizeof parts / sizeof(struct bytes *); i++) {
        uint8_t *at = copy.bytes.data + copy.bytes.len;
        bytes_put(at, *parts[i]);
        copy.bytes.len += parts[i]->len;
        parts[i]->data = at;
    }
    owned_range_deinit(out);
    *out = copy;
    return KV_OK;
}

void owned_range_deinit(struct owned_range *o)
{
    buf_deinit(&o->bytes);
    o->range = (struct key_range){0};
}
