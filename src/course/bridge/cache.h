/* Remembers the replies that a solution has marked as reusable. Simulated nodes repeat each other's calls so often that
 * most calls then need no exchange. */
#ifndef COURSE_BRIDGE_CACHE_H
#define COURSE_BRIDGE_CACHE_H

#include <stdbool.h>

#include "base/buf.h"

/* {0} is an empty cache. Its size is bounded. */
struct reply_cache {
    struct cached_reply *slots; /* by the hash of the request; a collision replaces the older entry */
    struct buf lines;           /* each request, followed by its reply */
};

/* Appends the reply, if the request is known. */
bool reply_cache_find(const struct reply_cache *cache, struct bytes request, struct buf *reply);
void reply_cache_add(struct reply_cache *cache, struct bytes request, struct bytes reply);

#endif
