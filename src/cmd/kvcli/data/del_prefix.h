/* del --prefix: deletes every key that a scan of the prefix lists, except locks that are in use. */
#ifndef CMD_KVCLI_DEL_PREFIX_H
#define CMD_KVCLI_DEL_PREFIX_H

#include "cmd/kvcli/kvcli.h"

/* Returns the exit status. */
int cli_del_prefix(struct cli *cli);

#endif
