/* A line on a terminal that says how far something long is. */
#ifndef CMD_KVCLI_PROGRESS_H
#define CMD_KVCLI_PROGRESS_H

#include <stdbool.h>
#include <stdint.h>

#include "app/progress.h"

struct cli_progress {
    bool shown; /* standard error is a terminal, and the output is not JSON */
    uint64_t drawn_us, counted_us;
    struct progress pace;
};

/* `part`: 0 to 1, of the whole; `done`: so many `what`. Draws at most ten times a second. */
void cli_progress_draw(struct cli_progress *p, double part, uint64_t done, const char *what);

/* Shows a count instead, while one long step keeps the bar from moving. */
void cli_progress_count(struct cli_progress *p, uint64_t done, const char *what);

/* Takes the line away, for a message or for good. */
void cli_progress_clear(struct cli_progress *p);

#endif
