/* Ends a worker process whose script uses too much CPU time or resident memory.
 *
 * A signal handler does the checks, so they also cover the time inside one C function and the memory that a library
 * takes from malloc. The timer counts CPU time, so it stands still while the worker waits or the machine is busy. */
#ifndef GATE_LUA_WATCHDOG_H
#define GATE_LUA_WATCHDOG_H

#include <stdbool.h>
#include <stdint.h>

bool watchdog_start(void);

/* Gives the next script a full time budget. */
void watchdog_reset(void);

/* Charges the script for CPU time that the gateway spent on its behalf. */
void watchdog_charge(uint32_t us);

/* Whether the worker holds so much memory between scripts that a new process should replace it. */
bool watchdog_is_bloated(void);

#endif
