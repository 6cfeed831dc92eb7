/* Keeps a gateway that was paused from running requests that their clients have given up.
 *
 * Such a client has closed its connection, and has probably repeated the request at another gateway and gone on. The request
 * still lies in the socket, and running it would overwrite newer values. Outside a stall, the gateway runs the requests of a
 * client that has hung up, as Redis does. */
#ifndef GATE_STALL_H
#define GATE_STALL_H

#include <uv.h>

struct stall {
    uv_timer_t timer;
    uint64_t ran_ms;     /* When the loop was last known to run. */
    uint64_t resumed_ms; /* When the latest stall ended; 0: there was none. */
};

void stall_start(struct stall *stall, uv_loop_t *loop);

/* Whether a stall has just ended, and the client on the socket `fd` has hung up without sending anything since. */
bool stall_outlasted_client(struct stall *stall, int fd);

#endif
