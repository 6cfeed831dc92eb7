/* Converts a log line of name=value pairs to one JSON object. */
#ifndef CMD_SHARED_EVENTS_JSON_H
#define CMD_SHARED_EVENTS_JSON_H

#include <stddef.h>

/* In the worst case, every byte of the line becomes a six-byte escape sequence. */
#define EVENTS_JSON_BYTES(line_bytes) (6 * (line_bytes) + 16)

/* Every value becomes a string, so that the type of a field never depends on what a user sent. `out` has room for
 * EVENTS_JSON_BYTES(strlen(line)). The function allocates nothing, because it also reports a lack of memory. */
void events_json(const char *line, char *out);

#endif
