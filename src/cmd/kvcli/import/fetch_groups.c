/* Reads the counters and consumer groups of a stream. A group's position is read before its pending entries, so an entry that Redis delivers
 * in the meantime is delivered again rather than lost. */
#include <stdio.h>

#include "cmd/kvcli/import/fetch.h"
#include "collection/items.h"
#include "kv_error.h"
#include "model/collection/stream_record.h"

#define PIECE_ENTRIES 1000

struct reader {
    struct source *source;
    struct import_key *key;
    struct items stream;
    struct buf word;
    uint64_t now_ms;
};

static bool goes_on(const struct reader *r)
{
    return source_is_ok(r->source) && r->key->state == IMPORT_FETCHED && items_status(&r->stream) == KV_OK;
}

/* ---- replies ---- */

/* Returns the length of an array. The key is read again if it has changed so that the command fails. */
static int64_t read_array(struct reader *r)
{
    struct source_reply head = source_read(r->source);
    if (head.type == RESP_ARRAY)
        return head.number;
    if (head.type != RESP_ERROR || head.error == SOURCE_NOT_READY)
        source_reject(r->source, "a command", &head);
    else if (head.error == SOURCE_NO_SUCH_KEY || head.error == SOURCE_NO_SUCH_GROUP ||
             head.error == SOURCE_WRONG_TYPE)
        r->key->state = IMPORT_LISTED;
    else
        import_key_fail(r->key, "Redis replied: %s", head.text);
    return 0;
}

/* The bytes are valid until the next call. */
static struct bytes read_word(struct reader *r)
{
    struct source_reply head = source_read(r->source);
    buf_clear(&r->word);
    if (head.number > STREAM_NAME_MAX_BYTES) {
        source_skip(r->source, &head);
        import_key_fail(r->key, "the name of a group or consumer is limited to %u bytes",
                        STREAM_NAME_MAX_BYTES);
    } else {
        source_read_string(r->source, &head, &r->word);
    }
    return buf_bytes(&r->word);
}

static struct bytes read_name(struct reader *r)
{
    struct bytes name = arena_copy(r->stream.arena, read_word(r));
    r->stream.failed |= name.len != r->word.len;
    return name;
}

static struct stream_id read_id(struct reader *r)
{
    struct stream_id id = {0};
    if (!stream_id_parse(read_word(r), 0, &id) && goes_on(r))
        import_key_fail(r->key, "Redis returned an invalid stream ID");
    return id;
}

/* Skips any other reply, and returns STREAM_UNKNOWN for it. */
static int64_t read_number(struct reader *r)
{
    struct source_reply head = source_read(r->source);
    source_skip(r->source, &head);
    return head.type == RESP_INTEGER && head.number >= 0 ? head.number : STREAM_UNKNOWN;
}

/* Idle times stay correct when the clocks of Redis and the cluster differ. */
static int64_t read_time(struct reader *r)
{
    int64_t idle_ms = read_number(r), now_ms = (int64_t)r->now_ms;
    return idle_ms == STREAM_UNKNOWN ? idle_ms : idle_ms < now_ms ? now_ms - idle_ms : 0;
}

static bool is(struct bytes field, const char *name)
{
    return bytes_eq(field, bytes_str(name));
}

/* ---- records ---- */

static void store(struct reader *r, const struct stream_record *record)
{
    struct stream_record_storage storage;
    if (goes_on(r))
        items_put(&r->stream, stream_record_encode(record, &storage));
}

/* Reads and stores one map of XINFO. Older versions of Redis lack some fields, for which `record` has the defaults. */
static void copy_description(struct reader *r, struct stream_record record)
{
    for (int64_t left = read_array(r) / 2; left > 0 && source_is_ok(r->source); left--) {
        struct bytes field = read_word(r);
        if (is(field, "name"))
            *(record.kind == STREAM_GROUP ? &record.group : &record.consumer) = read_name(r);
        else if (is(field, "last-delivered-id") || is(field, "max-deleted-entry-id"))
            record.id = read_id(r);
        else if (is(field, "entries-read") || is(field, "entries-added"))
            record.count = read_number(r);
        else if (is(field, "idle"))
            record.time_ms = record.active_ms = read_time(r);
        else if (is(field, "inactive"))
            record.active_ms = read_time(r);
        else
            (void)read_number(r);
    }
    store(r, &record);
}

