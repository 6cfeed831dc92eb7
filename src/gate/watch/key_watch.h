/* Watches on single keys, for subscriptions and blocking pops, with a bounded number of watches on the nodes.
 *
 * The first KEY_WATCHES_DEDICATED keys each get a KV_ONE_KEY watch. All further keys share one KV_EVERY_COPY watch, which
 * lists nothing and keeps nothing per stored key, so its memory does not depend on the size of the cluster. For those keys
 * this module does what libkv otherwise would: it drops duplicates by version, reports expiry, and reads each key at the
 * start and after every gap in the shared watch. */
#ifndef GATE_REDIS_KEY_WATCH_H
#define GATE_REDIS_KEY_WATCH_H

#include "base/bytes.h"
#include "gate/gate.h"
#include "kv_follow.h"

#define KEY_WATCHES_DEDICATED 128u

struct key_watches;
struct key_watch;

struct key_watches *key_watches_create(struct gate *g); /* Returns NULL if memory runs out. */
void key_watches_destroy(struct key_watches *all);      /* Call it after the loop's handles are closed. */

/* Works like kv_follow with KV_FROM_NOW | KV_ONE_KEY, and returns the same errors, but an event may lack its value. The
 * callback may start and stop watches only on KV_EVENT_READY and KV_EVENT_CUT_OFF. */
int key_watch_start(struct key_watches *all, struct bytes key, kv_event_fn notify, void *arg,
                    struct key_watch **out);
void key_watch_stop(struct key_watch *w); /* Accepts NULL. */

#endif
