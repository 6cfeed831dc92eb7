/* The options of kvsim's commands: argp, and numbers as decimal digits and nothing else. */
#ifndef CMD_KVSIM_OPTIONS_H
#define CMD_KVSIM_OPTIONS_H

#include <argp.h>
#include <stdbool.h>
#include <stdint.h>

#include "sim/run.h"

/* Hands each option to `take`; ends the program after --help, or with 2 after a sentence when it is refused:
 * not taken, or more words than options. `name`: "kvsim growth". */
typedef bool kvsim_take(int option, const char *text, void *to);
void kvsim_options(const char *name, const struct argp_option *options, const char *doc, kvsim_take *take,
                   int argc, char **argv, void *to);

/* Notes what the option accepts, for the error message, and returns false. */
bool kvsim_expected(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* False: no number, or not in [min, max]. take_part takes the one at the start of *text, which ends with
 * `end_char`; *text is then behind that, or at the end. */
bool take_part(const char **text, char end_char, uint64_t min, uint64_t max, uint64_t *out);
bool take_u64(const char *text, uint64_t min, uint64_t max, uint64_t *out);
bool take_u32(const char *text, uint32_t min, uint32_t max, uint32_t *out);

bool take_workload(const char *name, enum run_workload *out);

#endif
