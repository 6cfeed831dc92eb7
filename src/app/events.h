/* What a server says of itself while it runs. */
#ifndef CMD_SHARED_EVENTS_H
#define CMD_SHARED_EVENTS_H

#include "base/log.h"

/* Of a struct log: to standard error, one event a line. `node`: its name, or NULL. */
void events_write(enum log_level level, const char *text, void *node);

/* Makes every later line of this process a JSON object, or name=value pairs. */
enum events_format { EVENTS_TEXT, EVENTS_JSON };
void events_set_format(enum events_format format);

#endif
