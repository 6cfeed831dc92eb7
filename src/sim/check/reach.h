/* Decides from the simulated world, and not from a client's opinion, which replicas the client could certainly reach.
 *
 * A client's side is the set of running members to which it has a link. The side is steady if its nodes, their disks and the links
 * between them have been healthy for long enough to reconnect. The side stays steady while the ring changes, and when it loses a
 * node, because neither event keeps a read from the replicas that remain.
 *
 * A request has a *reachable majority* if its side was steady from 1.5 s before the request until its end, and included a majority of
 * the key's replicas. During a ring change, that means a majority of both the old and the new replicas. */
#ifndef SIM_REACH_H
#define SIM_REACH_H

#include "sim/world/cluster.h"

#define REACH_LOOK_US UINT64_C(40000) /* Every fault lasts longer. */

#define REACH_NODES 64u

struct reach {
    uint64_t side; /* A bit for each node. */
    uint64_t steady_from_us;
    uint64_t epoch;
    uint64_t stable_from_us; /* From then on, neither the ring nor the side has changed recently. */
    uint32_t newest_member;
    uint64_t connected_from_us
        [REACH_NODES]; /* Until then, a node that has joined may still be dialling its peers. */
};

/* The times from which the side has held a majority, and all, of one key's replicas under every ring. */
struct reach_key {
    uint64_t majority_from_us, complete_from_us;
};

enum reach_extent { REACH_UNCERTAIN, REACH_MAJORITY, REACH_COMPLETE };

/* Must be called every REACH_LOOK_US. `place` is as for sim_kv_place. */
void reach_look(struct reach *reach, struct sim *s, uint32_t place);

/* Must follow each reach_look. */
void reach_look_key(const struct reach *reach, struct sim *s, struct bytes key, struct reach_key *replicas);

/* Returns how many of the key's replicas have been on a steady side from `since_us` until the last look. */
enum reach_extent reach_since(const struct reach *reach, const struct reach_key *replicas, uint64_t since_us);

#endif
