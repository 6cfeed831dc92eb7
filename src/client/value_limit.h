/* The limit on values that the nodes announce in their handshakes. */
#ifndef CLIENT_VALUE_LIMIT_H
#define CLIENT_VALUE_LIMIT_H

#include <stdint.h>

struct client;

/* Returns the smallest limit of the connected nodes. A disconnected node may have been removed or reconfigured, so its limit
 * counts only while no node is connected. Returns 0 before the first handshake. */
uint32_t client_value_limit(const struct client *c);

#endif
