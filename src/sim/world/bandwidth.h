/* Links with a bandwidth (struct sim_link), and what kvd's shell does about frames that take time to arrive.
 *
 * The connections of a link take turns with pieces of their frames, so they share it evenly, as TCP streams do. The receiver
 * learns of each frame's progress. A large write waits in the receiver's queue until the node has room for it. Unlike a
 * kernel, the simulated network buffers nothing of a frame that waits. */
#ifndef SIM_BANDWIDTH_H
#define SIM_BANDWIDTH_H

#include "base/list.h"
#include "sim/world/service.h"

struct flow;
struct sim_conn;

/* The large writes that a node's shell receives from clients, or from members. */
struct intake {
    struct list queue; /* The flows that wait for room, oldest first. */
    uint64_t bytes;    /* Of the frames that are being received. */
};

struct bandwidth {
    struct list flows;
    struct intake intakes[SIM_NODES_MAX + 1][2];
};

/* A frame on its way to one end of a connection. `packet` is net.c's. */
struct frame {
    struct sim_timer *packet;
    uint64_t id;
    uint32_t bytes;
    enum message_type type;
};

void bandwidth_init(struct bandwidth *b);
void bandwidth_deinit(struct bandwidth *b);

/* Returns false if the frame needs no time. Otherwise net_transmitted is called when its last byte has left. */
bool bandwidth_carries(struct sim *s, struct sim_conn *c, int to, struct frame frame);

/* These two are net.c's. The first returns when the packet arrives. The notice arrives in order with the packets. */
uint64_t net_transmitted(struct sim *s, struct sim_timer *packet, uint64_t after_us);
void net_notice(struct sim *s, struct sim_conn *c, int to, const struct frame *frame, enum receiving what);

#endif
