/* The workload of leases. One client renews a key well within its TTL, and others read that key in every way that can report an
 * expiry. Readers, the holder and coordinators pause in the middle of a request, for longer than the TTL.
 *
 * The checker `serial` judges the history. A plain get, a session, a scan or a watcher may miss the latest value, so of their
 * results only an absence counts: if it is proven, if the scan is complete, or if no fault has hidden a replica from the watcher. */
#ifndef SIM_LEASES_H
#define SIM_LEASES_H

#include "base/bytes.h"

struct leases;
struct run;

struct leases *leases_create(struct run *r, uint64_t us);

/* These two take NULL. The second adds the load's counts to the run's result. */
void leases_end(struct leases *l);
void leases_destroy(struct leases *l);

/* A rollback or a power cut has taken this key from a disk. */
void leases_lost(struct leases *l, struct bytes key);

/* A step of run_verify, which does nothing in a run without leases. */
void run_verify_leases(struct run *r);

#endif
