/* What `kvcli health` tells the operator to do next (ring/advice.h). */
#ifndef NODE_ADVICE_H
#define NODE_ADVICE_H

#include "ring/advice.h"

struct msg_status;
struct node;

/* The node must have a ring. */
void advice_find(const struct node *n, struct ring_advice *out);

/* Sets the advice and its code. The sentences are in the outbox's arena. */
void advice_report(struct node *n, struct msg_status *status);

#endif
