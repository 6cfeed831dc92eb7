/* Errors that Redis would not return. Each begins with a word of its own and never with ERR, because phpredis
 * turns ERR into the return value false, and applications then take a refused write for a successful one.
 * docs/reference/redis.md lists the words. Every refuse_ function ends the command. */
#ifndef GATE_REFUSAL_H
#define GATE_REFUSAL_H

#include "gate/redis/conn/reply.h"

/* Redis's own limit. A longer string gets Redis's error rather than ours. */
#define REDIS_STRING_MAX_BYTES (INT64_C(512) << 20)

struct command;

/* Returns the kind and the beginning of the error reply for a status of libkv. */
struct reply_error refusal_of_status(int status);

/* Refuses a command that is not in the command table. */
void refuse_command(struct command *c);

/* Refuses the subcommand in argv[1], or its number of arguments. The reply lists `supported`. */
void refuse_subcommand(struct command *c, const char *supported);

/* Refuses a write that would make a string longer than KV_VALUE_MAX_BYTES. */
void refuse_large_value(struct command *c);

#endif
