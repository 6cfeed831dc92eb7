/* The text of a session token: base64url without padding of these big-endian fields.
 *
 *     format (1)  cluster hash (8)  member (4)  store id (8)  hlc (8)  [summary]  entry...  checksum (8)
 *     entry:  flags (1)  stamp (16)  key length (2)  key  [expiry (8)]  [context length (2)  context] */
#include <stdlib.h>

#include "base/assert.h"
#include "base/base64.h"
#include "client/session/session_token.h"
#include "kv_error.h"
#include "model/causal/causal.h"

#define HEADER_BYTES   29u
#define CHECKSUM_BYTES 8u
#define BINARY_BYTES   (HEADER_BYTES + SESSION_SUMMARY_BYTES + SESSION_ENTRIES_BYTES + CHECKSUM_BYTES)

static_assert((BINARY_BYTES * 4 + 2) / 3 < KV_SESSION_TOKEN_BYTES, "the largest token fits its buffer");

enum { FORMAT_EXACT = 1, FORMAT_WITH_SUMMARY = 2 };

enum {
    ENTRY_SETTLED = 1 << 0,
    ENTRY_COMPLETE = 1 << 1,
    ENTRY_EXPIRES = 1 << 2,
    ENTRY_CONTEXT = 1 << 3,
    ENTRY_FLAGS = (1 << 4) - 1,
};

struct binary {
    uint8_t data[BINARY_BYTES];
    size_t len;
};

size_t session_entry_bytes(const struct session_entry *e)
{
    return 19 + blob_bytes(e->key).len + (e->expires_hlc ? 8 : 0) + (e->context ? 2 + e->context->len : 0);
}

static void put_number(struct binary *b, uint64_t value, size_t bytes)
{
    KV_ASSERT(b->len + bytes <= sizeof b->data);
    while (bytes-- > 0)
        b->data[b->len++] = (uint8_t)(value >> 8 * bytes);
}

static void put_bytes(struct binary *b, struct bytes bytes)
{
    KV_ASSERT(b->len + bytes.len <= sizeof b->data);
    memcpy(b->data + b->len, bytes.data, bytes.len);
    b->len += bytes.len;
}

static void put_blob(struct binary *b, const struct blob *blob)
{
    put_number(b, blob->len, 2);
    put_bytes(b, bytes_of(blob->data, blob->len));
}

static void put_entry(struct binary *b, const struct session_entry *e)
{
    int flags = (e->settled ? ENTRY_SETTLED : 0) | (e->complete ? ENTRY_COMPLETE : 0) |
                (e->expires_hlc ? ENTRY_EXPIRES : 0) | (e->context ? ENTRY_CONTEXT : 0);
    put_number(b, (uint64_t)flags, 1);
    put_number(b, e->stamp.hlc, 8);
    put_number(b, e->stamp.origin, 8);
    put_blob(b, e->key);
    if (e->expires_hlc)
        put_number(b, e->expires_hlc, 8);
    if (e->context)
        put_blob(b, e->context);
}

void session_token_encode(const struct session_token *t, char out[KV_SESSION_TOKEN_BYTES])
{
    static const uint8_t EMPTY[SESSION_SUMMARY_BYTES];
    if (!t->cluster.member) {
        memcpy(out, KV_SESSION_NEW, sizeof KV_SESSION_NEW);
        return;
    }
    struct binary b = {.len = 0};
    bool has_summary = memcmp(t->summary, EMPTY, sizeof EMPTY) != 0;
    put_number(&b, has_summary ? FORMAT_WITH_SUMMARY : FORMAT_EXACT, 1);
    put_number(&b, t->cluster.hash, 8);
    put_number(&b, t->cluster.member, 4);
    put_number(&b, t->cluster.store_id, 8);
    put_number(&b, t->hlc, 8);
    if (has_summary)
        put_bytes(&b, bytes_of(t->summary, sizeof t->summary));
    for (size_t i = 0; i < t->count; i++)
        put_entry(&b, &t->entries[i]);
    put_number(&b, hash64(bytes_of(b.data, b.len)), CHECKSUM_BYTES);
    base64_encode(BASE64_URL, bytes_of(b.data, b.len), out);
}

