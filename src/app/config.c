#include "app/config.h"

#include <confuse.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "app/config_text.h"
#include "app/events.h"
#include "app/flag.h"
#include "app/file.h"
#include "app/repeats.h"
#include "kv_error.h"

#define SETTINGS_MAX 64u

/* One setting of the file, and the flag that it stands for. */
struct setting {
    const char *flag;
    int key;
    bool takes_value;
    char name[64]; /* the flag's, with '_' for '-' */
};

struct settings {
    const char *program;
    struct setting all[SETTINGS_MAX];
    size_t count;
    struct repeats repeats;
    char warning[200]; /* From config_text. */
};

static struct settings *being_read; /* libconfuse passes no argument to its callbacks. */

[[noreturn]] static void usage(const char *program, const char *text)
{
    fprintf(stderr, "%s: %s\nTry '%s --help'.\n", program, text, program);
    exit(2);
}

static void list_settings(const struct argp_option *options, struct settings *s)
{
    const struct argp_option *original = options;
    for (const struct argp_option *o = options; o->name || o->doc; o++) {
        if (!o->name) /* the heading of a group of options */
            continue;
        KV_ASSERT(s->count + 1 < SETTINGS_MAX);
        if (!(o->flags & OPTION_ALIAS)) /* which takes what the one before it does */
            original = o;
        if (o->key == CONFIG_KEY)
            continue;
        struct setting *one = &s->all[s->count++];
        *one = (struct setting){.flag = o->name, .key = original->key, .takes_value = original->arg != NULL};
        snprintf(one->name, sizeof one->name, "%s", o->name);
        for (char *p = one->name; *p; p++)
            if (*p == '-')
                *p = '_';
    }
}

static int on_assignment(cfg_t *cfg, cfg_opt_t *option)
{
    const struct setting *one = &being_read->all[option - cfg->opts];
    const char *value = one->takes_value              ? cfg_opt_getnstr(option, 0)
                        : cfg_opt_getnbool(option, 0) ? "true"
                                                      : "false";
    repeats_note(&being_read->repeats, one->key, value);
    return 0;
}

/* Settings as the flags they stand for. Returns how many. */
static int write_words(struct settings *s, cfg_t *cfg, char **words)
{
    int n = 0;
    for (size_t i = 0; i < s->count; i++) {
        const struct setting *one = &s->all[i];
        const char *text = one->takes_value ? cfg_getstr(cfg, one->name) : NULL;
        if (!text && (one->takes_value || !cfg_getbool(cfg, one->name)))
            continue;
        if (text) /* Among the names of one option, the last in the table wins, not the last in the file. */
            repeats_note(&s->repeats, one->key, text);
        if (asprintf(&words[n], "--%s%s%s", one->flag, text ? "=" : "", text ? text : "") < 0)
            usage(s->program, "out of memory");
        n++;
    }
    return n;
}

[[noreturn]] static void refuse(const struct settings *s, const char *path, const char *why)
{
    char text[4200];
    snprintf(text, sizeof text, "--config %s %s", path, why);
    usage(s->program, text);
}

/* The file as libconfuse reads it. */
static FILE *open_config(struct settings *s, const char *path, struct buf *content)
{
    char why[sizeof s->warning] = "";
    FILE *f = file_open(path);
    int rc = f ? config_text(f, content, why, sizeof why) : KV_E_IO;
    if (rc == KV_E_MALFORMED) {
        fprintf(stderr, "%s:%s\n", path, why);
        refuse(s, path, "is not understood");
    }
    memcpy(s->warning, why, sizeof why);
    if (rc == KV_OK)
        fclose(f);
    f = rc == KV_OK && buf_append_byte(content, '\n') == KV_OK ? fmemopen(content->data, content->len, "r")
                                                               : NULL;
    if (!f) {
        snprintf(why, sizeof why, "cannot be read: %s", strerror(errno));
        refuse(s, path, why);
    }
    return f;
}

static void read_config(struct settings *s, const char *path, const struct argp *parser, void *input)
{
    cfg_opt_t table[SETTINGS_MAX], end = CFG_END();
    char *words[SETTINGS_MAX + 1] = {(char *)s->program};
    struct buf content = {0};
    for (size_t i = 0; i < s->count; i++) {
        cfg_opt_t text = CFG_STR(s->all[i].name, NULL, CFGF_NODEFAULT),
                  flag = CFG_BOOL(s->all[i].name, cfg_false, CFGF_NONE);
        table[i] = s->all[i].takes_value ? text : flag;
    }
    table[s->count] = end;
    cfg_t *cfg = cfg_init(table, CFGF_NONE);
    FILE *f = open_config(s, path, &content);
    cfg->filename = strdup(path);
    for (size_t i = 0; i < s->count; i++)
        cfg_set_validate_func(cfg, s->all[i].name, on_assignment);
    being_read = s;
    int rc = cfg_parse_fp(cfg, f); /* prints line and reason of a mistake itself */
    being_read = NULL;
    fclose(f);
    buf_deinit(&content);
    if (rc != CFG_SUCCESS)
        refuse(s, path, "is not understood");
    int count = write_words(s, cfg, words + 1);
    argp_parse(parser, count + 1, words, ARGP_NO_HELP, NULL, input);
    for (int i = 1; i <= count; i++)
        free(words[i]);
    cfg_free(cfg);
}

static error_t find_config(int key, char *arg, struct argp_state *state)
{
    if (key == CONFIG_KEY)
        *(const char **)state->input = arg;
    return key == ARGP_KEY_ARG || key > 0 ? 0 : ARGP_ERR_UNKNOWN;
}

void config_warn(const char *text)
{
    log_line(&(struct log){.write = events_write}, LOG_WARN, "event=setting_suspect text=\"%s\"", text);
}

/* It is logged after the parser has set the format of the log. */
static char address_warning[512];

char *config_address(struct argp_state *state, const char *flag, const char *arg, enum address_use use,
                     const char **name)
{
    struct address_found found;
    const char *problem = address_resolve(arg, use, &found);
    if (problem)
        argp_error(state, "%s '%s': %s", flag, arg, problem);
    if (use == ADDRESS_TO_LISTEN && found.name[0] && found.is_loopback) {
        (void)snprintf(
            address_warning, sizeof address_warning,
            "%s %.260s means the loopback address %s on this machine, so other machines cannot reach it; "
            "correct /etc/hosts, or give an IP address",
            flag, arg, found.text);
    }
    if (name)
        *name = found.name[0] ? flag_keep(found.name) : NULL;
    return flag_keep(found.text);
}

void config_parse(const char *program, int argc, char **argv, const struct argp *parser, void *input)
{
    const char *path = NULL;
    struct argp finder = *parser;
    finder.parser = find_config;
    argp_parse(&finder, argc, argv, ARGP_NO_ERRS | ARGP_NO_HELP | ARGP_SILENT, NULL, &path);
    struct settings s = {.program = program, .repeats = {.options = parser->options, .file = path}};
    if (path) {
        list_settings(parser->options, &s);
        read_config(&s, path, parser, input);
    }
    argp_parse(parser, argc, argv, 0, NULL, input);
    if (s.warning[0])
        config_warn(s.warning);
    if (address_warning[0])
        config_warn(address_warning);
    repeats_report(&s.repeats, NULL, config_warn);
    struct repeats line = {.options = parser->options};
    repeats_note_line(&line, argc, argv);
    repeats_report(&line, NULL, config_warn);
}
