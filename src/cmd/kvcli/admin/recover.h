/* `kvcli recover` continues a cluster without the members that are lost for good. */
#ifndef CMD_KVCLI_RECOVER_H
#define CMD_KVCLI_RECOVER_H

struct cli;

int cmd_recover(struct cli *cli);

#endif
