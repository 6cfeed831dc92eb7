/* A client that keeps what it has read, as long as it is not told that it is old (KV_EVERY_COPY in kv_follow.h). It asks one
 * copy only, which is often one that a change has not reached yet: no old value may stay all the same. */
#ifndef SIM_CACHED_H
#define SIM_CACHED_H

#include "sim/world/kv.h"

struct cached;

struct cached *cached_create(struct sim *s, uint64_t us); /* it reads for so long */
void cached_destroy(struct cached *c);

/* Calls `visit` for each key whose value, or absence (stamp 0), is kept. */
void cached_each(const struct cached *c, void (*visit)(struct bytes key, struct stamp stamp, void *arg),
                 void *arg);

#endif
