/* A request's own story (KV_EXPLAIN), for people and for programs. */
#ifndef CMD_SHARED_TRACE_H
#define CMD_SHARED_TRACE_H

#include <jansson.h>
#include <stddef.h>

#include "kv.h"

void trace_text(const struct kv_trace *t, char *out, size_t size);

/* Who recorded event `index` of the trace: "client", the name of a coordinator, or "" if that name is unknown. */
const char *trace_author(const struct kv_result *r, uint32_t index);

json_t *json_trace(const struct kv_result *r); /* a new reference */

#endif
