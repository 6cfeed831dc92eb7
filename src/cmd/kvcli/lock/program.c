/* See program.h. */
#include "cmd/kvcli/lock/program.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "app/exit.h"

static int check_file(const char *file)
{
    struct stat info;
    if (stat(file, &info) != 0)
        return errno;
    return S_ISREG(info.st_mode) && access(file, X_OK) == 0 ? 0 : EACCES;
}

int program_check(const char *name, const char *path)
{
    if (!*name || strchr(name, '/'))
        return check_file(name);
    int error = ENOENT;
    for (const char *dir = path ? path : "/bin:/usr/bin";; dir++) {
        char file[PATH_MAX];
        int len = (int)strcspn(dir, ":");
        if (snprintf(file, sizeof file, "%.*s%s%s", len, dir, len ? "/" : "", name) < (int)sizeof file &&
            access(file, F_OK) == 0)
            error = check_file(file);
        dir += len;
        if (error == 0 || !*dir)
            return error;
    }
}

int program_refuse(const char *name, int error)
{
    fprintf(stderr, "kvcli: cannot run '%s': %s%s\n", name, strerror(error),
            error == ENOENT && strchr(name, ' ') ? "; to run a shell command, write sh -c 'COMMAND'" : "");
    return error == ENOENT ? EXIT_COMMAND_NOT_FOUND : EXIT_COMMAND_NOT_EXECUTABLE;
}
