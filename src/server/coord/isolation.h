/* Keeps a plain get from returning a write that is then refused, or a part of a transaction. It applies while a majority of the
 * key's replicas answers, and only to the rows of rounds. The model is the get in tests/spec/commit.m. Private to this folder.
 *
 *     PHASE_READ ---> PHASE_ROUND ---> PHASE_PRIMARY ---> PHASE_READ
 *                 the row may not   its lock hides     the primary lock is
 *                 be decided        a write            gone
 *
 * A get skips each phase that it does not need, and none of the phases waits for a lock.
 *
 * A transaction takes effect when its commit record is decided. A get that meets one of its locks therefore reads the primary
 * key. It returns the lock's write if the record lists the lock, under the version that a published write would have, and
 * otherwise the visible row. If the primary lock is gone, the get's own lock has been applied or never will be, so a second read
 * decides. Any other lock which that read meets is younger than the get, and may be ignored. */
#ifndef COORD_ISOLATION_H
#define COORD_ISOLATION_H

#include "model/message.h"

struct coord;
struct request;
struct step;

/* The part of a request that belongs to this module. */
struct isolation {
    uint16_t attempt; /* Of the question to the proposer, or about the primary key. */
    bool reads_again;
};

/* The get has its newest row. Returns true if this module has taken the get over, which may have ended it. */
bool isolation_begin(struct coord *c, const struct step *t, struct request *r);

/* The MSG_RESPONSE to a question. */
void isolation_answered(struct coord *c, const struct step *t, struct request *r, uint32_t attempt,
                        const struct msg_response *m);

#endif
