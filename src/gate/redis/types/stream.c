#include "gate/redis/types/stream.h"

#include "base/number.h"
#include "gate/word.h"
#include "kv_error.h"
#include "model/collection/database.h"

/* With `~`, Redis removes only whole nodes, and clients expect a short stream to stay as it is. */
#define NODE_BYTES         4096u
#define DEFAULT_TRIM_LIMIT 10000

#define GROUPS_SHARE 32U /* XADD leaves this fraction of the size limit free. */

/* ---- XADD, XTRIM, XDEL and XSETID ---- */

struct change {
    enum { TRIM_NOTHING, TRIM_BY_LENGTH, TRIM_BY_ID } trim;
    int64_t max_length;
    struct stream_id min_id;
    bool approximate;
    int64_t limit; /* Negative without LIMIT. */
    /* The rest is for XADD. */
    bool only_existing;
    enum { ID_AUTOMATIC, ID_TIME_GIVEN, ID_GIVEN } id_form;
    struct stream_id id;
    uint32_t id_at;
};

/* Parses `MAXLEN|MINID [=|~] threshold` at word *i, and leaves *i at the threshold. */
static bool parse_threshold(struct type_call *t, uint32_t *i, struct change *c)
{
    if (c->trim != TRIM_NOTHING)
        return stream_fail(t, "syntax error, MAXLEN and MINID options at the same time are not compatible");
    c->trim = word_is(t->words[(*i)++], "maxlen") ? TRIM_BY_LENGTH : TRIM_BY_ID;
    if (*i + 1 < t->count && (word_is(t->words[*i], "~") || word_is(t->words[*i], "=")))
        c->approximate = word_is(t->words[(*i)++], "~");
    if (c->trim == TRIM_BY_ID)
        return stream_parse_id(t, t->words[*i], &c->min_id);
    return type_number(t, *i, &c->max_length) &&
           (c->max_length >= 0 || stream_fail(t, "The MAXLEN argument must be >= 0."));
}

static bool parse_new_id(struct type_call *t, uint32_t i, struct change *c)
{
    struct bytes word = t->words[i];
    c->id_at = i;
    if (word_is(word, "*"))
        return true;
    bool starred = word.len > 2 && word.data[word.len - 1] == '*' &&
                   memchr(word.data, '-', word.len) == word.data + word.len - 2;
    c->id_form = starred ? ID_TIME_GIVEN : ID_GIVEN;
    return stream_parse_id(t, bytes_of(word.data, word.len - (starred ? 2 : 0)), &c->id);
}

static bool parse_change(struct type_call *t, bool adds, struct change *c)
{
    *c = (struct change){.limit = -1, .id_at = t->count};
    for (uint32_t i = 2; i < c->id_at; i++) {
        struct bytes word = t->words[i];
        bool more = i + 1 < t->count, ok = true;
        if (more && (word_is(word, "maxlen") || word_is(word, "minid")))
            ok = parse_threshold(t, &i, c);
        else if (more && word_is(word, "limit"))
            ok = type_number(t, ++i, &c->limit) &&
                 (c->limit >= 0 || stream_fail(t, "The LIMIT argument must be >= 0."));
        else if (adds && word_is(word, "nomkstream"))
            c->only_existing = true;
        else
            ok = adds ? parse_new_id(t, i, c) : stream_fail(t, "syntax error");
        if (!ok)
            return false;
    }
    if (c->trim == TRIM_NOTHING && c->limit > 0)
        return stream_fail(t, "syntax error, LIMIT cannot be used without specifying a trimming strategy");
    if (c->trim == TRIM_NOTHING && !adds)
        return stream_fail(t, "syntax error, XTRIM must be called with a trimming strategy");
    return c->limit < 0 || c->approximate ||
           stream_fail(t, "syntax error, LIMIT cannot be used without the special ~ option");
}

static uint32_t round_down_to_nodes(struct items *stream, uint32_t entries, uint32_t length)
{
    /* Large entries fill a node each, and a hundred of them may be too much to read. */
    if (stream->root && stream->bytes / stream->count >= NODE_BYTES)
        return entries;
    /* Pages that are dropped whole are not worth reading. */
    uint32_t whole = stream->root ? entries - entries % STREAM_NODE_ENTRIES : 0;
    size_t bytes = 0;
    for (uint32_t seen = whole + 1; seen <= entries; seen++) {
        bytes += items_at(stream, STREAM_FIRST_ENTRY + seen - 1)->value.len;
        if (seen - whole == STREAM_NODE_ENTRIES || bytes >= NODE_BYTES || seen == length) {
            whole = seen;
            bytes = 0;
        }
    }
    return whole;
}

