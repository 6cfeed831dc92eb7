/* kvcli load --replace: makes a prefix equal to a file, in one transaction. */
#ifndef CMD_KVCLI_DEPLOY_H
#define CMD_KVCLI_DEPLOY_H

#include "cmd/kvcli/data/deploy_plan.h"
#include "cmd/kvcli/data/records.h"
#include "cmd/kvcli/kvcli.h"

/* Checks the options of any load against --replace. Returns false after a usage message. */
bool deploy_check_options(const struct cli *cli);

/* Adds the current record. Returns KV_OK, or KV_E_MALFORMED with from->problem. */
int deploy_take(const struct cli *cli, struct deployment *d, struct records *from);

/* Lists the prefix, and writes or prints the differences. `is_listing` is as in struct records. Returns the exit status. */
int deploy_run(struct cli *cli, struct deployment *file, bool is_listing);

#endif
