/* What the verbs of a transaction do to a row (model/lock.h). These pure functions are the part of modify.h that knows
 * about locks. */
#ifndef COORD_MODIFY_LOCK_H
#define COORD_MODIFY_LOCK_H

#include "server/coord/conditional/modify.h"

/* Whether the change must not be applied before the lock in `base` is gone. */
bool modify_is_blocked(const struct modify *c, const struct modify_base *base);

/* Whether `base` has the lock with this id. */
bool modify_has_lock(const struct modify_base *base, struct stamp id);

/* Applies a verb of a transaction that is not blocked. Sets `c->reply`, and returns the status. */
int modify_lock_verb(struct modify *c, struct modify_base *base);

/* Whether the change decided its transaction, or found it committed. If so, `out` is the outcome for the replicas to
 * remember under the id of the primary lock. */
bool modify_outcome_deed(const struct modify *c, struct deed *out);

/* Answers a COMMIT from an outcome that the replicas remember. */
void modify_outcome_recall(struct modify *c, const struct deed *deed);

#endif
