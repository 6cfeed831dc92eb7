#include "model/collection/stream_record.h"

#include "base/number.h"

#define PREFIX_BYTES (STREAM_ID_BYTES + 1U)

enum part { END, GROUP, CONSUMER, ID, COUNT, TIME, ACTIVE };

static const struct {
    enum part name[4], value[4];
} LAYOUTS[] = {
    [STREAM_COUNTERS] = {{END}, {ID, COUNT}},
    [STREAM_GROUP] = {{GROUP}, {ID, COUNT}},
    [STREAM_CONSUMER] = {{GROUP, CONSUMER}, {TIME, ACTIVE}},
    [STREAM_PENDING] = {{GROUP, ID}, {TIME, COUNT, CONSUMER}},
    [STREAM_OWNED] = {{GROUP, CONSUMER, ID}, {END}},
};

/* One byte beyond the limit is enough to differ from every stored string. */
static uint8_t *put_string(uint8_t *at, struct bytes string, bool is_last)
{
    string.len = min_u64(string.len, STREAM_NAME_MAX_BYTES + 1);
    if (is_last)
        return bytes_put(at, string);
    be16_put(at, string.len);
    return bytes_put(at + 2, string);
}

static uint8_t *put_part(uint8_t *at, const enum part *part, const struct stream_record *r)
{
    if (*part == GROUP || *part == CONSUMER)
        return put_string(at, *part == GROUP ? r->group : r->consumer, part[1] == END);
    if (*part == ID)
        return at + stream_id_encode(r->id, at).len;
    be64_put(at, (uint64_t)(*part == COUNT ? r->count : *part == TIME ? r->time_ms : r->active_ms));
    return at + 8;
}

struct collection_item stream_record_encode(const struct stream_record *record,
                                            struct stream_record_storage *to)
{
    memset(to->bytes, UINT8_MAX, STREAM_ID_BYTES);
    to->bytes[STREAM_ID_BYTES] = (uint8_t)record->kind;
    to->scope_bytes = PREFIX_BYTES;
    uint8_t *at = to->bytes + PREFIX_BYTES;
    for (const enum part *part = LAYOUTS[record->kind].name; *part; part++) {
        to->scope_bytes = (size_t)(at - to->bytes);
        at = put_part(at, part, record);
    }
    const uint8_t *value = at;
    for (const enum part *part = LAYOUTS[record->kind].value; *part; part++)
        at = put_part(at, part, record);
    return (struct collection_item){.name = bytes_of(to->bytes, (size_t)(value - to->bytes)),
                                    .value = bytes_of(value, (size_t)(at - value))};
}

static bool take(struct bytes *in, size_t len, struct bytes *out)
{
    if (len > in->len || len > STREAM_NAME_MAX_BYTES)
        return false;
    *out = bytes_of(in->data, len);
    *in = bytes_of(in->data + len, in->len - len);
    return true;
}

static bool take_part(struct bytes *in, const enum part *part, struct stream_record *r)
{
    struct bytes taken, *string = *part == GROUP ? &r->group : &r->consumer;
    if (*part == GROUP || *part == CONSUMER)
        return part[1] == END ? take(in, in->len, string)
                              : take(in, 2, &taken) && take(in, be16_get(taken.data), string);
    if (!take(in, *part == ID ? STREAM_ID_BYTES : 8, &taken))
        return false;
    if (*part == ID) {
        r->id = stream_id_decode(taken);
        return true;
    }
    int64_t *number = *part == COUNT ? &r->count : *part == TIME ? &r->time_ms : &r->active_ms;
    *number = (int64_t)be64_get(taken.data);
    return *number >= STREAM_UNKNOWN;
}

static bool take_parts(struct bytes in, const enum part *part, struct stream_record *r)
{
    while (*part && take_part(&in, part, r))
        part++;
    return *part == END && in.len == 0;
}

bool stream_record_decode(const struct collection_item *item, struct stream_record *out)
{
    const uint8_t *name = item->name.data;
    if (!stream_is_record(item) || (be64_get(name) & be64_get(name + 8)) != UINT64_MAX ||
        name[STREAM_ID_BYTES] < STREAM_COUNTERS || name[STREAM_ID_BYTES] > STREAM_OWNED)
        return false;
    *out = (struct stream_record){.kind = name[STREAM_ID_BYTES]};
    return take_parts(bytes_of(name + PREFIX_BYTES, item->name.len - PREFIX_BYTES), LAYOUTS[out->kind].name,
                      out) &&
           take_parts(item->value, LAYOUTS[out->kind].value, out);
}
