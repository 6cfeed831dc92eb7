/* Access control for HTTP requests. Every request carries its own password, so a session lasts for one request. */
#ifndef GATE_HTTP_ACCESS_H
#define GATE_HTTP_ACCESS_H

#include "gate/http/http.h"

/* Checks the password and the user's rights from the headers alone. Afterwards the request has a response, or its
 * state is SESSION_ADMITTED, or it is SESSION_CHECKING and http_continue will be called. */
void http_admit(struct http_request *q);

/* Runs the route of an admitted request whose body is complete. */
void http_run(struct http_request *q);

/* Logs that the request was refused for lack of rights. */
void http_audit_denial(struct http_request *q);

/* Closes the connections of unfinished requests, such as /follow, whose user has changed. */
void http_close_invalid_sessions(struct http *h);

/* ---- http.c ---- */

struct list *http_requests(struct http *h);
void http_continue(struct http_request *q);

#endif
