#include "cmd/kvcli/line.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

static bool is_option_like(const char *word)
{
    return word[0] == '-' && word[1];
}

static bool is_end(const struct argp_option *o)
{
    return !o->name && !o->doc;
}

/* Returns the next option from `o` on whose name is that of the long option `word`, or with `abbreviated` begins with it. */
static const struct argp_option *find_long(const struct argp_option *o, const char *word, bool abbreviated)
{
    size_t n = strcspn(word + 2, "=");
    for (; !is_end(o); o++)
        if (n > 0 && o->name && strncmp(o->name, word + 2, n) == 0 && (abbreviated || !o->name[n]))
            return o;
    return NULL;
}

static const struct argp_option *find_short(const struct argp_option *o, char letter)
{
    for (; !is_end(o); o++)
        if (o->name && o->key == letter)
            return o;
    return NULL;
}

/* How many words an option takes, itself included; 0: it is none. A long one may be cut short, as getopt_long
 * allows; which is meant, and whether it is clear, argp says. */
static int span(const struct argp_option *options, const char *word)
{
    if (word[1] == '-') {
        const struct argp_option *o = find_long(options, word, false);
        o = o ? o : find_long(options, word, true);
        if (!o)
            return strcmp(word, "--help") == 0;
        return o->arg && !strchr(word, '=') ? 2 : 1;
    }
    for (const char *p = word + 1; *p; p++) {
        const struct argp_option *o = find_short(options, *p);
        if (!o)
            return 0;
        if (o->arg)
            return p[1] ? 1 : 2;
    }
    return 1;
}

static bool of_all_programs(const char *word)
{
    return strcmp(word, "-V") == 0 || strcmp(word, "-?") == 0 || strcmp(word, "--version") == 0 ||
           strcmp(word, "--usage") == 0;
}

static bool is_number(const char *word)
{
    return isdigit((unsigned char)word[1]) || (word[1] == '.' && isdigit((unsigned char)word[2]));
}

/* Where the words of a line go. */
struct sorting {
    const struct line_grammar *grammar;
    struct line_need need;
    int argc;
    char **argv;
    char **out, **words; /* options; what the command works on */
    int option_count, word_count;
    struct line_gap *gap;
};

static bool takes(const struct sorting *s, const struct argp_option *o)
{
    uint64_t bit = s->grammar->bit_of(o);
    return !bit || (bit & s->need.options);
}

/* getopt reads -rf and -noverify as -r and -n with an argument. Short options take only a number or HOST:PORT, though. */
static bool may_be_attached(const char *text)
{
    return !text[strspn(text, "0123456789")] || strchr(text, ':');
}

/* Whether the word is a global option or an option of this command, in any spelling, or the "--" that ends the options. */
static bool is_own(const struct sorting *s, const char *word)
{
    const struct argp_option *options = s->grammar->options, *o;
    if (strcmp(word, "--") == 0 || strcmp(word, "--help") == 0 || of_all_programs(word))
        return true;
    if (!is_option_like(word) || span(options, word) == 0)
        return false;
    if (word[1] == '-') {
        bool abbreviated = !find_long(options, word, false);
        for (o = options; (o = find_long(o, word, abbreviated)) != NULL; o++)
            if (takes(s, o))
                return true;
        return false;
    }
    for (const char *p = word + 1; *p; p++) {
        o = find_short(options, *p);
        if (!takes(s, o))
            return false;
        if (o->arg)
            return may_be_attached(p + 1);
    }
    return true;
}

static bool same_letter(char typed, char lower)
{
    return tolower((unsigned char)typed) == lower;
}

bool line_is_typo(const char *word, const char *name)
{
    for (; *word && same_letter(*word, *name); word++)
        name++;
    if (!*word || !*name)
        return strlen(word) + strlen(name) == 1;
    return strcasecmp(word + 1, name) == 0 || strcasecmp(word, name + 1) == 0 ||
           strcasecmp(word + 1, name + 1) == 0 ||
           (same_letter(word[0], name[1]) && same_letter(word[1], name[0]) &&
            strcasecmp(word + 2, name + 2) == 0);
}

