/* Settings files as people type them, made into what libconfuse reads: there a value without quotes ends at
 * the first = or ${...}, and a mistake in a line is told of the next one. */
#ifndef CMD_SHARED_CONFIG_TEXT_H
#define CMD_SHARED_CONFIG_TEXT_H

#include <stdio.h>

#include "base/buf.h"

/* Appends the file to `out` with as many lines. Each line is empty, a comment, or `NAME = VALUE`. The name becomes lower case
 * with _ for -, and a bare value gets quotes. Returns KV_E_IO (errno), or KV_E_MALFORMED with the line's number and the cause in
 * `why`. After success, `why` is unchanged or holds a warning. */
int config_text(FILE *file, struct buf *out, char *why, size_t size);

#endif
