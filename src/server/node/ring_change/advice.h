/* What `kvcli health` tells the operator to do next (ring/advice.h). */
#ifndef NODE_ADVICE_H
#define NODE_ADVICE_H

#include "ring/advice.h"

struct node;

/* The node must have a ring. */
void advice_find(const struct node *n, struct ring_advice *out);

/* Returns sentences in the outbox's arena, or NULL. */
const char *advice_text(struct node *n);

#endif
