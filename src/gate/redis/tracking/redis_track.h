/* What redis_track.c, which sends the invalidations, offers to the other files of this directory. */
#ifndef GATE_REDIS_TRACK_H
#define GATE_REDIS_TRACK_H

#include "gate/redis/redis.h"

#define TRACK_CHANNEL "__redis__:invalidate" /* RESP2 clients receive invalidations on this channel. */

/* Starts tracking with the options in `t`, and takes over its allocations. Whatever the client has cached under earlier
 * options is invalidated. */
void track_restart(struct redis_conn *conn, const struct track *t);
void track_stop(struct redis_conn *conn);

/* Starts or ends the gateway's watch, depending on whether any connection tracks keys. Returns an error of kv_follow. */
int track_update_watch(struct redis *redis);

void track_free_prefixes(struct gate *g, struct broadcast *b); /* Accepts NULL. */
void track_invalidate_all(struct redis_conn *conn);
size_t track_deadlines_max_bytes(const struct gate *g);

#endif
