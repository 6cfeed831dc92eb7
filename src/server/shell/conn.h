/* A framed TCP connection: accepted, or dialled to a peer. Reads frames (the header and the protobuf body
 * from the loop's one receive buffer, a payload straight into the blob that travels on), and writes what a
 * turn of the loop queued with one gathered write.
 *
 * Bounds on what is received:
 *   - a stranger may send STRANGER_MAX_BYTES of frames before its HELLO is accepted;
 *   - half-received frames book their memory from a pool: that of clients, of members, or of members in other
 *     data centres, so that neither clients nor a slow link can keep members from each other;
 *     a connection that finds no room waits in line and is not read from
 *     meanwhile. Frames up to FRAME_SMALL_BYTES, and those that are here whole, need no booking;
 *   - a write of more than TRANSFER_LARGE_BYTES also waits until the node has room for it (server/node/transfers.h).
 *     The shorter frames of clients have a pool of their own, so they never wait behind such a write;
 *   - a frame that stops growing closes the connection. So does a very slow frame whose memory others wait for.
 *
 * Bounds on what is sent:
 *   - a client with CONN_PAUSE_BYTES of answers waiting is not read from until it has taken half of them; nor
 *     is one whose outstanding answers may be more than CONN_WINDOW_BYTES, going by the last ones. Requests
 *     that wait for the lock of a transaction do not count;
 *   - an answer whose value finds no room in the queue is sent without it, as `overloaded`. If its request
 *     may have written something, it is sent as `timeout`, which leaves the outcome unknown;
 *   - what waits to be written is bounded for each connection, and for all clients together: above
 *     OUTPUT_MAX_BYTES the client with most is closed;
 *   - a connection that takes nothing at all for too long is closed.
 *
 * Three files: conn.c opens, closes and judges; conn_read.c is the frame machine; conn_write.c the output. */
#ifndef UV_CONN_H
#define UV_CONN_H

#include "base/list.h"
#include "model/event.h"
#include "net/stream/stream.h"
#include "server/shell/wan.h"
#include "wire/batch.h"
#include "wire/input.h"

#define FRAME_SMALL_BYTES  4096u       /* times CLIENTS_MAX: 40 MiB at the very most */
#define FRAME_STRIDE_BYTES (64u << 10) /* A frame must grow by this much in FRAME_STALL_MAX_US. */
#define FRAME_HOG_STALLS   6u /* After this many FRAME_STALL_MAX_US, a frame gives way to those that wait. */
#define CONN_VALUES_MAX_BYTES   (32u << 20) /* values queued for a client: this and four of the largest */
#define MEMBER_VALUES_MAX_BYTES (64u << 20) /* values of READ_REPLY queued for a member */
#define CONN_QUEUE_EXTRA_BYTES  (16u << 20) /* what else may be queued for a client */
#define CONN_WINDOW_BYTES       (UINT64_C(16) << 20)
#define CONN_WINDOW_MIN         4u         /* requests that are always taken */
#define CONN_ANSWER_FIRST_BYTES (4u << 20) /* what an answer may be before the first one is seen */
#define CONN_PAUSE_BYTES        (1u << 20)
#define OUTPUT_MAX_BYTES        (UINT64_C(192) << 20)
#define HELD_MAX_BYTES          (UINT64_C(16) << 20) /* received but not looked at: then reads become short */
#define CONN_SCRATCH_BYTES      (64u << 10)          /* the loop's receive buffer */
#define CONN_READ_SHORT_BYTES   4096u
#define CONN_DIRECT_MIN_BYTES   (16u << 10) /* a rest of payload above this is received in place */
#define CONN_KEEP_BYTES         (4u * CONN_SCRATCH_BYTES) /* of a buffer that is empty; */
#define CONN_IDLE_KEEP_BYTES    4096u                     /* by a connection that is quiet */

struct shell;

/* What half-received frames of one kind of sender may hold. A frame larger than the pool is taken alone. */
struct receive_pool {
    uint64_t max_bytes;
    uint64_t used_bytes;
    struct list waiting; /* first come, first served */
};

enum pool_kind { POOL_CLIENTS, POOL_MEMBERS, POOL_REMOTE_MEMBERS, POOL_CLIENTS_SHORT, POOLS };

enum conn_state { CONN_DIALLING, CONN_OPEN, CONN_CLOSING };

