/* Records the acknowledgements of writes as the network delivers them, so that a checker can compare a put's result with them.
 * A node's write to its own store is no message. It counts as an acknowledgement here, and sim/check/settled.h checks the disk. */
#ifndef SIM_ACKS_H
#define SIM_ACKS_H

#include "sim/world/cluster.h"

struct acks;

struct acks *acks_create(void);
void acks_destroy(struct acks *acks);
/* `from` and `to` are parties of sim/world/observer.h. Does nothing unless the simulation has a record. */
void acks_delivered(struct sim *s, uint32_t from, uint32_t to, const struct message *m);

struct acks_evidence {
    uint32_t nodes; /* Those that stored the put, or a later put of the same handle that carried it. */
    uint32_t
        agreed; /* The replicas that found one such put in order, or that took part in one round at its version or above. */
    uint32_t
        chosen_at; /* A party that got PUT_IN_ORDER for this very put from a majority, under a stable ring; 0: none. */
};
/* Considers the acknowledgements that have arrived since `since_us`. */
struct acks_evidence acks_of_put(const struct acks *acks, struct bytes key, struct stamp stamp,
                                 uint64_t since_us);

#endif
