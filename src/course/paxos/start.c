/* Assignment "paxos". The header describes every function. The (void) casts only silence the compiler: delete them. */
#include "course/paxos/paxos.h"

/* Milestone 1: ballots and the acceptor */

int compare_ballots(struct paxos_ballot a, struct paxos_ballot b)
{
    (void)a, (void)b;
    return 0;
}

struct paxos_reply acceptor_on_prepare(struct paxos_acceptor *acceptor, struct paxos_ballot ballot)
{
    (void)acceptor, (void)ballot;
    return (struct paxos_reply){.kind = PAXOS_NO_REPLY};
}

struct paxos_reply acceptor_on_accept(struct paxos_acceptor *acceptor, struct paxos_ballot ballot,
                                      paxos_value value)
{
    (void)acceptor, (void)ballot, (void)value;
    return (struct paxos_reply){.kind = PAXOS_NO_REPLY};
}

/* Milestone 2: a proposer without rivals */

struct paxos_ballot proposer_begin(struct paxos_proposer *proposer, struct paxos_ballot local_promise)
{
    (void)proposer, (void)local_promise;
    return (struct paxos_ballot){0, 0};
}

struct paxos_action proposer_on_promise(struct paxos_proposer *proposer, uint32_t from,
                                        struct paxos_ballot ballot, struct paxos_ballot accepted_ballot,
                                        paxos_value accepted_value)
{
    (void)proposer, (void)from, (void)ballot, (void)accepted_ballot, (void)accepted_value;
    return (struct paxos_action){.kind = PAXOS_WAIT};
}

struct paxos_action proposer_on_accepted(struct paxos_proposer *proposer, uint32_t from,
                                         struct paxos_ballot ballot)
{
    (void)proposer, (void)from, (void)ballot;
    return (struct paxos_action){.kind = PAXOS_WAIT};
}

/* Milestone 3: rival proposers */

struct paxos_action proposer_on_reject(struct paxos_proposer *proposer, uint32_t from,
                                       struct paxos_ballot ballot, struct paxos_ballot promised)
{
    (void)proposer, (void)from, (void)ballot, (void)promised;
    return (struct paxos_action){.kind = PAXOS_WAIT};
}
