/* A program's settings: by flags (argp), and by a file that --config names (libconfuse). One table serves
 * both: every setting is a word and a text, so whatever the file says can be said by flag, and a flag
 * wins. */
#ifndef CMD_SHARED_CONFIG_H
#define CMD_SHARED_CONFIG_H

#include <argp.h>

#include "app/address.h"

#define CONFIG_KEY 'c' /* of --config in the parser's options; the parser ignores it */

/* Gives the file's settings to the parser first, wherever --config stands on the line, and then the line.
 * Leaves with exit status 2 when something is wrong. */
void config_parse(const char *program, int argc, char **argv, const struct argp *parser, void *input);

/* Logs that a setting probably does not do what its author meant. Call it after config_parse, which sets the log's format. */
void config_warn(const char *text);

/* For a parser: returns [HOST:]PORT with the host name resolved, as address_parse takes it. The caller owns the text.
 * config_parse warns if a listener's name means loopback. `name`, unless NULL, gets the host name, or NULL for an IP address. */
char *config_address(struct argp_state *state, const char *flag, const char *arg, enum address_use use,
                     const char **name);

#endif
