/* Emulates a sleep of the machine. The file $SLEEP_FILE holds two numbers of seconds, which are added to the wall clock and to
 * the boot clock. The file is mapped, so one write changes the clocks of all processes at once. */
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

static const char *shifts = "0 0";

__attribute__((constructor)) static void map_shifts(void)
{
    const char *path = getenv("SLEEP_FILE");
    int fd = path ? open(path, O_RDONLY) : -1;
    if (fd < 0 || (shifts = mmap(NULL, 32, PROT_READ, MAP_SHARED, fd, 0)) == MAP_FAILED)
        abort();
    close(fd);
}

int clock_gettime(clockid_t clock_id, struct timespec *tp)
{
    char *rest;
    long wall_s = strtol(shifts, &rest, 10), boot_s = strtol(rest, NULL, 10);
    int rc = (int)syscall(SYS_clock_gettime, clock_id, tp);
    if (clock_id == CLOCK_REALTIME)
        tp->tv_sec += wall_s;
    if (clock_id == CLOCK_BOOTTIME)
        tp->tv_sec += boot_s;
    return rc;
}

int gettimeofday(struct timeval *tv, void *tz)
{
    struct timespec t = {0};
    (void)tz;
    int rc = clock_gettime(CLOCK_REALTIME, &t);
    *tv = (struct timeval){t.tv_sec, t.tv_nsec / 1000};
    return rc;
}
