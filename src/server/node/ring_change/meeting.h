/* A node is in the ring a few round trips before it and the other members have connected. A request that lacks a quorum
 * during that time is refused with KV_E_AGAIN, which clients retry, and not with KV_E_UNAVAILABLE, which they report. */
#ifndef NODE_RING_CHANGE_MEETING_H
#define NODE_RING_CHANGE_MEETING_H

#include "model/message.h"

/* A member that has not answered this long after a new ring is down. The time covers ten round trips of 400 ms. */
#define MEETING_US UINT64_C(4000000)

struct node;

/* Changes the status of an answer that is about to leave on `conn`, if it is such a refusal. */
void meeting_invite_retry(const struct node *n, uint64_t conn, struct message *answer);

#endif
