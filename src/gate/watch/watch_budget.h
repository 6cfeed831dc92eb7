/* The limits that keep a gateway's watches from exhausting the nodes' watch slots and the gateway's own memory.
 *
 * /follow and pattern subscriptions each give their first WATCH_EXACT_MAX prefixes a watch of their own. Further prefixes
 * share wider watches, and the last slot is reserved for a watch of all keys, so no client is refused for lack of a slot. */
#ifndef GATE_WATCH_BUDGET_H
#define GATE_WATCH_BUDGET_H

#include "base/bytes.h"
#include "gate/gate.h"

#define WATCH_EXACT_MAX    48u
#define WATCH_PREFIXES_MAX 60u
#define WATCH_MEASURE_MS 100u /* How often kv_follow_memory is read, since a listing may deliver no events. */

#define WATCH_TOO_LARGE \
    "the keys under this prefix exceed the gateway's memory limit; watch a longer prefix or raise --memory"
#define WATCH_REVOKED "the gateway's certificate is revoked or expired; its operator must renew it"

/* Returns the prefix to watch on behalf of `wanted`, given the `count` prefixes that are already watched, none of which
 * covers it. The result is a prefix of `wanted`, and at least as long as `permitted`, with which `wanted` must begin. */
struct bytes watch_choose_prefix(struct bytes wanted, const struct bytes *watched, uint32_t count,
                                 struct bytes permitted);

/* The prefix to which the gateway's own certificate limits it; usually empty. */
struct bytes watch_permitted_prefix(const struct gate *g);

/* Changes the memory that is counted for a watch or subscription from `*counted` to `now`. */
void watch_charge(struct gate *g, size_t *counted, size_t now);

/* Watches may use three quarters of --memory, so that requests always have the rest. */
bool watch_memory_exceeded(const struct gate *g);

#endif
