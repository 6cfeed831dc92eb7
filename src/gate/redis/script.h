/* Lua as Redis's scripts have it, in a box: no files, no other scripts, little memory and time. What a script does outside
 * it says to its caller. */
#ifndef GATE_SCRIPT_H
#define GATE_SCRIPT_H

#include "gate/redis/reply.h"

#define SCRIPT_MEMORY_BYTES (64u << 20)
#define SCRIPT_TIME_MS      500u /* all clients of the gate wait meanwhile */

struct script {
    struct bytes source, digest; /* the digest in hex, as messages name it */
    const struct bytes *keys, *args;
    uint32_t key_count, arg_count;
    /* redis.call: appends the command's answer in RESP2 */
    void (*call)(void *arg, struct bytes *words, uint32_t count, struct buf *answer);
    void *arg;
};

/* Runs it, and writes what it returns; where it fails, an error. False: it failed. */
bool script_run(const struct script *s, struct reply *reply);

/* Whether it can be read; if not, `why` is an error as Redis says it. */
bool script_check(struct bytes source, char why[256]);

#endif
