#include "app/events.h"

#include <stdio.h>
#include <time.h>

#include "app/events_json.h"

#define LINE_BYTES (LOG_LINE_MAX_BYTES + 256) /* with the time, the level and the node's name */

static enum events_format current_format;

void events_set_format(enum events_format format)
{
    current_format = format;
}

void events_write(enum log_level level, const char *text, void *node)
{
    struct timespec t;
    struct tm tm;
    char when[32], line[LINE_BYTES], json[EVENTS_JSON_BYTES(LINE_BYTES)];
    clock_gettime(CLOCK_REALTIME, &t);
    gmtime_r(&t.tv_sec, &tm);
    strftime(when, sizeof when, "%Y-%m-%dT%H:%M:%S", &tm);
    snprintf(line, sizeof line, "time=%s.%03ldZ level=%s%s%s %s", when, t.tv_nsec / 1000000,
             log_level_name(level), node ? " node=" : "", node ? (const char *)node : "", text);
    if (current_format == EVENTS_JSON)
        events_json(line, json);
    fprintf(stderr, "%s\n", current_format == EVENTS_JSON ? json : line);
}
