/* Forwards the events of the testbed to a solution in another language.
 *
 * The solution never calls back. A start hands it the disk and the random generator, and each event hands it the time. The
 * reply ends with the calls of env_ functions, which are performed here in their order. */
#ifndef COURSE_TESTBED_BRIDGE_H
#define COURSE_TESTBED_BRIDGE_H

#include "course/bridge/bridge.h"
#include "course/testbed/testbed.h"

/* Performs the one env_ function that an assignment may add. */
typedef void own_effect(uint64_t first, uint64_t second);

/* Reads the rest of the last reply. `own` may be NULL. */
void bridge_perform_effects(own_effect *own);

/* Forwards an event of the running host to the solution's handler with the name `function`. */
#define BRIDGE_EVENT(function, own, ...)                                                            \
    do {                                                                                            \
        uint64_t now_ms = env_now_ms();                                                             \
        BRIDGE_CALL_AS(function, IN(testbed.running->id, NUMBER), IN(now_ms, NUMBER), __VA_ARGS__); \
        bridge_perform_effects(own);                                                                \
    } while (0)

/* The first arguments of a start. */
#define IN_MACHINE(host) \
    IN_LIST((host)->prng.s, 4, NUMBER), IN_BYTES((host)->disk.cached.data, (host)->disk.cached.len)

#endif
