/* What a proposer does once a majority has promised and the batch has been applied to the newest row. The decision is a
 * pure function of the replies and the result. */
#ifndef COORD_PREPARED_H
#define COORD_PREPARED_H

#include "ring/quorum.h"

enum batch_effect {
    EFFECT_EMPTY,        /* No request could proceed. */
    EFFECT_READS_ABSENT, /* No replica has a row, and the batch creates none. */
    EFFECT_READS_STATE,  /* The batch only reads a mergeable row, which cannot be written under a ballot. */
    EFFECT_READS,
    EFFECT_WRITES,
};

struct prepared {
    enum batch_effect effect;
    enum quorum_result agreement; /* Among the acceptors that have promised and hold the newest row. */
    bool awaited;                 /* A silent acceptor is still worth waiting for. */
    bool has_room;                /* A quorum has room for the result. */
    bool any_full; /* An acceptor has a full disk, although it may have room for a tombstone. */
    bool stable;   /* The ring is not changing. */
};

enum next_step {
    NEXT_SKIP,
    NEXT_ANSWER, /* The newest row is decided already. */
    NEXT_LINGER,
    NEXT_REFUSE, /* Too many disks are full. */
    NEXT_ACCEPT,
};

enum next_step prepared_next_step(const struct prepared *p);

#endif
