/* The response of a committed transaction that has read large values, or of a consistent listing.
 *
 * The JSON text can be six times as long as the values, and a transaction may read one key thousands of times. The stream
 * therefore keeps one copy of each value, which counts against --memory, and writes the text as the client reads it. */
#ifndef GATE_HTTP_TXN_STREAM_H
#define GATE_HTTP_TXN_STREAM_H

#include "gate/httpd/handler.h"
#include "kv_txn.h"

/* Answers with the object of json_txn_result. Returns false, without an answer, if an allocation has failed. */
bool txn_stream_answer(struct http_request *q, const struct kv_txn_result *result);

/* The same for the object `head`, to which it adds the entries as the array `name`. Takes the reference to `head`. */
bool txn_stream_entries(struct http_request *q, json_t *head, const char *name,
                        const struct kv_txn_entry *entries, uint32_t count);

#endif
