/* A range of keys in byte order, and its levels.
 *
 * A range lies between two *bounds*. A bound stands just before the key that equals it, so the same bound ends one page and
 * begins the next, in either direction. With a separator, the *level* of a key is its beginning up to and including the first
 * separator behind the prefix. The keys of one level are adjacent, and a listing needs only one live key of them. */
#ifndef MODEL_KEY_RANGE_H
#define MODEL_KEY_RANGE_H

#include "base/arena.h"
#include "base/buf.h"
#include "model/limits.h"

struct key_range {
    struct bytes from,
        to; /* The range has the keys from `from` on, and before `to`. An empty `to` is no end. */
    struct bytes separator; /* Empty: no key has a level. */
    uint32_t prefix_len;
    bool reverse;
};

struct key_bound {
    size_t len;
    uint8_t data[KEY_MAX_BYTES];
};

static inline struct bytes key_bound_bytes(const struct key_bound *b)
{
    return bytes_of(b->data, b->len);
}

/* These set the bound behind one key, or behind all keys with a prefix. They return false if no key can follow. */
bool key_bound_behind_key(struct bytes key, struct key_bound *out);
bool key_bound_behind_prefix(struct bytes prefix, struct key_bound *out);

bool key_range_has(const struct key_range *r, struct bytes key);
bool key_range_is_empty(const struct key_range *r);

/* Whether every key of the range begins with `prefix`. */
bool key_range_is_within(const struct key_range *r, struct bytes prefix);

/* Compares two keys or two bounds in the direction of the range. */
int key_range_cmp(const struct key_range *r, struct bytes a, struct bytes b);

/* Returns the level of a key that begins with the prefix. It is empty if the key has none. */
struct bytes key_range_level(const struct key_range *r, struct bytes key);

/* Whether the bound lies strictly between the bounds of the range. */
bool key_range_splits(const struct key_range *r, struct bytes bound);

/* Sets the bound at which a listing continues after a key of the range. A live key takes its whole level with it. Returns false
 * if the range ends there. */
bool key_range_pass(const struct key_range *r, struct bytes key, bool is_live, struct key_bound *out);

/* The parts of a range that a listing visits before and behind a bound that splits it. They borrow the bound. */
struct key_range key_range_before(const struct key_range *r, struct bytes bound);
struct key_range key_range_behind(const struct key_range *r, struct bytes bound);

/* Moves the bytes that the range borrows into the arena. Returns false if they do not fit. */
bool key_range_copy(struct key_range *r, struct arena *arena);

/* A range that owns its bytes. {0} holds none. */
struct owned_range {
    struct key_range range;
    struct buf bytes;
};

/* `range` may borrow from `out`. KV_E_NO_MEMORY leaves `out` as it was. */
int owned_range_set(struct owned_range *out, const struct key_range *range);
void owned_range_deinit(struct owned_range *o);

#endif
