/* The receiving side of the relay (relay.h). Each row of a batch becomes a put on the replicas of this data centre, and the
 * batch is acknowledged when all its puts have reached a quorum.
 *
 * Only a few puts run at a time. The backlog that arrives after a link has healed therefore cannot take the coordinator's
 * slots or the disks away from the clients of this data centre. */
#ifndef COORD_RELAY_INBOX_H
#define COORD_RELAY_INBOX_H

#include "base/list.h"
#include "server/coord/coord.h"

#define RELAY_INBOX_MAX_BYTES   (32u << 20) /* Of all batches. A larger batch is accepted alone. */
#define RELAY_INBOX_MAX_BATCHES 4096u
#define RELAY_PUTS_MAX          128u

struct relay_inbox {
    struct coord *coord;
    struct list unread;  /* Batches with rows whose put has not begun, in the order of arrival. */
    struct list running; /* Batches that only wait for their puts. */
    uint32_t batches, puts;
    uint64_t bytes;
    uint64_t serial;
};

void relay_inbox_init(struct relay_inbox *in, struct coord *coord);
void relay_inbox_deinit(struct relay_inbox *in);

/* MSG_RELAY. It is answered with MSG_RELAYED, maybe at once. The caller has checked the age of the batch. */
void relay_inbox_receive(struct relay_inbox *in, const struct step *at, struct endpoint from,
                         const struct message *m);

/* The coordinator's MSG_RESPONSE with an id of ID_RELAY. */
void relay_inbox_answer(struct relay_inbox *in, const struct step *at, const struct message *m);

/* Whether puts wait only for room in the outbox, so that a tick is due at once. */
bool relay_inbox_due(const struct relay_inbox *in);
void relay_inbox_tick(struct relay_inbox *in, const struct step *at);

#endif
