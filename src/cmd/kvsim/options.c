#include "cmd/kvsim/options.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "app/repeats.h"
#include "sim/describe.h"

struct taking {
    kvsim_take *take;
    void *to;
    const struct argp_option *options;
};

static char expected[512];

bool kvsim_expected(const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)vsnprintf(expected, sizeof expected, format, args);
    va_end(args);
    return false;
}

static void refuse(const struct argp_state *state, const struct argp_option *o, int key, const char *value)
{
    while (o->key != key)
        o++;
    if (strchr(o->arg, '|'))
        (void)kvsim_expected("one of %s", o->arg);
    argp_error(state, "invalid value '%s' for --%s%s%s", value, o->name, expected[0] ? "; expected " : "",
               expected);
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
    const struct taking *t = state->input;
    if (key == ARGP_KEY_ARG)
        argp_error(state, "unexpected argument '%s'", arg);
    if (key >= ARGP_KEY_END || key == ARGP_KEY_ARG)
        return ARGP_ERR_UNKNOWN;
    if (!t->take(key, arg, t->to))
        refuse(state, t->options, key, arg);
    return 0;
}

void kvsim_options(const char *name, const struct argp_option *options, const char *doc, kvsim_take *take,
                   int argc, char **argv, void *to)
{
    const struct argp argp = {options, parse, NULL, doc, NULL, NULL, NULL};
    struct taking t = {take, to, options};
    char copy[32];
    (void)snprintf(copy, sizeof copy, "%s", name);
    argv[0] = copy;
    argp_err_exit_status = 2;
    (void)argp_parse(&argp, argc, argv, 0, NULL, &t);
    repeats_check_line(options, option_takes_list, argc, argv);
}

bool take_part(const char **text, char end_char, uint64_t min, uint64_t max, uint64_t *out)
{
    char *end;
    *out = strtoull(*text, &end, 10);
    if (**text < '0' || **text > '9' || *end != end_char || *out < min || *out > max)
        return kvsim_expected("an integer from %llu to %llu", (unsigned long long)min,
                              (unsigned long long)max);
    *text = *end ? end + 1 : end;
    return true;
}

bool take_u64(const char *text, uint64_t min, uint64_t max, uint64_t *out)
{
    return take_part(&text, '\0', min, max, out);
}

bool take_u32(const char *text, uint32_t min, uint32_t max, uint32_t *out)
{
    uint64_t v;
    if (!take_u64(text, min, max, &v))
        return false;
    *out = (uint32_t)v;
    return true;
}

static bool expect_workloads(void)
{
    struct buf names = {0};
    for (uint32_t i = 0; i < WORKLOAD_COUNT; i++)
        text_printf(&names, "%s%s", i ? ", " : "", run_workload_name((enum run_workload)i));
    (void)kvsim_expected("one of %s", (const char *)names.data);
    buf_deinit(&names);
    return false;
}

bool take_workload(const char *name, enum run_workload *out)
{
    for (uint32_t i = 0; i < WORKLOAD_COUNT; i++) {
        if (strcmp(name, run_workload_name((enum run_workload)i)) == 0) {
            *out = (enum run_workload)i;
            return true;
        }
    }
    return expect_workloads();
}
