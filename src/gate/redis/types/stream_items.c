#include "gate/redis/types/stream_items.h"

#include "base/number.h"
#include "gate/word.h"

#define INVALID_ID "Invalid stream ID specified as stream command argument"

/* ---- arguments ---- */

bool stream_fail(struct type_call *t, const char *text)
{
    reply_error(t->reply, "ERR %s", text);
    return false;
}

bool stream_word_is_id(struct bytes word, uint64_t default_sequence, struct stream_id *out)
{
    const uint8_t *nul = word.len ? memchr(word.data, 0, word.len) : NULL; /* Redis reads no further. */
    return stream_id_parse(nul ? bytes_of(word.data, (size_t)(nul - word.data)) : word, default_sequence,
                           out);
}

bool stream_parse_id(struct type_call *t, struct bytes word, struct stream_id *out)
{
    return stream_word_is_id(word, 0, out) || stream_fail(t, INVALID_ID);
}

bool stream_parse_bound(struct type_call *t, struct bytes word, bool upper, struct stream_id *out)
{
    bool exclusive = word.len > 1 && word.data[0] == '(';
    if (word_is(word, "-") || word_is(word, "+"))
        *out = word_is(word, "-") ? STREAM_LOWEST_ID : STREAM_HIGHEST_ID;
    else if (!stream_word_is_id(bytes_of(word.data + exclusive, word.len - exclusive), upper ? UINT64_MAX : 0,
                                out))
        return stream_fail(t, INVALID_ID);
    if (upper)
        return !exclusive || stream_id_decrement(out) || stream_fail(t, "invalid end ID for the interval");
    return !exclusive || stream_id_increment(out) || stream_fail(t, "invalid start ID for the interval");
}

bool stream_id_increment(struct stream_id *id)
{
    return ++id->sequence != 0 || ++id->ms != 0;
}

bool stream_id_decrement(struct stream_id *id)
{
    return id->sequence-- != 0 || id->ms-- != 0;
}

/* ---- places ---- */

static uint32_t place_of(struct items *stream, struct bytes name)
{
    return items_place(stream, &(struct collection_item){.name = name});
}

/* Returns the place after all records whose names begin with `len` bytes of `name`, which it overwrites. */
static uint32_t place_after_prefix(struct items *stream, uint8_t *name, size_t len)
{
    while (++name[len - 1] == 0) /* The record's kind ends the carry. */
        len--;
    return place_of(stream, bytes_of(name, len));
}

static uint32_t place_after_entry(struct items *stream, struct stream_id id)
{
    uint8_t name[STREAM_ID_BYTES + 1] = {0};
    (void)stream_id_encode(id, name);
    return place_of(stream, bytes_of(name, sizeof name));
}

static struct stream_range range_of(const struct items *stream, uint32_t first, uint32_t end)
{
    return (struct stream_range){first, first < end && !items_lack_pages(stream) ? end - first : 0};
}

static struct stream_range range_of_prefix(struct items *stream, uint8_t *name, size_t len)
{
    uint32_t first = place_of(stream, bytes_of(name, len));
    return range_of(stream, first, place_after_prefix(stream, name, len));
}

/* ---- entries ---- */

/* Nothing checks the order of the items in a page, so a damaged stream may have any item at any place. */
static struct stream_id id_of(struct bytes stored)
{
    return stored.len == STREAM_ID_BYTES ? stream_id_decode(stored) : STREAM_LOWEST_ID;
}

struct stream_id stream_last_id(struct items *stream)
{
    return stream->count ? id_of(items_at(stream, 0)->value) : STREAM_LOWEST_ID;
}

void stream_set_last_id(struct items *stream, struct stream_id id)
{
    uint8_t value[STREAM_ID_BYTES];
    items_put(stream, (struct collection_item){.value = stream_id_encode(id, value)});
}

struct stream_id stream_id_at(struct items *stream, uint32_t place)
{
    return id_of(items_at(stream, place)->name);
}

uint32_t stream_length(struct items *stream)
{
    return range_of(stream, STREAM_FIRST_ENTRY, place_after_entry(stream, STREAM_HIGHEST_ID)).count;
}

const struct collection_item *stream_find_entry(struct items *stream, struct stream_id id)
{
    uint8_t name[STREAM_ID_BYTES];
    return items_find(stream, stream_id_encode(id, name));
}

struct stream_range stream_entries(struct items *stream, struct stream_id low, struct stream_id high)
{
    uint8_t name[STREAM_ID_BYTES];
    uint32_t first =
        low.ms || low.sequence ? place_of(stream, stream_id_encode(low, name)) : STREAM_FIRST_ENTRY;
    return range_of(stream, first, place_after_entry(stream, high));
}

struct stream_range stream_entries_after(struct items *stream, struct stream_id id, uint64_t count_max)
{
    struct stream_range range =
        range_of(stream, place_after_entry(stream, id), place_after_entry(stream, STREAM_HIGHEST_ID));
    range.count = (uint32_t)min_u64(range.count, count_max);
    return range;
}

void stream_reply_id(struct reply *reply, struct stream_id id)
{
    char text[STREAM_ID_TEXT_BYTES];
    reply_text(reply, stream_id_print(id, text));
}

