/* Clients that use local quorums, one in each site, and the invariants of data centres. Each key is put once, and then read
 * from all sites with local quorums, global quorums and single replicas. A key is *old* once all its replicas have held it.
 *
 *     local    A local put is on a local quorum of disks when it is acknowledged. If nothing fails but the links between
 *              sites, a local request succeeds in less than one round trip of such a link.
 *     filled   No replica that is read lacks an old key, and no read proves an old key absent.
 *     durable  Every acknowledged put is still there after all changes.
 *
 * Exemptions: `local` and `durable` ignore a site without usable replicas, and the local writes of a site that is retired while it is
 * down. `local` excuses the same missing replicas as `placed` (sim/check/verify.c), and accepts a failed or slow request until one
 * second after the cluster has formed. `filled` has the exemptions of sim/check/settled.h. */
#ifndef SIM_SITES_LOAD_H
#define SIM_SITES_LOAD_H

#include "sim/world/cluster.h"

struct plan_step;
struct sites_load;

/* Makes requests for `us`. `calm` says that only the links between sites fail. */
struct sites_load *sites_load_create(struct sim *s, uint64_t us, bool calm);
void sites_load_destroy(struct sites_load *l);
/* Begins a PLAN_LOCAL step. `l` may be NULL. */
void sites_load_perform(struct sites_load *l, const struct plan_step *step);
uint32_t sites_load_pending(const struct sites_load *l);

uint32_t sites_load_key_count(const struct sites_load *l);
struct bytes sites_load_key(const struct sites_load *l, uint32_t number);

/* A disk has lost its row of this key, so the key proves nothing any more. */
void sites_load_lost(struct sites_load *l, struct bytes key);

/* To be called just before and just after another ring becomes the newest. */
void sites_load_look(struct sites_load *l);

/* To be called when the cluster has converged. */
void sites_load_finish(struct sites_load *l);

struct sites_verdict {
    const char *invariant; /* NULL if all have held. */
    char text[300];
    uint64_t judged;
};
const struct sites_verdict *sites_load_verdict(const struct sites_load *l);

#endif
