/* The command with which an operator gives up the members that are down. `kvcli health` prints it, and the simulator's operator
 * follows it. */
#ifndef RING_ADVICE_H
#define RING_ADVICE_H

#include "ring/change.h"

/* The order is part of the protocol. */
enum ring_advice_command { ADVISE_NOTHING, ADVISE_REMOVE, ADVISE_RETIRE, ADVISE_RECOVER };

struct ring_advice {
    enum ring_advice_command command;
    uint32_t datacenter; /* For ADVISE_RETIRE. */
    bool from_snapshots; /* The caller sets this if the members must start with --from-snapshots. */
    uint32_t count;
    uint16_t members[MEMBERS_MAX]; /* The indexes of the members that the command gives up. */
};

void ring_advise(const struct ring *ring, const struct ring_word *words, uint32_t count,
                 struct ring_advice *out);

#endif
