/* The control messages that each node of a local cluster has sent, which the page shows as the price of a topology. */
#ifndef GATE_CONTROL_COUNT_H
#define GATE_CONTROL_COUNT_H

#include "gate/lab/lab_state.h"
#include "kv.h"

/* All zeros is a valid initial state. The structure must outlive the handle that it polls with. */
struct control_count {
    uint64_t next_poll_ms;
    struct control_sample {
        bool pending;
        uint64_t messages;      /* 0 if the node did not answer the last poll. */
    } nodes[LAB_NODES_MAX + 1]; /* Indexed by the node's number. */
};

/* Asks the nodes for their counters, unless that was done a moment ago. More viewers therefore cause no more requests. */
void control_count_poll(struct control_count *count, struct kv *kv, const struct lab_state *lab,
                        uint64_t now_ms);

/* {"n1": 1234, ...}, without the nodes whose count is unknown. A count restarts with its node. */
json_t *control_count_json(const struct control_count *count);

#endif
