/* Finds out how long a client may cache a value.
 *
 * The root of a paged hash names only the first expiry of its fields. Once that has passed, the next expiry is in the pages of the
 * hash's index. No reply waits for those pages. If the cache lacks one, the value counts as expiring at once, and the page is
 * fetched for the client's next read. */
#ifndef GATE_REDIS_NEXT_EXPIRY_H
#define GATE_REDIS_NEXT_EXPIRY_H

#include "base/bytes.h"

struct redis;

/* Works as key_expiry_next. The result is never too late. */
uint64_t next_expiry_find(struct redis *redis, struct bytes value, uint64_t row_ttl_ms, uint64_t now_ms);

#endif
