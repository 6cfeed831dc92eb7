/* Assignment "paxos": the proposer and the acceptor of single-decree Paxos (Lamport, "Paxos Made Simple", 2001).
 *
 *     proposer                                acceptor
 *     PREPARE(ballot)              ------>    phase 1: promises to accept no lower ballot
 *                                  <------    PROMISE(ballot, the last accepted proposal) or REJECT
 *     ACCEPT(ballot, value)        ------>    phase 2: accepts, unless it has promised a higher ballot
 *                                  <------    ACCEPTED(ballot) or REJECT
 *
 * A value is chosen when a majority of the acceptors, that is more than half, have accepted it under one ballot. At most
 * one value may ever be chosen. Every node is both a proposer and an acceptor, and several nodes may propose at once.
 *
 * You write the decisions. The framework does the I/O:
 *   - It delivers messages, which can be lost, delayed, reordered and duplicated, but not corrupted.
 *   - It repeats a PREPARE or an ACCEPT for acceptors that have not replied, so you need no timers.
 *   - It ends an instance of Paxos as soon as the node learns of a chosen value, even from another proposer. A node that
 *     still wants its change proposes it again in the next instance, with a new proposer and a new acceptor.
 *   - It writes `struct paxos_acceptor` to disk before it sends your reply. The proposer is lost in a crash.
 *
 * Keep all state in the two structs. The simulated nodes share one process, and would share your global variables. */
#ifndef COURSE_PAXOS_PAXOS_H
#define COURSE_PAXOS_PAXOS_H

#include <stdbool.h>
#include <stdint.h>

#define PAXOS_ACCEPTORS_MAX 1024

/* A value is a handle. Copy it and compare it with ==, but do not compute with it. */
typedef uint32_t paxos_value;
#define PAXOS_NO_VALUE 0u

/* A ballot is the paper's "proposal number". The node id keeps the ballots of different proposers apart. Real ballots
 * have a round of at least 1, so {0, 0} means "no ballot" and is lower than all of them. */
struct paxos_ballot {
    uint64_t round;
    uint32_t node;
};

/* Returns a negative number if a < b, zero if a = b, and a positive number if a > b. The round decides; between equal
 * rounds, the node id decides. */
int compare_ballots(struct paxos_ballot a, struct paxos_ballot b);

/* ---- The acceptor ---- */

/* All fields are zero at first. */
struct paxos_acceptor {
    struct paxos_ballot promised;        /* the highest ballot that this acceptor has promised or accepted */
    struct paxos_ballot accepted_ballot; /* the last proposal that it accepted; {0, 0} if there is none */
    paxos_value accepted_value;          /* the value of that proposal; PAXOS_NO_VALUE if there is none */
};

enum paxos_reply_kind { PAXOS_NO_REPLY, PAXOS_PROMISE, PAXOS_ACCEPTED, PAXOS_REJECT };

/* The framework adds the ballot of the request. Fields that do not belong to the kind are ignored. */
struct paxos_reply {
    enum paxos_reply_kind kind;
    struct paxos_ballot accepted_ballot; /* PAXOS_PROMISE: the acceptor's last accepted proposal */
    paxos_value accepted_value;
    struct paxos_ballot promised; /* PAXOS_REJECT: the higher ballot that the acceptor has promised */
};

/* Handles PREPARE(ballot). Returns PAXOS_REJECT if a higher ballot was promised, and PAXOS_PROMISE otherwise. A repeated
 * PREPARE must get a promise again, because the first reply may have been lost. */
struct paxos_reply acceptor_on_prepare(struct paxos_acceptor *acceptor, struct paxos_ballot ballot);

/* Handles ACCEPT(ballot, value). Returns PAXOS_REJECT if a higher ballot was promised, and PAXOS_ACCEPTED otherwise.
 * This acceptor may never have received the PREPARE of that ballot. */
struct paxos_reply acceptor_on_accept(struct paxos_acceptor *acceptor, struct paxos_ballot ballot,
                                      paxos_value value);

