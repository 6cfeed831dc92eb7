/* XPENDING, XINFO, and the counters that they report. */
#include <stdio.h>

#include "gate/redis/types/stream_group.h"
#include "gate/word.h"

#define FULL_DEFAULT_COUNT 10

/* ---- how many entries a group has read: a deletion in the middle of the stream can make that unknown ---- */

struct stream_summary stream_summarize(struct items *stream)
{
    struct stream_record counters = stream_counters(stream);
    uint32_t length = stream_length(stream);
    return (struct stream_summary){length ? stream_id_at(stream, STREAM_FIRST_ENTRY) : STREAM_LOWEST_ID,
                                   stream_last_id(stream), counters.id, length,
                                   counters.count > length ? counters.count : length};
}

/* Returns the number of entries that were ever added up to `id`, or STREAM_UNKNOWN. */
static int64_t added_until(const struct stream_summary *s, struct stream_id id)
{
    int to_first = stream_id_cmp(id, s->first), to_last = stream_id_cmp(id, s->last);
    if (s->added == 0 || to_last == 0 || (to_last < 0 && s->length == 0))
        return s->added;
    if (to_last > 0 || to_first > 0 || stream_id_cmp(s->max_deleted, s->first) >= 0)
        return STREAM_UNKNOWN;
    return s->added - s->length + (to_first == 0);
}

/* Whether the group's counter is known, and no entry has been removed from its position on. */
static bool counts_exactly(const struct stream_record *group, const struct stream_summary *s)
{
    return group->count != STREAM_UNKNOWN && stream_id_cmp(group->id, s->first) >= 0 &&
           stream_id_cmp(group->id, s->max_deleted) > 0;
}

void group_advance(struct stream_record *group, const struct stream_summary *stream, struct stream_id next)
{
    group->count = counts_exactly(group, stream) ? stream_count_up(group->count) : added_until(stream, next);
    group->id = next;
}

static void reply_progress(struct reply *reply, const struct stream_record *group,
                           const struct stream_summary *s)
{
    int64_t read = s->length == 0             ? s->added
                   : counts_exactly(group, s) ? group->count
                                              : added_until(s, group->id);
    reply_text(reply, "last-delivered-id");
    stream_reply_id(reply, group->id);
    reply_text(reply, "entries-read");
    if (group->count == STREAM_UNKNOWN)
        reply_null(reply);
    else
        reply_integer(reply, group->count);
    reply_text(reply, "lag");
    if (read == STREAM_UNKNOWN)
        reply_null(reply);
    else
        reply_integer(reply, s->added - read);
}

/* ---- XPENDING ---- */

/* Returns the records of one kind that belong to a group or a consumer. */
static struct stream_range records_of(struct type_call *t, struct stream_record owner,
                                      enum stream_record_kind kind)
{
    bool is_placeholder = !owner.kind;
    owner.kind = kind;
    return is_placeholder ? (struct stream_range){0} : stream_siblings(&t->items, owner);
}

/* The gateway that stored the time may have been slightly ahead. */
static int64_t elapsed_ms(const struct type_call *t, int64_t since_ms)
{
    return since_ms < (int64_t)t->now_ms ? (int64_t)t->now_ms - since_ms : 0;
}

static void summarize_pending(struct type_call *t, struct stream_record group)
{
    struct stream_range pending = records_of(t, group, STREAM_PENDING),
                        consumers = records_of(t, group, STREAM_CONSUMER);
    reply_array(t->reply, 4);
    reply_integer(t->reply, pending.count);
    if (pending.count == 0) {
        reply_null(t->reply);
        reply_null(t->reply);
        reply_null_array(t->reply);
        return;
    }
    stream_reply_id(t->reply, stream_record_at(&t->items, pending.first).id);
    stream_reply_id(t->reply, stream_record_at(&t->items, pending.first + pending.count - 1).id);
    struct items owners = stream_new_list(&t->items);
    for (uint32_t i = consumers.first; i < consumers.first + consumers.count; i++)
        if (records_of(t, stream_record_at(&t->items, i), STREAM_OWNED).count)
            stream_list_add(&t->items, &owners, *items_at(&t->items, i));
    reply_array(t->reply, owners.count);
    for (uint32_t i = 0; i < owners.count; i++) {
        struct stream_record owner = stream_record_at(&owners, i);
        char count[16];
        (void)snprintf(count, sizeof count, "%u", records_of(t, owner, STREAM_OWNED).count);
        reply_array(t->reply, 2);
        reply_bytes(t->reply, owner.consumer);
        reply_text(t->reply, count);
    }
}

