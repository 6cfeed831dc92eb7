/* XCLAIM creates a pending entry only for an ID that is in the stream, but a pending entry outlives a deleted or trimmed entry.
 * Each group's pending entries are therefore claimed first, on placeholders, which are then trimmed. The real entries follow. XDEL
 * could not remove the placeholders, because it raises the highest deleted ID, and XSETID cannot reset that ID to 0-0. */
#include "cmd/kvcli/export/rebuild_stream.h"

#include "model/collection/stream_record.h"

static void add_id(struct command_pipe *p, struct stream_id id)
{
    char text[STREAM_ID_TEXT_BYTES];
    pipe_text(p, stream_id_print(id, text));
}

static void begin_xgroup(struct command_pipe *p, const char *subcommand, struct bytes key, struct bytes group)
{
    pipe_text(p, "XGROUP");
    pipe_text(p, subcommand);
    pipe_word(p, key);
    pipe_word(p, group);
}

static void add_placeholder(struct command_pipe *p, struct bytes key, struct stream_id id)
{
    pipe_begin(p, "XADD", key);
    add_id(p, id);
    pipe_text(p, "");
    pipe_text(p, "");
    pipe_end(p);
}

/* Afterwards the stream accepts any ID again. */
static void drop_placeholders(struct command_pipe *p, struct bytes key)
{
    pipe_begin(p, "XTRIM", key);
    pipe_text(p, "MAXLEN");
    pipe_text(p, "0");
    pipe_end(p);
    pipe_begin(p, "XSETID", key);
    pipe_text(p, "0-0");
    pipe_end(p);
}

static void claim(struct command_pipe *p, struct bytes key, const struct stream_record *pending)
{
    add_placeholder(p, key, pending->id);
    pipe_begin(p, "XCLAIM", key);
    pipe_word(p, pending->group);
    pipe_word(p, pending->consumer);
    pipe_text(p, "0");
    add_id(p, pending->id);
    pipe_text(p, "TIME");
    pipe_number(p, pending->time_ms);
    pipe_text(p, "RETRYCOUNT");
    pipe_number(p, pending->count);
    pipe_text(p, "FORCE");
    pipe_text(p, "JUSTID");
    pipe_end(p);
}

/* The records are ordered by kind, and the pending entries by group and then by ID. */
static void create_groups(struct command_pipe *p, struct bytes key, struct collection records)
{
    struct stream_record r, previous = {0};
    for (struct collection_item item; collection_next(&records, &item);) {
        if (!stream_record_decode(&item, &r) || r.kind == STREAM_OWNED)
            continue;
        if (r.kind == STREAM_GROUP) {
            begin_xgroup(p, "CREATE", key, r.group);
            pipe_text(p, "0");
            pipe_text(p, "MKSTREAM");
            pipe_end(p);
        } else if (r.kind == STREAM_CONSUMER) {
            begin_xgroup(p, "CREATECONSUMER", key, r.group);
            pipe_word(p, r.consumer);
            pipe_end(p);
        } else if (r.kind == STREAM_PENDING) {
            if (previous.kind == STREAM_PENDING && !bytes_eq(previous.group, r.group))
                drop_placeholders(p, key);
            claim(p, key, &r);
        }
        previous = r;
    }
    if (previous.kind == STREAM_PENDING)
        drop_placeholders(p, key);
}

static void add_entry(struct command_pipe *p, struct bytes key, const struct collection_item *entry)
{
    pipe_begin(p, "XADD", key);
    add_id(p, stream_id_decode(entry->name));
    for (struct bytes rest = entry->value, word; collection_take_string(&rest, &word);)
        pipe_word(p, word);
    pipe_end(p);
}

static void set_counters(struct command_pipe *p, struct bytes key, struct stream_id last,
                         const struct stream_record *counters)
{
    pipe_begin(p, "XSETID", key);
    add_id(p, last);
    pipe_text(p, "ENTRIESADDED");
    pipe_number(p, counters->count);
    pipe_text(p, "MAXDELETEDID");
    add_id(p, counters->id);
    pipe_end(p);
}

static void position_groups(struct command_pipe *p, struct bytes key, struct collection records)
{
    struct stream_record r;
    for (struct collection_item item; collection_next(&records, &item);) {
        if (!stream_record_decode(&item, &r) || r.kind != STREAM_GROUP)
            continue;
        begin_xgroup(p, "SETID", key, r.group);
        add_id(p, r.id);
        pipe_text(p, "ENTRIESREAD");
        pipe_number(p, r.count);
        pipe_end(p);
    }
}

/* Returns the number of entries, and leaves the stream at its first record. */
static uint32_t skip_entries(struct collection *stream)
{
    uint32_t count = 0;
    struct collection ahead = *stream;
    for (struct collection_item item; collection_next(&ahead, &item) && !stream_is_record(&item); count++)
        *stream = ahead;
    return count;
}

/* A stream without stored counters counts only the entries that it still has. */
static struct stream_record counters_of(struct collection records, uint32_t entries)
{
    struct collection_item first;
    struct stream_record r;
    bool stored =
        collection_next(&records, &first) && stream_record_decode(&first, &r) && r.kind == STREAM_COUNTERS;
    return stored ? r : (struct stream_record){.kind = STREAM_COUNTERS, .count = entries};
}

/* The groups are positioned last, because Redis 8 lowers a group's entries-read to the stream's entries-added. */
void rebuild_stream(struct command_pipe *p, struct bytes key, struct collection stream)
{
    struct collection_item last_id, entry;
    (void)collection_next(&stream, &last_id);
    struct collection records = stream;
    uint32_t entries = skip_entries(&records);
    struct stream_record counters = counters_of(records, entries);
    if (entries == 0) { /* XSETID needs the key to exist. */
        add_placeholder(p, key, (struct stream_id){0, 1});
        drop_placeholders(p, key);
    }
    create_groups(p, key, records);
    for (uint32_t i = 0; i < entries && collection_next(&stream, &entry); i++)
        add_entry(p, key, &entry);
    set_counters(p, key, stream_id_decode(last_id.value), &counters);
    position_groups(p, key, records);
}
