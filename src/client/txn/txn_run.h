/* A running transaction: what txn_runner.c and txn_step.c share. Private to this folder. */
#ifndef CLIENT_TXN_RUN_H
#define CLIENT_TXN_RUN_H

#include "client/txn/txn.h"
#include "client/txn/txn_runner.h"

struct txn_step {
    struct txn_run *run;
    struct txn_key *key;
    struct client_request
        *failed;        /* The key's answer borrows the message of this request until the next round. */
    size_t value_bytes; /* The size of the key's latest value that has arrived. */
};

struct txn_run {
    struct list link;
    struct list prelock_link; /* In `prelocking`, while the transaction is a prelock that runs. */
    struct txn txn;
    struct client_request *carrier;
    struct kv_session *session;
    struct txn_step *steps;           /* One for each key, and one for a private primary. */
    struct private_primary *borrowed; /* Until the first attempt ends. */
    uint32_t unsent;                  /* The index of the first step that this round has not reached. */
    uint32_t pending;
    size_t value_bytes; /* The sum over `steps`. */
    uint64_t phase_deadline_us;
    uint64_t patient_until_us; /* Until then, the timeout begins anew after each round. */
};

#define TXN_REPEAT_PAUSE_US UINT64_C(10000)

static inline bool txn_never_waits(enum txn_verb verb)
{
    return verb == TXN_STEP_TRY_READ || verb == TXN_STEP_TRY_LOCK;
}

/* Turns `r`, which is a linearizable read so far, into the current step for its key. */
void txn_step_describe(struct txn_step *step, struct client_request *r);

#endif
