#include "gate/redis/lua/watchdog.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/time.h>
#include <unistd.h>

#include "gate/redis/lua/protocol.h"

#define TICK_US 10000u

/* Resident memory beyond that of a new worker. The slack is for message buffers and fragmentation. Sanitizers add
 * shadow memory and hold freed blocks back. */
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define SLACK_MIB 448
#else
#define SLACK_MIB 16
#endif
#define GROWTH_MAX_BYTES  ((long)(SCRIPT_MEMORY_MIB + SLACK_MIB) << 20)
#define GROWTH_IDLE_BYTES ((long)SLACK_MIB << 19)

static int statm = -1;
static long page_bytes, initial_bytes;
static atomic_uint used_us;
static atomic_long growth_bytes;

/* Reads the second field of /proc/self/statm with async-signal-safe calls only. */
static long resident_bytes(void)
{
    char text[64];
    ssize_t len = pread(statm, text, sizeof text, 0), i = 0;
    long pages = 0;
    while (i < len && text[i++] != ' ')
        continue;
    for (; i < len && text[i] != ' '; i++)
        pages = pages * 10 + (text[i] - '0');
    return pages * page_bytes;
}

void watchdog_charge(uint32_t us)
{
    if (atomic_fetch_add(&used_us, us) + us > SCRIPT_CPU_MS * 1000)
        _exit(WORKER_EXIT_TIME);
}

static void on_tick(int number)
{
    int saved = errno;
    (void)number;
    watchdog_charge(TICK_US);
    growth_bytes = resident_bytes() - initial_bytes;
    if (growth_bytes > GROWTH_MAX_BYTES)
        _exit(WORKER_EXIT_MEMORY);
    errno = saved;
}

bool watchdog_start(void)
{
    static const struct itimerval timer = {.it_interval.tv_usec = TICK_US, .it_value.tv_usec = TICK_US};
    struct sigaction action = {.sa_handler = on_tick, .sa_flags = SA_RESTART};
    statm = open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
    page_bytes = sysconf(_SC_PAGESIZE);
    initial_bytes = resident_bytes();
    return statm >= 0 && sigaction(SIGPROF, &action, NULL) == 0 && setitimer(ITIMER_PROF, &timer, NULL) == 0;
}

void watchdog_reset(void)
{
    used_us = 0;
}

bool watchdog_is_bloated(void)
{
    if (growth_bytes > GROWTH_IDLE_BYTES)
        growth_bytes = resident_bytes() - initial_bytes; /* The last tick saw memory that may be free now. */
    return growth_bytes > GROWTH_IDLE_BYTES;
}
