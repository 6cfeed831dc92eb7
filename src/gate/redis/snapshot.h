/* Consistent reads of several keys. */
#ifndef GATE_REDIS_SNAPSHOT_H
#define GATE_REDIS_SNAPSHOT_H

#include "base/bytes.h"
#include "kv_txn.h"

struct command;

/* Reads up to KV_TXN_KEYS_MAX keys at one instant. Returns errors as kv_txn does. */
int snapshot_read(const struct command *c, const struct bytes *keys, uint32_t count, kv_txn_fn done,
                  void *arg);

/* Returns one key of a snapshot in the form of a get's result. */
struct kv_result snapshot_result(const struct kv_txn_entry *entry);

#endif
