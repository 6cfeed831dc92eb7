/* The bounded queue of the rows for one data centre. Private to relay.c, which decides where and when batches go. */
#ifndef COORD_RELAY_QUEUE_H
#define COORD_RELAY_QUEUE_H

#include "base/buf.h"
#include "base/list.h"
#include "server/coord/relay/relay.h"

struct relay_batch {
    struct list link;
    struct blob *pack;
    uint32_t rows;
    uint64_t began_hlc; /* The smallest of its rows. */
    uint64_t since_ms;  /* When its first row was queued. */
    /* While the batch is in flight. */
    uint64_t id;
    uint32_t receiver;
    uint64_t due_us;
};

struct relay_queue {
    struct list waiting;     /* The oldest batch is first. */
    struct list in_flight;   /* In the order of sending. */
    struct relay_batch open; /* Describes the rows in `open_rows`, which are not a batch yet. */
    struct buf open_rows;
    uint64_t rows, bytes; /* Of all three parts. */
    uint64_t in_flight_bytes;
    uint32_t in_flight_count;
    uint64_t delivered, dropped;
    uint64_t lost_since_ms; /* When the oldest dropped row was queued, or 0. The owner clears it. */
};

static inline struct relay_batch *relay_batch_of(const struct list *link)
{
    return container_of(link, struct relay_batch, link);
}

/* The earlier of two times, where 0 stands for none. */
static inline uint64_t relay_earlier_ms(uint64_t a, uint64_t b)
{
    return !a || (b && b < a) ? b : a;
}

void relay_queue_init(struct relay_queue *q);
void relay_queue_deinit(struct relay_queue *q);

/* Drops older rows to make room. The row itself is dropped if that does not help. */
void relay_queue_add(struct relay_queue *q, struct bytes key, const struct row *row, uint64_t began_hlc,
                     uint64_t now_ms);

/* Counts rows as dropped that are not in the queue. */
void relay_queue_lose(struct relay_queue *q, uint32_t rows, uint64_t since_ms);

/* Turns the open rows into a waiting batch. */
void relay_queue_seal(struct relay_queue *q);

/* Moves the oldest waiting batch, which must exist, to the batches in flight; and back. */
struct relay_batch *relay_queue_launch(struct relay_queue *q);
void relay_queue_return(struct relay_queue *q, struct relay_batch *b);

/* Both free the batch. */
void relay_queue_delivered(struct relay_queue *q, struct relay_batch *b);
void relay_queue_drop(struct relay_queue *q, struct relay_batch *b);

uint64_t relay_queue_since_ms(const struct relay_queue *q);
void relay_queue_check(const struct relay_queue *q);

#endif