/* The first error sticks, and later reads yield zeros. */
struct reader {
    struct bytes rest;
    int status;
};

static void require(struct reader *r, bool condition)
{
    if (!condition && r->status == KV_OK)
        r->status = KV_E_INVALID;
}

static struct bytes take_bytes(struct reader *r, size_t len)
{
    struct bytes taken = {0};
    require(r, r->status == KV_OK && bytes_take(&r->rest, len, &taken) == KV_OK);
    return taken;
}

static uint64_t take_number(struct reader *r, size_t len)
{
    struct bytes bytes = take_bytes(r, len);
    uint64_t value = 0;
    for (size_t i = 0; i < bytes.len; i++)
        value = value << 8 | bytes.data[i];
    return value;
}

static struct blob *take_blob(struct reader *r)
{
    struct bytes bytes = take_bytes(r, (size_t)take_number(r, 2));
    struct blob *blob = blob_copy(bytes);
    require(r, bytes.len > 0);
    if (!blob && r->status == KV_OK)
        r->status = KV_E_NO_MEMORY;
    return blob;
}

static void take_entry(struct reader *r, struct session_entry *e)
{
    uint64_t flags = take_number(r, 1);
    *e = (struct session_entry){.settled = flags & ENTRY_SETTLED, .complete = flags & ENTRY_COMPLETE};
    e->stamp.hlc = take_number(r, 8);
    e->stamp.origin = take_number(r, 8);
    e->key = take_blob(r);
    e->expires_hlc = flags & ENTRY_EXPIRES ? take_number(r, 8) : 0;
    e->context = flags & ENTRY_CONTEXT ? take_blob(r) : NULL;
    require(r, flags <= ENTRY_FLAGS && !stamp_is_zero(e->stamp));
    bool includes;
    if (r->status == KV_OK && e->context)
        r->status =
            causal_includes(blob_bytes(e->key), (struct row_view){0}, blob_bytes(e->context), &includes);
}

static int take_token(struct reader *r, struct session_token *t)
{
    uint64_t format = take_number(r, 1);
    t->cluster.hash = take_number(r, 8);
    t->cluster.member = (uint32_t)take_number(r, 4);
    t->cluster.store_id = take_number(r, 8);
    t->hlc = take_number(r, 8);
    struct bytes summary = take_bytes(r, format == FORMAT_WITH_SUMMARY ? sizeof t->summary : 0);
    if (summary.len)
        memcpy(t->summary, summary.data, summary.len);
    require(r, (format == FORMAT_EXACT || format == FORMAT_WITH_SUMMARY) && t->cluster.member &&
                   r->rest.len <= SESSION_ENTRIES_BYTES);
    while (r->status == KV_OK && r->rest.len > 0) {
        struct session_entry *entries = realloc(t->entries, (t->count + 1) * sizeof *entries);
        if (!entries)
            return KV_E_NO_MEMORY;
        t->entries = entries;
        struct session_entry *e = &entries[t->count++];
        take_entry(r, e);
        require(r, e->stamp.hlc <= t->hlc);
    }
    return r->status;
}

int session_token_decode(struct bytes text, struct session_token *out)
{
    struct binary b = {.len = 0};
    *out = (struct session_token){0};
    if (bytes_eq(text, bytes_str(KV_SESSION_NEW)))
        return KV_OK;
    if (text.len > (sizeof b.data * 4 + 2) / 3 || !base64_decode_url(text, b.data, &b.len) ||
        b.len < HEADER_BYTES + CHECKSUM_BYTES)
        return KV_E_INVALID;
    struct reader r = {.rest = bytes_of(b.data, b.len - CHECKSUM_BYTES)};
    require(&r, hash64(r.rest) == be64_get(b.data + r.rest.len));
    int rc = take_token(&r, out);
    if (rc != KV_OK)
        session_token_deinit(out);
    return rc;
}
