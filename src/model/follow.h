/* The bodies of FOLLOW and FOLLOWED: a client is told of changes (server/node/follow.h). */
#ifndef MODEL_FOLLOW_H
#define MODEL_FOLLOW_H

#include "base/blob.h"
#include "model/key.h"

/* What a client that follows says, and what it is answered with, in turn (server/node/follow.h). */
enum follow_step {
    FOLLOW_CHANGES = 0, /* told unasked: rows that were written */
    FOLLOW_BEGIN = 1, /* tell me of these partitions from now on, and of no others; then: from now on I do */
    FOLLOW_LIST = 2,  /* a page of the rows that there are */
    FOLLOW_TAKEN = 3, /* so much has been taken; then: I am here */
    FOLLOW_END = 4,   /* no more. No answer */
};

struct msg_follow {
    uint8_t step;            /* enum follow_step */
    uint32_t follower;       /* of this connection */
    uint64_t taken;          /* the largest `told` that came */
    struct bytes prefix;     /* BEGIN */
    struct bytes partitions; /* BEGIN: a bit for each, the lowest first */
    struct bytes lists;      /* BEGIN: those whose rows will be listed */
    struct cursor after;     /* LIST */
    bool local_quorum;       /* BEGIN: `misses` considers only the node's data centre. */
};

struct msg_followed {
    int32_t status; /* not KV_OK: nothing more is told. KV_E_AGAIN: what was told came too fast */
    uint8_t step;
    uint32_t follower;
    uint64_t told;      /* bytes, all in all */
    uint8_t misses;     /* others may have newer rows: the sender was away, or reaches only a minority */
    uint8_t done;       /* LIST: nothing behind `next` */
    bool merged;        /* CHANGES: the row is the flattened result of a merge. See follow_merged.h. */
    struct cursor next; /* LIST */
    struct blob *pack;  /* rows (model/pack.h); NULL: none */
    /* For each row of the pack, the outer stamp of the stored row if that is wrapped, and zeros otherwise. It is empty if
     * no row was unwrapped. */
    struct bytes ballots;
    struct bytes kinds; /* The `flattened_from` of each row of the pack. It is empty if all are 0. */
    /* BEGIN and TAKEN carry the sender's view of the members. */
    struct bytes down;   /* The ids of the members that are down, in FOLLOW_MEMBER_BYTES each. */
    uint32_t evicted;    /* The number of evicted members that may still hand rows back. */
    uint32_t evicted_up; /* How many of those members are up. */
};

#define FOLLOW_MEMBER_BYTES 4u  /* An id, big-endian. */
#define FOLLOW_BALLOT_BYTES 16u /* The hlc and the origin, big-endian. */

#endif
