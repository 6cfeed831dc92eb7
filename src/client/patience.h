/* Requests with KV_PATIENT. When such a request has waited for locks for half of its time, its coordinator reports whether the
 * queue can still move. If it can, the request is sent again with a whole timeout.
 *
 * The Redis gateway needs this distinction, because only a lock that cannot be resolved justifies working
 * key by key. A request gets no new timeout once the resolver has failed on the current lock, or after
 * CLIENT_PATIENCE_US. A patient transaction also gets a whole timeout for each of its rounds. */
#ifndef CLIENT_PATIENCE_H
#define CLIENT_PATIENCE_H

#include "model/message.h"

#define CLIENT_PATIENCE_US UINT64_C(60000000)

struct client;
struct client_request;

/* Whether the request's timeout may still begin anew. */
bool client_is_patient(const struct client_request *r);

/* Returns true if the response invites the request to wait longer, which it then does. */
bool client_waits_longer(struct client *c, uint64_t now_us, struct client_request *r,
                         const struct msg_response *m);

#endif
