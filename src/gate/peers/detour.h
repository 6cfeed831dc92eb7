/* A detour carries the messages between two substitutes whose link is broken, through a third substitute that has links
 * to both. That gateway forwards each frame and keeps no state. All three have the same rights, so it gains none.
 *
 * A detour has the guarantees of a link. Each frame states how many bytes its sender has sent and received so far. A gap in
 * the first number closes the detour, and the second number paces the other end, whose queue is at the third gateway.
 * A pair has either a link or one detour, and frames of earlier detours are dropped, so no message overtakes another.
 *
 * The gateway with the lower instance opens the detour. It tries one third gateway after another. */
#ifndef GATE_PEERS_DETOUR_H
#define GATE_PEERS_DETOUR_H

#include "gate/peers/protocol.h"

struct member;
struct peers;

/* {0} is the initial state. The times are those of the view's clock. */
struct detour {
    enum { DETOUR_CLOSED, DETOUR_OPENING, DETOUR_OPEN } state;
    uint64_t number;             /* It grows with each attempt. */
    uint64_t via;                /* The instance of the third gateway. */
    uint64_t sent, acknowledged; /* Bytes of this gateway's messages. */
    uint64_t received, reported; /* Bytes of the other end's messages. */
    uint64_t sent_ms, heard_ms;
};

/* Opens, keeps alive or closes the detour to `m`. */
void detour_tick(struct peers *p, struct member *m);

/* Handles or forwards the body of a FRAME_DETOUR that has come over the link to `neighbour`. */
void detour_frame_received(struct peers *p, struct member *neighbour, struct bytes body);

/* Works like peers_send, for an open detour. */
int detour_send(struct peers *p, struct member *m, uint8_t type, const struct bytes *parts,
                uint32_t part_count);

#endif
