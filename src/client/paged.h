/* Keeps the roots and pages of large collections from programs that do not pass KV_PAGED. */
#ifndef CLIENT_PAGED_H
#define CLIENT_PAGED_H

#include "client/client.h"

struct client_node;
struct client_request;

/* Refuses an order that would write a root or a page without KV_PAGED. */
int client_paged_check(struct client *c, const struct client_order *o);

/* A node before 0.6.0 has no feature gate for roots and pages, so it must not be sent any. */
bool client_paged_must_avoid(const struct client_request *r, const struct client_node *p);

#endif
