/* See follow_processes.h. All processes are stopped before any gets SIGTERM. No process can then escape by forking, and
 * the commands that a handler of SIGTERM starts for its clean-up do not get the signal. */
#include "cmd/kvcli/data/follow_processes.h"

#include <dirent.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/buf.h"
#include "kv_error.h"

#define PASSES_MAX 100 /* A process of another user cannot be stopped, and may fork for ever. */

static pid_t pid_at(const struct buf *pids, size_t offset)
{
    pid_t pid = 0;
    memcpy(&pid, pids->data + offset, sizeof pid);
    return pid;
}

static bool contains(const struct buf *pids, pid_t pid)
{
    for (size_t at = 0; at < pids->len; at += sizeof pid)
        if (pid_at(pids, at) == pid)
            return true;
    return false;
}

static void stop_and_add(struct buf *pids, pid_t pid)
{
    (void)kill(pid, buf_append(pids, bytes_of(&pid, sizeof pid)) == KV_OK ? SIGSTOP : SIGTERM);
}

static FILE *open_proc(pid_t pid, const char *name)
{
    char path[64];
    (void)snprintf(path, sizeof path, "/proc/%d/%s", (int)pid, name);
    return fopen(path, "re");
}

/* The line is "PID (NAME) STATE PARENT ...", and NAME may contain parentheses. Returns 0 if the process has gone. */
static pid_t parent_of(pid_t pid)
{
    char line[256] = "";
    FILE *file = open_proc(pid, "stat");
    if (!file)
        return 0;
    (void)!fread(line, 1, sizeof line - 1, file);
    (void)fclose(file);
    const char *end = strrchr(line, ')');
    return end && strlen(end) > strlen(") S ") ? (pid_t)strtol(end + strlen(") S "), NULL, 10) : 0;
}

static bool has_mark(pid_t pid, const char *mark)
{
    FILE *file = open_proc(pid, "environ");
    char *entry = NULL;
    size_t capacity = 0;
    bool found = false;
    if (!file)
        return false;
    while (!found && getdelim(&entry, &capacity, '\0', file) > 0)
        found = strcmp(entry, mark) == 0;
    free(entry);
    (void)fclose(file);
    return found;
}

/* Returns whether it has found further processes of the run. */
static bool stop_more(struct buf *pids, const char *mark)
{
    size_t before = pids->len;
    DIR *all = opendir("/proc");
    if (!all)
        return false;
    for (const struct dirent *entry = readdir(all); entry; entry = readdir(all)) {
        pid_t pid = (pid_t)strtol(entry->d_name, NULL, 10);
        if (pid > 0 && pid != getpid() && !contains(pids, pid) &&
            (contains(pids, parent_of(pid)) || (getsid(pid) == getsid(0) && has_mark(pid, mark))))
            stop_and_add(pids, pid);
    }
    (void)closedir(all);
    return pids->len > before;
}

static void signal_all(const struct buf *pids, int number)
{
    for (size_t at = 0; at < pids->len; at += sizeof(pid_t))
        (void)kill(pid_at(pids, at), number);
}

void processes_terminate(pid_t shell, const char *mark)
{
    struct buf pids = {0};
    if (shell > 0)
        stop_and_add(&pids, shell);
    for (int pass = 0; pass < PASSES_MAX && stop_more(&pids, mark); pass++)
        continue;
    signal_all(&pids, SIGTERM);
    signal_all(&pids, SIGCONT);
    buf_deinit(&pids);
}