struct conn {
    struct stream stream;
    struct shell *shell;
    struct endpoint self; /* how the core calls it */
    uint64_t serial;      /* never used twice, dialled ones included */
    enum conn_state state;
    bool accepted; /* a valid HELLO was there: no stranger any more */
    bool close_when_flushed;
    uint32_t member;      /* its member id; 0: a client */
    uint64_t since_us;    /* opened, or told to close when flushed */
    struct list stranger; /* in shell->strangers */
    struct list dirty;    /* in shell->dirty: has output */
    struct wan_conn wan;
    /* Reading: one frame at a time. */
    bool paused;         /* for it does not read its answers */
    struct list pause;   /* In shell->paused. */
    struct list waiting; /* in a pool's line, or in shell->resumed */
    struct buf held;     /* received, but not looked at while it waits or is paused */
    uint64_t stranger_bytes;
    struct input in;          /* begun: memory for the frame is booked */
    bool granted;             /* its turn in the line has come */
    uint64_t frame_since_us;  /* 0: between frames */
    uint64_t stride_since_us; /* When the frame completed the last of its `strides`. */
    uint32_t strides;
    uint64_t noticed_us;       /* The latest EV_RECEIVING. */
    struct receive_pool *pool; /* of `booked_bytes` */
    uint32_t booked_bytes;
    bool begun;          /* the first bytes have told whether it speaks TLS */
    bool clear;          /* counted in shell->counters.clear */
    uint64_t causal_hlc; /* The latest clock value in the header of an OP_CAUSAL request. */
    bool hears_exit;     /* Another client would take the notice of an exit for a lasting refusal. */
    /* Writing. */
    bool takes_batches;      /* It is a client that has sent one. */
    size_t open_batch_bytes; /* See batch_append. */
    uint64_t counted_bytes;  /* that are queued, in shell->output_bytes */
    uint32_t unanswered;     /* requests of a client */
    uint32_t answer_bytes;   /* of its largest answer lately */
    size_t unwritten_bytes;  /* that libuv had, when it was last looked at, */
    uint64_t unwritten_us;   /* and when that last changed */
    /* Dialled only. */
    uv_connect_t connect_request;
};

/* ---- conn.c ---- */

static inline struct conn *conn_of(struct stream *stream)
{
    return container_of(stream, struct conn, stream);
}

/* Whether its messages still count. */
static inline bool conn_is_heard(const struct conn *c)
{
    return c->state == CONN_OPEN && !c->close_when_flushed;
}

/* With a socket that is not connected yet. */
void conn_init(struct conn *c, struct shell *shell);

/* Starts reading; the socket is connected. A dialled one with keys has its handshake before it: tcp_ready tells when
 * it can be used. */
void conn_open(struct conn *c);

/* A valid HELLO was there. */
void conn_accept(struct conn *c, uint32_t member);

/* Closes now; tcp_conn_gone is called once, later, when libuv has let go of it. */
void conn_close(struct conn *c);

/* Reads and sends no more, and closes when what is queued has left. */
void conn_close_when_flushed(struct conn *c);

/* Whether the connection has been too slow: a stranger that does not introduce itself, a frame that does not
 * end, a reader that takes nothing. Asked once a second. */
bool conn_stalled(struct conn *c, uint64_t now_us);

void conn_deinit(struct conn *c);

/* ---- conn_read.c ---- */

extern const struct stream_calls conn_calls;

/* Starts or stops reading, as its state wants it. */
void conn_read_update(struct conn *c);

/* Reads on: its turn for memory has come, or its answers have been taken. */
void conn_feed(struct conn *c);

/* Whether the first in a pool's line can have its memory now. */
bool pool_ready(const struct receive_pool *pool);

/* Forgets the frame at hand and gives its memory back. */
void conn_read_reset(struct conn *c);

/* ---- conn_write.c ---- */

/* Queues a message; it is written at the end of the turn. Takes no ownership: payloads are referenced. A
 * connection that cannot take it is closed. */
void conn_send(struct conn *c, const struct message *m);

/* Tells a client of the exiting node which mergeable writes it can safely send to another node. */
void conn_announce_exit(struct conn *c);

/* Whether a close could lose output. The kernel discards its part if the peer has sent something that was not read. */
bool conn_has_unsent(const struct conn *c);

/* Queues a frame that an emulated link has held back. */
void conn_send_delayed(struct conn *c, struct bytes frame);

/* Takes the value out of an answer for which there is no room, and makes the answer an error. */
void conn_bound_answer(struct conn *c, struct message *m);

/* Whether a client has to take answers, or to wait for the access list (keeper.h), before it may ask for more. */
bool conn_crowded(const struct conn *c);

/* Writes everything queued. Called once per turn. */
void conn_flush(struct conn *c);
void conn_written(struct stream *stream, int status);

/* Bytes that wait to be written. */
static inline size_t conn_queued(const struct conn *c)
{
    return stream_queued(&c->stream);
}

/* Keeps shell->output_bytes right. */
void conn_write_count(struct conn *c);

#endif
