/* Hashes, lists, sets and sorted sets as values of the store: the gate writes them, kvcli prints them. Numbers are
 * big-endian:
 *
 *     0           7      8       12     16
 *     | 00 gureum | kind | count | size | item | item ...
 *
 *     h  hash          name, value     by name
 *     l  list          element         as they stand in the list
 *     s  set           member          by name
 *     z  sorted set    score, member   by score, then by name; a score is an IEEE 754
 *                                    double, never -0
 *
 * A string is one byte that says its length, and then itself; from 255 bytes on that byte is 255, and the length follows
 * in four. So the same content is always the same bytes. There is no empty collection. `size` is that of all items.
 * Bytes behind them are none of it: nodes append to any value (KV_APPEND), and must not do harm.
 *
 * A hash whose fields have TTLs has the kind H, which expiry.h describes. A stream has the kind x; see stream.h.
 * A large collection is stored as a root and pages instead (collection/root.h). A root has the same header.
 *
 * Values that begin with these seven bytes are never strings. One whose kind is unknown is of a later release. */
#ifndef COLLECTION_COLLECTION_H
#define COLLECTION_COLLECTION_H

#include "base/buf.h"

#define COLLECTION_MAX_BYTES    (1u << 20) /* The default limit, because each change writes all of it. */
#define COLLECTION_HEADER_BYTES 16u

enum collection_kind {
    COLLECTION_NONE = 0, /* a string */
    COLLECTION_HASH = 'h',
    COLLECTION_LIST = 'l',
    COLLECTION_SET = 's',
    COLLECTION_SORTED = 'z',
    COLLECTION_STREAM = 'x',
    COLLECTION_UNKNOWN = '?',
};

struct collection_item {
    struct bytes name; /* in a list: the element */
    union {
        struct bytes value; /* of a hash or stream */
        double score;       /* of a sorted set */
    };
    uint64_t expires_ms; /* Unix time at which a hash field expires, or 0 */
};

/* One that is being read. */
struct collection {
    enum collection_kind kind;
    uint32_t left; /* items */
    struct bytes in;
    struct collection_item last;
    bool begun, broken;
    struct bytes expiries; /* the unread part of a hash's expiry table; empty if there is none */
    uint32_t expired;      /* unread fields that `left` omits, because they expired by `now_ms` */
    uint64_t now_ms;
};

static inline bool collection_has_values(enum collection_kind kind)
{
    return kind == COLLECTION_HASH || kind == COLLECTION_STREAM;
}

/* Looks at the first COLLECTION_HEADER_BYTES only. */
enum collection_kind collection_kind_of(struct bytes value);

/* As Redis calls it. */
const char *collection_name(enum collection_kind kind);

/* COLLECTION_UNKNOWN: it cannot be read, or it is a root. */
enum collection_kind collection_open(struct bytes value, struct collection *out);

/* Of the collection alone, without what may be behind it. 0: it cannot be read. */
size_t collection_bytes(struct bytes value);

/* Returns the size that counts towards the limit, or 0 for a string. The header is enough. */
size_t collection_counted_bytes(struct bytes value);
uint32_t collection_count(struct bytes value); /* The same for the number of items. */

/* Read and write a single string of the format. */
bool collection_take_string(struct bytes *in, struct bytes *out);
int collection_append_string(struct buf *to, struct bytes string);

/* Reads what collection_put_item has written. */
bool collection_take_item(struct bytes *in, enum collection_kind kind, struct collection_item *out);

/* The next item, which lies in the value. False: there is none, or c->broken. */
bool collection_next(struct collection *c, struct collection_item *out);

/* Searches an inline hash, set or sorted set in place. It checks the lengths of all items, but not their order. Returns KV_OK even
 * for a field that has expired, and otherwise KV_E_NOT_FOUND or KV_E_CORRUPT. */
int collection_find(struct bytes value, struct bytes name, struct collection_item *out);

/* The order in which items are written; 0: the same. Lists have none. */
int collection_compare(enum collection_kind kind, const struct collection_item *a,
                       const struct collection_item *b);

/* The parts of collection_write, for items that are not in one array. `size` is the sum of collection_item_bytes. The put
 * functions return the end of what they wrote. */
size_t collection_item_bytes(enum collection_kind kind, const struct collection_item *item);
uint8_t *collection_put_header(uint8_t *to, enum collection_kind kind, uint32_t count, size_t size);
uint8_t *collection_put_item(uint8_t *to, enum collection_kind kind, const struct collection_item *item);

/* Appends the value that has these items, which are in order. KV_E_TOO_LARGE: it would have more than
 * COLLECTION_MAX_BYTES. */
int collection_write(struct buf *to, enum collection_kind kind, const struct collection_item *items,
                     uint32_t count);

#endif
