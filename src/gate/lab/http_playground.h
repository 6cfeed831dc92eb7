/* The playground (docs/course/playground.md) at /playground/. Only a gateway with --lab serves it. */
#ifndef GATE_LAB_HTTP_PLAYGROUND_H
#define GATE_LAB_HTTP_PLAYGROUND_H

#include "gate/http/http.h"

#define PLAYGROUND_POLICY                                                                         \
    "default-src 'none'; script-src 'self' 'wasm-unsafe-eval'; style-src 'self'; img-src data:; " \
    "connect-src 'self'; "                                                                        \
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

bool playground_is_built(const struct gate *gate);
void http_playground(struct http_request *q);

#endif
