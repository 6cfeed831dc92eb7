#include "cmd/kvcli/import/fetch.h"

#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/arena.h"
#include "model/collection/expiry.h"
#include "kv.h"

#define EXPIRY_MAX_MS ((UINT64_C(1) << 48) - 1) /* The latest time that libkv accepts. */
#define TTL_MISSING   (-2)                      /* From PTTL and HPTTL, if there is no such key or field. */

static const struct redis_type {
    const char *name;
    enum collection_kind kind;
    const char *length_command, *read_command, *read_arguments;
} TYPES[] = {
    {"string", COLLECTION_NONE, "STRLEN", "GET", ""},
    {"hash", COLLECTION_HASH, "HLEN", "HGETALL", ""},
    {"list", COLLECTION_LIST, "LLEN", "LRANGE", "0 -1"},
    {"set", COLLECTION_SET, "SCARD", "SMEMBERS", ""},
    {"zset", COLLECTION_SORTED, "ZCARD", "ZRANGE", "0 -1 WITHSCORES"},
};

static const struct redis_type *type_of(const struct import_key *key)
{
    const struct redis_type *type = TYPES;
    while (type->kind != key->kind)
        type++;
    return type;
}

struct import_key *import_keys_next(struct import_keys keys, enum import_state state,
                                    const struct import_key *previous)
{
    for (size_t i = previous ? (size_t)(previous - keys.at) + 1 : 0; i < keys.count; i++)
        if (keys.at[i].state == state)
            return &keys.at[i];
    return NULL;
}

void import_key_fail(struct import_key *key, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)vsnprintf(key->reason, sizeof key->reason, format, args);
    va_end(args);
    key->state = IMPORT_FAILED;
}

static void fail_long_string(struct import_key *key, int64_t bytes, size_t max_bytes)
{
    import_key_fail(
        key, "too large: the string has %lld bytes, and this cluster accepts %zu MiB (kvd --value-max)",
        (long long)bytes, max_bytes >> 20);
}

static void fail_large_collection(struct import_key *key)
{
    import_key_fail(key, "too large: a %s is limited to %u MiB; split it into several keys",
                    type_of(key)->name, COLLECTION_MAX_BYTES >> 20);
}

/* Reads the head of a reply about `key`. If its type is not the expected one, this updates the key's state and returns
 * false. */
static bool expect(struct source *s, struct import_key *key, enum resp_type type, struct source_reply *head)
{
    *head = source_read(s);
    if (head->type == type)
        return true;
    if (head->type == RESP_NULL)
        key->state = IMPORT_VANISHED;
    else if (head->type != RESP_ERROR || head->error == SOURCE_NOT_READY)
        source_reject(s, "a command", head);
    else if (head->error == SOURCE_WRONG_TYPE)
        key->state = IMPORT_LISTED;
    else
        import_key_fail(key, "Redis replied: %s", head->text);
    return false;
}

/* ---- types and sizes ---- */

static void read_type(struct source *s, struct import_key *key)
{
    struct source_reply reply;
    if (!expect(s, key, RESP_STATUS, &reply))
        return;
    for (size_t i = 0; i < sizeof TYPES / sizeof *TYPES; i++) {
        if (strcmp(reply.text, TYPES[i].name) == 0) {
            key->kind = TYPES[i].kind;
            key->state = IMPORT_MEASURED;
            return;
        }
    }
    if (strcmp(reply.text, "none") == 0)
        key->state = IMPORT_VANISHED;
    else
        import_key_fail(key, "the type %s is not supported", reply.text);
}

static void read_size(struct source *s, struct import_key *key, size_t string_max_bytes)
{
    struct source_reply length;
    bool is_string = key->kind == COLLECTION_NONE, known = expect(s, key, RESP_INTEGER, &length);
    size_t item_bytes = is_string ? 1 : collection_item_bytes(key->kind, &(struct collection_item){0});
    if (known && is_string && (uint64_t)length.number > string_max_bytes)
        fail_long_string(key, length.number, string_max_bytes);
    else if (known && !is_string && (uint64_t)length.number > COLLECTION_MAX_BYTES / item_bytes)
        fail_large_collection(key);
    key->estimate = (size_t)length.number;
    if (is_string)
        return;
    /* MEMORY USAGE only samples a collection, and a server may deny it, so it serves only to size the pipelines. */
    struct source_reply usage = source_read(s);
    source_skip(s, &usage);
    key->estimate = usage.type == RESP_INTEGER ? (size_t)usage.number : COLLECTION_MAX_BYTES;
}

