#include "gate/redis/types/stream_group.h"

#include "gate/word.h"
#include "model/collection/database.h"

/* These are Redis's numbers for XAUTOCLAIM. */
#define CLAIM_DEFAULT_COUNT 100
#define CLAIM_COUNT_MAX     (INT64_MAX / 16)
#define ATTEMPTS_PER_CLAIM  10U

/* ---- groups, consumers and pending entries ---- */

static bool load_group(struct type_call *t, struct bytes name, struct stream_record *group)
{
    *group = (struct stream_record){.kind = STREAM_GROUP, .group = name, .id = STREAM_HIGHEST_ID};
    return stream_load(&t->items, group) || items_lack_pages(&t->items);
}

bool group_open(struct type_call *t, uint32_t key_at, uint32_t group_at, struct stream_record *group)
{
    if (!type_open(t, COLLECTION_STREAM))
        return false;
    if (load_group(t, t->words[group_at], group))
        return true;
    struct bytes key = database_name_of(t->words[key_at]);
    reply_error(t->reply, "NOGROUP No such key '%.*s' or consumer group '%.*s'%s", STREAM_QUOTE(key),
                STREAM_QUOTE(group->group),
                t->info->last == KEYS_STREAMS ? " in XREADGROUP with GROUP option" : "");
    return false;
}

bool group_of_subcommand(struct type_call *t, struct stream_record *group)
{
    if (load_group(t, t->words[3], group))
        return true;
    struct bytes key = database_name_of(t->words[2]);
    reply_error(t->reply, "NOGROUP No such consumer group '%.*s' for key name '%.*s'",
                STREAM_QUOTE(group->group), STREAM_QUOTE(key));
    return false;
}

static bool name_fits(struct type_call *t, struct bytes name)
{
    if (name.len > STREAM_NAME_MAX_BYTES)
        reply_refuse(t->reply, REFUSAL_UNSUPPORTED,
                     "the name of a group or consumer is limited to %u bytes, and this one has %zu",
                     STREAM_NAME_MAX_BYTES, name.len);
    return name.len <= STREAM_NAME_MAX_BYTES;
}

static void store(struct type_call *t, const struct stream_record *record)
{
    stream_store(&t->items, record);
    t->changed = true;
}

#define SEEN_REFRESH_MS 10000

/* Creates the consumer if necessary. A poll that finds nothing rarely updates its times, because that takes a write. */
static void note_consumer(struct type_call *t, struct bytes group, struct bytes name, bool is_active)
{
    struct stream_record consumer = {
        .kind = STREAM_CONSUMER, .group = group, .consumer = name, .active_ms = STREAM_UNKNOWN};
    if (stream_load(&t->items, &consumer) && !t->changed &&
        consumer.time_ms > group_idle_since(t, SEEN_REFRESH_MS))
        return;
    consumer.time_ms = (int64_t)t->now_ms;
    consumer.active_ms = is_active ? consumer.time_ms : consumer.active_ms;
    store(t, &consumer);
}

static void disown(struct type_call *t, struct stream_record pending)
{
    pending.kind = STREAM_OWNED;
    stream_remove(&t->items, &pending);
}

static void remove_pending(struct type_call *t, const struct stream_record *pending)
{
    stream_remove(&t->items, pending);
    disown(t, *pending);
    t->changed = true;
}

/* Stores a pending entry, and takes it from any other consumer. */
static void assign(struct type_call *t, struct stream_record pending)
{
    struct stream_record old = pending;
    if (stream_load(&t->items, &old) && !bytes_eq(old.consumer, pending.consumer))
        disown(t, old);
    store(t, &pending);
    pending.kind = STREAM_OWNED;
    store(t, &pending);
}

/* ---- XGROUP ---- */

static bool open_for_xgroup(struct type_call *t, bool makes_stream)
{
    return type_open(t, COLLECTION_STREAM) &&
           (t->value.there || makes_stream ||
            stream_fail(t, "The XGROUP subcommand requires the key to exist. Note that for CREATE you may "
                           "want to use the MKSTREAM option to create an empty stream automatically."));
}

