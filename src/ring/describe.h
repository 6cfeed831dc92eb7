/* The data centres of a ring as operators see them, from a node's status or from a client's own ring. */
#ifndef RING_DESCRIBE_H
#define RING_DESCRIBE_H

#include "model/status.h"
#include "ring/ring.h"

/* Returns their number. The names are borrowed from the ring. */
uint32_t ring_describe_datacenters(const struct ring *r, struct status_datacenter out[DATACENTERS_MAX]);

#endif
