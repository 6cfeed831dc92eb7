/* Which words of a line are options, and which are what the command works on. getopt takes each that begins
 * with '-' for an option; a value may be -5 or -Xmx1g. */
#ifndef CMD_KVCLI_LINE_H
#define CMD_KVCLI_LINE_H

#include <argp.h>
#include <stdbool.h>
#include <stdint.h>

/* What a command takes. */
struct line_need {
    int least, most;  /* The number of its arguments. */
    uint64_t options; /* The bits of its own options. */
};

struct line_grammar {
    const struct argp_option *options;
    uint64_t (*bit_of)(const struct argp_option *o); /* Returns 0 for a global option. */
    /* `next` is the word after the command, or NULL. */
    struct line_need (*need)(const char *command, const char *next);
};

/* An option that stands in the place of a missing argument, as after an unset shell variable. */
struct line_gap {
    const char *word;   /* That option, "" at the end of the line, or NULL if there is no gap. */
    const char *option; /* The option that lacks its argument, or NULL if the command does. */
    char *command;      /* It is NULL if the line has no command, or has "--" before it. */
};

/* Whether one letter is extra, missing, wrong, or swapped with the next letter. */
bool line_is_typo(const char *word, const char *name);

/* Copies the words of a line to `out` (2 * `argc` + 2 places): the program, the options, "--", the command and its arguments.
 * Returns their number. The line must not be run if `gap->word` is set.
 *
 * A global option or an option of the command is an argument only after "--". Other words that begin with '-' are options
 * before the command. After it,
 *   - a word that is no option is an argument while arguments are missing, or if it is a number, unless it is a misspelt option;
 *   - another command's option is an argument only if it follows one, and one is still missing: `put KEY --limit`. */
int line_sort(const struct line_grammar *grammar, int argc, char **argv, char **out, struct line_gap *gap);

#endif
