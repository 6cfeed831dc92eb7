/* The invariant "present": a plain get never reports a key absent that was on all its replicas before the faults began, and that
 * no client has written since. The readers share the links of random nodes, so a network partition can hide all replicas of a key
 * from them.
 *
 * Exemption: a key is not judged once any disk has lost it. */
#ifndef SIM_OLD_KEYS_H
#define SIM_OLD_KEYS_H

#include "base/bytes.h"

struct old_keys;
struct run;

/* Stores the keys, which takes virtual time, and then reads them for `us`. The cluster must have formed. */
struct old_keys *old_keys_create(struct run *r, uint64_t us);

/* These accept NULL. */
void old_keys_lost(struct old_keys *o, struct bytes key);
void old_keys_destroy(struct old_keys *o);

#endif
