/* The virtual nodes of a ring, as JSON. The web page draws them, and follows a key's walk along them. */
#ifndef CMD_SHARED_VNODES_H
#define CMD_SHARED_VNODES_H

#include <jansson.h>

#include "kv.h"

/* Enough for 256 members of weight 1. The JSON then has 1.6 MB. */
#define VNODES_MAX 65536U

/* Sets `*out` to a new object with `ring_hash`, `partitions`, `members` (name and zone) and `vnodes`. The last is a list
 * of [token, index into members] in token order. During a ring change, the object describes the ring after the change.
 * Returns KV_E_TOO_LARGE beyond VNODES_MAX, or KV_E_NO_MEMORY. */
int vnodes_json(const struct kv_ring *ring, json_t **out);

#endif
