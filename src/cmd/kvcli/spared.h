/* How a command on many keys reports the locks that it has spared. */
#ifndef CMD_KVCLI_SPARED_H
#define CMD_KVCLI_SPARED_H

#include "app/progress_line.h"
#include "client/shell/uv_spare.h"

/* Counts the lock, and names it on standard error unless many came before it. */
void spared_note(uint64_t *count, struct cli_progress *progress, const struct spare_result *lock);

/* Prints the total, unless it is 0. */
void spared_report(uint64_t count);

#endif
