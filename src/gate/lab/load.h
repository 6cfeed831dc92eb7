/* Clients that put and get, so that there is something to watch, at a steady rate. What became of
 * their requests is kept by the second, and of some of them the way that they took.
 *
 * Where the network of a cluster of cluster.sh is cut, clients are on both sides: half of the requests come from each, and
 * reach nothing beyond. If it has data centres, half of the requests always come from each of the first two. */
#ifndef GATE_LOAD_H
#define GATE_LOAD_H

#include <jansson.h>

#include "gate/gate.h"
#include "gate/lab/lab_state.h"

#define LOAD_RATE_MAX 20000u

struct load;

enum load_kind {
    LOAD_NUMBERS, /* Half puts and half gets, of numbered keys. */
    LOAD_LOOKUPS, /* The requests of lookups.h. */
};

/* `nodes`: some of its cluster. `dir`: where cluster.sh has that; NULL: it is not one of cluster.sh. All are borrowed. */
struct load *load_make(struct gate *g, enum load_kind kind, const char *nodes, const char *dir);

/* So many requests a second, for `ms` from now on; 0: until another rate is set. */
void load_run(struct load *l, uint32_t rate, uint64_t ms);

void load_use_local_quorums(struct load *l, bool local);

/* {"rate", "local_quorum", "now", "in_flight", "seconds"}: those that are over, the oldest first, each as [since 1970, answered, failed,
 * slowest us, missed, old]. Missed: a get that did not find what had been put; old: one of the answered, with another value
 * than that of the last put before. */
json_t *load_json(const struct load *l);

/* Ways of requests that ended after `after` (gate's clock, us), the oldest first. Those of LOAD_LOOKUPS also have
 * the "name", and the "octet" that was read or written. */
json_t *load_ways(const struct load *l, uint64_t after);

/* Puts a new address of the watched name of lookups.h. The outcome appears among the ways. */
void load_change_address(struct load *l, uint32_t octet);

uint32_t load_address(const struct load *l);   /* The octet of the watched name, or 0 if it is not known. */
bool load_lacks_address(const struct load *l); /* The cluster has reported that the name has no address. */

/* As of the last quarter of a second, while it runs. */
const struct lab_state *load_lab(struct load *l);

/* Ends all requests; gate.clients counts the handles that are still open. */
void load_close(struct load *l);
void load_free(struct load *l);

#endif
