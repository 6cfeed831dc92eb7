/* Job control for `kvcli lock`. The shell knows only kvcli's process group (the job), but the command runs in another one, and
 * only one group at a time can read the terminal.
 *
 * If kvcli is the whole job, the command gets the terminal whenever the job is in the foreground. In a pipeline or a script, the
 * terminal goes to whichever group tries to use it, and kvcli passes on the signals of Ctrl-C and Ctrl-Z.
 * The caller must block SIGTTOU. */
#ifndef CMD_KVCLI_LOCK_TERMINAL_H
#define CMD_KVCLI_LOCK_TERMINAL_H

#include <sys/types.h>

struct terminal {
    int fd; /* The controlling terminal, or -1. */
    pid_t job;
    bool shared; /* Other processes of the job may need the terminal. */
};

enum foreground { FOREGROUND_NO_TERMINAL, FOREGROUND_JOB, FOREGROUND_COMMAND, FOREGROUND_OTHER };

enum stop_reaction {
    STOP_IGNORE,        /* Somebody has paused only the command, which keeps its lock. */
    STOP_GIVE_TERMINAL, /* The command needs the terminal, which the job has. */
    STOP_KVCLI,         /* kvcli has passed on a SIGTSTP, and now obeys it. */
    STOP_JOB,           /* The terminal would have stopped the whole job if the command were a part of it. */
};

/* Decides what follows when the signal `number` has stopped the command. `passed_on`: kvcli has passed on a SIGTSTP. */
enum stop_reaction terminal_stop_reaction(int number, enum foreground foreground, bool passed_on);

void terminal_init(struct terminal *t);
void terminal_deinit(struct terminal *t);
enum foreground terminal_foreground(const struct terminal *t, pid_t command);

/* Moves the terminal from the job to the command's group, or back. Returns false if the giving side does not have it. */
bool terminal_give(const struct terminal *t, pid_t command);
bool terminal_take(const struct terminal *t, pid_t command);

#endif