/* The length is the number of added entries only until the first removal. */
static void start_counting(struct items *stream)
{
    struct stream_record counters = {.kind = STREAM_COUNTERS};
    if (stream_load(stream, &counters))
        return;
    counters.count = stream_length(stream);
    stream_store(stream, &counters);
}

/* Returns the number of removed entries. */
static uint32_t trim(struct items *stream, const struct change *c)
{
    if (stream->count == 0 || c->trim == TRIM_NOTHING)
        return 0;
    uint32_t length = stream_length(stream);
    uint64_t kept = c->trim == TRIM_BY_ID ? stream_entries(stream, c->min_id, STREAM_HIGHEST_ID).count
                                          : (uint64_t)c->max_length;
    uint32_t excess = length > kept && !items_lack_pages(stream) ? length - (uint32_t)kept : 0;
    int64_t limit = c->limit < 0 ? DEFAULT_TRIM_LIMIT : c->limit;
    if (c->approximate)
        excess = round_down_to_nodes(stream, limit && limit < excess ? (uint32_t)limit : excess, length);
    if (excess > 0)
        start_counting(stream);
    items_delete(stream, STREAM_FIRST_ENTRY, excess);
    return excess;
}

/* IDs grow even if the clocks of the gateways disagree. */
static bool complete_id(struct type_call *t, struct change *c)
{
    struct stream_id last = stream_last_id(&t->items), next = last;
    if (!stream_id_increment(&next))
        return stream_fail(t, "The stream has exhausted the last possible ID, unable to add more items");
    if (c->id_form == ID_AUTOMATIC)
        c->id = t->now_ms > last.ms ? (struct stream_id){t->now_ms, 0} : next;
    else if (c->id_form == ID_TIME_GIVEN && c->id.ms == last.ms)
        c->id.sequence = next.sequence;
    return stream_id_cmp(c->id, last) > 0 ||
           stream_fail(t, "The ID specified in XADD is equal or smaller than the target stream top item");
}

/* Consumers must add records to drain a full stream. If their room does not fit, counting it makes items_status refuse the change. */
static void keep_room_for_groups(struct items *stream)
{
    size_t limit_bytes = max_u64(stream->limit_bytes, COLLECTION_MAX_BYTES);
    size_t needed_bytes = stream->bytes + limit_bytes / GROUPS_SHARE;
    /* An inline stream without records may use the whole limit. */
    if (needed_bytes > limit_bytes && (stream->root || stream_is_record(items_at(stream, stream->count - 1))))
        stream->bytes = needed_bytes;
}

static void append_entry(struct type_call *t, const struct change *c)
{
    size_t before_bytes = t->items.bytes;
    uint8_t storage[STREAM_ID_BYTES];
    struct stream_record counters = {.kind = STREAM_COUNTERS};
    struct bytes id = stream_id_encode(c->id, storage);
    struct buf fields = {0};
    for (uint32_t i = c->id_at + 1; i < t->count; i++)
        t->items.failed |= collection_append_string(&fields, t->words[i]) != KV_OK;
    stream_set_last_id(&t->items, c->id);
    items_put(&t->items, (struct collection_item){.name = id, .value = buf_bytes(&fields)});
    buf_deinit(&fields);
    if (stream_load(&t->items, &counters)) {
        counters.count = stream_count_up(counters.count);
        stream_store(&t->items, &counters);
    }
    if (!t->items.failed)
        (void)trim(&t->items, c);
    if (t->items.bytes > before_bytes)
        keep_room_for_groups(&t->items);
    t->changed = true;
    stream_reply_id(t->reply, c->id);
}

void type_xadd(struct type_call *t)
{
    struct change c;
    if (!parse_change(t, true, &c))
        return;
    if (t->count - c.id_at < 3 || (t->count - c.id_at) % 2 == 0)
        type_arity(t);
    else if (c.id_form == ID_GIVEN && stream_id_cmp(c.id, STREAM_LOWEST_ID) == 0)
        (void)stream_fail(t, "The ID specified in XADD must be greater than 0-0");
    else if (c.only_existing && !t->value.there)
        reply_null(t->reply);
    else if (type_open(t, COLLECTION_STREAM) && complete_id(t, &c))
        append_entry(t, &c);
}

void type_xtrim(struct type_call *t)
{
    struct change c;
    if (!parse_change(t, false, &c) || !type_open(t, COLLECTION_STREAM))
        return;
    uint32_t removed = trim(&t->items, &c);
    t->changed = removed > 0;
    reply_integer(t->reply, removed);
}

