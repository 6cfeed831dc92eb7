/* Transactions in JSON: the body of POST /txn, and the result that the gateway and kvcli --json share. */
#ifndef CMD_SHARED_JSON_TXN_H
#define CMD_SHARED_JSON_TXN_H

#include "report/json.h"
#include "report/txn_draft.h"

/* Adds the items of a JSON text to the draft. A failure sets the draft's `error`. */
int json_txn_parse(struct bytes text, struct txn_draft *draft);

const char *txn_outcome_word(enum kv_txn_outcome outcome);

/* The size of the values in the result. */
size_t txn_result_bytes(const struct kv_txn_result *result);

/* Returns a new reference to the state of one key. */
json_t *json_txn_entry(const struct kv_txn_entry *entry, bool with_value);

/* Returns a new reference. Without `with_values`, the entries have everything but the values. */
json_t *json_txn_result(const struct kv_txn_result *result, bool with_values);

#endif
