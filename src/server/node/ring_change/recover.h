/* A node's part in a forced recovery (ring/recover.h). Part of internal.h. */
#ifndef NODE_RECOVER_H
#define NODE_RECOVER_H

#include "model/message.h"
#include "model/outbox.h"

struct node;
struct inbound;

bool recover_running(const struct node *n);

/* Answers a client's RING_RECOVER. A node cannot see the survivors that refuse it, so the client checks that all of them run. */
void recover_request(struct node *n, struct endpoint from, const struct message *m);

/* A survivor whose ring lacks the proposer treats it as a guest. The guest then offers the ring of the recovery. */
void recover_offered(struct node *n, const struct inbound *guest, const struct message *m);

#endif
