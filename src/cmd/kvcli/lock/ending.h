/* When the process group of `kvcli lock` gets SIGTERM and SIGKILL. kvcli and its guard both follow this schedule, so either can
 * end the group without the other. All times are milliseconds on one clock. */
#ifndef CMD_KVCLI_LOCK_ENDING_H
#define CMD_KVCLI_LOCK_ENDING_H

#include <stdint.h>

#define ENDING_NEVER UINT64_MAX
#define ENDING_GRACE_MAX_MS \
    5000u /* From SIGTERM to SIGKILL. The grace is a tenth of the TTL up to this limit. */
#define ENDING_MARGIN_MAX_MS \
    1000u /* From SIGKILL to the deadline. The margin is a twentieth of the TTL up to this limit. */

struct ending {
    uint64_t ttl_ms;
    uint64_t deadline_ms;   /* Until then, nobody else can get the lock. */
    uint64_t wanted_ms;     /* When the group is to end although its lease lasts, or ENDING_NEVER. */
    uint64_t terminated_ms; /* When SIGTERM was sent, or ENDING_NEVER. */
};

/* Returns the signal that is due at `now_ms`, or 0. */
int ending_signal(const struct ending *e, uint64_t now_ms);

/* Returns when the next signal is due. */
uint64_t ending_next_ms(const struct ending *e);

#endif
