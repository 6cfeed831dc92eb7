/* node cancel NAME...: withdraws the unfinished changes of members. */
#ifndef CMD_KVCLI_NODE_CANCEL_H
#define CMD_KVCLI_NODE_CANCEL_H

#include "cmd/kvcli/kvcli.h"

/* The command line has at most RING_QUEUE_MAX names. Returns the exit status. */
int node_cancel(struct cli *cli);

#endif