/* ---- The proposer ---- */

enum paxos_phase { PAXOS_IDLE, PAXOS_PREPARING, PAXOS_ACCEPTING, PAXOS_DONE };

struct paxos_proposer {
    /* The framework sets these three fields. Do not change them. */
    uint32_t node; /* this node's id, for its ballots; not an acceptor's index */
    uint32_t
        acceptor_count; /* 1 to PAXOS_ACCEPTORS_MAX; the acceptors have the indexes 0 to acceptor_count - 1 */
    paxos_value own_value; /* the value that this node would like to have chosen */

    /* The other fields are yours: they are zero before the first attempt, and the framework never reads or resets them.
     * The comments only suggest a use. */
    enum paxos_phase phase;
    struct paxos_ballot ballot;        /* of the current attempt */
    struct paxos_ballot highest_seen;  /* the highest ballot of any proposer that this one knows of */
    paxos_value value;                 /* the value for phase 2 */
    struct paxos_ballot value_ballot;  /* the ballot under which an acceptor had accepted `value` */
    bool replied[PAXOS_ACCEPTORS_MAX]; /* in the current phase, by the acceptor's index */
    uint32_t reply_count;
};

enum paxos_action_kind {
    PAXOS_WAIT,        /* Nothing is to be done yet, or the reply is ignored. */
    PAXOS_SEND_ACCEPT, /* Begin phase 2: send ACCEPT(current ballot, value) to all acceptors. */
    PAXOS_CHOSEN, /* `value` is chosen. The framework tells the other nodes, and calls this proposer no more. */
    PAXOS_RETRY   /* Give up this attempt. The framework calls proposer_begin() after a random pause. */
};

struct paxos_action {
    enum paxos_action_kind kind;
    paxos_value value; /* for PAXOS_SEND_ACCEPT and PAXOS_CHOSEN */
};

/* Begins an attempt, and returns its ballot. The framework sends PREPARE(ballot) to all acceptors.
 *
 * The ballot must carry this node's id. It must be higher than this proposer's earlier ballots, than the ballot in any
 * REJECT that made it retry, and than `local_promise`. That argument is what this node's own acceptor has promised. It
 * survives a crash, so a restarted proposer that exceeds it never uses a ballot twice. */
struct paxos_ballot proposer_begin(struct paxos_proposer *proposer, struct paxos_ballot local_promise);

/* The next three functions handle a reply from the acceptor with the index `from`. `ballot` is the ballot of the request
 * that the acceptor replied to. Return PAXOS_WAIT for any reply to an earlier attempt, for a duplicate, and for a PROMISE
 * that arrives in phase 2. */

/* Handles a PROMISE. `accepted_ballot` and `accepted_value` are the acceptor's last accepted proposal, or {0, 0} and
 * PAXOS_NO_VALUE. Returns PAXOS_SEND_ACCEPT once per attempt, as soon as a majority has promised. Choosing the value
 * of that action is the heart of Paxos: see phase 2(a) in section 2.2 of the paper. */
struct paxos_action proposer_on_promise(struct paxos_proposer *proposer, uint32_t from,
                                        struct paxos_ballot ballot, struct paxos_ballot accepted_ballot,
                                        paxos_value accepted_value);

/* Handles an ACCEPTED. Returns PAXOS_CHOSEN as soon as a majority has accepted the current proposal. */
struct paxos_action proposer_on_accepted(struct paxos_proposer *proposer, uint32_t from,
                                         struct paxos_ballot ballot);

/* Handles a REJECT. `promised` is the higher ballot that the acceptor has promised. Returns PAXOS_RETRY for the first
 * REJECT of the current ballot, in either phase. A late REJECT of the PREPARE therefore ends phase 2 as well. The attempt
 * is then over, and its other replies are ignored. */
struct paxos_action proposer_on_reject(struct paxos_proposer *proposer, uint32_t from,
                                       struct paxos_ballot ballot, struct paxos_ballot promised);

#endif