void type_xdel(struct type_call *t)
{
    struct stream_id id;
    uint8_t name[STREAM_ID_BYTES];
    int64_t removed = 0;
    if (!type_open(t, COLLECTION_STREAM))
        return;
    for (uint32_t i = 2; t->value.there && i < t->count; i++)
        if (!stream_parse_id(t, t->words[i], &id))
            return;
    struct stream_record counters = stream_counters(&t->items);
    for (uint32_t i = 2; t->value.there && i < t->count && stream_parse_id(t, t->words[i], &id); i++) {
        if (!items_remove(&t->items, stream_id_encode(id, name)))
            continue;
        removed++;
        if (stream_id_cmp(id, counters.id) > 0)
            counters.id = id;
    }
    t->changed = removed > 0;
    if (t->changed)
        stream_store(&t->items, &counters);
    reply_integer(t->reply, removed);
}

static bool parse_counter(struct type_call *t, uint32_t i, struct stream_id last, struct stream_record *given)
{
    if (i + 1 < t->count && word_is(t->words[i], "entriesadded"))
        return type_number(t, i + 1, &given->count) &&
               (given->count >= 0 || stream_fail(t, "entries_added must be positive"));
    if (i + 1 == t->count || !word_is(t->words[i], "maxdeletedid"))
        return stream_fail(t, "syntax error");
    return stream_parse_id(t, t->words[i + 1], &given->id) &&
           (stream_id_cmp(last, given->id) >= 0 ||
            stream_fail(t, "The ID specified in XSETID is smaller than the provided max_deleted_entry_id"));
}

void type_xsetid(struct type_call *t)
{
    struct stream_id last;
    struct stream_record given = {.count = STREAM_UNKNOWN};
    bool ok = stream_parse_id(t, t->words[2], &last);
    for (uint32_t i = 3; ok && i < t->count; i += 2)
        ok = parse_counter(t, i, last, &given);
    if (!ok || !type_open(t, COLLECTION_STREAM))
        return;
    struct stream_record counters = stream_counters(&t->items);
    if (!t->value.there) {
        (void)stream_fail(t, "no such key");
    } else if (stream_id_cmp(last, counters.id) < 0) {
        (void)stream_fail(t, "The ID specified in XSETID is smaller than current max_deleted_entry_id");
    } else if (stream_entries_after(&t->items, last, 1).count) {
        (void)stream_fail(t, "The ID specified in XSETID is smaller than the target stream top item");
    } else if (given.count >= 0 && given.count < stream_length(&t->items)) {
        (void)stream_fail(t,
                          "The entries_added specified in XSETID is smaller than the target stream length");
    } else {
        counters.count = given.count >= 0 ? given.count : counters.count;
        counters.id = stream_id_cmp(given.id, STREAM_LOWEST_ID) ? given.id : counters.id;
        stream_set_last_id(&t->items, last);
        stream_store(&t->items, &counters);
        t->changed = true;
        reply_simple(t->reply, "OK");
    }
}

/* ---- XLEN, XRANGE and XREVRANGE ---- */

void type_xlen(struct type_call *t)
{
    struct collection stored;
    /* The header is enough for an inline stream that has no records, unless the items are ahead of it. */
    if (t->value.there && !t->items.count && collection_open(t->value.bytes, &stored) == COLLECTION_STREAM &&
        t->value.bytes.data[COLLECTION_MAGIC_BYTES] != STREAM_RECORDS_KIND_BYTE)
        reply_integer(t->reply, stored.left - STREAM_FIRST_ENTRY);
    else if (type_open(t, COLLECTION_STREAM))
        reply_integer(t->reply, stream_length(&t->items));
}

void type_xrange(struct type_call *t)
{
    bool reverse = t->info->variant & VAR_REVERSE;
    struct stream_id low, high;
    int64_t wanted = INT64_MAX;
    bool ok = stream_parse_bound(t, t->words[reverse ? 3 : 2], false, &low) &&
              stream_parse_bound(t, t->words[reverse ? 2 : 3], true, &high);
    for (uint32_t i = 4; ok && i < t->count; i += 2)
        ok = i + 1 < t->count && word_is(t->words[i], "count") ? type_number(t, i + 1, &wanted)
                                                               : stream_fail(t, "syntax error");
    if (!ok || !type_open(t, COLLECTION_STREAM))
        return;
    if (wanted <= 0 && t->value.there) {
        reply_null_array(t->reply);
        return;
    }
    struct stream_range range = stream_entries(&t->items, low, high);
    uint32_t end = range.first + range.count;
    range.count = (uint32_t)min_u64(range.count, (uint64_t)wanted);
    reply_array(t->reply, range.count);
    for (uint32_t i = 0; i < range.count && !t->reply->failed; i++)
        stream_reply_entry(t->reply, items_at(&t->items, reverse ? end - 1 - i : range.first + i));
}

