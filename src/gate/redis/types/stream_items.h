/* What the commands on streams share: IDs, and access to entries and to the records of consumer groups. */
#ifndef GATE_TYPES_STREAM_ITEMS_H
#define GATE_TYPES_STREAM_ITEMS_H

#include "gate/redis/types/type.h"
#include "model/collection/stream_record.h"

#define STREAM_FIRST_ENTRY  1U   /* The item before it holds the last ID. */
#define STREAM_NODE_ENTRIES 100U /* Redis keeps this many entries in a node. */
#define STREAM_LOWEST_ID    ((struct stream_id){0, 0})
#define STREAM_HIGHEST_ID   ((struct stream_id){UINT64_MAX, UINT64_MAX})

/* The arguments for "%.*s". */
#define STREAM_QUOTE(word) (int)(word).len, (word).len ? (const char *)(word).data : ""

/* Consecutive places. After a miss, a range is empty, so that no page is fetched on a guess. */
struct stream_range {
    uint32_t first, count;
};

/* ---- arguments: a function with a call replies with an error when it returns false ---- */

bool stream_fail(struct type_call *t, const char *text);
bool stream_word_is_id(struct bytes word, uint64_t default_sequence, struct stream_id *out);
bool stream_parse_id(struct type_call *t, struct bytes word, struct stream_id *out);

/* Turns one end of a range into the outermost ID that the range includes. */
bool stream_parse_bound(struct type_call *t, struct bytes word, bool upper, struct stream_id *out);

/* These two return false if the ID wraps around. */
bool stream_id_increment(struct stream_id *id);
bool stream_id_decrement(struct stream_id *id);

/* ---- entries ---- */

struct stream_id stream_last_id(struct items *stream);
void stream_set_last_id(struct items *stream, struct stream_id id);
struct stream_id stream_id_at(struct items *stream, uint32_t place);
uint32_t stream_length(struct items *stream);
const struct collection_item *stream_find_entry(struct items *stream, struct stream_id id);
struct stream_range stream_entries(struct items *stream, struct stream_id low, struct stream_id high);
struct stream_range stream_entries_after(struct items *stream, struct stream_id id, uint64_t count_max);

void stream_reply_id(struct reply *reply, struct stream_id id);
void stream_reply_entry(struct reply *reply,
                        const struct collection_item *entry); /* A deleted entry has no value. */
void stream_reply_entries(struct reply *reply, struct items *stream, struct stream_range range);

/* ---- records ---- */

bool stream_load(struct items *stream, struct stream_record *record); /* Completes the record if it exists. */
void stream_store(struct items *stream, const struct stream_record *record);
void stream_remove(struct items *stream, const struct stream_record *record);
struct stream_record stream_record_at(struct items *stream, uint32_t place); /* All zero for a placeholder. */

/* A stream without stored counters counts only the entries that it still has. */
struct stream_record stream_counters(struct items *stream);

/* Returns the records whose names differ from that of `like` at most in their last part. */
struct stream_range stream_siblings(struct items *stream, struct stream_record like);

/* The same for PENDING or OWNED, from the ID of `from` to `high`. */
struct stream_range stream_siblings_until(struct items *stream, struct stream_record from,
                                          struct stream_id high);

void stream_remove_group(struct items *stream, struct bytes group);

/* Returns an empty list in which a command collects items until it knows their number. */
struct items stream_new_list(const struct items *stream);
void stream_list_add(struct items *stream, struct items *list, struct collection_item item);

/* Lists up to `count_max` PENDING items for a range of PENDING or OWNED records, if they were delivered by `until_ms`. */
struct items stream_list_pending(struct items *stream, struct stream_range range, uint64_t count_max,
                                 int64_t until_ms);

static inline int64_t stream_count_up(int64_t count)
{
    return count + (count < INT64_MAX);
}

#endif
