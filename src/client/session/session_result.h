/* Fills the result of a request that a session holds. */
#ifndef CLIENT_SESSION_RESULT_H
#define CLIENT_SESSION_RESULT_H

#include "client/session/session_lookup.h"

/* Gives a read the row that a lookup found, with the numbers and the trace of its source. KV_E_CORRUPT, KV_E_NO_MEMORY. */
int session_result_read(struct client *c, struct client_request *r, const struct lookup_result *found,
                        uint64_t now_us);

/* Gives a read the status, the numbers and the trace of `source`, which may only be released afterwards. */
void session_result_copy(struct client_request *r, struct client_request *source);

/* Replaces any result by a failure. A write that has been applied ends with an unknown outcome. `why` is copied. */
void session_result_failure(struct client_request *r, int status, const char *why);

#endif
