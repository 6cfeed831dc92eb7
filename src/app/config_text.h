/* Settings files as people type them, made into what libconfuse reads: there a value without quotes ends at
 * the first = or ${...}, and a mistake in a line is told of the next one. */
#ifndef CMD_SHARED_CONFIG_TEXT_H
#define CMD_SHARED_CONFIG_TEXT_H

#include <stdio.h>

#include "base/buf.h"

/* Appends the file to `out` with as many lines, in UTF-8 whatever it was saved in. `NAME = VALUE` gets quotes
 * around the value, which goes to the end of its line, and the name as it is in `names` (ended by NULL): case
 * and - for _ make no difference. All else stays as it is. KV_E_MALFORMED, KV_E_INVALID: `why` says it, beginning
 * with the line's number; KV_E_IO (errno), KV_E_NO_MEMORY. After success, `why` is unchanged or holds a warning. */
int config_text(FILE *file, const char *const names[], struct buf *out, char *why, size_t size);

#endif
