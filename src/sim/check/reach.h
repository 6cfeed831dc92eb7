/* Decides from the simulated world, and not from a client's opinion, which replicas the client could certainly reach.
 *
 * A client's side is the set of running members to which it has a link. The side is steady if its nodes, their disks and the links
 * between them are healthy, and neither the side nor the ring has changed for long enough to detect failures and to reconnect. */
#ifndef SIM_REACH_H
#define SIM_REACH_H

#include "sim/world/cluster.h"

#define REACH_LOOK_US UINT64_C(40000) /* Every fault lasts longer. */

struct reach {
    uint64_t side; /* A bit for each node. */
    uint64_t epoch;
    uint64_t steady_from_us;
};

enum reach_extent { REACH_UNCERTAIN, REACH_MAJORITY, REACH_COMPLETE };

/* Must be called every REACH_LOOK_US. `place` is as for sim_kv_place. */
void reach_look(struct reach *reach, struct sim *s, uint32_t place);

/* Returns how many of the key's replicas have been on a steady side from `since_us` until the last look. */
enum reach_extent reach_since(const struct reach *reach, struct sim *s, struct bytes key, uint64_t since_us);

#endif
