/* What an operator should do next, as an action and the members that it concerns. kvcli puts it into sentences, and
 * cluster.sh into its own commands. All functions are pure. */
#ifndef REPORT_NEXT_STEP_H
#define REPORT_NEXT_STEP_H

#include "report/evaluate.h"

enum next_action {
    NEXT_NOTHING,
    NEXT_WAIT,  /* A member is suspected, and the node's advice counts on its vote. */
    NEXT_START, /* Members are down, and the node names no way to give them up. */
    /* These four mean: start the members, or else give them up in this way. */
    NEXT_REMOVE,
    NEXT_REMOVE_EVICTED,
    NEXT_RETIRE,
    NEXT_RECOVER,
    NEXT_RENEW,     /* Renew the members' certificates. */
    NEXT_MAKE_ROOM, /* The members lack the disk space for a repair. */
    NEXT_ADD,       /* A data centre has fewer members than replicas. */
    NEXT_OTHER,     /* Only a sentence describes the step. */
};

struct next_step {
    enum next_action action;
    const struct kv_datacenter *datacenter; /* For NEXT_ADD. It points into the status. */
};

struct next_step next_step_of(const struct kv_status *s);

/* Appends the names of the members that the action concerns, and returns their number. */
uint32_t next_step_names(const struct kv_status *s, enum next_action action, const char *between,
                         struct buf *out);

/* The name of the action in `kvcli health --tsv`. */
const char *next_action_word(enum next_action action);

#endif
