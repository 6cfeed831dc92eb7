/* What the handlers in blocking.c need of redis_wait.c. */
#ifndef GATE_REDIS_WAIT_H
#define GATE_REDIS_WAIT_H

#include <stdint.h>

struct command;

/* Tries the command until it finds something, or until `ends_ms` if that is not 0. `group_at` is the index of the
 * group's name in an XREADGROUP, and otherwise 0. */
void wait_start(struct command *c, uint64_t ends_ms, uint32_t group_at);

#endif
