/* Advice travels from a node to kvcli as a sentence for the operator, and as a code for the program. */
#ifndef RING_ADVICE_TEXT_H
#define RING_ADVICE_TEXT_H

#include "base/buf.h"
#include "ring/advice.h"

/* Introduces a command that can be pasted. kvcli inserts the user's connection options after these words. */
#define ADVICE_RUN "run: kvcli "

/* Appends the advice, which must have a command. `unfinished` describes the first queued change, or is NULL. */
void ring_advice_write(const struct ring_value *v, const struct ring_advice *advice, const char *unfinished,
                       struct buf *out);

/* Appends the advice of a hub that runs at `address` with an empty data directory. */
void ring_advice_write_blank_hub(const char *address, struct buf *out);

/* Returns Status.advice_code, which is never 0. */
uint32_t ring_advice_encode(enum ring_advice_command command);

/* Returns the command with which a status gives up members. */
enum ring_advice_command ring_advice_decode(uint32_t code);

/* Whether the command of an ADVISE_REMOVE or ADVISE_RETIRE names this member or data centre. */
bool ring_advice_has_operand(const char *text, const char *name);

#endif
