/* Translates between the TTL that clients see on a key and the TTL of the stored row. The two differ only for a hash
 * whose fields all expire before the key does: its row expires with the last field (model/collection/expiry.h).
 *
 * The key's expiry that such a hash has saved counts only while the row still ends with the last field. Otherwise a client that does
 * not look into values has set or removed the row's TTL, and that is the key's TTL.
 *
 * A TTL is in libkv's form: 0 means none, and `until` says whether it is a Unix time or a duration. */
#ifndef ROUND_KEY_EXPIRY_H
#define ROUND_KEY_EXPIRY_H

#include "base/buf.h"
#include "kv_update.h"

/* The expiry of a key as it was read. */
struct key_expiry {
    uint64_t at_ms;    /* a Unix time, or EXPIRY_NEVER */
    uint64_t ttl_ms;   /* the same as a TTL, in the form in which the row's TTL was read */
    bool row_is_short; /* the row's TTL is that of the last field */
};

/* Converts a TTL from a time to a duration, which is at least 1 ms if there is a TTL. */
static inline uint64_t key_expiry_left_ms(uint64_t until_ms, uint64_t now_ms)
{
    return until_ms > now_ms ? until_ms - now_ms : until_ms != 0;
}

struct key_expiry key_expiry_read(struct bytes value, uint64_t row_ttl_ms, bool until, uint64_t now_ms);

/* Rewrites a KV_SET, whose TTL is meant for the key, into the update of the row. The new value may then
 * lie in `storage`, which the caller frees. `*until` becomes true if the update's TTL has become a time. Returns KV_OK or
 * KV_E_NO_MEMORY. */
int key_expiry_write(struct kv_update *update, bool *until, struct key_expiry old, uint64_t now_ms,
                     struct buf *storage);

bool key_expiry_has_fields(struct bytes value); /* Whether the value is a hash whose fields have TTLs. */

/* The time at which the hash fields in a result are judged; see expiry_reading_time. */
uint64_t key_expiry_reading_time(const struct kv_result *r, uint64_t now_ms);

/* A write that does not translate TTLs, such as a put, can make a row outlive the last field of its hash. Commands treat
 * such an empty hash as an absent key. */
bool key_expiry_is_empty(const struct kv_result *r, uint64_t now_ms);

/* Returns `r`, or for an empty hash the result that an absent key has, which then lies in `absent`. */
const struct kv_result *key_expiry_hide_empty(const struct kv_result *r, uint64_t now_ms,
                                              struct kv_result *absent);

/* Returns the duration after which the row or its next field expires, and a cached reply becomes stale; 0 means never. */
uint64_t key_expiry_next(struct bytes value, uint64_t row_ttl_ms, uint64_t now_ms);

#endif
