/* The labels at the beginning and the end of a client operation. A transaction's labels have details only for `key`. */
#ifndef CMD_KVSIM_EXPLAIN_OPERATION_TEXT_H
#define CMD_KVSIM_EXPLAIN_OPERATION_TEXT_H

#include "client/client.h"

bool txn_names_key(const struct kv_txn *txn, struct bytes key);

/* `order->request` must be set. */
void describe_order(const struct client_order *order, struct bytes key, struct buf *text);

/* `flags` are the operation's flags of enum entry_flag. */
void describe_done(const struct client_done *done, uint32_t flags, struct bytes key, struct buf *text);

#endif
