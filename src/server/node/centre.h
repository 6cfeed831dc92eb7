/* The hub, where the topology has one (centre.c). Part of internal.h. */
#ifndef NODE_CENTRE_H
#define NODE_CENTRE_H

#include "server/node/node.h"

int centre_config(struct node *n, const struct node_config *config, char error[256]);
uint64_t centre_cluster_hash(const struct node *n);
bool centre_is_here(const struct node *n);      /* this node is the hub */
bool centre_is_elsewhere(const struct node *n); /* there is a hub, and this node is not it */
bool centre_same(const struct node *n, const struct ring_value *v);
void centre_welcome(const struct node *n, struct msg_welcome *w);
struct addr centre_addr(const struct node *n);                          /* of the hub; port 0: not known */
const char *centre_text(const struct node *n);                          /* where the hub is, in the arena */
bool centre_coordinates(const struct node *n, const struct message *m); /* a client's REQUEST, SCAN */
bool centre_refuses(struct node *n, struct endpoint from, const struct message *m); /* of a client */

#endif
