/* The commands replication and datacenter. */
#ifndef CMD_KVCLI_REPLICATION_H
#define CMD_KVCLI_REPLICATION_H

#include "cmd/kvcli/kvcli.h"
#include "kv_datacenter.h"

int cmd_replication(struct cli *cli);
int cmd_datacenter(struct cli *cli);

/* Prints one line with the factors, such as "replication factor eu=3,us=1, changing to eu=3,us=3". */
void replication_print(const struct kv_datacenters *all);

#endif
