/* The ring for clients older than 0.4.0, which can decode neither data centres nor a change of factor.
 *
 * Such a client computes placement itself. A watcher subscribes to the members that it takes for replicas, so a wrong
 * placement would make it miss changes without noticing. Each data centre is placed like a cluster of its own, however,
 * so a ring of one data centre's members names true replicas.
 *
 * Those replicas are no global quorum. The value is therefore PENDING, in which clients let nodes coordinate. The members
 * of the other data centres appear to be joining: they are never read directly, but they can take requests. */
#ifndef NODE_RELEASED_H
#define NODE_RELEASED_H

#include "base/blob.h"
#include "model/ring_value.h"

/* Returns the encoded ring, or NULL without memory. It shows a data centre with the highest factor, since a client refuses
 * an R or W above the factor that it knows. Among those, it prefers the data centre of the member called `name`. */
struct blob *released_ring(const struct ring_value *v, const char *name);

#endif
