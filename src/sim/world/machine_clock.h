/* The monotonic clock and the boot clock of a simulated machine. All zero is a machine whose clocks show the virtual time. */
#ifndef SIM_MACHINE_CLOCK_H
#define SIM_MACHINE_CLOCK_H

#include "model/clock.h"

#define SIM_CLIENT_MACHINES 3u /* The clients of libkv run on these machines in turn. */

enum machine_state {
    MACHINE_AWAKE,
    MACHINE_SUSPENDED, /* The monotonic clock stands still. */
    MACHINE_FROZEN,    /* The boot clock stands still too, as under a hypervisor. */
};

struct machine_clock {
    enum machine_state state;
    int64_t rate_ppm;          /* Both clocks run too fast by this much. */
    uint64_t since_us;         /* The virtual time of the last change. */
    uint64_t mono_us, boot_us; /* The clocks at that time. */
    uint32_t freezes;          /* How often the machine has been frozen. */
    uint64_t wakes_us;         /* The virtual time at which the latest sleep ends. */
};

void machine_clock_set_state(struct machine_clock *c, uint64_t now_us, enum machine_state state);
void machine_clock_set_rate(struct machine_clock *c, uint64_t now_us, int64_t rate_ppm);

uint64_t machine_clock_mono_us(const struct machine_clock *c, uint64_t now_us);
uint64_t machine_clock_boot_us(const struct machine_clock *c, uint64_t now_us);
struct now machine_clock_read(const struct machine_clock *c, uint64_t now_us, uint64_t wall_ms);

/* The virtual time, later than `now_us`, at which the monotonic clock reaches the deadline if the machine is awake. */
uint64_t machine_clock_due_us(const struct machine_clock *c, uint64_t now_us, uint64_t deadline_us);

#endif
