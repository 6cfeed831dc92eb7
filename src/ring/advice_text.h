/* Advice travels from a node to kvcli as a sentence. This file both writes and reads that sentence, so that the two agree. */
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

/* Returns the command with which the text gives up members, or ADVISE_NOTHING. */
enum ring_advice_command ring_advice_command_in(const char *text);

/* Whether the text is about a ring change that may be waiting for members that are down. */
bool ring_advice_names_change(const char *text);

#endif
