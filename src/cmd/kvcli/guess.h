/* Works out what a user has meant by a word that names no command or no node. */
#ifndef CMD_KVCLI_GUESS_H
#define CMD_KVCLI_GUESS_H

#include "cmd/kvcli/kvcli.h"
#include "model/limits.h"

/* Reports an unknown command, with the command that was probably meant. Returns EXIT_USAGE. */
int guess_command(const struct cli *cli, const char *word);

/* Returns the node that --via means. A number such as 2 stands for n2, which is written to `name`, unless a member has that
 * number as its name. */
const char *guess_via(const struct cli *cli, char name[NAME_MAX_BYTES + 1]);

#endif
