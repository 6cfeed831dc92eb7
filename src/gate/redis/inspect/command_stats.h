/* The gateway's counters for each command (gate/metrics.h), in the forms that tools for Redis read. */
#ifndef GATE_REDIS_COMMAND_STATS_H
#define GATE_REDIS_COMMAND_STATS_H

#include "base/buf.h"

struct command;
struct redis_conn;

void command_stats_write_info(const struct redis_conn *conn, struct buf *out);
void run_latency(struct command *c);

#endif
