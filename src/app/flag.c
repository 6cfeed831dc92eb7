#include "app/flag.h"

#include <stdlib.h>
#include <string.h>

#include "app/events.h"

bool flag_is_number(const char *arg, long min, long max)
{
    char *end;
    long v = strtol(arg, &end, 10);
    return *arg != 0 && *end == 0 && v >= min && v <= max;
}

long flag_number(struct argp_state *state, const char *flag, const char *arg, long min, long max)
{
    if (!flag_is_number(arg, min, max))
        argp_error(state, "%s '%s': expected a number from %ld to %ld", flag, arg, min, max);
    return strtol(arg, NULL, 10);
}

enum log_level flag_log_level(struct argp_state *state, const char *arg)
{
    enum log_level level = LOG_INFO;
    if (log_level_parse(arg, &level) != 0)
        argp_error(state, "--log '%s': expected debug, info, warn or error", arg);
    return level;
}

void flag_log_format(struct argp_state *state, const char *arg)
{
    if (strcmp(arg, "text") != 0 && strcmp(arg, "json") != 0)
        argp_error(state, "--log-format '%s': expected text or json", arg);
    events_set_format(strcmp(arg, "json") == 0 ? EVENTS_JSON : EVENTS_TEXT);
}

const char *flag_tls_dir(struct argp_state *state, const char *arg)
{
    if (!*arg)
        argp_error(state, "--tls-dir (or --keys) must not be empty; is a variable unset? To run without TLS, "
                          "leave the setting out");
    return arg;
}

void flag_require_crl(void)
{
    if (setenv("KV_TLS_REQUIRE_CRL", "1", 1) != 0)
        exit(1);
}

char *flag_keep(const char *arg)
{
    char *copy = strdup(arg);
    if (!copy)
        exit(1);
    return copy;
}
