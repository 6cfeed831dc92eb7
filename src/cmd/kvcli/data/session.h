/* kvcli --session FILE: runs one command in the session whose token the file holds. */
#ifndef CMD_KVCLI_SESSION_H
#define CMD_KVCLI_SESSION_H

#include "cmd/kvcli/kvcli.h"

/* Runs the command, saves the token, and only then prints the command's output. Returns the exit status. */
int cli_run_in_session(struct cli *cli, const struct cli_command *command);

/* Locks and reads the file, and attaches the session to `cli->kv`. cli_kv calls it, so that a command does not hold the
 * lock while it reads a value from a pipe. False after an error message. */
bool cli_session_attach(struct cli *cli);

#endif
