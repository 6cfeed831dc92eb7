#include "cmd/kvcli/import/fetch.h"

#include <inttypes.h>
#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "app/stop.h"
#include "base/arena.h"
#include "base/number.h"
#include "cmd/kvcli/kvcli.h"
#include "collection/pager/pager.h"

#define EXPIRY_MAX_MS ((UINT64_C(1) << 48) - 1) /* The latest time that libkv accepts. */

/* Bounds on how a collection's memory in Redis relates to its contents. */
#define MEMORY_PER_BYTE_MAX 4u
#define MEMORY_PER_ITEM_MAX 512u
#define MEMORY_SLACK_BYTES  (16u << 20) /* A collection that has shrunk may keep its large hash table. */
#define COMPRESSION_MAX     64u         /* Only lists and streams are compressed. */

#define PIECE_ITEMS_MAX       256u
#define LARGE_PIECE_ITEMS_MAX 1024u
#define LARGE_PIECE_BYTES     (512u << 10) /* After a larger piece, the next one has fewer items. */

static const struct redis_type {
    const char *name;
    enum collection_kind kind;
    const char *length_command, *read_command, *read_arguments, *piece_command;
} TYPES[] = {
    {"string", COLLECTION_NONE, "STRLEN", "GET", "", NULL},
    {"hash", COLLECTION_HASH, "HLEN", "HGETALL", "", "HSCAN"},
    {"list", COLLECTION_LIST, "LLEN", "LRANGE", "0 -1", "LRANGE"},
    {"set", COLLECTION_SET, "SCARD", "SMEMBERS", "", "SSCAN"},
    {"zset", COLLECTION_SORTED, "ZCARD", "ZRANGE", "0 -1 WITHSCORES", "ZSCAN"},
    {"stream", COLLECTION_STREAM, "XLEN", "XRANGE", "- +", "XRANGE"},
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

static void fail_large_collection(struct import_key *key, size_t max_bytes)
{
    import_key_fail(key, "too large: a %s is limited to %zu MiB; split it%s", type_of(key)->name,
                    max_bytes >> 20,
                    max_bytes < PAGER_COLLECTION_MAX_BYTES ? ", or raise --collection-max" : "");
}

/* The collection is known to have more than `bytes`. */
static void note_size_above(struct import_key *key, size_t bytes, struct import_keys limits)
{
    if (bytes >= limits.collection_max_bytes)
        fail_large_collection(key, limits.collection_max_bytes);
    else if (bytes >= limits.inline_max_bytes)
        key->state = IMPORT_LARGE;
}

bool import_expect(struct source *s, struct import_key *key, enum resp_type type, struct source_reply *head)
{
    *head = source_read(s);
    if (head->type == type)
        return true;
    if (head->type == RESP_NULL || head->error == SOURCE_NO_SUCH_KEY)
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
    if (!import_expect(s, key, RESP_STATUS, &reply))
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

static void read_size(struct source *s, struct import_key *key, struct import_keys limits)
{
    struct source_reply length;
    bool is_string = key->kind == COLLECTION_NONE, known = import_expect(s, key, RESP_INTEGER, &length);
    size_t item_bytes = is_string ? 1 : collection_item_bytes(key->kind, &(struct collection_item){0});
    if (known && is_string && (uint64_t)length.number > limits.string_max_bytes)
        fail_long_string(key, length.number, limits.string_max_bytes);
    else if (known && !is_string)
        note_size_above(key, min_u64((uint64_t)length.number, UINT32_MAX) * item_bytes, limits);
    key->estimate = key->items = (size_t)length.number;
    if (!is_string && key->state == IMPORT_MEASURED)
        key->state = IMPORT_DOUBTFUL;
}

/* A server may deny MEMORY USAGE, which leaves the key doubtful. */
static void read_memory(struct source *s, struct import_key *key, struct import_keys limits)
{
    size_t max_bytes = limits.inline_max_bytes,
           overhead = MEMORY_PER_ITEM_MAX * key->items + MEMORY_SLACK_BYTES;
    struct source_reply usage = source_read(s);
    source_skip(s, &usage);
    key->probe = (struct import_probe){0};
    key->estimate = usage.type == RESP_INTEGER ? (size_t)usage.number : max_bytes;
    if (usage.type != RESP_INTEGER)
        return;
    bool compressible = key->kind == COLLECTION_LIST || key->kind == COLLECTION_STREAM;
    if (key->estimate > MEMORY_PER_BYTE_MAX * max_bytes + overhead)
        note_size_above(key, (key->estimate - overhead) / MEMORY_PER_BYTE_MAX, limits);
    else if (key->estimate <= max_bytes / (compressible ? COMPRESSION_MAX : 1))
        key->state = IMPORT_MEASURED;
}

void fetch_sizes(struct source *s, struct import_keys keys)
{
    for (struct import_key *key = NULL; (key = import_keys_next(keys, IMPORT_LISTED, key));)
        source_send(s, "TYPE", buf_bytes(&key->name), "");
    for (struct import_key *key = NULL; (key = import_keys_next(keys, IMPORT_LISTED, key));)
        read_type(s, key);
    for (struct import_key *key = NULL; (key = import_keys_next(keys, IMPORT_MEASURED, key));)
        source_send(s, type_of(key)->length_command, buf_bytes(&key->name), "");
    for (struct import_key *key = NULL; (key = import_keys_next(keys, IMPORT_MEASURED, key));)
        read_size(s, key, keys);
    /* A sample could miss one huge item. Redis can afford to visit all items, because their number has been checked. */
    for (struct import_key *key = NULL; (key = import_keys_next(keys, IMPORT_DOUBTFUL, key));)
        source_send(s, "MEMORY USAGE", buf_bytes(&key->name), "SAMPLES 0");
    for (struct import_key *key = NULL; (key = import_keys_next(keys, IMPORT_DOUBTFUL, key));)
        read_memory(s, key, keys);
}

/* ---- pieces ---- */

/* Reads a stream ID. A scan's cursor has the form of an ID without a sequence number. */
static struct stream_id read_id(struct source *s)
{
    struct source_reply head = source_read(s);
    struct buf text = {0};
    struct stream_id id = {0};
    source_read_string(s, &head, &text);
    if (source_is_ok(s) && !stream_id_parse(buf_bytes(&text), 0, &id))
        source_reject(s, "a command", &head);
    buf_deinit(&text);
    return id;
}

static int64_t read_array_length(struct source *s)
{
    struct source_reply head = source_read(s);
    if (head.type != RESP_ARRAY)
        source_reject(s, "a command", &head);
    return head.number;
}

static size_t skip_reply(struct source *s)
{
    struct source_reply head = source_read(s);
    return source_skip(s, &head);
}

static void ask_for_piece(struct source *s, const struct import_key *key, uint32_t items)
{
    const struct import_probe *p = &key->probe;
    char range[80], id[STREAM_ID_TEXT_BYTES];
    if (key->kind == COLLECTION_LIST)
        (void)snprintf(range, sizeof range, "%" PRIu64 " %" PRIu64, p->cursor, p->cursor + items - 1);
    else if (key->kind == COLLECTION_STREAM)
        (void)snprintf(range, sizeof range, "%s + COUNT %u", stream_id_print(p->next_id, id), items);
    else
        (void)snprintf(range, sizeof range, "%" PRIu64 " COUNT %u", p->cursor, items);
    source_send(s, type_of(key)->piece_command, buf_bytes(&key->name), range);
}

/* Counts the piece that `head` announces, and returns whether it was the last. */
static bool count_piece(struct source *s, const struct source_reply *head, struct import_key *key,
                        uint32_t items)
{
    struct import_probe *p = &key->probe;
    if (key->kind == COLLECTION_LIST) {
        p->bytes += source_skip(s, head) + (size_t)head->number;
        p->cursor += items;
        return head->number < items;
    }
    if (key->kind != COLLECTION_STREAM) {
        p->cursor = read_id(s).ms;
        p->bytes += skip_reply(s);
        return p->cursor == 0;
    }
    for (int64_t i = 0; i < head->number && source_is_ok(s); i++) {
        (void)read_array_length(s);
        p->next_id = read_id(s);
        p->bytes += STREAM_ID_BYTES + skip_reply(s);
    }
    bool was_highest_id = ++p->next_id.sequence == 0 && ++p->next_id.ms == 0;
    return was_highest_id || head->number < items;
}

static void read_piece(struct source *s, struct import_key *key, uint32_t items, struct import_keys limits)
{
    struct source_reply head;
    if (!import_expect(s, key, RESP_ARRAY, &head))
        return;
    bool last = count_piece(s, &head, key, items);
    /* A scan may repeat items, and a score takes up to three times its stored size as text. */
    if (key->probe.bytes > 3 * limits.inline_max_bytes)
        note_size_above(key, key->probe.bytes / 3, limits);
    else if (last)
        key->state = IMPORT_MEASURED;
}

void fetch_probes(struct source *s, struct import_keys keys)
{
    for (uint32_t items = 2; source_is_ok(s) && import_keys_next(keys, IMPORT_DOUBTFUL, NULL);
         items = min_u32(2 * items, PIECE_ITEMS_MAX)) {
        for (struct import_key *key = NULL; (key = import_keys_next(keys, IMPORT_DOUBTFUL, key));)
            ask_for_piece(s, key, items);
        for (struct import_key *key = NULL; (key = import_keys_next(keys, IMPORT_DOUBTFUL, key));)
            read_piece(s, key, items, keys);
    }
}

/* ---- values ---- */

static void read_string(struct source *s, struct import_key *key, size_t max_bytes)
{
    struct source_reply head;
    if (!import_expect(s, key, RESP_STRING, &head))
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
    size_t max_bytes;
    int status;
};

static struct bytes keep(struct draft *d, struct bytes bytes)
{
    struct bytes copy = arena_copy(&d->arena, bytes);
    if (copy.len != bytes.len)
        d->status = KV_E_NO_MEMORY;
    return copy;
}

static void add_item(struct draft *d, enum collection_kind kind, struct collection_item item)
{
    d->bytes += collection_item_bytes(kind, &item);
    d->status = d->status ? d->status : buf_append(&d->items, bytes_of(&item, sizeof item));
}

/* After a failure of the draft, the remaining strings are skipped. */
static struct bytes read_word(struct source *s, struct draft *d)
{
    struct source_reply head = source_read(s);
    if (head.number > (int64_t)d->max_bytes || d->bytes > d->max_bytes)
        d->status = KV_E_TOO_LARGE;
    if (d->status != KV_OK) {
        source_skip(s, &head);
        return bytes_str("");
    }
    buf_clear(&d->word);
    source_read_string(s, &head, &d->word);
    return keep(d, buf_bytes(&d->word));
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

static struct bytes read_stored_id(struct source *s, struct draft *d)
{
    uint8_t id[STREAM_ID_BYTES];
    return keep(d, stream_id_encode(read_id(s), id));
}

static struct collection_item read_entry(struct source *s, struct draft *d)
{
    struct buf fields = {0};
    (void)read_array_length(s);
    struct collection_item entry = {.name = read_stored_id(s, d)};
    for (int64_t left = read_array_length(s); left > 0 && source_is_ok(s); left--) {
        struct bytes word = read_word(s, d);
        d->status = d->status ? d->status : collection_append_string(&fields, word);
    }
    entry.value = keep(d, buf_bytes(&fields));
    buf_deinit(&fields);
    return entry;
}

static struct collection_item read_item(struct source *s, enum collection_kind kind, struct draft *d)
{
    if (kind == COLLECTION_STREAM)
        return read_entry(s, d);
    struct collection_item item = {.name = read_word(s, d)};
    if (kind == COLLECTION_HASH)
        item.value = read_word(s, d);
    else if (kind == COLLECTION_SORTED)
        item.score = parse_score(read_word(s, d), d);
    return item;
}

static void add_last_id(struct draft *d, struct import_key *key, struct bytes id)
{
    const struct collection_item *entries = (const struct collection_item *)(void *)d->items.data;
    size_t count = d->items.len / sizeof *entries;
    /* The stream was created anew after its entries had been read. */
    if (count > 0 && bytes_cmp(entries[count - 1].name, id) > 0)
        key->state = IMPORT_LISTED;
    add_item(d, COLLECTION_STREAM, (struct collection_item){.name = bytes_str(""), .value = id});
}

/* Reads the reply to XINFO STREAM. */
static void read_stream_info(struct source *s, struct import_key *key, struct draft *d)
{
    struct source_reply head, number;
    int64_t entries = (int64_t)(d->items.len / sizeof(struct collection_item));
    key->has_records = false;
    if (!import_expect(s, key, RESP_ARRAY, &head))
        return;
    for (int64_t i = 0; i < head.number / 2 && source_is_ok(s); i++) {
        struct bytes name = read_word(s, d);
        bool is_groups = bytes_eq(name, bytes_str("groups"));
        if (bytes_eq(name, bytes_str("last-generated-id")))
            add_last_id(d, key, read_stored_id(s, d));
        else if (bytes_eq(name, bytes_str("max-deleted-entry-id")))
            key->has_records |= stream_id_cmp(read_id(s), (struct stream_id){0}) != 0;
        else if (!is_groups && !bytes_eq(name, bytes_str("entries-added")))
            (void)skip_reply(s);
        else if (import_expect(s, key, RESP_INTEGER, &number))
            key->has_records |= number.number != (is_groups ? 0 : entries);
    }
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
    size_t bytes = COLLECTION_HEADER_BYTES + d->bytes;
    int rc = bytes > d->max_bytes ? KV_E_TOO_LARGE : buf_reserve(&key->value, bytes);
    if (rc != KV_OK)
        return rc;
    uint8_t *end = collection_put_header(key->value.data, key->kind, (uint32_t)count, d->bytes);
    for (size_t i = 0; i < count; i++)
        end = collection_put_item(end, key->kind, &items[i]);
    key->value.len = bytes;
    return KV_OK;
}

static void read_items(struct source *s, enum collection_kind kind, int64_t words, struct draft *d)
{
    int64_t count = words / (kind == COLLECTION_HASH || kind == COLLECTION_SORTED ? 2 : 1);
    for (int64_t i = 0; i < count && source_is_ok(s); i++)
        add_item(d, kind, read_item(s, kind, d));
}

/* Turns the draft into the key's value, and frees it. */
static void finish_draft(struct source *s, struct import_key *key, struct draft *d)
{
    if (key->kind == COLLECTION_STREAM)
        read_stream_info(s, key, d);
    if (key->state == IMPORT_MEASURED && source_is_ok(s))
        key->state = d->bytes > 0 ? IMPORT_FETCHED : IMPORT_VANISHED;
    int rc = d->status || key->state != IMPORT_FETCHED ? d->status : encode(d, key);
    if (rc == KV_E_TOO_LARGE)
        fail_large_collection(key, d->max_bytes);
    else if (rc != KV_OK)
        import_key_fail(key, "%s", kv_error_text(rc));
    arena_deinit(&d->arena);
    buf_deinit(&d->items);
    buf_deinit(&d->word);
}

static void read_collection(struct source *s, struct import_key *key, size_t max_bytes)
{
    struct source_reply head;
    struct draft d = {.max_bytes = max_bytes};
    arena_init(&d.arena, SIZE_MAX / 2);
    if (import_expect(s, key, RESP_ARRAY, &head))
        read_items(s, key->kind, head.number, &d);
    finish_draft(s, key, &d);
}

static void read_ttl(struct source *s, struct import_key *key, uint64_t now_ms)
{
    struct source_reply reply;
    if (key->state != IMPORT_FETCHED) {
        (void)skip_reply(s);
    } else if (import_expect(s, key, RESP_INTEGER, &reply)) {
        key->state = reply.number == TTL_MISSING ? IMPORT_VANISHED : IMPORT_FETCHED;
        key->expires_ms = import_expiry(reply.number, now_ms);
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
        if (key->kind == COLLECTION_STREAM)
            source_send(s, "XINFO STREAM", buf_bytes(&key->name), "");
        source_send(s, "PTTL", buf_bytes(&key->name), "");
    }
    for (struct import_key *key = NULL; (key = import_keys_next(keys, IMPORT_MEASURED, key));) {
        buf_clear(&key->value);
        if (key->kind == COLLECTION_NONE)
            read_string(s, key, keys.string_max_bytes);
        else
            read_collection(s, key, keys.collection_max_bytes);
        read_ttl(s, key, now_ms);
    }
}

/* ---- large collections ---- */

static struct bytes last_name(const struct draft *d)
{
    return ((const struct collection_item *)(const void *)(d->items.data + d->items.len))[-1].name;
}

/* A pop at the head of a list would make the next piece skip an element. Each piece therefore begins with the last element of
 * the previous one. Returns whether the piece was the last. */
static bool take_piece(struct source *s, struct import_key *key, uint32_t items, struct draft *d)
{
    struct import_probe *p = &key->probe;
    struct source_reply head;
    if (!import_expect(s, key, RESP_ARRAY, &head))
        return true;
    if (key->kind != COLLECTION_LIST && key->kind != COLLECTION_STREAM) {
        p->cursor = read_id(s).ms;
        read_items(s, key->kind, read_array_length(s), d);
        return p->cursor == 0;
    }
    bool overlaps = key->kind == COLLECTION_LIST && p->cursor > 0;
    if (overlaps && (head.number == 0 || !bytes_eq(read_word(s, d), last_name(d))))
        key->state = IMPORT_LISTED;
    read_items(s, key->kind, head.number - overlaps, d);
    if (head.number < items || d->status != KV_OK || !source_is_ok(s) || key->state != IMPORT_LARGE)
        return true;
    p->cursor += items - 1;
    if (key->kind == COLLECTION_LIST)
        return false;
    p->next_id = stream_id_decode(last_name(d));
    return ++p->next_id.sequence == 0 && ++p->next_id.ms == 0;
}

/* A scan may return an item twice, even with different scores. */
static void drop_repeated(struct draft *d, enum collection_kind kind)
{
    struct collection_item *items = (struct collection_item *)(void *)d->items.data;
    size_t count = d->items.len / sizeof *items, kept = 1;
    if (count == 0 || kind == COLLECTION_LIST || kind == COLLECTION_STREAM)
        return;
    qsort_r(items, count, sizeof *items, compare_items, &(enum collection_kind){COLLECTION_SET});
    for (size_t i = 1; i < count; i++) {
        if (bytes_eq(items[i].name, items[kept - 1].name))
            d->bytes -= collection_item_bytes(kind, &items[--kept]);
        items[kept++] = items[i];
    }
    d->items.len = kept * sizeof *items;
}

/* PTTL is sent after the slow work on the draft, so that the TTL is exact. */
void fetch_large(struct source *s, struct import_key *key, size_t max_bytes, uint64_t now_ms,
                 struct cli_progress *progress)
{
    uint64_t begun_ms = cli_now_ms();
    struct draft d = {.max_bytes = max_bytes};
    bool last = false;
    arena_init(&d.arena, SIZE_MAX / 2);
    key->probe = (struct import_probe){0};
    for (uint32_t items = 2; !last && d.status == KV_OK && source_is_ok(s) && !stop_signal();) {
        size_t before = d.bytes;
        ask_for_piece(s, key, items);
        last = take_piece(s, key, items, &d);
        items = d.bytes - before > LARGE_PIECE_BYTES ? (uint32_t)max_u64(items / 2, 2)
                                                     : min_u32(2 * items, LARGE_PIECE_ITEMS_MAX);
        cli_progress_count(progress, d.items.len / sizeof(struct collection_item),
                           "elements of a large collection");
    }
    if (last && key->state == IMPORT_LARGE) {
        key->state = IMPORT_MEASURED;
        drop_repeated(&d, key->kind);
    }
    if (key->kind == COLLECTION_STREAM)
        source_send(s, "XINFO STREAM", buf_bytes(&key->name), "");
    finish_draft(s, key, &d);
    source_send(s, "PTTL", buf_bytes(&key->name), "");
    read_ttl(s, key, now_ms + cli_now_ms() - begun_ms);
}