static bool fail_xgroup(struct type_call *t)
{
    reply_error(t->reply, "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try XGROUP HELP.",
                STREAM_QUOTE(t->words[1]));
    return false;
}

/* `makes_stream` is NULL for SETID. */
static bool parse_group_options(struct type_call *t, int64_t *entries_read, bool *makes_stream)
{
    *entries_read = STREAM_UNKNOWN;
    for (uint32_t i = 5; i < t->count; i++) {
        if (makes_stream && word_is(t->words[i], "mkstream"))
            *makes_stream = true;
        else if (i + 1 == t->count || !word_is(t->words[i], "entriesread"))
            return fail_xgroup(t);
        else if (!type_number(t, ++i, entries_read))
            return false;
        else if (*entries_read < STREAM_UNKNOWN)
            return stream_fail(t, "value for ENTRIESREAD must be positive or -1");
    }
    return true;
}

static bool parse_group_position(struct type_call *t, bool creates, struct stream_id *out)
{
    struct bytes word = t->words[4];
    if (t->count > 7U + creates) /* An option is repeated. */
        return fail_xgroup(t);
    if (!creates && (word_is(word, "-") || word_is(word, "+")))
        return stream_parse_bound(t, word, false, out);
    if (!word_is(word, "$"))
        return stream_parse_id(t, word, out);
    *out = stream_last_id(&t->items);
    return true;
}

static void create_group(struct type_call *t)
{
    struct stream_record group = {.kind = STREAM_GROUP, .group = t->words[3]};
    bool makes_stream = false;
    if (!parse_group_options(t, &group.count, &makes_stream) || !open_for_xgroup(t, makes_stream) ||
        !parse_group_position(t, true, &group.id) || !name_fits(t, group.group))
        return;
    if (stream_load(&t->items, &group)) {
        reply_error(t->reply, "BUSYGROUP Consumer Group name already exists");
        return;
    }
    if (!t->value.there)
        stream_set_last_id(&t->items, STREAM_LOWEST_ID);
    /* If root_salvage has dropped only the group's own record, this brings its pending entries back. */
    struct stream_record counters = stream_counters(&t->items);
    store(t, &counters);
    store(t, &group);
    reply_simple(t->reply, "OK");
}

static void set_group_position(struct type_call *t)
{
    struct stream_record group;
    int64_t entries_read;
    if (!parse_group_options(t, &entries_read, NULL) || !open_for_xgroup(t, false) ||
        !group_of_subcommand(t, &group) || !parse_group_position(t, false, &group.id))
        return;
    group.count = entries_read;
    store(t, &group);
    reply_simple(t->reply, "OK");
}

static void destroy_group(struct type_call *t)
{
    if (!open_for_xgroup(t, false))
        return;
    uint32_t before = t->items.count;
    stream_remove_group(&t->items, t->words[3]);
    t->changed = t->items.count < before;
    reply_integer(t->reply, t->changed);
}

static void create_consumer(struct type_call *t)
{
    struct stream_record group;
    if (!open_for_xgroup(t, false) || !group_of_subcommand(t, &group) || !name_fits(t, t->words[4]))
        return;
    struct stream_record consumer = {.kind = STREAM_CONSUMER, .group = group.group, .consumer = t->words[4]};
    if (!stream_load(&t->items, &consumer))
        note_consumer(t, group.group, t->words[4], false);
    reply_integer(t->reply, t->changed);
}

static void delete_consumer(struct type_call *t)
{
    struct stream_record group,
        record = {.kind = STREAM_OWNED, .group = t->words[3], .consumer = t->words[4]};
    if (!open_for_xgroup(t, false) || !group_of_subcommand(t, &group))
        return;
    uint32_t before = t->items.count;
    struct stream_range owned = stream_siblings(&t->items, record);
    struct items pending = stream_list_pending(&t->items, owned, UINT64_MAX, INT64_MAX);
    items_delete(&t->items, owned.first, owned.count);
    for (uint32_t i = 0; i < pending.count; i++)
        items_remove(&t->items, items_at(&pending, i)->name);
    record.kind = STREAM_CONSUMER;
    stream_remove(&t->items, &record);
    t->changed = t->items.count < before;
    reply_integer(t->reply, pending.count);
}

