/* Replicas that lag behind an acknowledged write.
 *
 * Health vouches for every write that is five seconds old, and normally learns from a hint that a replica lacks one. A large row
 * that is still on its way has no hint (excuse.c), so the coordinator has to report that replica itself. */
#ifndef COORD_LAG_H
#define COORD_LAG_H

#include "model/clock.h"

struct coord;

/* Notes that the member has not yet acknowledged an answered write that was sent at `sent_us`. */
void lag_note(struct coord *c, struct now now, uint32_t member, uint64_t sent_us);

/* Does the same for all puts. */
void lag_look(struct coord *c, struct now now);

bool lag_is_overdue(const struct coord *c, struct now now, uint32_t member);

#endif
