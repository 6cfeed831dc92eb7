/* Forwards the functions of paxos.h to a solution in another language. */
#include "course/bridge/bridge.h"
#include "course/paxos/paxos.h"

BRIDGE_STRUCT(BALLOT, FIELD(paxos_ballot, round, NUMBER), FIELD(paxos_ballot, node, NUMBER));
BRIDGE_STRUCT(ACCEPTOR, FIELD(paxos_acceptor, promised, BALLOT),
              FIELD(paxos_acceptor, accepted_ballot, BALLOT), FIELD(paxos_acceptor, accepted_value, NUMBER));
BRIDGE_STRUCT(REPLY, FIELD(paxos_reply, kind, NUMBER), FIELD(paxos_reply, accepted_ballot, BALLOT),
              FIELD(paxos_reply, accepted_value, NUMBER), FIELD(paxos_reply, promised, BALLOT));
BRIDGE_STRUCT(PROPOSER, FIELD(paxos_proposer, node, NUMBER), FIELD(paxos_proposer, acceptor_count, NUMBER),
              FIELD(paxos_proposer, own_value, NUMBER), FIELD(paxos_proposer, phase, NUMBER),
              FIELD(paxos_proposer, ballot, BALLOT), FIELD(paxos_proposer, highest_seen, BALLOT),
              FIELD(paxos_proposer, value, NUMBER), FIELD(paxos_proposer, value_ballot, BALLOT),
              FIELD_SET(paxos_proposer, replied), FIELD(paxos_proposer, reply_count, NUMBER));
BRIDGE_STRUCT(ACTION, FIELD(paxos_action, kind, NUMBER), FIELD(paxos_action, value, NUMBER));

int compare_ballots(struct paxos_ballot a, struct paxos_ballot b)
{
    return bridge_compare(__func__, BALLOT, &a, &b);
}

struct paxos_reply acceptor_on_prepare(struct paxos_acceptor *acceptor, struct paxos_ballot ballot)
{
    BRIDGE_RETURN(struct paxos_reply, REPLY, IN_OUT(*acceptor, ACCEPTOR), IN(ballot, BALLOT));
}

struct paxos_reply acceptor_on_accept(struct paxos_acceptor *acceptor, struct paxos_ballot ballot,
                                      paxos_value value)
{
    BRIDGE_RETURN(struct paxos_reply, REPLY, IN_OUT(*acceptor, ACCEPTOR), IN(ballot, BALLOT),
                  IN(value, NUMBER));
}

struct paxos_ballot proposer_begin(struct paxos_proposer *proposer, struct paxos_ballot local_promise)
{
    BRIDGE_RETURN(struct paxos_ballot, BALLOT, IN_OUT(*proposer, PROPOSER), IN(local_promise, BALLOT));
}

struct paxos_action proposer_on_promise(struct paxos_proposer *proposer, uint32_t from,
                                        struct paxos_ballot ballot, struct paxos_ballot accepted_ballot,
                                        paxos_value accepted_value)
{
    BRIDGE_RETURN(struct paxos_action, ACTION, IN_OUT(*proposer, PROPOSER), IN(from, NUMBER),
                  IN(ballot, BALLOT), IN(accepted_ballot, BALLOT), IN(accepted_value, NUMBER));
}

struct paxos_action proposer_on_accepted(struct paxos_proposer *proposer, uint32_t from,
                                         struct paxos_ballot ballot)
{
    BRIDGE_RETURN(struct paxos_action, ACTION, IN_OUT(*proposer, PROPOSER), IN(from, NUMBER),
                  IN(ballot, BALLOT));
}

struct paxos_action proposer_on_reject(struct paxos_proposer *proposer, uint32_t from,
                                       struct paxos_ballot ballot, struct paxos_ballot promised)
{
    BRIDGE_RETURN(struct paxos_action, ACTION, IN_OUT(*proposer, PROPOSER), IN(from, NUMBER),
                  IN(ballot, BALLOT), IN(promised, BALLOT));
}
