/* The header Gureum-Session, which carries a session token (kv_session.h) in a request and in its response. */
#ifndef GATE_HTTP_SESSION_HEADER_H
#define GATE_HTTP_SESSION_HEADER_H

#include "gate/http/http.h"

/* Runs the request's route, within the session of its token if it has one. */
void http_run_in_session(struct http_request *q);

/* Adds the current token to the response of a request that has a session. */
void http_add_session_header(struct http_request *q);

#endif