/* As an argument, a misspelt condition would make the write unconditional. Other programs' options remain valid values. */
static bool is_misspelt(const struct sorting *s, const char *word)
{
    char name[32];
    if (strncmp(word, "--", 2) != 0)
        return false;
    (void)snprintf(name, sizeof name, "%.*s", (int)strcspn(word + 2, "="), word + 2);
    for (const struct argp_option *o = s->grammar->options; !is_end(o); o++) {
        if (!o->name || (o->flags & OPTION_HIDDEN) || !takes(s, o))
            continue;
        if (line_is_typo(name, o->name) || (strncmp(name, "if-", 3) == 0 && strncmp(o->name, "if-", 3) == 0))
            return true;
    }
    return false;
}

static void note_gap(const struct sorting *s, const char *option, const char *word)
{
    if (s->gap->word)
        return;
    s->gap->option = option;
    s->gap->word = word;
}

/* Copies the option at `i`, which spans `n` words. Returns the index of its last word. */
static int take_option(struct sorting *s, int i, int n)
{
    s->out[s->option_count++] = s->argv[i];
    if (n < 2)
        return i;
    if (i + 1 == s->argc) { /* The option would take the "--" that line_sort appends. */
        note_gap(s, s->argv[i], "");
        return i;
    }
    if (is_own(s, s->argv[i + 1]))
        note_gap(s, s->argv[i], s->argv[i + 1]);
    s->out[s->option_count++] = s->argv[i + 1];
    return i + 1;
}

/* One pass over the line, whose command stands at `at`; `literal`: the index of an option that is a word; 0: none.
 * Returns where the last word stood. */
static int pass(struct sorting *s, int at, int literal)
{
    const struct argp_option *options = s->grammar->options;
    int last = at;
    bool open = true; /* no -- yet */
    s->option_count = 1;
    s->word_count = 0;
    s->gap->word = NULL;
    for (int i = 1; i < at; i++)
        i = take_option(s, i, span(options, s->argv[i]));
    for (int i = at + 1; i < s->argc; i++) {
        char *word = s->argv[i];
        if (open && strcmp(word, "--") == 0) {
            open = false;
            continue;
        }
        if (open && i != literal && is_option_like(word)) {
            int n = span(options, word);
            bool has_room = s->word_count < s->need.most;
            if (of_all_programs(word)) {
                if (has_room)
                    note_gap(s, NULL, word);
            } else if (n > 0 || is_misspelt(s, word) ||
                       (s->word_count >= s->need.least && !(has_room && is_number(word)))) {
                i = take_option(s, i, n);
                continue;
            }
        }
        s->words[s->word_count++] = word;
        last = i;
    }
    return last;
}

int line_sort(const struct line_grammar *grammar, int argc, char **argv, char **out, struct line_gap *gap)
{
    struct sorting s = {.grammar = grammar,
                        .need.options = UINT64_MAX,
                        .argc = argc,
                        .argv = argv,
                        .out = out,
                        .words = out + argc + 2,
                        .gap = gap};
    int at = 1;
    while (at < argc && is_option_like(argv[at]) && strcmp(argv[at], "--") != 0) {
        int n = span(grammar->options, argv[at]);
        at += n ? n : 1;
    }
    at = at < argc ? at : argc;
    out[0] = argv[0];
    *gap = (struct line_gap){0};
    if (at == argc || strcmp(argv[at], "--") == 0) { /* No word has to move. */
        s.argc = at;
        (void)pass(&s, at, 0);
        memcpy(out, argv, (size_t)argc * sizeof *out);
        return argc;
    }
    gap->command = argv[at];
    s.need = grammar->need(argv[at], at + 1 < argc ? argv[at + 1] : NULL);
    int next = pass(&s, at, 0) + 1;
    if (s.word_count > 0 && s.word_count < s.need.least && next < argc) {
        if (is_own(&s, argv[next]))
            note_gap(&s, NULL, argv[next]);
        else if (span(grammar->options, argv[next]) > 0 || !is_misspelt(&s, argv[next]))
            (void)pass(&s, at, next);
    }
    out[s.option_count++] = (char *)"--";
    out[s.option_count++] = argv[at];
    memmove(out + s.option_count, s.words, (size_t)s.word_count * sizeof *out);
    return s.option_count + s.word_count;
}
