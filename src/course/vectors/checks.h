/* The simulations among the checks of the assignment "vectors". */
#ifndef COURSE_VECTORS_CHECKS_H
#define COURSE_VECTORS_CHECKS_H

#include "sim/scenarios/scenario.h"

extern const struct scenario scenario_partitioned_cart, scenario_stale_replica;

void simulate_faults(void);

#endif
