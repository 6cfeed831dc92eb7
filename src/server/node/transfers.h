/* The receiver's side of large transfers (model/transfer.h): progress reports, and flow control.
 *
 * Reports. A connection gets them for a minute after it has carried a large frame, in either direction, so other
 * connections cost nothing. While the node's latest value was large, a client also gets them from its handshake or its next read on,
 * because only the node can foresee a large answer to that client. A report goes out while a frame arrives or waits for room, and while the node owes the
 * connection an answer. It must not keep a sender waiting in vain. The node therefore does not report on the work of
 * a stalled disk, nor on a client's request while most members seem to be down.
 *
 * Flow control. The shell reads a large frame only if node_has_room allows it. Until then the value stays with its
 * sender, where it costs the node nothing. A client's request keeps its room until it is answered, so only a few
 * values share the links and disks at a time, and each of them finishes soon.
 *
 * The time in the queue counts against a request's timeout. If too little is left, the request is refused without any
 * work. Otherwise a long queue would spend the node's whole capacity on writes that finish too late.
 * Part of internal.h. */
#ifndef NODE_TRANSFERS_H
#define NODE_TRANSFERS_H

#include "base/list.h"
#include "model/event.h"
#include "server/coord/latency.h"

#define TRANSFERS_WINDOW_BYTES \
    (24u << 20) /* The large requests of clients that are being received or coordinated. */
/* With this much on its way to the disk, no large write is read from a client. With twice as much, none is read from a member. */
#define TRANSFERS_DISK_BYTES (32u << 20)
/* If answered puts hold this much for replicas that lag, no large request is read while another is unanswered. */
#define TRANSFERS_LAG_BYTES    (32u << 20)
#define TRANSFERS_REQUESTS_MAX (TRANSFERS_WINDOW_BYTES / TRANSFER_LARGE_BYTES)

struct inbound;
struct node;

enum frame_progress { FRAME_NONE, FRAME_ARRIVING, FRAME_QUEUED };

/* The part of an inbound connection that belongs to this module. */
struct transfer_conn {
    struct list link;  /* In transfers.conns while the connection gets reports. */
    uint64_t large_us; /* When it last carried a large frame. */
    uint64_t reported_us;
    uint64_t queued_us; /* When the current frame began to wait for room; 0: it has not waited. */
    uint64_t waited_us; /* From that time to the end of the latest whole frame. */
    enum frame_progress frame;
    bool awaits_disk;
};

struct large_request {
    uint64_t conn, id, began_us;
    uint32_t bytes;
};

struct transfers {
    struct list conns;
    uint64_t due_us;
    uint64_t
        large_until_us; /* Until then, or until it serves a small value, the node expects large values. */
    uint64_t rows_written, written_us; /* The replica's counter, and when the disk last seemed to work. */
    uint64_t batch_bytes;              /* What the disk had to write then. */
    bool disk_stalled;
    struct latency service; /* From the end of a large request's frame to its answer. */
    uint32_t request_count;
    struct large_request requests[TRANSFERS_REQUESTS_MAX];
};

void transfers_init(struct transfers *all);

void transfers_receiving(struct node *n, struct endpoint from, enum receiving what); /* EV_RECEIVING */

/* The node has answered a client's handshake. */
void transfers_welcomed(struct node *n, struct inbound *c);

/* A whole message has arrived. It matters only if the connection gets reports, or if `large_until_us` is set. */
void transfers_message(struct node *n, struct inbound *c, const struct message *m);

/* Gives a checked request its room, and subtracts its wait from its timeout. KV_E_OVERLOADED: too little is left. */
int transfers_admit(struct node *n, const struct inbound *c, struct message *m);

void transfers_answered(struct node *n, uint64_t conn, const struct message *m);
void transfers_closed(struct inbound *c);

/* Whether the node is reporting progress, so that its peers do not repeat their questions. */
bool transfers_active(const struct node *n);

void transfers_tick(struct node *n);
uint64_t transfers_deadline_us(const struct node *n);

#endif
