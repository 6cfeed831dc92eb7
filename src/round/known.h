/* The values that this gateway has last written or read. A round computes on such a value without reading the key, and its commit
 * requires the value's version. A stale value therefore costs a conflict, and never reaches a client. */
#ifndef ROUND_KNOWN_H
#define ROUND_KNOWN_H

#include "base/bytes.h"
#include "kv_update.h"

struct rounds;

/* A value whose write is in flight. */
struct writing {
    struct last_value *known; /* NULL: the value is not kept. */
    uint32_t serial;
};

/* Call the first before a conditional write of one key, and the second with its result, which needs KV_RESULT_UNTIL. */
struct writing known_writing(struct rounds *all, struct bytes key, const struct kv_update *u);
void known_written(struct writing w, const struct kv_result *r);

/* The same for a write in a transaction. `state` is what a read with KV_UNTIL will return, apart from the version. */
struct writing known_committing(struct rounds *all, struct bytes key, const struct kv_result *state);
void known_committed(struct writing w, struct kv_stamp version);

void known_read(struct rounds *all, struct bytes key, const struct kv_result *r); /* With KV_UNTIL. */
void known_drop(struct rounds *all, struct bytes key);

/* A key is contested from a conflict until a read finds the value that the gateway has expected. */
void known_contest(struct rounds *all, struct bytes key);
bool known_is_contested(const struct rounds *all, struct bytes key);

/* Fills `out` as a read with KV_UNTIL does, or returns false. The value is valid until the next call of a function above. */
bool known_value(const struct rounds *all, struct bytes key, struct kv_result *out);

void known_forget(struct rounds *all);

#endif
