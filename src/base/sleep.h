/* Notices that the machine has slept.
 *
 * The monotonic clock stops while a machine is suspended, so another clock gains on it. The boot clock does if the kernel
 * knows of the suspend. Only the wall clock does if a hypervisor has stopped the machine, and that cannot be told from a
 * wall clock that was set forward. Both count as a sleep. */
#ifndef BASE_SLEEP_H
#define BASE_SLEEP_H

#include <stdint.h>

#define SLEEP_UNNOTICED_MAX_MS 250 /* Shorter sleeps add up until they exceed this limit. */

/* Watches one clock. All zero is the initial state. */
struct sleep_watch {
    bool started;
    int64_t lead_ms; /* The clock's smallest lead over the monotonic clock since the last sleep. */
};

/* Returns the length of the sleep that has just ended, or 0. */
static inline uint64_t sleep_watch_read(struct sleep_watch *w, uint64_t mono_us, uint64_t clock_ms)
{
    int64_t lead_ms = (int64_t)(clock_ms - mono_us / 1000), gained_ms = lead_ms - w->lead_ms;
    bool slept = w->started && gained_ms > SLEEP_UNNOTICED_MAX_MS;
    if (slept || gained_ms < 0 || !w->started)
        *w = (struct sleep_watch){true, lead_ms};
    return slept ? (uint64_t)gained_ms : 0;
}

#endif
