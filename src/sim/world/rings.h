/* Which rings the simulated cluster has had, and which process is which member of the newest: a process keeps
 * its index over restarts and new disks, a member's id belongs to one store.
 *
 * Checks that no epoch ever has two values, on any node at any time (Lamport 2001: at most one value is
 * chosen). */
#ifndef SIM_RINGS_H
#define SIM_RINGS_H

#include "sim/world/cluster.h"

/* Looked at after every step of a node. */
void sim_rings_watch(struct sim *s, uint32_t node);
void sim_rings_deinit(struct sim *s);

/* The newest ring that any node has ever adopted; NULL: none yet. */
const struct ring *sim_ring(const struct sim *s);

/* How many disks a key can lose under that ring, while every majority of its replicas keeps a copy of its data. */
uint32_t sim_spare_disks(const struct sim *s);

/* The member that a process is, with the store it has now, in the newest ring: also one that joins or leaves.
 * 0: none. */
uint32_t sim_member(const struct sim *s, uint32_t node);

/* The process that is a member; 0: none is any more. */
uint32_t sim_process_of(const struct sim *s, uint32_t member);

/* The process that a member of any ring is, by its store, given up or not; 0: no process has its store any
   more. */
uint32_t sim_ring_process(const struct sim *s, const struct ring *ring, uint32_t member);

/* Whether a member is given up for the change that is under way. */
bool sim_ring_gives_up(const struct ring_value *v);

/* The lowest replication factor of the newest ring and of the rings of running nodes. */
uint32_t sim_least_homes(const struct sim *s);
/* The first epoch of which two values were seen; 0: none. */
uint64_t sim_two_rings(const struct sim *s);

/* A process whose eviction was begun and undone repeatedly while nothing changed; 0: none. */
uint32_t sim_eviction_loop(const struct sim *s);

/* Whether no member is set aside that may come back. */
bool sim_rings_complete(const struct ring_value *v);

#endif
