/* Anti-entropy, as the node drives it (comparing.c). Part of internal.h. */
#ifndef NODE_COMPARING_H
#define NODE_COMPARING_H

#include "server/node/node.h"

void comparing_config(struct node *n, const struct node_config *config);
int comparing_create(struct node *n);   /* KV_E_NO_MEMORY */
int comparing_ring_set(struct node *n); /* KV_E_NO_MEMORY */
void comparing_peer_set(struct node *n, uint32_t member, bool reachable);
void comparing_question(struct node *n, struct endpoint from, const struct message *m);
void comparing_answer(struct node *n, const struct message *m);
void comparing_stored(struct node *n, const struct event *in);
void comparing_order(struct node *n, struct endpoint from, uint64_t id); /* REPAIR */
void comparing_tick(struct node *n);
uint64_t comparing_deadline_us(const struct node *n);
void comparing_check(const struct node *n);
void comparing_deinit(struct node *n);

#endif
