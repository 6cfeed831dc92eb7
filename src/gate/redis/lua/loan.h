/* Lends the values of a script's keys to a worker, and takes the changed values back.
 *
 * A worker that holds the values runs the script's commands itself. A script then costs one round trip, however many
 * commands it has, and none of those commands runs on the gateway's event loop. */
#ifndef GATE_LUA_LOAN_H
#define GATE_LUA_LOAN_H

#include "base/buf.h"
#include "gate/gate.h"
#include "round/step_state.h"

/* The commands on the keys that a worker may run. The worker sends all others to the gateway. */
enum loan_rights { LOAN_NONE, LOAN_READ, LOAN_WRITE };

struct loan_terms {
    enum loan_rights rights; /* With LOAN_NONE, the values stay in the gateway. */
    uint32_t database;
    uint32_t collection_max_mib, read_max_mib;  /* This width leaves no padding in the message. */
    uint64_t clock_offset_us, time_may_be_late; /* As in struct gate. */
};

/* The gateway appends a loan of the visible cells to a message. Returns false if memory is short. */
bool loan_put(struct buf *body, struct loan_terms terms, struct step_state *step);

/* The worker fills an empty step from a loan. The cells and their keys lie in `arena`. Returns false
 * if memory is short or the loan is malformed. */
bool loan_take(struct bytes loan, struct loan_terms *terms, struct step_state *step, struct arena *arena);

/* The way back: the worker appends which keys the script has used and how it has changed them, and the gateway applies that
 * to its own cells. */
bool loan_put_changes(struct buf *body, struct step_state *step);
bool loan_take_changes(struct bytes changes, struct step_state *step);

/* Undoes a script that has not returned. Its error may still depend on any key that was lent. */
void loan_abandon(struct step_state *step, enum loan_rights rights);

#endif