enum pending_form { FOR_XPENDING, FOR_GROUP_INFO, FOR_CONSUMER_INFO };

static void reply_pending(struct type_call *t, struct items list, enum pending_form form)
{
    reply_array(t->reply, list.count);
    for (uint32_t i = 0; i < list.count; i++) {
        struct stream_record pending = stream_record_at(&list, i);
        reply_array(t->reply, form == FOR_CONSUMER_INFO ? 3 : 4);
        stream_reply_id(t->reply, pending.id);
        if (form != FOR_CONSUMER_INFO)
            reply_bytes(t->reply, pending.consumer);
        reply_integer(t->reply, form == FOR_XPENDING ? elapsed_ms(t, pending.time_ms) : pending.time_ms);
        reply_integer(t->reply, pending.count);
    }
}

/* XPENDING key group [IDLE ms] start end count [consumer] */
static void list_pending(struct type_call *t)
{
    struct stream_record group, from = {.kind = STREAM_PENDING, .group = t->words[2]};
    struct stream_id high;
    int64_t idle_ms = 0, count;
    uint32_t at = word_is(t->words[3], "idle") ? 5 : 3;
    if (at == 5 && !(type_number(t, 4, &idle_ms) && (at + 2 < t->count || stream_fail(t, "syntax error"))))
        return;
    if (!type_number(t, at + 2, &count) || !stream_parse_bound(t, t->words[at], false, &from.id) ||
        !stream_parse_bound(t, t->words[at + 1], true, &high) || !group_open(t, 1, 2, &group))
        return;
    if (at + 3 < t->count) {
        from.kind = STREAM_OWNED;
        from.consumer = t->words[at + 3];
    }
    struct stream_range range = stream_siblings_until(&t->items, from, high);
    reply_pending(
        t,
        stream_list_pending(&t->items, range, count > 0 ? (uint64_t)count : 0, group_idle_since(t, idle_ms)),
        FOR_XPENDING);
}

void type_xpending(struct type_call *t)
{
    struct stream_record group;
    if (t->count >= 6 && t->count <= 9)
        list_pending(t);
    else if (t->count != 3)
        type_syntax(t);
    else if (group_open(t, 1, 2, &group))
        summarize_pending(t, group);
}

/* ---- XINFO ---- */

static bool open_existing(struct type_call *t)
{
    return type_open(t, COLLECTION_STREAM) && (t->value.there || stream_fail(t, "no such key"));
}

static void reply_field(struct type_call *t, const char *name, int64_t number)
{
    reply_text(t->reply, name);
    reply_integer(t->reply, number);
}

/* Begins the map that describes a group or a consumer, and returns its record. */
static struct stream_record begin_description(struct type_call *t, uint32_t place, size_t fields)
{
    struct stream_record record = stream_record_at(&t->items, place);
    reply_map(t->reply, fields);
    reply_text(t->reply, "name");
    reply_bytes(t->reply, record.kind == STREAM_GROUP ? record.group : record.consumer);
    return record;
}

static void describe_consumers(struct type_call *t)
{
    struct stream_record group;
    if (!open_existing(t) || !group_of_subcommand(t, &group))
        return;
    struct stream_range consumers = records_of(t, group, STREAM_CONSUMER);
    reply_array(t->reply, consumers.count);
    for (uint32_t i = 0; i < consumers.count; i++) {
        struct stream_record c = begin_description(t, consumers.first + i, 4);
        reply_field(t, "pending", records_of(t, c, STREAM_OWNED).count);
        reply_field(t, "idle", elapsed_ms(t, c.time_ms));
        reply_field(t, "inactive", c.active_ms == STREAM_UNKNOWN ? c.active_ms : elapsed_ms(t, c.active_ms));
    }
}

static struct stream_range all_groups(struct type_call *t)
{
    return stream_siblings(&t->items, (struct stream_record){.kind = STREAM_GROUP});
}

static void describe_groups(struct type_call *t)
{
    if (!open_existing(t))
        return;
    struct stream_range groups = all_groups(t);
    struct stream_summary summary = stream_summarize(&t->items);
    reply_array(t->reply, groups.count);
    for (uint32_t i = 0; i < groups.count; i++) {
        struct stream_record group = begin_description(t, groups.first + i, 6);
        reply_field(t, "consumers", records_of(t, group, STREAM_CONSUMER).count);
        reply_field(t, "pending", records_of(t, group, STREAM_PENDING).count);
        reply_progress(t->reply, &group, &summary);
    }
}

