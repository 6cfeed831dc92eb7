/* Preloaded into a node: notes beside each log how much of it the disk was told to keep, so that a test can
 * take away the rest, as a power cut does. Built by the test that uses it. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

/* Returns false if the file is no log. */
static bool note_path(int fd, char path[PATH_MAX + 8])
{
    char link[64];
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    ssize_t len = readlink(link, path, PATH_MAX);
    if (len < 4 || memcmp(path + len - 4, ".log", 4) != 0)
        return false;
    memcpy(path + len, ".synced", sizeof ".synced");
    return true;
}

static void note(int fd, off_t size)
{
    char path[PATH_MAX + 8];
    int out = note_path(fd, path) ? open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600) : -1;
    if (out < 0)
        return;
    char text[32];
    int written = snprintf(text, sizeof text, "%020lld", (long long)size);
    (void)!pwrite(out, text, (size_t)written, 0);
    close(out);
}

/* While the file $KV_HANG_SYNCS exists, the first sync of a log that has grown never ends, and appends to that file. */
static void hang_if_asked(int fd)
{
    char path[PATH_MAX + 8], text[32] = "";
    struct stat log;
    const char *name = getenv("KV_HANG_SYNCS");
    int asked = name ? open(name, O_WRONLY | O_APPEND | O_CLOEXEC) : -1;
    if (asked < 0)
        return;
    int noted = note_path(fd, path) ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    bool has_grown = noted >= 0 && read(noted, text, sizeof text - 1) > 0 && fstat(fd, &log) == 0 &&
                     log.st_size > strtoll(text, NULL, 10);
    if (has_grown)
        (void)!write(asked, "\n", 1);
    while (has_grown)
        pause();
    if (noted >= 0)
        close(noted);
    close(asked);
}

static int keep(long call, int fd)
{
    struct stat before;
    hang_if_asked(fd);
    usleep(2000); /* a disk: else a log in memory would hardly ever have anything unsynced */
    off_t size = fstat(fd, &before) == 0 ? before.st_size : 0; /* what comes meanwhile may be kept or not */
    int rc = (int)syscall(call, fd);
    if (rc == 0)
        note(fd, size);
    return rc;
}

int fdatasync(int fd)
{
    return keep(SYS_fdatasync, fd);
}

int fsync(int fd)
{
    return keep(SYS_fsync, fd);
}
