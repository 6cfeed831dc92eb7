/* Lends a key's value to a worker, and takes the changed value back.
 *
 * A worker that holds the value runs the script's commands itself. A script then costs one round trip, however many
 * commands it has, and none of those commands runs on the gateway's event loop. */
#ifndef GATE_LUA_LOAN_H
#define GATE_LUA_LOAN_H

#include "base/buf.h"
#include "gate/redis/cell.h"

/* The commands on the key that a worker may run. The worker sends all others to the gateway. */
enum loan_rights { LOAN_NONE, LOAN_READ, LOAN_WRITE };

struct loan_terms {
    enum loan_rights rights; /* With LOAN_NONE, the value stays in the gateway. */
    uint32_t database;
};

/* The gateway appends a loan to a message. Returns false if memory is short. */
bool loan_put(struct buf *body, struct loan_terms terms, struct cell *cell);

/* The worker initialises a cell from a loan. The cell's key points into `loan`. Returns false if memory is short or the
 * loan is malformed. */
bool loan_take(struct bytes loan, struct loan_terms *terms, struct cell *cell);

/* The way back: the worker appends the cell's value and TTL, and the gateway stores them in its own cell. */
bool loan_put_value(struct buf *body, struct cell *cell);
bool loan_take_value(struct bytes value, struct cell *cell);

#endif