const struct subcommand_info XGROUP_SUBCOMMANDS[] = {
    {"create", -5, create_group, "key group id|$ [MKSTREAM] [ENTRIESREAD count]"},
    {"createconsumer", 5, create_consumer, "key group consumer"},
    {"delconsumer", 5, delete_consumer, "key group consumer"},
    {"destroy", 4, destroy_group, "key group"},
    {"setid", -5, set_group_position, "key group id|$ [ENTRIESREAD count]"},
    {"help", 2, NULL, ""},
    {0},
};

/* ---- XREADGROUP and XACK ---- */

static void deliver_new(struct type_call *t, const struct xread_options *o, struct items *entries)
{
    struct stream_record group;
    (void)load_group(t, t->words[o->group_at], &group);
    struct stream_range range = stream_entries_after(&t->items, group.id, o->count);
    if (range.count == 0)
        return;
    struct stream_summary summary = stream_summarize(&t->items);
    for (uint32_t place = range.first; place < range.first + range.count && !t->items.failed; place++) {
        group_advance(&group, &summary, stream_id_at(&t->items, place));
        if (stream_id_cmp(group.id, STREAM_LOWEST_ID) == 0) /* The entry is a placeholder. */
            continue;
        stream_list_add(&t->items, entries, *items_at(&t->items, place));
        if (!o->no_ack)
            assign(t, (struct stream_record){STREAM_PENDING, group.group, t->words[o->group_at + 1], group.id,
                                             .count = 1, .time_ms = (int64_t)t->now_ms});
    }
    store(t, &group);
}

/* Returns an entry without fields that has the ID of a PENDING item. */
static struct collection_item deleted_entry(const struct collection_item *pending)
{
    return (struct collection_item){
        .name = bytes_of(pending->name.data + pending->name.len - STREAM_ID_BYTES, STREAM_ID_BYTES)};
}

static void deliver_again(struct type_call *t, const struct xread_options *o, struct stream_id from,
                          struct items *entries)
{
    struct stream_record owned = {STREAM_OWNED, t->words[o->group_at], t->words[o->group_at + 1], .id = from};
    struct items list = stream_list_pending(
        &t->items, stream_siblings_until(&t->items, owned, STREAM_HIGHEST_ID), o->count, INT64_MAX);
    for (uint32_t i = 0; i < list.count; i++) {
        struct stream_record pending = stream_record_at(&list, i);
        const struct collection_item *entry = stream_find_entry(&t->items, pending.id);
        stream_list_add(&t->items, entries, entry ? *entry : deleted_entry(items_at(&list, i)));
        pending.time_ms = (int64_t)t->now_ms;
        pending.count = stream_count_up(pending.count);
        if (entry)
            store(t, &pending);
    }
}

/* As in Redis, the highest ID stands for `>`. */
static bool parse_read_position(struct type_call *t, uint32_t i, struct stream_id *after)
{
    struct bytes word = t->words[t->count - t->other_count + i];
    *after = STREAM_HIGHEST_ID;
    if (word_is(word, "$"))
        return stream_fail(t, "The $ ID is meaningless in the context of XREADGROUP: you want to read the "
                              "history of this consumer with an ID, or new entries with >");
    return word_is(word, ">") || stream_parse_id(t, word, after);
}

/* Every key is checked before any is changed. */
static bool check_read(struct type_call *t, struct xread_options *o)
{
    struct stream_record group;
    struct stream_id after;
    const char *error = xread_parse(t->info, t->words, t->count, t->now_ms, o);
    if (error)
        return stream_fail(t, error);
    for (uint32_t i = 0; i < t->other_count; i++)
        if (!group_open(t->calls[i], t->count - 2 * t->other_count + i, o->group_at, &group) ||
            !parse_read_position(t, i, &after))
            return false;
    return name_fits(t, t->words[o->group_at + 1]);
}

