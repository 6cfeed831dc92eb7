/* /counter/KEY and /set/KEY, and the causal writes of /kv/KEY. */
#ifndef GATE_HTTP_MERGEABLE_H
#define GATE_HTTP_MERGEABLE_H

#include "gate/http/http.h"
#include "kv_causal.h"

#define HTTP_HEADER_CONTEXT "Gureum-Context"

/* The handlers of all methods of these routes. */
void http_counter(struct http_request *q);
void http_set(struct http_request *q);

/* Answers a read that found several siblings with 300 Multiple Choices. */
void http_answer_siblings(struct http_request *q, const struct kv_causal_result *r);

/* In http_kv.c: reads the quorum parameters of the query. Returns false after an answer. */
bool http_take_request(struct http_request *q, struct kv_request *out);

#endif
