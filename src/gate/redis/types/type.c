#include "gate/redis/types/type.h"

#include <errno.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "gate/redis/glob.h"
#include "gate/word.h"
#include "kv_error.h"

#define SEARCHES_IN_PLACE_MAX 4U /* Decoding a collection costs about as much as this many searches. */

/* ---- the key ---- */

bool type_value_is(struct type_call *t, struct type_value value, enum collection_kind kind)
{
    if (value.there && collection_kind_of(value.bytes) != kind) {
        reply_error(t->reply, "WRONGTYPE Operation against a key holding the wrong kind of value");
        return false;
    }
    return true;
}

bool type_is(struct type_call *t, enum collection_kind kind)
{
    if (!type_value_is(t, t->value, kind))
        return false;
    t->items.kind = kind;
    return true;
}

void *type_allocate(struct type_call *t, size_t size)
{
    void *memory = arena_alloc(t->items.arena, size ? size : 1);
    t->items.failed |= !memory;
    return memory ? memset(memory, 0, size) : NULL;
}

static bool end_decoding(struct type_call *t, enum collection_kind kind, int rc)
{
    if (rc != KV_OK)
        t->items = (struct items){.arena = t->items.arena, .pages = t->items.pages, .kind = kind};
    if (rc == KV_E_CORRUPT)
        reply_error(t->reply, "FAILED the stored %s is corrupt", collection_name(kind));
    else if (rc != KV_OK)
        reply_refuse(t->reply, REFUSAL_OVERLOADED, "out of memory");
    return rc == KV_OK;
}

static bool decode(struct type_call *t, enum collection_kind kind)
{
    t->items.now_ms = t->now_ms;
    return end_decoding(t, kind, t->value.there ? items_read(&t->items, t->value.bytes) : KV_OK);
}

bool type_open(struct type_call *t, enum collection_kind kind)
{
    /* An earlier command of the same step may have decoded the value. */
    if (!type_is(t, kind) || (t->items.count == 0 && !decode(t, kind)))
        return false;
    /* A write removes more expired fields than it can add. */
    if (t->info->flags & CMD_WRITE)
        items_expire(&t->items, t->count);
    return true;
}

bool type_open_named(struct type_call *t, enum collection_kind kind)
{
    if (t->shares_items || !t->value.there || collection_is_root(t->value.bytes) ||
        t->count - 2 > SEARCHES_IN_PLACE_MAX)
        return type_open(t, kind);
    if (!type_is(t, kind))
        return false;
    t->items = items_view(&t->items);
    t->items.now_ms = t->now_ms;
    int rc = KV_OK;
    for (uint32_t i = 2; i < t->count && rc != KV_E_CORRUPT; i++) {
        struct collection_item item;
        rc = collection_find(t->value.bytes, t->words[i], &item);
        if (rc == KV_OK)
            (void)items_put(&t->items, item);
    }
    return end_decoding(t, kind, rc == KV_E_CORRUPT ? rc : items_status(&t->items));
}

void type_size_of(struct type_call *t)
{
    struct collection c;
    (void)collection_open(t->value.bytes, &c);
    /* The header's count may be outdated, or include expired fields. */
    if (t->items.count || c.expiries.len || collection_is_root(t->value.bytes)) {
        if (type_open(t, type_kind(t)))
            reply_integer(t->reply, t->items.count - items_count_expired(&t->items));
    } else if (type_is(t, type_kind(t))) {
        reply_integer(t->reply, t->value.there ? c.left : 0);
    }
}

/* ---- words ---- */

void type_syntax(struct type_call *t)
{
    reply_error(t->reply, "ERR syntax error");
}

void type_arity(struct type_call *t)
{
    reply_error(t->reply, "ERR wrong number of arguments for '%s' command", t->info->name);
}

bool type_number(struct type_call *t, uint32_t i, int64_t *out)
{
    if (word_integer(t->words[i], out))
        return true;
    reply_error(t->reply, "ERR value is not an integer or out of range");
    return false;
}

bool type_count(struct type_call *t, uint32_t i, int64_t *out)
{
    if (word_integer(t->words[i], out) && *out >= 0)
        return true;
    reply_error(t->reply, "ERR value is out of range, must be positive");
    return false;
}

bool type_double(struct type_call *t, uint32_t i, double *out)
{
    if (word_double(t->words[i], out))
        return true;
    reply_error(t->reply, "ERR value is not a valid float");
    return false;
}

bool type_range(int64_t from, int64_t to, uint32_t count, uint32_t *first, uint32_t *last)
{
    from = from < 0 ? from + count : from;
    to = to < 0 ? to + count : to;
    from = from < 0 ? 0 : from;
    to = to < count ? to : (int64_t)count - 1;
    *first = (uint32_t)from;
    *last = (uint32_t)to;
    return from <= to && from < count;
}

/* ---- commands that several types have ---- */

enum collection_kind type_kind(const struct type_call *t)
{
    switch (t->info->group) {
    case GROUP_HASH: return COLLECTION_HASH;
    case GROUP_LIST: return COLLECTION_LIST;
    case GROUP_SET: return COLLECTION_SET;
    case GROUP_STREAM: return COLLECTION_STREAM;
    default: KV_ASSERT(t->info->group == GROUP_SORTED_SET); return COLLECTION_SORTED;
    }
}

