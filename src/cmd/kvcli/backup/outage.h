/* Whether the cluster has recovered from the loss of nodes. While two of a partition's three replicas are down,
 * a scan is never complete and the absence of a key is never proven. Once re-replication has finished, however,
 * the live nodes hold everything except the writes that reached only the lost nodes, so backup and restore can
 * proceed. */
#ifndef CMD_KVCLI_OUTAGE_H
#define CMD_KVCLI_OUTAGE_H

#include "cmd/kvcli/kvcli.h"

struct outage {
    bool
        rereplicated; /* nodes are down, and live nodes hold every partition at the full replication factor */
    uint32_t down_count;
    char down[160];       /* their names, separated by commas */
    bool partitioned;     /* Members that count as down are running, and may hold newer writes (survey.h). */
    uint64_t absent_hash; /* Identifies the set of members that are down or evicted; 0 if there are none. */
    char obstacle[200];   /* Why waiting for re-replication does not help, or "". */
};

/* Asks node `via` (NULL: any node). If no answer comes, the result is all zero. Members that did not answer
 * when `last` was determined are not waited for again. */
struct outage outage_ask(const struct cli *cli, struct kv *kv, const char *via, const struct outage *last);

#endif