void fetch_sizes(struct source *s, struct import_keys keys)
{
    for (struct import_key *key = NULL; (key = import_keys_next(keys, IMPORT_LISTED, key));)
        source_send(s, "TYPE", buf_bytes(&key->name), "");
    for (struct import_key *key = NULL; (key = import_keys_next(keys, IMPORT_LISTED, key));)
        read_type(s, key);
    for (struct import_key *key = NULL; (key = import_keys_next(keys, IMPORT_MEASURED, key));) {
        source_send(s, type_of(key)->length_command, buf_bytes(&key->name), "");
        if (key->kind != COLLECTION_NONE)
            source_send(s, "MEMORY USAGE", buf_bytes(&key->name), "");
    }
    for (struct import_key *key = NULL; (key = import_keys_next(keys, IMPORT_MEASURED, key));)
        read_size(s, key, keys.string_max_bytes);
}

/* ---- values ---- */

static void read_string(struct source *s, struct import_key *key, size_t max_bytes)
{
    struct source_reply head;
    if (!expect(s, key, RESP_STRING, &head))
        return;
    if ((uint64_t)head.number > max_bytes) {
        source_skip(s, &head);
        fail_long_string(key, head.number, max_bytes);
        return;
    }
    source_read_string(s, &head, &key->value);
    key->state = IMPORT_FETCHED;
    if (collection_kind_of(buf_bytes(&key->value)) != COLLECTION_NONE)
        import_key_fail(key, "the string begins with bytes that are reserved for hashes, lists and sets");
}

/* A collection while it is being read. */
struct draft {
    struct arena arena;
    struct buf items; /* An array of struct collection_item. */
    struct buf word;
    size_t bytes; /* The encoded size of the items. */
    int status;
};

/* After a failure of the draft, the remaining strings are skipped. */
static struct bytes read_word(struct source *s, struct draft *d)
{
    struct source_reply head = source_read(s);
    if (head.number > COLLECTION_MAX_BYTES || d->bytes > COLLECTION_MAX_BYTES)
        d->status = KV_E_TOO_LARGE;
    if (d->status != KV_OK) {
        source_skip(s, &head);
        return bytes_str("");
    }
    buf_clear(&d->word);
    source_read_string(s, &head, &d->word);
    struct bytes copy = arena_copy(&d->arena, buf_bytes(&d->word));
    d->status = copy.len == d->word.len ? KV_OK : KV_E_NO_MEMORY;
    return copy;
}

/* The stored format has no negative zero. */
static double parse_score(struct bytes text, struct draft *d)
{
    char terminated[400], *end;
    (void)snprintf(terminated, sizeof terminated, "%.*s", (int)text.len,
                   text.len ? (const char *)text.data : "");
    double score = strtod(terminated, &end);
    if (d->status == KV_OK && (end == terminated || *end || isnan(score)))
        d->status = KV_E_MALFORMED;
    return score == 0 ? 0 : score;
}

static void read_item(struct source *s, enum collection_kind kind, struct draft *d)
{
    struct collection_item item = {.name = read_word(s, d)};
    if (kind == COLLECTION_HASH)
        item.value = read_word(s, d);
    else if (kind == COLLECTION_SORTED)
        item.score = parse_score(read_word(s, d), d);
    d->bytes += collection_item_bytes(kind, &item);
    d->status = d->status ? d->status : buf_append(&d->items, bytes_of(&item, sizeof item));
}

static int compare_items(const void *a, const void *b, void *kind)
{
    return collection_compare(*(const enum collection_kind *)kind, a, b);
}

static int encode(struct draft *d, struct import_key *key)
{
    struct collection_item *items = (struct collection_item *)(void *)d->items.data;
    size_t count = d->items.len / sizeof *items;
    if (key->kind != COLLECTION_LIST)
        qsort_r(items, count, sizeof *items, compare_items, &key->kind);
    return collection_write(&key->value, key->kind, items, (uint32_t)count);
}

static void read_collection(struct source *s, struct import_key *key)
{
    struct source_reply head;
    if (!expect(s, key, RESP_ARRAY, &head))
        return;
    int64_t count = head.number / (key->kind == COLLECTION_HASH || key->kind == COLLECTION_SORTED ? 2 : 1);
    if (count == 0) {
        key->state = IMPORT_VANISHED;
        return;
    }
    struct draft d = {0};
    arena_init(&d.arena, SIZE_MAX / 2);
    for (int64_t i = 0; i < count && source_is_ok(s); i++)
        read_item(s, key->kind, &d);
    int rc = d.status || !source_is_ok(s) ? d.status : encode(&d, key);
    key->state = IMPORT_FETCHED;
    if (rc == KV_E_TOO_LARGE)
        fail_large_collection(key);
    else if (rc != KV_OK)
        import_key_fail(key, "%s", kv_error_text(rc));
    arena_deinit(&d.arena);
    buf_deinit(&d.items);
    buf_deinit(&d.word);
}

/* Relative TTLs stay correct when the clocks of Redis and the cluster differ. */
static uint64_t expiry_of(int64_t ttl_ms, uint64_t now_ms)
{
    return ttl_ms < 0 ? 0 : now_ms + (uint64_t)ttl_ms;
}

