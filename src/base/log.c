/* Formatting of log lines and the limit of one a minute; where lines go is the sink's business. */
#include "base/log.h"

#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

enum { LOG_FORMAT_MAX_BYTES = 1024 };

#define LOG_ALLOWED_EVERY_US UINT64_C(60000000)

static const char *const level_names[] = {
    [LOG_DEBUG] = "debug",
    [LOG_INFO] = "info",
    [LOG_WARN] = "warn",
    [LOG_ERROR] = "error",
};

enum { LEVEL_COUNT = sizeof level_names / sizeof level_names[0] };

const char *log_level_name(enum log_level level)
{
    return (unsigned)level < LEVEL_COUNT ? level_names[level] : "unknown";
}

int log_level_parse(const char *name, enum log_level *out)
{
    for (unsigned i = 0; i < LEVEL_COUNT; i++) {
        if (strcmp(name, level_names[i]) == 0) {
            *out = (enum log_level)i;
            return 0;
        }
    }
    return -1;
}

/* Where the format's own `quote` is in what it prints: behind all that the part before it prints. */
static size_t place_of(const char *quote, const char *format, va_list args)
{
    char part[LOG_FORMAT_MAX_BYTES];
    size_t len = (size_t)(quote - format);
    va_list again;
    len = len < sizeof part ? len : sizeof part - 1;
    memcpy(part, format, len);
    part[len] = 0;
    va_copy(again, args);
    int place = vsnprintf(NULL, 0, part, again);
    va_end(again);
    return place < 0 ? 0 : (size_t)place;
}

bool log_format(char *out, size_t size, const char *format, va_list args)
{
    char text[LOG_LINE_MAX_BYTES];
    const char *quote = strchr(format, '"');
    size_t place = quote ? place_of(quote, format, args) : 0, n = 0, i = 0;
    bool quoted = false;
    va_list again;
    va_copy(again, args);
    int len = vsnprintf(text, sizeof text, format, again);
    va_end(again);
    for (; len > 0 && text[i] && n + 2 < size; i++) {
        if (quote && i == place) {
            quoted = !quoted;
            quote = strchr(quote + 1, '"');
            place = quote ? place_of(quote, format, args) : 0;
        } else if (quoted && (text[i] == '"' || text[i] == '\\')) {
            out[n++] = '\\';
        }
        out[n++] = text[i];
    }
    out[n] = 0;
    return len < 0 || len == (int)i;
}

/* One event stays one line, and a peer's name cannot send control sequences to the terminal on which the log
 * is read. */
static void mask_control_bytes(char *text)
{
    for (; *text; text++)
        if ((unsigned char)*text < 0x20 || *text == 0x7f)
            *text = '?';
}

static void write_line(const struct log *log, enum log_level level, uint64_t suppressed, const char *format,
                       va_list args) __attribute__((format(printf, 4, 0)));

static void write_line(const struct log *log, enum log_level level, uint64_t suppressed, const char *format,
                       va_list args)
{
    char text[LOG_LINE_MAX_BYTES];
    if (!log_format(text, sizeof text, format, args))
        memcpy(text + strlen(text) - 3, "...", 3);
    size_t len = strlen(text);
    if (suppressed)
        (void)snprintf(text + len, sizeof text - len, " suppressed=%llu", (unsigned long long)suppressed);
    mask_control_bytes(text);
    log->write(level, text, log->arg);
}

void log_line(const struct log *log, enum log_level level, const char *format, ...)
{
    if (!log || !log->write || level < log->least)
        return;
    va_list args;
    va_start(args, format);
    write_line(log, level, 0, format, args);
    va_end(args);
}

void log_rated(const struct log *log, struct log_rate *rate, uint64_t now_us, enum log_level level,
               const char *format, ...)
{
    const uint64_t cost_us = 1000000 / LOG_RATE_PER_SECOND;
    if (!log || !log->write || level < log->least)
        return;
    uint64_t full_us = (rate->full_us > now_us ? rate->full_us : now_us) + cost_us;
    if (full_us - now_us > LOG_RATE_BURST * cost_us) {
        rate->suppressed++;
        return;
    }
    va_list args;
    va_start(args, format);
    write_line(log, level, rate->suppressed, format, args);
    va_end(args);
    *rate = (struct log_rate){.full_us = full_us};
}

int log_allowed(uint64_t now_us, uint64_t *last_us, uint64_t *suppressed)
{
    if (*last_us != 0 && now_us < *last_us + LOG_ALLOWED_EVERY_US) {
        ++*suppressed;
        return 0;
    }
    *last_us = now_us ? now_us : 1; /* 0 means never */
    return 1;
}
