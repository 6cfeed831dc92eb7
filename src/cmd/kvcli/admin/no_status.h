/* Advice for an operator who gets no status at all, because no node answers or because the hub is down. */
#ifndef CMD_KVCLI_NO_STATUS_H
#define CMD_KVCLI_NO_STATUS_H

#include "cmd/kvcli/kvcli.h"

struct no_status {
    enum {
        NO_STATUS_OTHER,
        NO_STATUS_NO_NODE,
        NO_STATUS_NO_LOCAL_NODE,
        NO_STATUS_NO_HUB,
        NO_STATUS_EXPIRED
    } cause;
};

/* Reports the failure of kv_status, records its cause, and returns the exit status. */
int no_status_fail(struct no_status *failure, const struct cli *cli, const struct kv_status *s);

/* Prints the next step, if there is one. It waits for nodes, so a callback must not call it. */
void no_status_advise(const struct no_status *failure, const struct cli *cli);

#endif