static void describe_pending(struct type_call *t, struct stream_range range, uint64_t count_max,
                             enum pending_form form)
{
    reply_field(t, "pel-count", range.count);
    reply_text(t->reply, "pending");
    reply_pending(t, stream_list_pending(&t->items, range, count_max, INT64_MAX), form);
}

static void describe_group_fully(struct type_call *t, uint32_t place, const struct stream_summary *summary,
                                 uint64_t count_max)
{
    struct stream_record group = begin_description(t, place, 7);
    struct stream_range consumers = records_of(t, group, STREAM_CONSUMER);
    reply_progress(t->reply, &group, summary);
    describe_pending(t, records_of(t, group, STREAM_PENDING), count_max, FOR_GROUP_INFO);
    reply_text(t->reply, "consumers");
    reply_array(t->reply, consumers.count);
    for (uint32_t i = 0; i < consumers.count; i++) {
        struct stream_record consumer = begin_description(t, consumers.first + i, 5);
        reply_field(t, "seen-time", consumer.time_ms);
        reply_field(t, "active-time", consumer.active_ms);
        describe_pending(t, records_of(t, consumer, STREAM_OWNED), count_max, FOR_CONSUMER_INFO);
    }
}

/* There is no radix tree, but clients require its size. The numbers are those that Redis would roughly have. */
static struct stream_summary begin_stream(struct type_call *t, size_t more_fields)
{
    struct stream_summary s = stream_summarize(&t->items);
    int64_t nodes = (s.length + STREAM_NODE_ENTRIES - 1) / STREAM_NODE_ENTRIES;
    reply_map(t->reply, 7 + more_fields);
    reply_field(t, "length", s.length);
    reply_field(t, "radix-tree-keys", nodes);
    reply_field(t, "radix-tree-nodes", nodes + 1);
    reply_text(t->reply, "last-generated-id");
    stream_reply_id(t->reply, s.last);
    reply_text(t->reply, "max-deleted-entry-id");
    stream_reply_id(t->reply, s.max_deleted);
    reply_field(t, "entries-added", s.added);
    reply_text(t->reply, "recorded-first-entry-id");
    stream_reply_id(t->reply, s.first);
    return s;
}

static void describe_stream_fully(struct type_call *t, uint64_t count_max)
{
    struct stream_summary summary = begin_stream(t, 2);
    struct stream_range groups = all_groups(t);
    reply_text(t->reply, "entries");
    stream_reply_entries(t->reply, &t->items, stream_entries_after(&t->items, STREAM_LOWEST_ID, count_max));
    reply_text(t->reply, "groups");
    reply_array(t->reply, groups.count);
    for (uint32_t i = 0; i < groups.count; i++)
        describe_group_fully(t, groups.first + i, &summary, count_max);
}

static void describe_stream_briefly(struct type_call *t)
{
    uint32_t length = (uint32_t)begin_stream(t, 3).length;
    reply_field(t, "groups", all_groups(t).count);
    for (int last = 0; last <= 1; last++) {
        reply_text(t->reply, last ? "last-entry" : "first-entry");
        if (length)
            stream_reply_entry(t->reply, items_at(&t->items, STREAM_FIRST_ENTRY + (last ? length - 1 : 0)));
        else
            reply_null(t->reply);
    }
}

/* XINFO STREAM key [FULL [COUNT n]] */
static void describe_stream(struct type_call *t)
{
    int64_t count = FULL_DEFAULT_COUNT;
    if (!open_existing(t))
        return;
    if (t->count == 3)
        describe_stream_briefly(t);
    else if (!word_is(t->words[3], "full") ||
             (t->count > 4 && (t->count != 6 || !word_is(t->words[4], "count"))))
        reply_error(t->reply,
                    "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try XINFO HELP.",
                    STREAM_QUOTE(t->words[1]));
    else if (t->count == 4 || type_number(t, 5, &count))
        describe_stream_fully(t, count > 0 ? (uint64_t)count : count ? FULL_DEFAULT_COUNT : UINT64_MAX);
}

const struct subcommand_info XINFO_SUBCOMMANDS[] = {
    {"consumers", 4, describe_consumers, "key group"},
    {"groups", 3, describe_groups, "key"},
    {"stream", -3, describe_stream, "key [FULL [COUNT count]]"},
    {"help", 2, NULL, ""},
    {0},
};
