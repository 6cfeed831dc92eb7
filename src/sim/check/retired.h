/* The exemption from "served" for clients that were not moved away before their site was retired. */
#ifndef SIM_RETIRED_H
#define SIM_RETIRED_H

#include "client/client.h"

struct sim;

/* Whether the request has failed, and was confined to a site whose nodes have left the ring. */
bool retired_excuses(struct sim *s, const struct client *c, struct client_done *done);

#endif
