#include "cmd/kvd/anew.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define KEPT     "late-"
#define MOVING   "MOVING" /* A symbolic link to the subdirectory, which exists until all files are there. */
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
    if (errno || fsync(to) != 0 || fsync(dirfd(from)) != 0 || unlinkat(dirfd(from), MOVING, 0) != 0)
        return errno;
    return fsync(dirfd(from)) == 0 ? 0 : errno;
}

static const char *path_in(const char *data, const char *name, char out[4200])
{
    (void)snprintf(out, 4200, "%s/%s", data, name);
    return out;
}

int anew_resume(const char *data)
{
    char path[4200];
    struct stat link;
    if (lstat(path_in(data, MOVING, path), &link) != 0)
        return 0;
    int to = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *from = to >= 0 ? opendir(data) : NULL;
    int rc = from ? move_store(from, to) : errno;
    if (to >= 0)
        (void)close(to);
    if (from)
        (void)closedir(from);
    return rc;
}

int anew_begin(const char *data, uint64_t store_id, char kept[4200])
{
    char name[32], link[4200];
    (void)snprintf(name, sizeof name, KEPT "%016llx", (unsigned long long)store_id);
    if (mkdir(path_in(data, name, kept), 0700) != 0 && errno != EEXIST)
        return errno;
    return symlink(name, path_in(data, MOVING, link)) == 0 ? anew_resume(data) : errno;
}

int anew_mark_departed(const char *data)
{
    char path[4200];
    int fd = open(path_in(data, DEPARTED, path), O_CREAT | O_WRONLY | O_CLOEXEC, 0644);
    return fd >= 0 && close(fd) == 0 ? 0 : errno;
}
