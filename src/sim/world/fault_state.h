/* The state of fault injection, which fault.c and fault_shape.c share. */
#ifndef SIM_FAULT_STATE_H
#define SIM_FAULT_STATE_H

#include "sim/world/fault.h"
#include "sim/world/internal.h"

#define ACTIVE_MAX 16u

struct fault {
    bool active;
    enum fault_class class;
    uint32_t a, b;   /* the node; or the two ends of a link, 0: the clients */
    uint32_t groups; /* partition, partial: bit i set when node i is on the other side */
    int64_t amount;
    uint64_t until_us;
};

/* The state of fault_cluster.c. */
struct cluster_faults {
    bool site_is_dead;
    struct sim_store
        *snapshots[SIM_NODES_MAX + 1]; /* NULL: the node's snapshot is its disk at the moment of the start. */
};

struct faults {
    struct sim *sim;
    uint32_t nodes;
    uint64_t classes;
    uint64_t gap_us;
    bool on;
    uint32_t wiped;               /* the node whose disk was lost; 0: none */
    bool born[SIM_NODES_MAX + 1]; /* it was started, or is a founder */
    bool lost[SIM_NODES_MAX + 1]; /* with the whole machine */
    struct ring_operator *ring_operator;
    struct sim_store *backup;  /* of the node that a RESTORE will strike; NULL: none */
    struct sim_timer next;     /* a new one begins */
    struct sim_timer end;      /* the next of the active ones ends */
    struct sim_timer new_ring; /* the ring has just changed */
    struct fault active[ACTIVE_MAX];
    struct cluster_faults cluster;
    int64_t jumped_ms[SIM_NODES_MAX + 1]; /* jumps stay */
};

/* Sets all links, clocks and disks as the active faults demand. */
void faults_shape(struct faults *f);

/* Whether the data centre of `node` has more staying members than replicas. */
bool faults_can_spare(const struct faults *f, uint32_t node);

/* The classes from FAULT_FACTOR to FAULT_SNAPSHOTS, which concern a whole site or cluster. Returns false if the fault does not apply. */
bool cluster_fault_begin(struct faults *f, const struct fault *one);
void cluster_fault_restart(struct faults *f); /* Ends FAULT_SNAPSHOTS. */

/* The classes of FAULT_OF_MACHINES. The amount of a sleep is 1 if only the wall clock shows it, and 0 otherwise. */
int64_t machine_fault_amount(struct sim *s, enum fault_class c);
void machine_fault_begin(struct faults *f, const struct fault *one);
void machine_fault_end(struct faults *f, const struct fault *one);

/* A sleeping client's events are already scheduled for the end of the sleep, so that sleep cannot be cut short. */
void machine_faults_await_clients(struct sim *s);

#endif
