/* Ends all processes of one run of `kvcli follow --exec`.
 *
 * A run has no process group of its own. Such a group would cut the command off from the terminal, which sudo and ssh need,
 * and would miss `timeout`, which starts another group. The processes of a run are therefore found in /proc. They are the
 * descendants of its shell, and the orphans that have the run's mark in their environment. An orphan in another session is
 * a daemon that the command has started on purpose, so it keeps running. */
#ifndef CMD_KVCLI_FOLLOW_PROCESSES_H
#define CMD_KVCLI_FOLLOW_PROCESSES_H

#include <sys/types.h>

/* Sends SIGTERM to each process once. `shell` is 0 if it has been reaped. `mark` has the form NAME=VALUE. */
void processes_terminate(pid_t shell, const char *mark);

#endif