/* ---- XREAD ---- */

static const char *parse_block(struct bytes word, uint64_t now_ms, int64_t *block_ms)
{
    if (!word_integer(word, block_ms))
        return "timeout is not an integer or out of range";
    if (*block_ms < 0)
        return "timeout is negative";
    return *block_ms > INT64_MAX - (int64_t)now_ms ? "timeout is out of range" : NULL;
}

const char *xread_parse(const struct command_info *info, const struct bytes *words, uint32_t count,
                        uint64_t now_ms, struct xread_options *out)
{
    bool in_group = info->flags & CMD_WRITE;
    const char *error = NULL;
    *out = (struct xread_options){.count = UINT64_MAX, .block_ms = -1};
    for (uint32_t i = 1; !error && i + 1 < count; i++) {
        int64_t number;
        if (word_is(words[i], "streams")) {
            if ((count - i) % 2 == 0)
                return "Unbalanced XREAD list of streams: for each stream key an ID or '$' must be "
                       "specified.";
            return in_group && !out->group_at ? "Missing GROUP option for XREADGROUP" : NULL;
        }
        if (word_is(words[i], "count")) {
            if (!word_integer(words[++i], &number))
                return "value is not an integer or out of range";
            out->count = number > 0 ? (uint64_t)number : UINT64_MAX;
        } else if (word_is(words[i], "block")) {
            error = parse_block(words[++i], now_ms, &out->block_ms);
        } else if (in_group && word_is(words[i], "group")) {
            out->group_at = i + 1;
            i += 2;
        } else if (in_group && word_is(words[i], "noack")) {
            out->no_ack = true;
        } else {
            break;
        }
    }
    return error ? error : "syntax error";
}

void xread_reply(struct type_call *t, struct xread_result *results)
{
    uint32_t served = 0;
    for (uint32_t i = 0; i < t->other_count; i++)
        served += results[i].range.count || results[i].is_history;
    if (served == 0)
        reply_null_array(t->reply);
    else
        (t->reply->resp3 ? reply_map : reply_array)(t->reply, served);
    for (uint32_t i = 0; i < t->other_count; i++) {
        if (!results[i].range.count && !results[i].is_history)
            continue;
        if (!t->reply->resp3)
            reply_array(t->reply, 2);
        reply_bytes(t->reply, database_name_of(t->words[t->count - 2 * t->other_count + i]));
        stream_reply_entries(t->reply, &results[i].items, results[i].range);
    }
}

static bool parse_position(struct type_call *t, struct bytes word, struct items *stream,
                           struct stream_id *after)
{
    if (!word_is(word, "$") && !word_is(word, "+"))
        return stream_parse_id(t, word, after);
    uint32_t length = word_is(word, "+") ? stream_length(stream) : 0;
    *after = length ? stream_id_at(stream, STREAM_FIRST_ENTRY + length - 1) : stream_last_id(stream);
    if (length)
        (void)stream_id_decrement(after);
    return true;
}

static bool find_unread(struct type_call *t, uint32_t i, uint64_t count_max, struct xread_result *out)
{
    bool blocked = t->cursor && t->cursor->blocked;
    struct stream_id own, *after = t->cursor ? &t->cursor->after[i] : &own;
    struct type_call one = *t;
    one.value = t->others[i];
    /* As in Redis, a key of another type is an error only before the command blocks. */
    one.value.there &= !blocked || collection_kind_of(one.value.bytes) == COLLECTION_STREAM;
    if (!type_open(&one, COLLECTION_STREAM) ||
        (!blocked && !parse_position(t, t->words[t->count - t->other_count + i], &one.items, after)))
        return false;
    out->items = one.items;
    out->range = stream_entries_after(&out->items, *after, count_max);
    return true;
}

void type_xread(struct type_call *t)
{
    struct xread_options options;
    const char *error = xread_parse(t->info, t->words, t->count, t->now_ms, &options);
    if (error) {
        (void)stream_fail(t, error);
        return;
    }
    struct xread_result *results = type_allocate(t, t->other_count * sizeof *results);
    for (uint32_t i = 0; i < t->other_count; i++)
        if (!results || !find_unread(t, i, options.count, &results[i]))
            return;
    xread_reply(t, results);
    for (uint32_t i = 0; i < t->other_count; i++)
        t->items.failed |= results[i].items.failed;
}
