/* Requests with KV_PATIENT. When such a request has waited for locks for half of its time, its coordinator reports whether the
 * queue can still move. If it can, the request is sent again with a whole timeout.
 *
 * The Redis gateway needs this distinction, because only a lock that cannot be resolved justifies working
 * key by key. A request gets no new timeout once the resolver has failed on the current lock, or after
 * CLIENT_PATIENCE_US. A patient transaction also gets a whole timeout for each of its rounds.
 *
 * A handle may limit the wait. The request then ends with KV_E_AGAIN, which the gateway can tell from a lock that is stuck. */
#ifndef CLIENT_PATIENCE_H
#define CLIENT_PATIENCE_H

#include "model/message.h"

#define CLIENT_PATIENCE_US UINT64_C(60000000)

struct client;
struct client_request;

void client_limit_lock_wait(struct client *c, uint32_t limit_ms); /* As kv_limit_lock_wait. */

/* Whether the request's timeout may still begin anew. */
bool client_is_patient(const struct client_request *r);

/* Returns true if the response invites the request to wait longer, which it then does up to the handle's limit. */
bool client_waits_longer(struct client *c, uint64_t now_us, struct client_request *r,
                         const struct msg_response *m);

#endif
