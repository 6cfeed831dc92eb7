/* The data centre and the replication factors that a node was started with. They apply when the node founds or joins a
 * cluster; afterwards the ring decides. Part of internal.h. */
#ifndef NODE_DATACENTERS_H
#define NODE_DATACENTERS_H

#include "server/node/node.h"

struct datacenter_settings {
    char name[NAME_MAX_BYTES + 1];  /* Empty if the node names none. */
    struct replication replication; /* A factor without a name applies to each founder's data centre. */
};

/* These return KV_E_INVALID with a sentence in `error`. */
int datacenters_config(struct node *n, const struct node_config *config, char error[256]);
int datacenters_check_member(const struct node *n, const struct member *self, char error[256]);

/* Sets the data centres and factors of the first ring, whose members are the founders. */
int datacenters_found(const struct node *n, struct ring_value *v, char error[256]);

/* Warns about those of the `given` settings (node_setting bits) that differ from the ring. */
void datacenters_log_ignored(struct node *n, unsigned given);

void datacenters_report(struct node *n, struct msg_status *status);

#endif
