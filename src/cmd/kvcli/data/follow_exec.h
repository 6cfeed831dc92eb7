/* Runs the command of `kvcli follow --exec`: one process at a time, at a bounded rate, and again after a failure. */
#ifndef CMD_KVCLI_FOLLOW_EXEC_H
#define CMD_KVCLI_FOLLOW_EXEC_H

#include <uv.h>

#include "base/buf.h"

#define EXEC_INTERVAL_MS 1000u /* The default pause between the end of one run and the start of the next. */

enum exec_state {
    EXEC_OWED,    /* The command has not run yet, or its last run failed. */
    EXEC_RUNNING, /* Also while the handle of a finished process is closing. */
    EXEC_DONE,    /* The command has succeeded with `input`. */
};

/* The caller sets the first three fields, and zeroes the rest. */
struct exec {
    uv_loop_t *loop;
    const char *command;
    uint32_t interval_ms;
    enum exec_state state;
    uv_process_t process;
    char mark[64]; /* The variable in the environment that identifies the processes of this run. */
    char why[64];  /* The variable that names `input_status`. */
    struct buf input;
    int input_status; /* KV_OK if `input` is a consistent state, and otherwise the reason why it may not be. */
    uint64_t next_ms;  /* No run starts before this time of the loop. */
    uint32_t retry_ms; /* The back-off after the last run; 0 if that run succeeded. */
};

/* Whether a run may start now. */
bool exec_is_due(const struct exec *x);

/* Whether the command must run, which it need not if its last run succeeded with the same input. A command may skip input that
 * is not consistent, so it gets that input again when `status` has become KV_OK. */
bool exec_wants(const struct exec *x, struct bytes input, int status);

/* Starts the command with `input` on its standard input. */
void exec_start(struct exec *x, struct bytes input, int status);

/* Sends SIGTERM to all processes of a running command, and does not wait for them. */
void exec_close(struct exec *x);

#endif
