#include "app/descriptors.h"

#include <sys/eventfd.h>
#include <sys/resource.h>
#include <unistd.h>
#include <uv.h>

#define RESERVE_MAX 256u

void descriptors_raise_limit(void)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) == 0) {
        limit.rlim_cur = limit.rlim_max;
        (void)setrlimit(RLIMIT_NOFILE, &limit);
    }
}

/* The kernel hands out the lowest free descriptor, so one probe shows that all lower ones are in use. */
static bool only_reserve_is_free(rlim_t limit)
{
    rlim_t reserve = limit / 4 < RESERVE_MAX ? limit / 4 : RESERVE_MAX;
    int lowest_free = eventfd(0, EFD_CLOEXEC);
    if (lowest_free < 0)
        return true;
    (void)close(lowest_free);
    return (rlim_t)lowest_free > limit - reserve;
}

bool descriptors_are_low(const struct log *log)
{
    static uint64_t logged_us, suppressed;
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || !only_reserve_is_free(limit.rlim_cur))
        return false;
    if (log_allowed(uv_hrtime() / 1000, &logged_us, &suppressed)) {
        log_line(log, LOG_WARN,
                 "event=descriptors_low limit=%llu text=\"closing client connections; raise the limit on "
                 "open files "
                 "(ulimit -n, LimitNOFILE)\"",
                 (unsigned long long)limit.rlim_cur);
        suppressed = 0;
    }
    return true;
}