void type_xreadgroup(struct type_call *t)
{
    struct xread_options o;
    struct xread_result *results =
        check_read(t, &o) ? type_allocate(t, t->other_count * sizeof *results) : NULL;
    if (!results)
        return;
    for (uint32_t i = 0; i < t->other_count; i++) {
        struct xread_result *r = &results[i];
        struct stream_id from;
        r->items = stream_new_list(&t->items);
        r->is_history = parse_read_position(t, i, &from) && stream_id_increment(&from);
        if (r->is_history)
            deliver_again(t->calls[i], &o, from, &r->items);
        else
            deliver_new(t->calls[i], &o, &r->items);
        r->range.count = r->items.count;
        /* A consumer that is deleted while it is blocked returns only with its next entry. */
        if (r->range.count || !t->cursor || !t->cursor->blocked)
            note_consumer(t->calls[i], t->words[o.group_at], t->words[o.group_at + 1],
                          r->range.count && !r->is_history && !o.no_ack);
    }
    xread_reply(t, results);
}

void type_xack(struct type_call *t)
{
    struct stream_record group, pending = {.kind = STREAM_PENDING, .group = t->words[2]};
    int64_t removed = 0;
    if (!type_open(t, COLLECTION_STREAM))
        return;
    uint32_t end = load_group(t, t->words[2], &group) ? t->count : 0;
    for (uint32_t i = 3; i < end; i++)
        if (!stream_parse_id(t, t->words[i], &pending.id))
            return;
    for (uint32_t i = 3; i < end && stream_parse_id(t, t->words[i], &pending.id); i++) {
        if (stream_load(&t->items, &pending)) {
            remove_pending(t, &pending);
            removed++;
        }
    }
    reply_integer(t->reply, removed);
}

/* ---- XCLAIM and XAUTOCLAIM ---- */

struct claim {
    int64_t min_idle_ms, time_ms;
    int64_t deliveries; /* Negative without RETRYCOUNT. */
    bool force, just_id;
    struct stream_id last_id;
    struct items entries; /* Those that were claimed. */
};

enum claim_outcome { CLAIM_SKIPPED, CLAIM_TAKEN, CLAIM_DELETED };

static enum claim_outcome claim_entry(struct type_call *t, struct claim *c, struct stream_id id)
{
    struct stream_record pending = {.kind = STREAM_PENDING, .group = t->words[2], .id = id, .count = 1};
    bool is_pending = stream_load(&t->items, &pending);
    const struct collection_item *entry = stream_find_entry(&t->items, id);
    if (!entry && is_pending && !items_lack_pages(&t->items)) {
        remove_pending(t, &pending);
        return CLAIM_DELETED;
    }
    if (is_pending ? pending.time_ms > group_idle_since(t, c->min_idle_ms) : !entry || !c->force)
        return CLAIM_SKIPPED;
    if (entry)
        stream_list_add(&t->items, &c->entries, *entry);
    pending.consumer = t->words[3];
    pending.time_ms = c->time_ms;
    pending.count = c->deliveries >= 0 ? c->deliveries
                    : c->just_id       ? pending.count
                                       : stream_count_up(pending.count);
    assign(t, pending);
    return CLAIM_TAKEN;
}

static void reply_ids(struct reply *reply, struct items *entries)
{
    reply_array(reply, entries->count);
    for (uint32_t i = 0; i < entries->count; i++)
        stream_reply_id(reply, stream_id_at(entries, i));
}

static bool begin_claim(struct type_call *t, struct claim *c, const char *error)
{
    *c = (struct claim){
        .time_ms = (int64_t)t->now_ms, .deliveries = -1, .entries = stream_new_list(&t->items)};
    return (word_integer(t->words[4], &c->min_idle_ms) || stream_fail(t, error)) && name_fits(t, t->words[3]);
}

static void end_claim(struct type_call *t, struct claim *c)
{
    note_consumer(t, t->words[2], t->words[3], c->entries.count > 0);
    if (c->just_id)
        reply_ids(t->reply, &c->entries);
    else
        stream_reply_entries(t->reply, &c->entries, (struct stream_range){0, c->entries.count});
}

