/* Commands on a collection that have a subcommand in word 1, and the key in word 2. */
#ifndef GATE_REDIS_SUBCOMMAND_H
#define GATE_REDIS_SUBCOMMAND_H

#include "gate/redis/command_info.h"

/* Returns false after an error reply. As in Redis, a wrong subcommand or arity is found before MULTI queues the command. */
bool subcommand_fits(struct command *c);

void run_subcommand(struct command *c);
void type_subcommand(struct type_call *t);

#endif