void stream_reply_entry(struct reply *reply, const struct collection_item *entry)
{
    size_t count = 0;
    for (struct bytes rest = entry->value, word; collection_take_string(&rest, &word);)
        count++;
    reply_array(reply, 2);
    stream_reply_id(reply, id_of(entry->name));
    if (count)
        reply_array(reply, count);
    else
        reply_null_array(reply);
    for (struct bytes rest = entry->value, word; collection_take_string(&rest, &word);)
        reply_bytes(reply, word);
}

void stream_reply_entries(struct reply *reply, struct items *stream, struct stream_range range)
{
    reply_array(reply, range.count);
    for (uint32_t i = 0; i < range.count && !reply->failed; i++) {
        const struct collection_item *entry = items_at(stream, range.first + i);
        if (!items_lack_pages(stream))
            stream_reply_entry(reply, entry);
    }
}

/* ---- records ---- */

static const struct collection_item *find_record(struct items *stream, const struct stream_record *record)
{
    struct stream_record_storage storage;
    return items_find(stream, stream_record_encode(record, &storage).name);
}

bool stream_load(struct items *stream, struct stream_record *record)
{
    const struct collection_item *item = find_record(stream, record);
    return item && stream_record_decode(item, record);
}

void stream_store(struct items *stream, const struct stream_record *record)
{
    struct stream_record_storage storage;
    items_put(stream, stream_record_encode(record, &storage));
}

void stream_remove(struct items *stream, const struct stream_record *record)
{
    struct stream_record_storage storage;
    items_remove(stream, stream_record_encode(record, &storage).name);
}

struct stream_record stream_record_at(struct items *stream, uint32_t place)
{
    struct stream_record record = {0};
    (void)stream_record_decode(items_at(stream, place), &record);
    return record;
}

struct stream_record stream_counters(struct items *stream)
{
    struct stream_record counters = {.kind = STREAM_COUNTERS};
    if (!stream_load(stream, &counters))
        counters.count = stream_length(stream);
    return counters;
}

struct stream_range stream_siblings(struct items *stream, struct stream_record like)
{
    struct stream_record_storage storage;
    (void)stream_record_encode(&like, &storage);
    return range_of_prefix(stream, storage.bytes, storage.scope_bytes);
}

struct stream_range stream_siblings_until(struct items *stream, struct stream_record from,
                                          struct stream_id high)
{
    struct stream_record_storage storage;
    uint32_t first = place_of(stream, stream_record_encode(&from, &storage).name);
    from.id = high;
    size_t len = stream_record_encode(&from, &storage).name.len;
    return range_of(stream, first, place_after_prefix(stream, storage.bytes, len));
}

void stream_remove_group(struct items *stream, struct bytes group)
{
    stream_remove(stream, &(struct stream_record){.kind = STREAM_GROUP, .group = group});
    /* The names of these three kinds all begin with the group. */
    for (unsigned kind = STREAM_CONSUMER; kind <= STREAM_OWNED; kind++) {
        struct stream_record_storage storage;
        (void)stream_record_encode(&(struct stream_record){.kind = STREAM_CONSUMER, .group = group},
                                   &storage);
        storage.bytes[STREAM_ID_BYTES] = (uint8_t)kind;
        struct stream_range range = range_of_prefix(stream, storage.bytes, storage.scope_bytes);
        items_delete(stream, range.first, range.count);
    }
}

/* Without a page source, a list keeps growing after a miss, so the command still asks for the pages of its items. */
struct items stream_new_list(const struct items *stream)
{
    return (struct items){.arena = stream->arena, .kind = COLLECTION_LIST, .is_view = true};
}

void stream_list_add(struct items *stream, struct items *list, struct collection_item item)
{
    items_insert(list, list->count, item);
    stream->failed |= list->failed;
}

/* Returns NULL after a miss, or for an OWNED record that has outlived its PENDING record. */
static const struct collection_item *pending_at(struct items *stream, uint32_t place,
                                                struct stream_record *pending)
{
    *pending = stream_record_at(stream, place);
    if (pending->kind != STREAM_OWNED)
        return pending->kind == STREAM_PENDING ? items_at(stream, place) : NULL;
    struct bytes owner = pending->consumer;
    pending->kind = STREAM_PENDING;
    const struct collection_item *item = find_record(stream, pending);
    return item && stream_record_decode(item, pending) && bytes_eq(pending->consumer, owner) ? item : NULL;
}

struct items stream_list_pending(struct items *stream, struct stream_range range, uint64_t count_max,
                                 int64_t until_ms)
{
    struct items list = stream_new_list(stream);
    for (uint32_t i = 0; i < range.count && list.count < count_max; i++) {
        struct stream_record pending;
        const struct collection_item *item = pending_at(stream, range.first + i, &pending);
        if (item && pending.time_ms <= until_ms)
            stream_list_add(stream, &list, *item);
        /* A search that misses a page looks as far ahead as it has searched in vain, so it needs few runs. */
        else if (items_lack_pages(stream) && count_max < range.count)
            range.count = (uint32_t)min_u64(range.count, count_max + 2 * (uint64_t)(i - list.count));
    }
    return list;
}
