/* Commands that move or copy data from one key to another. Each runs as a step (step.h) on both keys. */
#ifndef GATE_REDIS_TRANSFER_H
#define GATE_REDIS_TRANSFER_H

#include "base/bytes.h"

struct command;

void run_rename(struct command *c); /* Also RENAMENX. */
void run_copy(struct command *c);
void run_move(struct command *c);
void run_msetnx(struct command *c);

/* Returns the database that COPY or MOVE writes to. If the arguments are invalid, that is the command's own database. */
uint32_t transfer_database(const struct command *c);

/* Computes the stored key that MOVE writes, which is not among its arguments. The source must have been placed in its
 * database. Returns false after an answer. */
bool transfer_move_target(struct command *c, struct bytes *key);

#endif
