/* When a pipelined command may begin.
 *
 * A script or transaction must take effect after the connection's earlier commands, and before its later ones. A client that
 * runs many jobs over one connection would thus need one commit for each command. Instead, a command that has to wait for a
 * round is checked at once, and becomes a *follower*. If all earlier commands of the connection are in one round, that round can
 * run the follower behind them (round/join.c). Otherwise the follower begins when any other command would.
 *
 * Only commands that leave the connection's state alone can be followers or have followers. */
#ifndef GATE_REDIS_PIPELINE_H
#define GATE_REDIS_PIPELINE_H

#include "gate/redis/command_info.h"

struct redis_conn;

enum start {
    START_LATER,
    START_NOW,
    START_IN_LINE, /* Behind the connection's earlier commands on the key, with which it may share a round. */
    START_AS_FOLLOWER,
};

/* For the command that the connection has just parsed. `info` is NULL for an unknown command. */
enum start pipeline_when_to_start(struct redis_conn *conn, const struct command_info *info,
                                  enum access access, uint64_t key_hash);

/* Whether the connection's last command has to end before further input is parsed, as AUTH does. */
bool pipeline_is_blocked(const struct redis_conn *conn);

/* Runs a command that has passed its checks, or lets it wait as its `start` says. */
void pipeline_run(struct command *c);

bool pipeline_start_follower(struct redis_conn *conn); /* Returns false if none may begin yet. */

/* Whether the connection's next follower comes right after this member, and all earlier commands are in the member's round. */
bool pipeline_continues_after(const struct command *member);
struct command *pipeline_next_follower(const struct redis_conn *conn); /* NULL: there is none. */

#endif