/* HDEL, SREM, ZREM */
void type_remove(struct type_call *t)
{
    int64_t removed = 0;
    if (!type_open(t, type_kind(t)))
        return;
    for (uint32_t i = 2; i < t->count; i++)
        removed += items_remove(&t->items, t->words[i]);
    t->changed = removed > 0;
    reply_integer(t->reply, removed);
}

static bool parse_scan(struct type_call *t, struct bytes *pattern, int64_t *count, bool *names_only)
{
    for (uint32_t i = 3; i < t->count; i += 2) {
        if (i + 1 < t->count && word_is(t->words[i], "count")) {
            if (!type_number(t, i + 1, count))
                return false;
            if (*count >= 1)
                continue;
        } else if (i + 1 < t->count && word_is(t->words[i], "match")) {
            *pattern = t->words[i + 1];
            continue;
        } else if (word_is(t->words[i], "novalues") && type_kind(t) == COLLECTION_HASH) {
            *names_only = true;
            i--; /* This option has no argument. */
            continue;
        }
        type_syntax(t);
        return false;
    }
    return true;
}

#define SCAN_DEFAULT_COUNT 10

/* HSCAN, SSCAN, ZSCAN */
void type_scan(struct type_call *t)
{
    enum collection_kind kind = type_kind(t);
    struct bytes pattern = bytes_str("*");
    bool names_only = kind == COLLECTION_SET;
    char *end, cursor[24] = "";
    if (t->words[2].len < sizeof cursor)
        memcpy(cursor, t->words[2].data, t->words[2].len);
    errno = 0;
    uint64_t from = strtoull(cursor, &end, 10);
    int64_t count = SCAN_DEFAULT_COUNT;
    if ((!cursor[0] && t->words[2].len) || word_is_space((uint8_t)cursor[0]) || *end || errno == ERANGE) {
        reply_error(t->reply, "ERR invalid cursor");
        return;
    }
    if (!type_open(t, kind) || (t->value.there && !parse_scan(t, &pattern, &count, &names_only)))
        return;
    struct glob *glob = glob_compile(pattern);
    if (!glob) {
        struct reply_error error = glob_error(pattern);
        reply_refuse(t->reply, error.refusal, "%s", error.text);
        return;
    }
    struct items found = items_view(&t->items);
    found.kind = COLLECTION_LIST;
    (void)snprintf(cursor, sizeof cursor, "%" PRIu64, items_scan(&t->items, from, (uint64_t)count, &found));
    for (uint32_t i = found.count; i-- > 0;)
        if (!glob_test(glob, items_at(&found, i)->name))
            items_delete(&found, i, 1);
    free(glob);
    t->items.failed |= found.failed;
    reply_array(t->reply, 2);
    reply_text(t->reply, cursor);
    reply_array(t->reply, names_only ? found.count : 2 * (size_t)found.count);
    for (uint32_t i = 0; i < found.count; i++) {
        const struct collection_item *item = items_at(&found, i);
        reply_bytes(t->reply, item->name);
        if (kind == COLLECTION_HASH && !names_only)
            reply_bytes(t->reply, item->value);
        else if (kind == COLLECTION_SORTED)
            reply_score(t->reply, item->score);
    }
}

/* ---- OBJECT ENCODING ---- */

#define SMALL_ITEMS        128u
#define SMALL_ITEM_BYTES   64u
#define SMALL_NUMBERS      512u
#define SMALL_STRING_BYTES 44u

static bool all_small(struct collection c)
{
    struct collection_item item;
    while (collection_next(&c, &item))
        if (item.name.len > SMALL_ITEM_BYTES ||
            (c.kind == COLLECTION_HASH && item.value.len > SMALL_ITEM_BYTES))
            return false;
    return true;
}

static bool all_numbers(struct collection c)
{
    struct collection_item item;
    int64_t number;
    while (collection_next(&c, &item))
        if (!word_integer(item.name, &number))
            return false;
    return true;
}

const char *type_encoding(struct bytes value)
{
    struct collection c;
    int64_t number;
    enum collection_kind kind = collection_open(value, &c);
    if (collection_is_root(value)) { /* A paged collection counts as large. */
        kind = collection_kind_of(value);
        c.left = UINT32_MAX;
    }
    switch (kind) {
    case COLLECTION_NONE:
        return word_integer(value, &number) ? "int" : value.len <= SMALL_STRING_BYTES ? "embstr" : "raw";
    case COLLECTION_LIST: return "quicklist";
    case COLLECTION_SET: return c.left <= SMALL_NUMBERS && all_numbers(c) ? "intset" : "hashtable";
    case COLLECTION_HASH:
        if (c.left > SMALL_ITEMS || !all_small(c))
            return "hashtable";
        return c.expiries.len ? "listpackex" : "listpack";
    case COLLECTION_SORTED: return c.left <= SMALL_ITEMS && all_small(c) ? "listpack" : "skiplist";
    case COLLECTION_STREAM: return "stream";
    case COLLECTION_UNKNOWN: break;
    }
    return "unknown";
}
