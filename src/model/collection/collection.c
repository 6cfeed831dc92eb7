#include "model/collection/collection.h"

#include <math.h>

#include "base/collection_magic.h"
#include "model/collection/expiry.h"
#include "model/collection/stream_record.h"
#include "kv_error.h"

#define LONG 255u /* the length follows in four bytes */

static const struct bytes MAGIC = {(const uint8_t *)COLLECTION_MAGIC, COLLECTION_MAGIC_BYTES};

enum collection_kind collection_kind_of(struct bytes value)
{
    if (value.len < COLLECTION_HEADER_BYTES || !bytes_starts_with(value, MAGIC))
        return COLLECTION_NONE;
    switch (value.data[MAGIC.len] & ~COLLECTION_ROOT_BIT) {
    case EXPIRY_KIND_BYTE:
    case 'h': return COLLECTION_HASH;
    case 'l': return COLLECTION_LIST;
    case 's': return COLLECTION_SET;
    case 'z': return COLLECTION_SORTED;
    case STREAM_RECORDS_KIND_BYTE:
    case 'x': return COLLECTION_STREAM;
    default: return COLLECTION_UNKNOWN;
    }
}

const char *collection_name(enum collection_kind kind)
{
    switch (kind) {
    case COLLECTION_NONE: return "string";
    case COLLECTION_HASH: return "hash";
    case COLLECTION_LIST: return "list";
    case COLLECTION_SET: return "set";
    case COLLECTION_SORTED: return "zset";
    case COLLECTION_STREAM: return "stream";
    case COLLECTION_UNKNOWN: break;
    }
    return "unknown";
}

/* ---- reading ---- */

enum collection_kind collection_open(struct bytes value, struct collection *out)
{
    *out = (struct collection){.kind = collection_kind_of(value)};
    if (out->kind == COLLECTION_NONE || out->kind == COLLECTION_UNKNOWN)
        return out->kind;
    uint32_t count = be32_get(value.data + 8), size = be32_get(value.data + 12);
    if (collection_is_root(value) || count == 0 || count > size || size > value.len - COLLECTION_HEADER_BYTES)
        return out->kind = COLLECTION_UNKNOWN;
    if (value.data[MAGIC.len] == EXPIRY_KIND_BYTE) {
        size_t expiries_at = (size_t)COLLECTION_HEADER_BYTES + size + EXPIRY_BYTES;
        if (expiries_at + (size_t)count * EXPIRY_BYTES > value.len)
            return out->kind = COLLECTION_UNKNOWN;
        out->expiries = bytes_of(value.data + expiries_at, (size_t)count * EXPIRY_BYTES);
    }
    out->left = count;
    out->in = bytes_of(value.data + COLLECTION_HEADER_BYTES, size);
    return out->kind;
}

size_t collection_bytes(struct bytes value)
{
    struct collection c;
    enum collection_kind kind = collection_open(value, &c);
    if (kind == COLLECTION_NONE || kind == COLLECTION_UNKNOWN)
        return 0;
    return COLLECTION_HEADER_BYTES + c.in.len + (c.expiries.len ? EXPIRY_BYTES + c.expiries.len : 0);
}

size_t collection_counted_bytes(struct bytes value)
{
    return collection_kind_of(value) == COLLECTION_NONE
               ? 0
               : (size_t)COLLECTION_HEADER_BYTES + be32_get(value.data + 12);
}

uint32_t collection_count(struct bytes value)
{
    return collection_kind_of(value) == COLLECTION_NONE ? 0 : be32_get(value.data + 8);
}

static inline bool take_string(struct bytes *in, struct bytes *out)
{
    size_t head = in->len && in->data[0] == LONG ? 5 : 1;
    if (in->len < head)
        return false;
    size_t len = head == 1 ? in->data[0] : be32_get(in->data + 1);
    if (len > in->len - head || (head > 1 && len < LONG))
        return false;
    *out = bytes_of(in->data + head, len);
    *in = bytes_of(out->data + len, in->len - head - len);
    return true;
}

bool collection_take_string(struct bytes *in, struct bytes *out)
{
    return take_string(in, out);
}

static inline bool take_score(struct bytes *in, double *out)
{
    uint64_t bits;
    if (bytes_take_be64(in, &bits) != KV_OK)
        return false;
    memcpy(out, &bits, sizeof bits);
    return !isnan(*out);
}

int collection_compare(enum collection_kind kind, const struct collection_item *a,
                       const struct collection_item *b)
{
    if (kind == COLLECTION_LIST)
        return 0;
    if (kind == COLLECTION_SORTED && (a->score < b->score || a->score > b->score))
        return a->score < b->score ? -1 : 1;
    return bytes_cmp(a->name, b->name);
}

static inline bool take_parts(struct bytes *in, enum collection_kind kind, struct collection_item *out)
{
    *out = (struct collection_item){0};
    return (kind != COLLECTION_SORTED || take_score(in, &out->score)) && take_string(in, &out->name) &&
           (!collection_has_values(kind) || take_string(in, &out->value));
}

