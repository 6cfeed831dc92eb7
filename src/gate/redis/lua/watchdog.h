/* Stops a script that uses too much CPU time or resident memory.
 *
 * A signal handler does the checks, so they also cover the time inside one C function and the memory that a library
 * takes from malloc. The timer counts CPU time, so it stands still while the worker waits or the machine is busy.
 *
 * The handler first sets a Lua hook, which ends the script and keeps the worker. The hook cannot interrupt
 * a C function or a coroutine. If the script stays in one for a further 10 ms, the handler exits, and the
 * gateway starts a new worker. Lua's allocator also exits at the memory limit, so that pcall cannot catch
 * that error. */
#ifndef GATE_LUA_WATCHDOG_H
#define GATE_LUA_WATCHDOG_H

#include <stddef.h>
#include <stdint.h>

/* `interrupt` asks the script to stop when its budget is spent, and must be async-signal-safe. If the script does not
 * stop soon afterwards, the process exits. */
bool watchdog_start(size_t memory_bytes, void (*interrupt)(void));

/* The checks apply between these two calls, neither of which makes a system call. watchdog_disarm returns the CPU time
 * that the script has used, to within two ticks. */
void watchdog_arm(uint32_t budget_ms);
uint32_t watchdog_disarm(void);

/* Charges the script for CPU time that the gateway spent on its behalf. */
void watchdog_charge(uint32_t us);

/* Sets the amount of memory that does not count against the script, because it holds the key's value. */
void watchdog_exempt(size_t bytes);

/* Whether the worker holds so much memory between scripts that a new process should replace it. */
bool watchdog_is_bloated(void);

#endif
