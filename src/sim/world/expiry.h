/* The simulated shell's part in the dropping of expired payloads (server/node/recovery/expiry.h). */
#ifndef SIM_EXPIRY_H
#define SIM_EXPIRY_H

#include "model/garbage/census.h"
#include "sim/world/internal.h"

/* Returns `out` filled with the census of the process's store, or NULL if none is due. */
const struct census *sim_expiry_census(struct sim *s, struct process *p, struct census *out);

/* Tells the witness if the true clocks do not justify a pass that the process's node begins with this effect. */
void sim_expiry_check(struct sim *s, struct process *p, const struct effect *e);

#endif
