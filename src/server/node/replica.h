/* The storage operations that this node carries out as a replica (replica.c). Part of internal.h. */
#ifndef NODE_REPLICA_H
#define NODE_REPLICA_H

#include "base/buf.h"
#include "server/acceptor/acceptor.h"
#include "server/node/node.h"

/* An offer reads the stored row while it writes its own, and is acknowledged when both have completed. */
enum offer_phase { OFFER_NONE, OFFER_BEGUN, OFFER_READ, OFFER_WRITTEN };

struct replica_op {
    enum message_type type; /* MSG_WRITE, MSG_READ, MSG_RANGE, MSG_REQUEST (get --local); MSG_NONE: free */
    struct endpoint from;
    uint64_t id; /* of the message to be answered */
    uint64_t began_us;
    uint64_t epoch;     /* of the ring in force then */
    uint32_t serial;    /* changes with each use: a stale completion is noticed */
    uint32_t bytes;     /* booked */
    uint32_t next_free; /* index + 1 */
    uint64_t token;     /* READ: of the key */
    bool promised;      /* READ: a promise was given */
    struct deed *asked; /* READ: what is to be recalled; NULL: nothing */
    uint32_t asked_count;
    struct acceptor_write write;
    enum offer_phase offer;
    struct msg_write_ack ack;
    struct buf key; /* A strict READ keeps it for rewrite_ask. The next operation reuses the memory. */
    bool strict;    /* READ: the reader wants the replica to vouch for the row. */
    bool stamp_only;
    bool deletes;     /* may go well on a full disk */
    bool counts;      /* as a client's request */
    bool wants_state; /* A client's read is not flattened. */
    bool local;       /* READ, RANGE: for a local quorum. */
    bool ordered;     /* RANGE: in byte order. */
    uint8_t hint_count;
    uint32_t hints[HOLDERS_MAX];
};

struct replica {
    struct replica_op *ops;
    uint32_t cap;
    uint32_t first_free; /* index + 1; 0: none */
    uint32_t active;
    uint64_t bytes;
    uint64_t began_us; /* the newest one */
    uint32_t hinting;  /* active ones that write a hint */
    bool full;         /* the disk was, at the last write */
    uint64_t durable;  /* sequence of the store at the last write */
    uint64_t rows_written, reads, pages, stale, wrong_ring, refused;
};

/* WRITE, READ, RANGE. `counts`: it stands for a client's request in the counters. */
void replica_message(struct node *n, struct endpoint from, struct message *m, bool counts);
void replica_local_get(struct node *n, struct endpoint from, const struct message *m);
void replica_written(struct node *n, const struct event *in);
void replica_read(struct node *n, const struct event *in);
void replica_page(struct node *n, const struct event *in);
void replica_resume(struct node *n); /* A write has ended, so held messages may go on. */
bool replica_too_old(const struct node *n, uint64_t began_hlc);
void replica_note_disk(struct node *n, int status);
void replica_check(const struct node *n);
void replica_deinit(struct node *n);

#endif
