/* What the checks share with the implementation of hunt.h. */
#ifndef COURSE_HUNT_CHECKS_H
#define COURSE_HUNT_CHECKS_H

#include "sim/scenarios/scenario.h"

enum expectations { EXPECTATIONS_COUNT, EXPECTATIONS_IGNORED };

struct hunt_usage {
    uint32_t operations, faults;
    uint32_t hindrances; /* slow links, slow disks, and operations that failed */
    uint32_t clock_shifts;
};

/* The student's hunt_scenario() as a scenario of the simulator. */
const struct scenario *hunt_as_scenario(enum expectations wanted);

/* The steps of the last run. */
struct hunt_usage hunt_usage(void);

#endif
