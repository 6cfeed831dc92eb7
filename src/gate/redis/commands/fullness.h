/* Warns the operator about collections that have passed half of their limit, before a full queue loses jobs. */
#ifndef GATE_REDIS_FULLNESS_H
#define GATE_REDIS_FULLNESS_H

#include <stddef.h>
#include <stdint.h>

#define FULLNESS_LOGS 1000u /* The most keys that are logged in a minute. */

struct gate;
struct redis;
struct step_state;

struct fullness {
    struct fullness_log {
        uint64_t key_hash, quiet_until_ms;
    } logs[FULLNESS_LOGS]; /* A ring of the latest warnings. */
    uint32_t oldest;
};

/* Examines the changed cells of a step. After a refused write the others count too, because a full collection stays unchanged. */
void fullness_check(struct redis *redis, const struct step_state *step, bool refused);

const char *
fullness_remedy(const struct gate *gate); /* Returns what a user can do besides shrinking the collection. */

#endif
