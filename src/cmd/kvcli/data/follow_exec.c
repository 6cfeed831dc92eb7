/* See follow_exec.h. */
#include "cmd/kvcli/data/follow_exec.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "app/stop.h"
#include "base/backoff.h"
#include "cmd/kvcli/data/follow_processes.h"
#include "kv_error.h"

#define RETRY_MIN_MS    1000u
#define RETRY_MAX_MS    30000u
#define MARK_NAME       "KVCLI_EXEC_RUN"
#define CONSISTENT_NAME "KV_CONSISTENT"
#define WHY_NAME        "KV_INCONSISTENT_WHY"

bool exec_is_due(const struct exec *x)
{
    return x->state != EXEC_RUNNING && uv_now(x->loop) >= x->next_ms;
}

static void failed(struct exec *x, const char *reason)
{
    x->retry_ms = backoff_next(RETRY_MIN_MS, x->retry_ms, RETRY_MAX_MS);
    uint32_t pause_ms = x->retry_ms > x->interval_ms ? x->retry_ms : x->interval_ms;
    x->next_ms = uv_now(x->loop) + pause_ms;
    fprintf(stderr, "kvcli: the --exec command failed (%s); retrying in %u s\n", reason, pause_ms / 1000);
}

static void on_closed(uv_handle_t *handle)
{
    struct exec *x = handle->data;
    x->state = x->retry_ms ? EXEC_OWED : EXEC_DONE;
}

static void on_exited(uv_process_t *process, int64_t status, int signal_number)
{
    struct exec *x = process->data;
    if (stop_signal()) /* Ctrl-C has reached the shell too, but its background jobs ignore SIGINT. */
        processes_terminate(0, x->mark);
    if (status == 0 && signal_number == 0) {
        x->retry_ms = 0;
        x->next_ms = uv_now(x->loop) + x->interval_ms;
    } else {
        char reason[40];
        (void)snprintf(reason, sizeof reason, "%s %d", signal_number ? "signal" : "exit status",
                       signal_number ? signal_number : (int)status);
        failed(x, reason);
    }
    uv_close((uv_handle_t *)process, on_closed);
}

/* The input is a file in memory. Through a pipe, the command would read a truncated listing if kvcli were killed while it
 * writes. Returns the descriptor, or -1 with errno set. */
static int input_file(struct bytes input)
{
    int fd = memfd_create("kvcli-listing", MFD_CLOEXEC);
    for (size_t at = 0; fd >= 0 && at < input.len;) {
        ssize_t written = pwrite(fd, input.data + at, input.len - at, (off_t)at);
        if (written < 0) {
            int error = errno;
            close(fd);
            errno = error;
            return -1;
        }
        at += (size_t)written;
    }
    return fd;
}

static bool is_own_variable(const char *variable)
{
    struct bytes name = bytes_of(variable, strcspn(variable, "="));
    return bytes_eq(name, bytes_str(MARK_NAME)) || bytes_eq(name, bytes_str(CONSISTENT_NAME)) ||
           bytes_eq(name, bytes_str(WHY_NAME));
}

/* Returns kvcli's environment with the variables of a new run, or NULL. The caller frees the array. */
static char **marked_environment(struct exec *x)
{
    size_t count = 0;
    while (environ[count])
        count++;
    char **all = calloc(count + 4, sizeof *all);
    if (!all)
        return NULL;
    (void)snprintf(x->mark, sizeof x->mark, MARK_NAME "=%d.%" PRIu64, (int)getpid(), uv_hrtime());
    (void)snprintf(x->why, sizeof x->why, WHY_NAME "=%s", kv_error_word(x->input_status));
    size_t to = 0;
    all[to++] = x->mark;
    all[to++] = (char *)(x->input_status == KV_OK ? CONSISTENT_NAME "=1" : CONSISTENT_NAME "=0");
    if (x->input_status != KV_OK)
        all[to++] = x->why;
    for (size_t from = 0; from < count; from++)
        if (!is_own_variable(environ[from]))
            all[to++] = environ[from];
    return all;
}

static void spawn(struct exec *x, int input_fd)
{
    char *args[] = {(char *)"sh", (char *)"-c", (char *)x->command, NULL};
    uv_stdio_container_t stdio[] = {{.flags = UV_INHERIT_FD, .data.fd = input_fd},
                                    {.flags = UV_INHERIT_FD, .data.fd = STDOUT_FILENO},
                                    {.flags = UV_INHERIT_FD, .data.fd = STDERR_FILENO}};
    uv_process_options_t options = {
        .exit_cb = on_exited, .file = "/bin/sh", .args = args, .stdio_count = 3, .stdio = stdio};
    options.env = marked_environment(x);
    if (!options.env) {
        failed(x, strerror(ENOMEM));
        return;
    }
    int rc = uv_spawn(x->loop, &x->process, &options);
    free(options.env);
    x->process.data = x;
    x->state = EXEC_RUNNING;
    if (rc != 0) {
        failed(x, uv_strerror(rc));
        uv_close((uv_handle_t *)&x->process, on_closed);
    }
}

bool exec_wants(const struct exec *x, struct bytes input, int status)
{
    return x->state != EXEC_DONE || !bytes_eq(input, buf_bytes(&x->input)) ||
           (status == KV_OK && x->input_status != KV_OK);
}

void exec_start(struct exec *x, struct bytes input, int status)
{
    x->state = EXEC_OWED;
    x->input_status = status;
    if (buf_set(&x->input, input) != KV_OK) {
        failed(x, strerror(ENOMEM));
        return;
    }
    int fd = input_file(input);
    if (fd < 0) {
        failed(x, strerror(errno));
        return;
    }
    spawn(x, fd);
    close(fd);
}

void exec_close(struct exec *x)
{
    if (x->state == EXEC_RUNNING && !uv_is_closing((uv_handle_t *)&x->process)) {
        processes_terminate(x->process.pid, x->mark);
        uv_close((uv_handle_t *)&x->process, NULL);
    }
    buf_deinit(&x->input);
}