/* Returns the length of the array that the command replies with. */
static int64_t call(struct reader *r, const struct bytes *words, size_t count)
{
    if (!goes_on(r))
        return 0;
    source_begin(r->source, count);
    for (size_t i = 0; i < count; i++)
        source_word(r->source, words[i]);
    return read_array(r);
}

/* Copies a piece of a group's pending entries from `*next` on, and returns whether there may be more. */
static bool copy_pending(struct reader *r, struct bytes group, struct stream_id *next)
{
    char from[STREAM_ID_TEXT_BYTES], most[16];
    (void)snprintf(most, sizeof most, "%d", PIECE_ENTRIES);
    const struct bytes words[] = {
        bytes_str("XPENDING"), buf_bytes(&r->key->name), group, bytes_str(stream_id_print(*next, from)),
        bytes_str("+"),        bytes_str(most)};
    int64_t count = call(r, words, sizeof words / sizeof *words);
    for (int64_t i = 0; i < count && source_is_ok(r->source); i++) {
        struct stream_record pending = {.kind = STREAM_PENDING, .group = group};
        (void)read_array(r);
        pending.id = *next = read_id(r);
        pending.consumer = read_word(r);
        pending.time_ms = read_time(r);
        pending.count = read_number(r);
        store(r, &pending);
        pending.kind = STREAM_OWNED;
        store(r, &pending);
    }
    return count == PIECE_ENTRIES && (++next->sequence != 0 || ++next->ms != 0);
}

static void copy_members(struct reader *r, struct bytes group)
{
    for (struct stream_id next = {0}; copy_pending(r, group, &next);)
        continue;
    const struct bytes words[] = {bytes_str("XINFO"), bytes_str("CONSUMERS"), buf_bytes(&r->key->name),
                                  group};
    for (int64_t left = call(r, words, sizeof words / sizeof *words); left > 0 && source_is_ok(r->source);
         left--)
        copy_description(r, (struct stream_record){.kind = STREAM_CONSUMER, .group = group});
}

static void copy_groups(struct reader *r)
{
    source_send(r->source, "XINFO STREAM", buf_bytes(&r->key->name), "");
    source_send(r->source, "XINFO GROUPS", buf_bytes(&r->key->name), "");
    copy_description(r, (struct stream_record){.kind = STREAM_COUNTERS, .count = r->stream.count - 1});
    uint32_t first = r->stream.count;
    for (int64_t left = read_array(r); left > 0 && source_is_ok(r->source); left--)
        copy_description(r, (struct stream_record){.kind = STREAM_GROUP, .count = STREAM_UNKNOWN});
    struct stream_record group; /* All further records sort after the groups. */
    for (uint32_t place = first, end = r->stream.count; place < end; place++)
        if (stream_record_decode(items_at(&r->stream, place), &group))
            copy_members(r, group.group);
}

void fetch_groups(struct source *s, struct import_keys keys, uint64_t now_ms)
{
    for (struct import_key *key = NULL; (key = import_keys_next(keys, IMPORT_FETCHED, key));) {
        if (key->kind != COLLECTION_STREAM || !key->has_records)
            continue;
        struct arena arena;
        arena_init(&arena, SIZE_MAX / 2);
        struct reader r = {s,
                           key,
                           {.arena = &arena, .kind = key->kind, .limit_bytes = keys.collection_max_bytes},
                           .now_ms = now_ms};
        struct buf entries = key->value;
        key->value = (struct buf){0};
        int rc = items_read(&r.stream, buf_bytes(&entries));
        if (rc == KV_OK) {
            copy_groups(&r);
            rc = items_write(&r.stream, &key->value);
        }
        if (rc == KV_E_TOO_LARGE)
            import_key_fail(key,
                            "too large: a stream with its groups is limited to %zu MiB (--collection-max)",
                            keys.collection_max_bytes >> 20);
        else if (rc != KV_OK)
            import_key_fail(key, "cannot store its consumer groups: %s", kv_error_text(rc));
        buf_deinit(&entries);
        buf_deinit(&r.word);
        arena_deinit(&arena);
    }
}