/* Parses the option at word *i, and leaves *i at its last word. */
static bool parse_claim_option(struct type_call *t, uint32_t *i, struct claim *c)
{
    struct bytes word = t->words[*i];
    bool more = *i + 1 < t->count, is_idle = word_is(word, "idle");
    int64_t number, now_ms = (int64_t)t->now_ms;
    if (word_is(word, "force")) {
        c->force = true;
    } else if (word_is(word, "justid")) {
        c->just_id = true;
    } else if (more && (is_idle || word_is(word, "time"))) {
        if (!word_integer(t->words[++*i], &number))
            return stream_fail(t, is_idle ? "Invalid IDLE option argument for XCLAIM"
                                          : "Invalid TIME option argument for XCLAIM");
        c->time_ms = number < 0 || number > now_ms ? now_ms : is_idle ? now_ms - number : number;
    } else if (more && word_is(word, "retrycount")) {
        return word_integer(t->words[++*i], &c->deliveries) ||
               stream_fail(t, "Invalid RETRYCOUNT option argument for XCLAIM");
    } else if (more && word_is(word, "lastid")) {
        return stream_parse_id(t, t->words[++*i], &c->last_id);
    } else {
        reply_error(t->reply, "ERR Unrecognized XCLAIM option '%.*s'", STREAM_QUOTE(word));
        return false;
    }
    return true;
}

void type_xclaim(struct type_call *t)
{
    struct stream_record group;
    struct stream_id id;
    struct claim c;
    if (!group_open(t, 1, 2, &group) || !begin_claim(t, &c, "Invalid min-idle-time argument for XCLAIM"))
        return;
    uint32_t ids_end = 5;
    while (ids_end < t->count && stream_word_is_id(t->words[ids_end], 0, &id))
        ids_end++;
    for (uint32_t i = ids_end; i < t->count; i++)
        if (!parse_claim_option(t, &i, &c))
            return;
    if (stream_id_cmp(c.last_id, group.id) > 0) {
        group.id = c.last_id;
        store(t, &group);
    }
    for (uint32_t i = 5; i < ids_end && stream_word_is_id(t->words[i], 0, &id); i++)
        (void)claim_entry(t, &c, id);
    end_claim(t, &c);
}

static bool parse_autoclaim_options(struct type_call *t, struct claim *c, int64_t *count)
{
    for (uint32_t i = 6; i < t->count; i++) {
        if (word_is(t->words[i], "justid"))
            c->just_id = true;
        else if (i + 1 == t->count || !word_is(t->words[i], "count"))
            return stream_fail(t, "syntax error");
        else if (!word_integer(t->words[++i], count) || *count < 1 || *count > CLAIM_COUNT_MAX)
            return stream_fail(t, "COUNT must be > 0");
    }
    return true;
}

void type_xautoclaim(struct type_call *t)
{
    struct stream_record group, from = {.kind = STREAM_PENDING, .group = t->words[2]};
    struct claim c;
    int64_t wanted = CLAIM_DEFAULT_COUNT;
    if (!begin_claim(t, &c, "Invalid min-idle-time argument for XAUTOCLAIM") ||
        !stream_parse_bound(t, t->words[5], false, &from.id) || !parse_autoclaim_options(t, &c, &wanted) ||
        !group_open(t, 1, 2, &group))
        return;
    struct items deleted = stream_new_list(&t->items);
    struct stream_range rest = stream_siblings_until(&t->items, from, STREAM_HIGHEST_ID);
    for (uint64_t attempts = (uint64_t)wanted * ATTEMPTS_PER_CLAIM; attempts && wanted && rest.count;
         attempts--, rest.count--) {
        struct collection_item item = *items_at(&t->items, rest.first);
        struct stream_record pending;
        /* A placeholder counts as claimed, so that the command asks for no more pages than it is sure to need. */
        enum claim_outcome outcome =
            stream_record_decode(&item, &pending) ? claim_entry(t, &c, pending.id) : CLAIM_TAKEN;
        wanted -= outcome != CLAIM_SKIPPED;
        if (outcome == CLAIM_DELETED)
            stream_list_add(&t->items, &deleted, deleted_entry(&item));
        else
            rest.first++;
    }
    reply_array(t->reply, 3);
    stream_reply_id(t->reply, rest.count ? stream_record_at(&t->items, rest.first).id : STREAM_LOWEST_ID);
    end_claim(t, &c);
    reply_ids(t->reply, &deleted);
}
