/* Runs with data centres (kvsim --datacenters). The seed chooses a layout and the distance between the sites. While the
 * workload runs, an operator changes replication factors and adds and retires sites, and whole sites fail or lose their
 * links. sites_load.h adds clients that use local quorums. */
#ifndef SIM_SITES_H
#define SIM_SITES_H

#include "sim/world/fault.h"

#define SITES_COUNT 4u

/* The default size of such a run. It is small because these runs have many nodes and many rings. */
#define SITES_OPS     240u
#define SITES_SECONDS 25u

struct sites_layout {
    const char *nodes;   /* A digit for each process: the number of its site. */
    uint32_t founders;   /* The first processes. The others can join. */
    const char *factors; /* Those of the founders, as for kvd --replicas. */
};

const struct sites_layout *sites_layout_of(uint64_t seed);
const char *sites_name(uint32_t site);

struct sites;

/* Assigns the processes to their sites, so it must be called before they start. `classes` are the enabled faults: sites
 * are cut off if FAULT_PARTITION is among them, and killed if FAULT_ZONE is. */
struct sites *sites_create(struct sim *s, struct faults *faults, uint64_t classes);
void sites_destroy(struct sites *sites);
void sites_begin(struct sites *sites);
void sites_end(struct sites *sites);

/* Gives the links between different sites their delay. */
void sites_spread_out(struct sim *s);

#endif
