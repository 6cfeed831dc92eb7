/* Values of flags, as all programs read them. One that is wrong ends the program, with a sentence. */
#ifndef CMD_SHARED_FLAG_H
#define CMD_SHARED_FLAG_H

#include <argp.h>
#include <stdbool.h>

#include "base/log.h"

bool flag_is_number(const char *arg, long min, long max);
long flag_number(struct argp_state *state, const char *flag, const char *arg, long min, long max);
enum log_level flag_log_level(struct argp_state *state, const char *arg);

/* Applies --log-format to the whole process. */
void flag_log_format(struct argp_state *state, const char *arg);
#define FLAG_LOG_FORMAT_HELP "Log name=value pairs, or one JSON object per line (default: text)"

/* Refuses an empty --tls-dir, which would turn TLS off. */
const char *flag_tls_dir(struct argp_state *state, const char *arg);

/* Applies --require-crl to every TLS directory that the process loads, including that of libkv. */
void flag_require_crl(void);
#define FLAG_REQUIRE_CRL_HELP "With TLS, do not start without crl.pem"

/* A copy for good: words of a settings file do not last. */
char *flag_keep(const char *arg);

#endif
