/* The result of kv_activity. */
#ifndef CLIENT_ACTIVITY_H
#define CLIENT_ACTIVITY_H

#include "base/arena.h"
#include "kv_activity.h"
#include "model/activity.h"

/* Copies a node's report into `arena`. `from` is NULL for a node older than 0.4.0, which ignores the question and
 * replies with its metrics. Returns KV_OK or KV_E_NO_MEMORY. */
int client_copy_activity(struct arena *arena, const struct activity_report *from,
                         struct kv_activity_report *out);

#endif
