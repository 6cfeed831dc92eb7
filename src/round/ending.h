/* Chooses the cheapest request that makes the replies of an attempt true. */
#ifndef ROUND_ENDING_H
#define ROUND_ENDING_H

#include <stdint.h>

/* Where the values of an attempt came from, and so what an attempt that changes nothing has proved. */
enum round_source {
    ROUND_CACHED, /* At least one value is from known.h or forecast.h. Only a later request can confirm it. */
    ROUND_READ,   /* One linearizable read for each key. The keys may never have had these values together. */
    ROUND_SNAPSHOT,  /* A consistent read of the first member's keys. */
    ROUND_PRELOCKED, /* Keys are prelocked, and only a transaction on all of them ends the prelock. */
};

struct attempt_facts {
    enum round_source source;
    uint32_t keys, added_keys; /* The first member has not declared the added keys. */
    uint32_t used, changed, tickets;
    bool guards_absence; /* The changed key is watched and absent, and the nodes may lock it. */
    bool uses_mergeable, builds_on_mergeable;
};

enum round_ending {
    ENDING_REPLY,
    ENDING_COMPARE_AND_SET,
    ENDING_TRANSACTION,
    ENDING_READ, /* This and the next run the members again. */
    ENDING_SNAPSHOT,
    ENDING_WRONG_TYPE,
};

enum round_ending round_choose_ending(struct attempt_facts facts);

#endif
