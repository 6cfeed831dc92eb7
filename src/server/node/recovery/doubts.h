/* What this node doubts about its data, kept on disk so that a restart does not end the doubt. Each part owns its state in
 * memory. This file writes a summary whenever that summary changes. Part of internal.h. */
#ifndef NODE_RECOVERY_DOUBTS_H
#define NODE_RECOVERY_DOUBTS_H

#include "server/node/node.h"

enum doubt {
    /* Bit 0 is reserved, because stored records may have it. */
    DOUBT_LONE_WRITES = 1 << 1, /* A write may be on a single disk (health.h). */
};

struct doubt_record {
    uint32_t doubts; /* Bits of enum doubt. */
    uint32_t
        behind_since_s; /* The cluster time of the oldest write that another data centre may lack, or 0. */
};

struct doubts {
    struct doubt_record inherited; /* From the previous process. */
    struct doubt_record stored;
    struct doubt_record written; /* This differs from `stored` while a write is in progress. */
    uint64_t retry_us;
};

void doubts_restore(struct node *n, struct bytes stored);
void doubts_tick(struct node *n);
void doubts_written(struct node *n, int status);

#endif
