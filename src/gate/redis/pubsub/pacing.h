/* Feeds published messages to the links no faster than the links take them, so that no burst overflows a link's queue.
 *
 * A message that a link cannot take yet waits in one queue, which all links share. A connection that publishes much begins its
 * next command only when its messages have left that queue.
 *
 * Each lagging gateway has a cursor in the queue, so a slow gateway does not delay the messages for the
 * others. Backpressure acts on the next command rather than on the reply to PUBLISH, so it also covers
 * transactions and scripts. */
#ifndef GATE_PUBSUB_PACING_H
#define GATE_PUBSUB_PACING_H

#include <uv.h>

#include "base/list.h"
#include "gate/redis/pubsub/channel.h"

struct gate;
struct peer;

/* The state of one connection. */
struct pace {
    size_t bytes;      /* Queued since the connection last waited. */
    uint64_t sequence; /* The message that the connection waits for. */
    struct list link;  /* Linked while the connection waits. */
};

struct pacer {
    struct gate *gate;
    bool (*may_read)(const struct peer *peer, struct bytes channel);
    struct list queue;   /* struct queued_message, the oldest first */
    struct list cursors; /* One for each gateway that has not been sent the whole queue. */
    struct list waiting; /* struct pace, by sequence */
    size_t queued_bytes;
    uint64_t sequence, dropped;
    uv_timer_t timer;
};

void pacer_init(struct pacer *p, struct gate *g,
                bool (*may_read)(const struct peer *peer, struct bytes channel));
void pacer_deinit(struct pacer *p);

/* Whether a new message should be accepted. Large messages are refused first, which leaves room for small ones. */
bool pacer_has_room(const struct pacer *p, const struct channel_message *m);

/* Sends or queues a message for every linked gateway that may read it. It accepts the message even without room, because the
 * writes of its transaction have been applied. `publisher` is NULL if the connection is closed. */
void pacer_send(struct pacer *p, const struct channel_message *m, struct pace *publisher);

static inline bool pace_waits(const struct pace *pace)
{
    return list_linked(&pace->link);
}

#endif
