/* See feed.h. */
#include "gate/watch/feed.h"

#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "base/list.h"
#include "kv_error.h"

#define MAP_ENTRY_BYTES 96u

void feed_init(struct feed *f, uint64_t id)
{
    *f = (struct feed){.id = id};
    map_init(&f->tokens);
}

void feed_deinit(struct feed *f)
{
    for (size_t i = 0; i < f->count; i++)
        free(f->order[i].change);
    free(f->order);
    map_deinit(&f->tokens);
}

static size_t size_of(const struct feed_change *c)
{
    return sizeof *c + c->key_len + c->value_len;
}

static struct bytes key_of(const struct feed_change *c)
{
    return bytes_of(c->bytes, c->key_len);
}

static struct feed_change *find(const struct feed *f, uint64_t token, struct bytes key)
{
    for (struct map_link *it = map_get(&f->tokens, token); it; it = it->next) {
        struct feed_change *c = container_of(it, struct feed_change, same);
        if (bytes_eq(key_of(c), key))
            return c;
    }
    return NULL;
}

/* Behind the last one whose serial is not above this. */
static size_t place_after(const struct feed *f, uint64_t serial)
{
    size_t low = 0, high = f->count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (f->order[middle].serial <= serial)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void drop(struct feed *f, struct feed_change *c)
{
    map_drop(&f->tokens, c->token, &c->same);
    f->order[place_after(f, c->serial) - 1].change = NULL;
    f->bytes -= size_of(c);
    f->live--;
    free(c);
}

/* Deletes that are old go, and places that are empty. */
static void tidy(struct feed *f, uint64_t now_ms)
{
    size_t kept = 0;
    for (size_t i = 0; i < f->count; i++) {
        struct feed_change *c = f->order[i].change;
        if (c && c->kind != KV_EVENT_PUT && now_ms > c->at_ms + FEED_DEAD_MS) {
            f->forgotten = c->serial;
            drop(f, c);
        }
    }
    for (size_t i = 0; i < f->count; i++)
        if (f->order[i].change)
            f->order[kept++] = f->order[i];
    f->count = kept;
}

static int make_room(struct feed *f, uint64_t now_ms)
{
    if (f->count < f->cap)
        return KV_OK;
    tidy(f, now_ms);
    if (f->count <= f->cap / 2 && f->cap)
        return KV_OK;
    size_t cap = f->cap ? 2 * f->cap : 64;
    struct feed_place *order = realloc(f->order, cap * sizeof *order);
    if (!order)
        return f->count < f->cap ? KV_OK : KV_E_NO_MEMORY;
    f->order = order;
    f->cap = cap;
    return KV_OK;
}

static struct feed_change *make_change(const struct kv_event *e, uint64_t now_ms)
{
    size_t value_len = e->kind == KV_EVENT_PUT ? e->value_len : 0;
    struct feed_change *c = malloc(sizeof *c + e->key_len + value_len);
    if (!c)
        return NULL;
    *c = (struct feed_change){.token = hash64(bytes_of(e->key, e->key_len)),
                              .kind = e->kind,
                              .status = e->status,
                              .key_kind = e->key_kind,
                              .stamp = e->stamp,
                              .at_ms = now_ms,
                              .ends_ms = e->ttl_ms ? now_ms + e->ttl_ms : 0,
                              .asked_ms = e->asked_ms,
                              .key_len = (uint32_t)e->key_len,
                              .value_len = (uint32_t)value_len};
    memcpy(c->bytes, e->key, e->key_len);
    if (value_len)
        memcpy(c->bytes + e->key_len, e->value, value_len);
    return c;
}

int feed_add(struct feed *f, const struct kv_event *e, uint64_t now_ms)
{
    struct feed_change *c = make_room(f, now_ms) == KV_OK ? make_change(e, now_ms) : NULL;
    if (!c)
        return KV_E_NO_MEMORY;
    struct feed_change *before = find(f, c->token, key_of(c));
    if (before)
        drop(f, before);
    if (map_push(&f->tokens, c->token, &c->same) != KV_OK) {
        free(c);
        return KV_E_NO_MEMORY;
    }
    c->serial = ++f->serial;
    f->order[f->count++] = (struct feed_place){c->serial, c};
    f->bytes += size_of(c);
    f->live++;
    return KV_OK;
}

size_t feed_memory(const struct feed *f)
{
    return f->bytes + f->live * MAP_ENTRY_BYTES + f->cap * sizeof *f->order;
}

void feed_begin(const struct feed *f, struct feed_reader *r)
{
    *r = (struct feed_reader){.before = f->serial};
}

bool feed_resume(const struct feed *f, struct feed_reader *r, uint64_t id, uint64_t seen)
{
    if (id != f->id || seen > f->serial || seen < f->forgotten)
        return false;
    *r = (struct feed_reader){.seen = seen};
    return true;
}

const struct feed_change *feed_next(const struct feed *f, struct feed_reader *r, bool *lost)
{
    *lost = r->seen < f->forgotten && r->before < f->forgotten;
    if (*lost || r->seen == f->serial)
        return NULL;
    for (size_t i = place_after(f, r->seen); i < f->count; i++) {
        const struct feed_change *c = f->order[i].change;
        if (c && (c->kind == KV_EVENT_PUT || c->serial > r->before)) {
            r->seen = c->serial;
            return c;
        }
    }
    r->seen = f->serial;
    return NULL;
}
