/* Whether the members that are usable still form quorums: the question behind `kvcli health --ok-to-stop` and the
 * gateway's /readyz. */
#ifndef CMD_QUORUMS_H
#define CMD_QUORUMS_H

#include "base/buf.h"
#include "kv.h"
#include "kv_datacenter.h"

/* Whether the member at `index` is a member of the ring, is alive, and has none of the `problems`. */
bool quorums_usable(const struct kv_status *s, uint32_t index, uint32_t problems);

/* The number of partitions in which fewer than `needed` replicas are on the `count` members whose ids are in `usable`.
 * If `needed` is 0, a majority is needed. */
uint32_t quorums_missing(const struct kv_ring *ring, const uint32_t *usable, uint32_t count, uint32_t needed);

/* Whether enough members are up for sloppy reads and writes with these quorums, where 0 means a majority. If not, the
 * reason is appended to `why`. */
bool quorums_sloppy(const struct kv_status *s, uint32_t r, uint32_t w, struct buf *why);

/* For how many of reads and writes there is a sloppy quorum. */
enum readiness { READY_FOR_NEITHER, READY_FOR_ONE, READY_FOR_BOTH };

/* Works as quorums_sloppy, but `why` may be NULL. Unless `local` is NULL, only the members of that data centre count. */
enum readiness quorums_readiness(const struct kv_status *s, const struct kv_datacenter *local, uint32_t r,
                                 uint32_t w, struct buf *why);

#endif
