/* The process group in which `kvcli lock` runs its command.
 *
 * The group's leader is forked before the lock is requested, and waits for its token before it executes the command. The guard
 * therefore knows the group before any of the command runs, the command inherits nothing from libkv, and a handover costs no fork. */
#ifndef CMD_KVCLI_LOCK_GROUP_H
#define CMD_KVCLI_LOCK_GROUP_H

#include <signal.h>
#include <stdint.h>
#include <sys/types.h>

#define GROUP_TOKEN_VARIABLE "KV_LOCK_TOKEN"
#define GROUP_POLL_MS        20u /* No signal reports the end of a process that is not a child. */

struct group {
    pid_t id; /* Also the leader's pid. */
    int token_fd;
    uint64_t ttl_ms;
    struct group_times *times; /* In memory that is shared with the guard. */
};

/* The state of the signals as kvcli inherited it, which the command inherits in turn. */
struct inherited_signals {
    sigset_t mask;
    struct sigaction child;
};

/* The clock of all times below. It includes sleep. */
uint64_t group_now_ms(void);

/* Forks the waiting leader. Returns false with errno set. */
bool group_init(struct group *g, char **argv, uint64_t ttl_ms, const struct inherited_signals *signals);
void group_deinit(struct group *g);

/* Sets the time until which nobody else can get the lock. Returns whether that leaves the command time to run. */
bool group_set_deadline(struct group *g, uint64_t deadline_ms);

/* Lets the leader execute the command. */
void group_start(struct group *g, uint64_t token);

void group_signal(const struct group *g, int number);

/* Sends the signal that is due (see ending.h), if any. Returns when to call it again, or ENDING_NEVER after SIGKILL. */
uint64_t group_enforce(struct group *g, uint64_t wanted_ms);

/* Whether group_enforce has sent a signal, in this process or in the other one. */
bool group_was_ended(const struct group *g);

/* Whether the group has a process that is not a zombie. */
bool group_is_alive(const struct group *g);

#endif
