/* The state of fault injection, which fault.c and fault_shape.c share. */
#ifndef SIM_FAULT_STATE_H
#define SIM_FAULT_STATE_H

#include "sim/fault.h"
#include "sim/internal.h"

#define ACTIVE_MAX 16u

struct fault {
    bool active;
    enum fault_class class;
    uint32_t a, b;   /* the node; or the two ends of a link, 0: the clients */
    uint32_t groups; /* partition, partial: bit i set when node i is on the other side */
    int64_t amount;
    uint64_t until_us;
};

struct faults {
    struct sim *sim;
    uint32_t nodes;
    uint32_t classes;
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
    int64_t jumped_ms[SIM_NODES_MAX + 1]; /* jumps stay */
};

/* Sets all links, clocks and disks as the active faults demand. */
void faults_shape(struct faults *f);

#endif
