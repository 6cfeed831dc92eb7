/* Runs the command of `kvcli lock` for as long as its deadline allows, and passes on signals and the terminal. The supervisor knows
 * nothing of the cluster. It reports that the command has finished only when no process of the command's group is left. */
#ifndef CMD_KVCLI_LOCK_SUPERVISOR_H
#define CMD_KVCLI_LOCK_SUPERVISOR_H

#include <uv.h>

#include "cmd/kvcli/lock/guard.h"

/* The time in which processes that the command leaves behind may finish by themselves. A logger may have output to flush. */
#define SUPERVISOR_LINGER_MS 1000u

enum supervisor_state {
    SUPERVISOR_WAITING,
    SUPERVISOR_RUNNING,
    SUPERVISOR_DRAINING, /* The command has exited, but its group may have other processes. */
    SUPERVISOR_FINISHED,
};

/* The first reason for which the command ends. */
enum supervisor_cause {
    CAUSE_NONE,
    CAUSE_EXITED,      /* It has exited with `wait_status`. */
    CAUSE_INTERRUPTED, /* The signal `received` came before it started. */
    CAUSE_DEADLINE,
    CAUSE_ORDERED,     /* By supervisor_end. */
    CAUSE_HELPER_DIED, /* The guard or the waiting leader was killed. */
    CAUSE_NO_TERMINAL, /* It needs the terminal, and no shell is left that could bring it to the foreground. */
};

struct supervisor {
    enum supervisor_state state;
    enum supervisor_cause cause;
    bool started;
    int wait_status;
    int received;        /* The latest signal that has asked kvcli to end, or 0. */
    unsigned impatience; /* The number of such signals that found no command to take them. */
    bool stop_passed_on; /* See terminal_stop_reaction. */
    bool had_terminal;   /* The command had the terminal when it exited. */
    uint64_t wanted_ms;  /* See struct ending. */
    struct group group;
    struct guard guard;
    struct terminal terminal;
    int signal_fd;
    uv_poll_t signals;
    uv_timer_t timer;
    void (*on_finished)(void *arg);
    void *arg;
};

/* Forks the leader and the guard, so it must precede threads and connections. From then on, the process's signals belong to the
 * supervisor. Returns false with errno set. supervisor_deinit follows in either case. */
bool supervisor_init(struct supervisor *s, char **argv, uint64_t ttl_ms);
void supervisor_deinit(struct supervisor *s);

/* Joins the loop until supervisor_close. `on_finished` is called once, also if the command never starts. Returns 0 or libuv's error. */
int supervisor_open(struct supervisor *s, uv_loop_t *loop, void (*on_finished)(void *arg), void *arg);
void supervisor_close(struct supervisor *s);

/* Allows the command to run until `deadline_ms` (see group_now_ms). The first call that leaves enough time starts the command. */
void supervisor_allow(struct supervisor *s, uint64_t deadline_ms, uint64_t token);

/* Ends the command's group now, or gives up the start. */
void supervisor_end(struct supervisor *s);

/* Returns the command's exit status as a shell reports it. If a signal to kvcli or Ctrl-C has ended the command or the wait, this
 * function ends the process by that signal instead, because shells and systemd tell the two apart. */
int supervisor_exit_status(const struct supervisor *s);

#endif
