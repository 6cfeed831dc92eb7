/* The part of a health report that concerns data centres and changes of the replication factor. */
#ifndef CMD_HEALTH_DATACENTERS_H
#define CMD_HEALTH_DATACENTERS_H

#include <jansson.h>

#include "base/buf.h"
#include "kv_datacenter.h"

/* The number of data centres, or 0 if there is only one. */
uint32_t datacenters_count(const struct kv_status *s);

/* Whether the node that answered has no contact with any member of the data centre of the member at `index`. */
bool datacenters_lost_with(const struct kv_status *s, uint32_t index);

/* Appends `lead` and a clause such as "data centre us is unreachable". Returns false if no data centre is unreachable. */
bool datacenters_put_lost(const struct kv_status *s, const char *lead, struct buf *out);

/* The same for the data centres that lack writes which are older than those that a health report vouches for. */
bool datacenters_put_overdue(const struct kv_status *s, const char *lead, struct buf *out);

/* The number of replicas on which a write is certain to be, if some data centre is overdue; otherwise UINT32_MAX. */
uint32_t datacenters_overdue_replicas(const struct kv_status *s);

/* Appends a clause such as "local quorums tolerate 1 failure". */
void datacenters_put_tolerance(const struct kv_status *s, const struct kv_datacenter *d, struct buf *out);

/* Appends the clause about global quorums. The cluster must have several data centres. */
void datacenters_put_global(const struct kv_status *s, struct buf *out);

/* Appends the lines that follow the first line of `kvcli health`, each after a newline. There are none for a single data
 * centre whose replication factor is not changing. */
void datacenters_put_lines(const struct kv_status *s, struct buf *out);

/* Adds the same facts to the JSON object `health`. */
void datacenters_add_json(const struct kv_status *s, json_t *health);

#endif
