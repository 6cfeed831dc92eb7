/* Hashes whose fields expire. Such a hash has the kind H, and an expiry table follows its `size` bytes of items:
 *
 *     | header, kind H | item | item ... | key expiry 8 | expiry of item 8 | expiry of item 8 ...
 *
 * An expiry is a Unix time in milliseconds, or 0 for a field without a TTL. The table does not count towards
 * COLLECTION_MAX_BYTES. A hash in which no field has a TTL is written with the kind h and without a table.
 *
 * A hash must disappear with its last field, but the nodes do not look into values. So when every field has a TTL,
 * the writer shortens the TTL of the stored row to the last field's expiry, and saves the expiry that the client gave
 * to the key as the key expiry. Otherwise the key expiry is EXPIRY_OF_ROW. */
#ifndef COLLECTION_EXPIRY_H
#define COLLECTION_EXPIRY_H

#include "model/collection/collection.h"

#define EXPIRY_KIND_BYTE 'H'
#define EXPIRY_BYTES     8u
#define EXPIRY_OF_ROW    UINT64_C(0) /* the row's TTL is the one that the client gave to the key */
#define EXPIRY_NEVER     UINT64_MAX

/* A root has no table. The key expiry follows its header, and then come the first and the last expiry of its fields. */
#define EXPIRY_ROOT_FIRST_AT (COLLECTION_HEADER_BYTES + EXPIRY_BYTES)
#define EXPIRY_ROOT_LAST_AT  (EXPIRY_ROOT_FIRST_AT + EXPIRY_BYTES)
#define EXPIRY_ROOT_END      (EXPIRY_ROOT_LAST_AT + EXPIRY_BYTES)

struct expiry_summary {
    uint64_t key_ms;  /* the key expiry: a time, EXPIRY_NEVER or EXPIRY_OF_ROW */
    uint64_t next_ms; /* when the next field expires after `now_ms`, or EXPIRY_NEVER */
    uint64_t last_ms; /* when the last field expires, or EXPIRY_NEVER */
};

/* A field is gone from the millisecond of its expiry on. */
static inline bool expiry_has_passed(uint64_t expires_ms, uint64_t now_ms)
{
    return expires_ms != 0 && expires_ms <= now_ms;
}

/* Makes a collection that has just been opened omit its expired fields. Afterwards c->left may be 0. */
void expiry_skip_expired(struct collection *c, uint64_t now_ms);

/* Returns false if the value is not a hash whose fields have TTLs. A root that still holds an expired field does not tell when the
 * next one expires, so `next_ms` is then the next millisecond. */
bool expiry_summarize(struct bytes value, uint64_t now_ms, struct expiry_summary *out);

/* Whether the saved key expiry counts, because the row, which expires at `row_ms`, still ends with the last field. Otherwise
 * the row's TTL is the key's. */
bool expiry_row_is_short(const struct expiry_summary *fields, uint64_t row_ms);

/* Returns the time at which a reader judges the fields of `value`. A field that has expired since the reader asked for the value
 * may have been renewed, so the result is `now_ms` or the last moment before such an expiry. */
uint64_t expiry_reading_time(struct bytes value, uint64_t asked_ms, uint64_t now_ms);

/* Begins the table of the hash that starts at offset `start` of `to` and has just been written. The caller then appends
 * each field's expiry with buf_append_be64. */
int expiry_begin_table(struct buf *to, size_t start);

/* Overwrites the key expiry of a hash for which expiry_summarize returns true. */
void expiry_set_key(uint8_t *hash, uint64_t key_ms);

#endif
