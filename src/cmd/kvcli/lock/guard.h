/* The guard of `kvcli lock`: a second process that ends the command's group in time if kvcli is killed, stopped or blocked.
 *
 * The guard has a process group of its own and blocks all signals, so that a signal to kvcli's job or to the command spares it.
 * When the guard ends, for whatever reason, the kernel sends SIGKILL to the command's group. */
#ifndef CMD_KVCLI_LOCK_GUARD_H
#define CMD_KVCLI_LOCK_GUARD_H

#include "cmd/kvcli/lock/group.h"
#include "cmd/kvcli/lock/terminal.h"

struct guard {
    pid_t pid; /* 0 once the guard has been reaped. */
    int fd;    /* The guard notices kvcli's death when this socket closes. */
};

/* Forks the guard. Returns false with errno set. */
bool guard_init(struct guard *guard, struct group *group, const struct terminal *terminal);

/* Tells the guard that the group has a deadline. The guard reads later deadlines from the group. */
void guard_arm(const struct guard *guard);

/* Asks whether the guard is alive. A dying guard has killed the group before waitpid or its socket shows its death. */
bool guard_answers(const struct guard *guard);

/* Ends and reaps the guard. */
void guard_deinit(struct guard *guard);

#endif
