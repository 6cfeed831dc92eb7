/* Causal keys, counters and sets: put --causal, del --causal, counter, set, and the output of their reads. */
#ifndef CMD_KVCLI_MERGEABLE_H
#define CMD_KVCLI_MERGEABLE_H

#include "cmd/kvcli/kvcli.h"
#include "report/json_causal.h"

int cmd_counter(struct cli *cli);
int cmd_set(struct cli *cli);

/* Checks --causal and --context against the line's other options. Returns EXIT_OK, or EXIT_USAGE after a message. */
int cli_check_causal_options(const struct cli *cli);

/* Performs a read or write of cli->key, prints its outcome, and returns the exit status. */
int cli_run_causal(struct cli *cli, const struct kv_causal_op *op);

/* Prints a key in a listing of several keys: a KEY<TAB>VALUE line for each sibling or member, or one JSON object. A listing
 * has only the plain view, so this reads the key again, and prints during kv_wait. A failure raises `*exit`. */
void cli_list_mergeable(const struct cli *cli, struct bytes key, int *exit);

#endif
