/* Log lines: one event a line, `level=info event=... key=value ...`. Pure code does not write them: it emits
 * an effect that carries the finished text, and the shell hands it to a `struct log`. */
#ifndef BASE_LOG_H
#define BASE_LOG_H

#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum log_level { LOG_DEBUG, LOG_INFO, LOG_WARN, LOG_ERROR };

const char *log_level_name(enum log_level level);

/* -1 when `name` is none of debug, info, warn, error. */
int log_level_parse(const char *name, enum log_level *out);

struct log {
    enum log_level least;                                             /* lines below it are dropped */
    void (*write)(enum log_level level, const char *text, void *arg); /* the sink; adds time and newline */
    void *arg;
};

void log_line(const struct log *log, enum log_level level, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* As vsnprintf, for such lines: what stands between the format's own quotes, as in text="%s", has a \ before each of its
 * quotes and backslashes, so that it ends where it should. False: not all of it fits. */
bool log_format(char *out, size_t size, const char *format, va_list args)
    __attribute__((format(printf, 3, 0)));

/* At most one line a minute per subject: returns 1 when the caller may log now. `*last_us` is the subject's
 * own memory, 0 at first; `*suppressed` counts what was held back and is to be reset by the caller when it
 * logs. */
int log_allowed(uint64_t now_us, uint64_t *last_us, uint64_t *suppressed);

/* One line a minute per subject. */
struct log_limit {
    uint64_t last_us;
    uint64_t suppressed;
};

/* A token bucket for events that clients cause, such as failed logins. It is zero at first. Give each kind of event a
 * bucket of its own, so that a flood of one kind cannot hide another. */
struct log_rate {
    uint64_t full_us; /* when the bucket will be full again */
    uint64_t suppressed;
};

#define LOG_RATE_BURST      100u
#define LOG_RATE_PER_SECOND 10u

/* As log_line, within the limit of `rate`. The first line after a gap ends with suppressed=N. */
void log_rated(const struct log *log, struct log_rate *rate, uint64_t now_us, enum log_level level,
               const char *format, ...) __attribute__((format(printf, 5, 6)));

#define LOG_LINE_MAX_BYTES 2048u

#endif
