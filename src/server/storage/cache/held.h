/* A row in memory: one allocation, which begins as the blob of its payload. So a read takes a reference and
 * copies nothing, and the row may leave the table while an answer is still being sent:
 *
 *     | references 4 | length 4 | payload | up to a multiple of 8 | struct held | key |
 *
 * That is 40 bytes beside key and value, and some 15 of the segment's index (segment.h). A long payload stays
 * in the blob that it came in, and a pointer to that is in its place. A wrapped row without its payload keeps the header of
 * its visible row there, which is all that a scan needs. */
#ifndef ROWS_HELD_H
#define ROWS_HELD_H

#include "model/row.h"
#include "model/guarded.h"

#define HELD_COPY_MAX_BYTES  4096u /* longer payloads are not copied */
#define HELD_STRIP_MIN_BYTES 64u   /* shorter ones take less than the rest of their row, and stay with it */

/* Of a row in a segment. */
enum mark {
    MARK_USED = 1,   /* since the last one in search of memory came by */
    MARK_UNSURE = 2, /* The key has a row, but only the store knows which: see rows.h. */
    MARK_APART = 4,  /* the payload is a pointer to its blob */
    MARK_BARE = 8,   /* there is none: it has no room, and is on disk only */
};
#define MARKS 15u

struct held {
    struct stamp stamp;
    uint64_t expires_hlc;
    uint32_t raw_size;
    uint16_t key_len;
    uint8_t kind;
    uint8_t flags;
    uint8_t key[];
};

static inline struct held *held_of(struct blob *b)
{
    return (struct held *)(void *)(b->data + (b->len + 7u) / 8 * 8);
}

static inline struct bytes held_key(struct blob *b)
{
    const struct held *h = held_of(b);
    return bytes_of(h->key, h->key_len);
}

/* A row that comes: its payload is borrowed, and is `row->payload`'s unless that is NULL. */
struct keyed_row {
    struct bytes key;
    const struct row *row;
    struct bytes payload;
};

static inline struct keyed_row keyed_row_of(struct bytes key, const struct row *row)
{
    return (struct keyed_row){key, row, blob_bytes(row->payload)};
}

/* Whether it is only the head of a row that has a payload. */
static inline bool keyed_row_is_bare(const struct keyed_row *v)
{
    return row_is_wrapped(v->row) ? v->payload.len < v->row->raw_size
                                  : v->payload.len == 0 && v->row->raw_size > 0;
}

/* How many bytes of its payload a bare row keeps. */
static inline size_t held_stub_bytes(const struct row *head, size_t payload_len)
{
    return row_is_wrapped(head) && payload_len >= ROW_HEADER_BYTES ? ROW_HEADER_BYTES : 0;
}

/* Leaves the payload out, if that is worth a read from disk. */
static inline void keyed_row_strip(struct keyed_row *v)
{
    if (v->payload.len >= HELD_STRIP_MIN_BYTES)
        v->payload.len = held_stub_bytes(v->row, v->payload.len);
}

/* A payload of more than `payload_max` is left out. `*marks` gets what the others have to know. NULL: no
 * memory. */
struct blob *held_create(const struct keyed_row *v, size_t payload_max, uint32_t *marks);

/* Another row of the key in the same memory. False: it has another size, or an answer that is being sent refers to it. */
bool held_overwrite(struct blob *b, uint32_t marks, const struct keyed_row *v);
void held_release(struct blob *b, uint32_t marks);

/* What it takes of the allocator's memory, and how much less it would take if it were stripped. */
size_t held_bytes(struct blob *b, uint32_t marks);
size_t held_value_bytes(struct blob *b, uint32_t marks);

/* The memory that a row of these sizes takes once it is stripped. */
size_t held_stripped_bytes(size_t key_len, const struct row *head, size_t payload_len);

/* The start of the payload: at least the visible header of a wrapped row, unless that is on disk only. */
struct bytes held_payload_start(struct blob *b, uint32_t marks);

/* The row, without its payload; and that, borrowed: NULL when it is empty, or left out. */
struct row held_head(struct blob *b);
struct blob *held_payload(struct blob *b, uint32_t marks);

#endif
