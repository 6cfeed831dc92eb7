/* Warnings about an option that is given several times with different values. Only the last value counts, and released
 * scripts and configuration files may rely on that, so a repetition is not an error. */
#ifndef APP_REPEATS_H
#define APP_REPEATS_H

#include <argp.h>

#include "base/buf.h"

/* A flag of struct argp_option, above argp's own: on a command line, the option's values add up. */
#define OPTION_REPEATABLE 0x1000

typedef bool (*option_test)(const struct argp_option *option);

struct repeats {
    const struct argp_option *options;
    const char *file; /* The configuration file, or NULL for the command line. */
    struct repeat *seen;
};

/* Records a value. The latest value of a key is the one that counts. */
void repeats_note(struct repeats *r, int key, const char *value);

/* Records the values of a command line that has been parsed successfully. */
void repeats_note_line(struct repeats *r, int argc, char **argv);

/* Passes one sentence to `warn` for each repeated option that `matters` (NULL: all do), and frees the records. */
void repeats_report(struct repeats *r, option_test matters, void (*warn)(const char *text));

/* Checks the command line of a tool, and warns on standard error. */
void repeats_check_line(const struct argp_option *options, option_test matters, int argc, char **argv);

/* Whether the option takes several values with commas between them. */
bool option_takes_list(const struct argp_option *option);

#endif
