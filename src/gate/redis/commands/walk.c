#include "gate/redis/commands/walk.h"

#include <stdlib.h>

#include "base/hash.h"
#include "client/lock/spare.h"
#include "gate/redis/glob.h"

#define PREFIX_MAX 256u             /* bytes that a node is told */
#define PAGE_KEYS  4096u            /* and more: as many as a page holds */
#define PAUSE_US   UINT64_C(100000) /* so long a caller waits for a page that does not fill */

#define MAY_BE_LOCK 0x80U /* A flag in the byte that holds a key's kind. */

static uint64_t place_of(struct bytes key)
{
    return hash64(key) >> WALK_PLACE_SHIFT;
}

static bool matches(const struct walk *w, const struct glob *pattern, struct bytes key)
{
    size_t own = database_prefix(w->database).len;
    return !pattern || glob_test(pattern, bytes_of(key.data + own, key.len - own));
}

static void count(struct walk_size *size, const struct kv_scan_entry *e)
{
    size->keys++;
    size->expiring += e->ttl_ms > 0;
    size->ttl_ms += (double)e->ttl_ms;
}

static bool covers(const struct walk *w, struct bytes key)
{
    if ((w->database != DATABASE_EVERY && w->database != database_of(key)) || database_is_zone_key(key))
        return false;
    return !w->by_slot || slot_set_has(&w->slots, slot_of(database_name_of(key)));
}

static bool append_key(struct walk *w, uint8_t kind, struct bytes key)
{
    return buf_append_byte(&w->keys, kind) == KV_OK &&
           buf_append_be32(&w->keys, (uint32_t)key.len) == KV_OK && buf_append(&w->keys, key) == KV_OK;
}

static void note(struct walk *w, const struct glob *pattern, const struct kv_scan_entry *e)
{
    struct bytes key = bytes_of(e->key, e->key_len);
    uint64_t place = place_of(key);
    if (!covers(w, key))
        return;
    if (place != w->last.place || w->seen == 0) {
        w->last.place = place;
        w->last.seen = w->seen;
        w->last.wanted = w->wanted;
        w->last.keys_len = w->keys.len;
    }
    w->seen++;
    if (!matches(w, pattern, key))
        return;
    w->wanted++;
    reads_note_size(w->gate, key, e->value_len);
    if (w->sizes)
        count(&w->sizes[database_of(key)], e);
    else if (!append_key(w, e->kind | (spare_may_be_lock(e) ? MAY_BE_LOCK : 0), key))
        w->wanted = UINT64_MAX; /* out of memory is too many */
}

/* Keys of one place are told together, because a cursor cannot point between them: those of the last place,
 * which may have more, are left to the next page. */
static void pause_at(struct walk *w, uint64_t place)
{
    if (w->seen && w->last.place == place) {
        w->keys.len = w->last.keys_len;
        w->seen = w->last.seen;
        w->wanted = w->last.wanted;
    }
    w->next = place;
}

static void on_page(const struct kv_scan_page *page, void *arg);

/* As many as may be needed, and twice that each time that there were too few of this database. */
static uint32_t page_keys(struct walk *w)
{
    uint64_t left = w->most - w->seen, wanted = w->wanted_most - w->wanted;
    left = left < wanted ? left : wanted;
    if (left >= PAGE_KEYS >> w->pages)
        return 0;
    return (uint32_t)(left + 1) << w->pages++;
}

static void ask(struct walk *w, struct kv_cursor after)
{
    /* Nodes leave out what cannot match by its first bytes. */
    uint8_t prefix[PREFIX_MAX];
    struct bytes own = database_prefix(w->database);
    size_t len = glob_prefix(w->pattern);
    len = len < PREFIX_MAX - own.len ? len : PREFIX_MAX - own.len;
    memcpy(prefix, own.data, own.len);
    if (len)
        memcpy(prefix + own.len, w->pattern.data, len);
    int rc = kv_scan(w->gate->kv, prefix, own.len + len, after, page_keys(w), NULL, on_page, w);
    if (rc != KV_OK)
        w->end(w, rc, kv_reason());
}

static void on_page(const struct kv_scan_page *page, void *arg)
{
    struct walk *w = arg;
    if (page->status != KV_OK || !page->complete) {
        w->end(w, page->status ? page->status : KV_E_UNAVAILABLE,
               page->status ? page->message : "too few replicas are reachable, so keys might be missing");
        return;
    }
    struct glob *pattern = w->pattern.data ? glob_compile(w->pattern) : NULL;
    if (w->pattern.data && !pattern) {
        w->end(w, KV_E_NO_MEMORY, kv_error_text(KV_E_NO_MEMORY));
        return;
    }
    for (uint32_t i = 0; i < page->count; i++)
        note(w, pattern, &page->entries[i]);
    free(pattern);
    uint64_t place = page->next.token >> WALK_PLACE_SHIFT;
    bool full = w->seen > w->most || (w->most != UINT64_MAX && uv_hrtime() / 1000 - w->begun_us > PAUSE_US);
    if (w->wanted > w->wanted_most || (w->most == UINT64_MAX && w->keys.len > WALK_KEYS_MAX_MIB << 20))
        w->end(w, KV_E_TOO_LARGE, "too many keys");
    else if (!page->done && !(full && place > w->place))
        ask(w, page->next);
    else {
        if (!page->done)
            pause_at(w, place);
        w->end(w, KV_OK, "");
    }
}

void walk_begin(struct walk *w)
{
    w->begun_us = uv_hrtime() / 1000;
    w->pages = 0;
    ask(w, (struct kv_cursor){.token = w->place << WALK_PLACE_SHIFT});
}

void walk_go_on(struct walk *w)
{
    buf_clear(&w->keys);
    w->place = w->next;
    w->seen = w->wanted = w->next = 0;
    walk_begin(w);
}

void walk_deinit(struct walk *w)
{
    buf_deinit(&w->keys);
}

static void remove_key(struct walk *w, struct bytes key)
{
    struct bytes rest = buf_bytes(&w->keys), found;
    for (size_t start = 0; walk_key(&rest, &found); start = w->keys.len - rest.len) {
        if (bytes_eq(found, key)) {
            memmove(w->keys.data + start, rest.data, rest.len);
            w->keys.len = start + rest.len;
            w->wanted--;
            return;
        }
    }
}

bool walk_amend(struct walk *w, struct bytes key, bool exists)
{
    uint64_t place = place_of(key);
    if (!covers(w, key) || place < w->place || (w->next && place >= w->next) ||
        (w->pattern.data && !glob_matches(w->pattern, database_name_of(key))))
        return true;
    remove_key(w, key);
    w->wanted += exists;
    return !exists || append_key(w, KV_KIND_NONE, key);
}

bool walk_key(struct bytes *keys, struct bytes *out)
{
    uint32_t len;
    struct bytes kind;
    return bytes_take(keys, 1, &kind) == KV_OK && bytes_take_be32(keys, &len) == KV_OK &&
           bytes_take(keys, len, out) == KV_OK;
}

enum kv_kind walk_next_kind(struct bytes keys)
{
    return keys.len ? keys.data[0] & ~MAY_BE_LOCK : KV_KIND_NONE;
}

bool walk_next_may_be_lock(struct bytes keys)
{
    return keys.len && (keys.data[0] & MAY_BE_LOCK);
}