bool collection_take_item(struct bytes *in, enum collection_kind kind, struct collection_item *out)
{
    return take_parts(in, kind, out) &&
           (kind != COLLECTION_STREAM || (out->name.len ? out->name : out->value).len == STREAM_ID_BYTES ||
            stream_record_decode(out, &(struct stream_record){0}));
}

static bool take_item(struct collection *c, struct collection_item *out)
{
    bool ok = collection_take_item(&c->in, c->kind, out);
    if (c->expiries.len)
        (void)bytes_take_be64(&c->expiries, &out->expires_ms);
    if (ok && c->kind == COLLECTION_STREAM)
        ok = c->begun == (out->name.len > 0);
    if (ok && c->begun && c->kind != COLLECTION_LIST)
        ok = collection_compare(c->kind, &c->last, out) < 0;
    c->last = *out;
    c->begun = true;
    c->broken = !ok;
    return ok;
}

bool collection_next(struct collection *c, struct collection_item *out)
{
    struct collection_item item;
    while (c->left + c->expired > 0 && !c->broken && take_item(c, &item)) {
        if (!expiry_has_passed(item.expires_ms, c->now_ms)) {
            c->left--;
            *out = item;
            return true;
        }
        c->expired--;
    }
    c->broken |= c->in.len > 0;
    return false;
}

/* Names often share their length and their beginning, so the last byte rules most of them out without a call. */
static inline bool is_same_name(struct bytes a, struct bytes b)
{
    return a.len == b.len && (a.len == 0 || a.data[a.len - 1] == b.data[b.len - 1]) && bytes_eq(a, b);
}

int collection_find(struct bytes value, struct bytes name, struct collection_item *out)
{
    struct collection c;
    enum collection_kind kind = collection_open(value, &c);
    if (kind == COLLECTION_NONE || kind == COLLECTION_UNKNOWN)
        return KV_E_CORRUPT;
    struct bytes in = c.in;
    int rc = KV_E_NOT_FOUND;
    for (size_t i = 0; i < c.left; i++) {
        struct collection_item item;
        if (!take_parts(&in, kind, &item))
            return KV_E_CORRUPT;
        if (!is_same_name(item.name, name))
            continue;
        *out = item;
        out->expires_ms = c.expiries.len ? be64_get(c.expiries.data + i * EXPIRY_BYTES) : 0;
        rc = KV_OK;
    }
    return in.len ? KV_E_CORRUPT : rc;
}

/* ---- writing ---- */

static size_t string_bytes(struct bytes s)
{
    return s.len + (s.len < LONG ? 1 : 5);
}

static inline uint8_t *put_string(uint8_t *to, struct bytes s)
{
    *to++ = (uint8_t)(s.len < LONG ? s.len : LONG);
    if (s.len >= LONG) {
        be32_put(to, (uint32_t)s.len);
        to += 4;
    }
    if (s.len)
        memcpy(to, s.data, s.len);
    return to + s.len;
}

int collection_append_string(struct buf *to, struct bytes string)
{
    int rc = buf_reserve(to, string_bytes(string));
    if (rc == KV_OK)
        to->len = (size_t)(put_string(to->data + to->len, string) - to->data);
    return rc;
}

static uint8_t *put_score(uint8_t *to, double score)
{
    uint64_t bits;
    memcpy(&bits, &score, sizeof bits);
    be64_put(to, bits);
    return to + sizeof bits;
}

size_t collection_item_bytes(enum collection_kind kind, const struct collection_item *item)
{
    return string_bytes(item->name) + (collection_has_values(kind) ? string_bytes(item->value) : 0) +
           (kind == COLLECTION_SORTED ? sizeof(uint64_t) : 0);
}

uint8_t *collection_put_header(uint8_t *to, enum collection_kind kind, uint32_t count, size_t size)
{
    memcpy(to, MAGIC.data, MAGIC.len);
    to[MAGIC.len] = (uint8_t)kind;
    be32_put(to + 8, count);
    be32_put(to + 12, (uint32_t)size);
    return to + COLLECTION_HEADER_BYTES;
}

uint8_t *collection_put_item(uint8_t *to, enum collection_kind kind, const struct collection_item *item)
{
    if (kind == COLLECTION_SORTED)
        to = put_score(to, item->score);
    to = put_string(to, item->name);
    return collection_has_values(kind) ? put_string(to, item->value) : to;
}

int collection_write(struct buf *to, enum collection_kind kind, const struct collection_item *items,
                     uint32_t count)
{
    size_t size = 0;
    for (uint32_t i = 0; i < count; i++)
        size += collection_item_bytes(kind, &items[i]);
    if (size > COLLECTION_MAX_BYTES - COLLECTION_HEADER_BYTES)
        return KV_E_TOO_LARGE;
    if (buf_reserve(to, COLLECTION_HEADER_BYTES + size) != KV_OK)
        return KV_E_NO_MEMORY;
    uint8_t *at = collection_put_header(to->data + to->len, kind, count, size);
    for (uint32_t i = 0; i < count; i++)
        at = collection_put_item(at, kind, &items[i]);
    to->len += COLLECTION_HEADER_BYTES + size;
    return KV_OK;
}
