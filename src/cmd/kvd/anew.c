#include "cmd/kvd/anew.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#define KEPT     "late-"
#define MOVING   "MOVING" /* The name of the subdirectory until all files are there. */
#define DEPARTED "DEPARTED"
#define STORE_FILES                                                                                    \
    "@(+([0-9]).@(log|sst|dbtmp)|MANIFEST-*|OPTIONS-*|LOG?(.old.*)|CURRENT|IDENTITY|LOCK|OWNER|DOUBT|" \
    "SYNCED|BALLAST|ADMITTED)"

static int move_store(DIR *from, int to)
{
    const struct dirent *entry;
    if (fsync(dirfd(from)) != 0)
        return errno;
    while ((errno = 0, entry = readdir(from)) != NULL) {
        const char *name = entry->d_name;
        if (fnmatch(STORE_FILES, name, FNM_EXTMATCH) == 0 && renameat(dirfd(from), name, to, name) != 0)
            return errno;
    }
    return errno || fsync(to) != 0 || fsync(dirfd(from)) != 0 ? errno : 0;
}

static const char *path_in(const char *data, const char *name, char out[4200])
{
    (void)snprintf(out, 4200, "%s/%s", data, name);
    return out;
}

/* The name is random, because the same store may be put away twice. */
static int finish_move(const char *data, char kept[4200])
{
    char path[4200], name[32];
    unsigned long long random;
    if (getrandom(&random, sizeof random, 0) != sizeof random)
        return errno;
    (void)snprintf(name, sizeof name, KEPT "%016llx", random);
    int to = open(path_in(data, MOVING, path), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *from = to >= 0 ? opendir(data) : NULL;
    int rc = from ? move_store(from, to) : errno;
    (void)path_in(data, name, kept);
    if (from && !rc && (rename(path, kept) != 0 || fsync(dirfd(from)) != 0))
        rc = errno;
    if (to >= 0)
        (void)close(to);
    if (from)
        (void)closedir(from);
    return rc;
}

int anew_resume(const char *data)
{
    char path[4200];
    struct stat moving;
    return lstat(path_in(data, MOVING, path), &moving) == 0 ? finish_move(data, path) : 0;
}

int anew_begin(const char *data, char kept[4200])
{
    return mkdir(path_in(data, MOVING, kept), 0700) == 0 ? finish_move(data, kept) : errno;
}

int anew_mark_departed(const char *data)
{
    char path[4200];
    int fd = open(path_in(data, DEPARTED, path), O_CREAT | O_WRONLY | O_CLOEXEC, 0644);
    return fd >= 0 && close(fd) == 0 ? 0 : errno;
}