static void read_ttl(struct source *s, struct import_key *key, uint64_t now_ms)
{
    struct source_reply reply;
    if (key->state != IMPORT_FETCHED) {
        reply = source_read(s);
        source_skip(s, &reply);
    } else if (expect(s, key, RESP_INTEGER, &reply)) {
        key->state = reply.number == TTL_MISSING ? IMPORT_VANISHED : IMPORT_FETCHED;
        key->expires_ms = expiry_of(reply.number, now_ms);
        if (key->expires_ms > EXPIRY_MAX_MS)
            import_key_fail(key, "an expiry time is limited to the year 10889; shorten the TTL in Redis, or "
                                 "remove it with PERSIST");
    }
}

/* PTTL comes last, so that a key that expires between the two commands is not stored without a TTL. */
void fetch_values(struct source *s, struct import_keys keys, uint64_t now_ms)
{
    for (struct import_key *key = NULL; (key = import_keys_next(keys, IMPORT_MEASURED, key));) {
        source_send(s, type_of(key)->read_command, buf_bytes(&key->name), type_of(key)->read_arguments);
        source_send(s, "PTTL", buf_bytes(&key->name), "");
    }
    for (struct import_key *key = NULL; (key = import_keys_next(keys, IMPORT_MEASURED, key));) {
        buf_clear(&key->value);
        if (key->kind == COLLECTION_NONE)
            read_string(s, key, keys.string_max_bytes);
        else
            read_collection(s, key);
        read_ttl(s, key, now_ms);
    }
}

/* ---- the TTLs of hash fields ---- */

/* Without arguments the command fails in any case, but the error shows whether the server knows it. */
bool source_has_field_ttls(struct source *s)
{
    return source_call(s, "HPTTL").error != SOURCE_UNKNOWN_COMMAND;
}

static void ask_for_field_ttls(struct source *s, const struct import_key *key)
{
    struct collection fields;
    char count[16];
    (void)collection_open(buf_bytes(&key->value), &fields);
    (void)snprintf(count, sizeof count, "%u", fields.left);
    const struct bytes words[] = {bytes_str("HPTTL"), buf_bytes(&key->name), bytes_str("FIELDS"),
                                  bytes_str(count)};
    source_begin(s, sizeof words / sizeof *words + fields.left);
    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        source_word(s, words[i]);
    for (struct collection_item field; collection_next(&fields, &field);)
        source_word(s, field.name);
}

/* If all fields expire before the key, the row must expire with the last field; see model/collection/expiry.h. */
static int attach_expiries(struct import_key *key, struct bytes table, uint64_t now_ms)
{
    struct expiry_summary fields;
    int rc = expiry_begin_table(&key->value, 0);
    rc = rc ? rc : buf_append(&key->value, table);
    if (rc != KV_OK || !expiry_summarize(buf_bytes(&key->value), now_ms, &fields))
        return rc ? rc : KV_E_MALFORMED;
    uint64_t key_ms = key->expires_ms ? key->expires_ms : EXPIRY_NEVER;
    if (fields.last_ms < key_ms) {
        expiry_set_key(key->value.data, key_ms);
        key->expires_ms = fields.last_ms;
    }
    return KV_OK;
}

/* A field that has vanished since HGETALL is stored as expired. */
static void read_field_ttls(struct source *s, struct import_key *key, uint64_t now_ms)
{
    struct source_reply head, ttl;
    struct buf table = {0};
    bool any = false;
    int rc = KV_OK;
    if (!expect(s, key, RESP_ARRAY, &head))
        return;
    if (head.number == 0)
        key->state = IMPORT_VANISHED;
    for (int64_t i = 0; i < head.number && expect(s, key, RESP_INTEGER, &ttl); i++) {
        uint64_t expires_ms = ttl.number == TTL_MISSING ? 1 : expiry_of(ttl.number, now_ms);
        any |= expires_ms != 0;
        rc = rc ? rc : buf_append_be64(&table, expires_ms);
    }
    if (rc == KV_OK && any && source_is_ok(s))
        rc = attach_expiries(key, buf_bytes(&table), now_ms);
    if (rc != KV_OK)
        import_key_fail(key, "cannot store the TTLs of its fields: %s", kv_error_text(rc));
    buf_deinit(&table);
}

void fetch_field_ttls(struct source *s, struct import_keys keys, uint64_t now_ms)
{
    for (struct import_key *key = NULL; (key = import_keys_next(keys, IMPORT_FETCHED, key));) {
        if (key->kind == COLLECTION_HASH)
            ask_for_field_ttls(s, key);
    }
    for (struct import_key *key = NULL; (key = import_keys_next(keys, IMPORT_FETCHED, key));) {
        if (key->kind == COLLECTION_HASH)
            read_field_ttls(s, key, now_ms);
    }
}
