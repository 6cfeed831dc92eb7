/* See repeats.h. Without memory, a warning is lost or incomplete. */
#include "app/repeats.h"

#include <errno.h>
#include <stdlib.h>

#include "kv_error.h"

struct repeat {
    struct repeat *next;
    const struct argp_option *option;
    struct buf last, all; /* `all` has commas between the values. */
};

bool option_takes_list(const struct argp_option *option)
{
    return option->arg && (strstr(option->arg, ",...") || strcmp(option->arg, "LIST") == 0);
}

static const struct argp_option *find_option(const struct argp_option *options, int key)
{
    while (options->key != key)
        options++;
    return options;
}

void repeats_note(struct repeats *r, int key, const char *value)
{
    struct repeat **at = &r->seen;
    while (*at && (*at)->option->key != key)
        at = &(*at)->next;
    struct repeat *seen = *at ? *at : calloc(1, sizeof *seen);
    if (!seen || (*at && bytes_eq(buf_bytes(&seen->last), bytes_str(value))))
        return;
    seen->option = find_option(r->options, key);
    (void)buf_set(&seen->last, bytes_str(value));
    (void)buf_printf(&seen->all, "%s%s", *at ? "," : "", value);
    *at = seen;
}

static error_t note_option(int key, char *arg, struct argp_state *state)
{
    struct repeats *r = state->input;
    if (arg && key != ARGP_KEY_ARG && !(find_option(r->options, key)->flags & OPTION_REPEATABLE))
        repeats_note(r, key, arg);
    return 0;
}

void repeats_note_line(struct repeats *r, int argc, char **argv)
{
    int options = 0;
    for (int i = 1; i < argc && strcmp(argv[i], "--") != 0; i++)
        options += argv[i][0] == '-';
    if (options > 1) /* Most lines at kvcli's prompt need no second parse. */
        (void)argp_parse(&(struct argp){.options = r->options, .parser = note_option}, argc, argv,
                         ARGP_SILENT, NULL, r);
}

static int describe(const struct repeats *r, const struct repeat *seen, struct buf *out)
{
    const char *all = (const char *)seen->all.data, *last = all + seen->all.len - seen->last.len;
    char name[64];
    (void)snprintf(name, sizeof name, "%s%s", r->file ? "" : "--", seen->option->name);
    for (char *dash; r->file && (dash = strchr(name, '-')) != NULL;)
        *dash = '_';
    int rc = buf_printf(out, "%s is repeated%s%s, and only '%s' counts; ", name, r->file ? " in " : "",
                        r->file ? r->file : "", last);
    if (rc != KV_OK)
        return rc;
    /* An argument such as N|NAME=N,... is a list only in its second form. */
    if (option_takes_list(seen->option) && (!strchr(seen->option->arg, '|') || strchr(last, '=')))
        return buf_printf(out, "to use all values, write %s%s'%s'", name, r->file ? " = " : " ", all);
    return buf_printf(out, "give it only once");
}

void repeats_report(struct repeats *r, option_test matters, void (*warn)(const char *text))
{
    while (r->seen) {
        struct repeat *seen = r->seen;
        struct buf text = {0};
        if (seen->all.len > seen->last.len && (!matters || matters(seen->option)) &&
            describe(r, seen, &text) == KV_OK)
            warn((const char *)text.data);
        r->seen = seen->next;
        buf_deinit(&text);
        buf_deinit(&seen->last);
        buf_deinit(&seen->all);
        free(seen);
    }
}

static void print_warning(const char *text)
{
    (void)fprintf(stderr, "%s: warning: %s\n", program_invocation_short_name, text);
}

void repeats_check_line(const struct argp_option *options, option_test matters, int argc, char **argv)
{
    struct repeats r = {.options = options};
    repeats_note_line(&r, argc, argv);
    repeats_report(&r, matters, print_warning);
}
