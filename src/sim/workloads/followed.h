/* Clients that follow (kv_follow.h), and whether what they were told keeps the promise: no key goes back to an older
 * version; none is deleted that was not there; and in the end they know exactly the rows that a scan would show.
 *
 * A reset must not undo a version that a running node still has.
 *
 * A client that keeps what it reads (cached.h) has no old value in the end.
 *
 * One is there from the beginning and follows all keys; another comes in the middle, for some of them.
 *
 * Exemptions: a watcher may give up a version that was lost, that lost its round, or whose node is unreachable for 30 s. */
#ifndef SIM_FOLLOWED_H
#define SIM_FOLLOWED_H

#include "sim/world/kv.h"

struct followed;

/* `us`: in which the second one begins. */
struct followed *followed_create(struct sim *s, uint64_t us);
void followed_destroy(struct followed *f);

/* A disk has lost a row of this key: what a follower knows of it may be more than any node does. */
void followed_lost(struct followed *f, struct bytes key);

/* Where the nodes are now: all may have moved while a client was cut off. */
void followed_tell(struct followed *f);

/* What was told and cannot be; NULL: nothing. */
const char *followed_wrong(const struct followed *f);

/* Whether all know what there is. Else `text` says what is different. `judged`: how many rows were compared. */
bool followed_equal(const struct followed *f, uint64_t *judged, char text[300]);

#endif
