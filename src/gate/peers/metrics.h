/* The Prometheus metrics of the links between gateways. */
#ifndef GATE_PEERS_METRICS_H
#define GATE_PEERS_METRICS_H

#include "base/buf.h"

struct peers;

int peers_write_metrics(const struct peers *p, struct buf *out);

#endif
