/* See held.h. */
#include "server/storage/cache/held.h"

static void fill(struct blob *b, const struct keyed_row *v, struct bytes payload)
{
    b->len = (uint32_t)payload.len;
    if (payload.len)
        memcpy(b->data, payload.data, payload.len);
    struct held *h = held_of(b);
    *h = (struct held){.stamp = v->row->stamp,
                       .expires_hlc = v->row->expires_hlc,
                       .raw_size = v->row->raw_size,
                       .key_len = (uint16_t)v->key.len,
                       .kind = v->row->kind,
                       .flags = v->row->flags};
    memcpy(h->key, v->key.data, v->key.len);
}

struct blob *held_create(const struct keyed_row *v, size_t payload_max, uint32_t *marks)
{
    struct bytes payload = v->payload;
    struct blob *apart = NULL;
    bool bare = payload.len > payload_max || keyed_row_is_bare(v);
    *marks = bare ? MARK_BARE : payload.len > HELD_COPY_MAX_BYTES ? MARK_APART : 0;
    if (*marks == MARK_APART && !(apart = v->row->payload ? blob_ref(v->row->payload) : blob_copy(payload)))
        return NULL;
    if (apart)
        payload = bytes_of(&apart, sizeof apart);
    if (bare)
        payload.len = held_stub_bytes(v->row, payload.len);
    struct blob *b = blob_create((payload.len + 7) / 8 * 8 + sizeof(struct held) + v->key.len);
    if (b)
        fill(b, v, payload);
    else
        blob_unref(apart);
    return b;
}

bool held_overwrite(struct blob *b, uint32_t marks, const struct keyed_row *v)
{
    bool fits = b->refs == 1 && b->len == v->payload.len &&
                (marks & (MARK_APART | MARK_BARE)) == (keyed_row_is_bare(v) ? MARK_BARE : 0);
    if (fits)
        fill(b, v, v->payload);
    return fits;
}

struct blob *held_payload(struct blob *b, uint32_t marks)
{
    if (!(marks & MARK_APART))
        return b->len && !(marks & MARK_BARE) ? b : NULL;
    struct blob *apart;
    memcpy(&apart, b->data, sizeof apart);
    return apart;
}

struct bytes held_payload_start(struct blob *b, uint32_t marks)
{
    return blob_bytes(marks & MARK_APART ? held_payload(b, marks) : b);
}

void held_release(struct blob *b, uint32_t marks)
{
    if (marks & MARK_APART)
        blob_unref(held_payload(b, marks));
    blob_unref(b);
}

/* Allocators have four sizes between two powers of two. */
static size_t allocated(size_t size)
{
    size_t step = 16;
    while (step * 8 < size)
        step *= 2;
    return (size + step - 1) / step * step;
}

size_t held_bytes(struct blob *b, uint32_t marks)
{
    size_t own = (size_t)(held_key(b).data - (const uint8_t *)b) + held_of(b)->key_len;
    size_t apart = marks & MARK_APART ? sizeof *b + held_payload(b, marks)->len : 0;
    return allocated(own) + (apart ? allocated(apart) : 0);
}

size_t held_stripped_bytes(size_t key_len, const struct row *head, size_t payload_len)
{
    size_t kept = payload_len < HELD_STRIP_MIN_BYTES ? payload_len : held_stub_bytes(head, payload_len);
    return allocated(sizeof(struct blob) + (kept + 7) / 8 * 8 + sizeof(struct held) + key_len);
}

size_t held_value_bytes(struct blob *b, uint32_t marks)
{
    if (!(marks & MARK_APART) && b->len < HELD_STRIP_MIN_BYTES)
        return 0;
    struct row head = held_head(b);
    return held_bytes(b, marks) - held_stripped_bytes(held_of(b)->key_len, &head, HELD_STRIP_MIN_BYTES);
}

struct row held_head(struct blob *b)
{
    const struct held *h = held_of(b);
    return (struct row){.kind = h->kind,
                        .flags = h->flags,
                        .raw_size = h->raw_size,
                        .stamp = h->stamp,
                        .expires_hlc = h->expires_hlc};
}
