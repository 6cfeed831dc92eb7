/* Which members lack the cluster's newest access list, as one node knows it. */
#ifndef CMD_KVCLI_LIST_HOLDERS_H
#define CMD_KVCLI_LIST_HOLDERS_H

#include "base/buf.h"
#include "kv.h"

/* Appends their names, separated by spaces. It appends none if `witness` does not answer, or runs 0.8.0. */
void list_holders_lacking(struct kv *kv, const char *witness, uint32_t timeout_ms, struct buf *names);

#endif
