/* The reference solution of the assignment "paxos". */
#include "course/paxos/paxos.h"

#include <string.h>

static const struct paxos_action keep_waiting = {.kind = PAXOS_WAIT};

int compare_ballots(struct paxos_ballot a, struct paxos_ballot b)
{
    if (a.round != b.round)
        return a.round < b.round ? -1 : 1;
    return (a.node > b.node) - (a.node < b.node);
}

static struct paxos_ballot higher(struct paxos_ballot a, struct paxos_ballot b)
{
    return compare_ballots(a, b) > 0 ? a : b;
}

static struct paxos_reply reject(const struct paxos_acceptor *acceptor)
{
    return (struct paxos_reply){.kind = PAXOS_REJECT, .promised = acceptor->promised};
}

struct paxos_reply acceptor_on_prepare(struct paxos_acceptor *acceptor, struct paxos_ballot ballot)
{
    if (compare_ballots(ballot, acceptor->promised) < 0)
        return reject(acceptor);
    acceptor->promised = ballot;
    struct paxos_reply promise = {.kind = PAXOS_PROMISE};
    promise.accepted_ballot = acceptor->accepted_ballot;
    promise.accepted_value = acceptor->accepted_value;
    return promise;
}

struct paxos_reply acceptor_on_accept(struct paxos_acceptor *acceptor, struct paxos_ballot ballot,
                                      paxos_value value)
{
    if (compare_ballots(acceptor->promised, ballot) > 0)
        return reject(acceptor);
    acceptor->promised = acceptor->accepted_ballot = ballot;
    acceptor->accepted_value = value;
    return (struct paxos_reply){.kind = PAXOS_ACCEPTED};
}

static void enter_phase(struct paxos_proposer *proposer, enum paxos_phase phase)
{
    proposer->phase = phase;
    proposer->reply_count = 0;
    memset(proposer->replied, 0, sizeof proposer->replied);
}

/* Returns false for a duplicate, and for a reply to another phase or attempt. */
static bool count_reply(struct paxos_proposer *proposer, enum paxos_phase phase, uint32_t from,
                        struct paxos_ballot ballot)
{
    if (proposer->phase != phase)
        return false;
    if (compare_ballots(ballot, proposer->ballot) != 0)
        return false;
    if (proposer->replied[from])
        return false;
    proposer->replied[from] = true;
    proposer->reply_count++;
    return true;
}

static bool has_majority(const struct paxos_proposer *proposer)
{
    return proposer->reply_count > proposer->acceptor_count / 2;
}

struct paxos_ballot proposer_begin(struct paxos_proposer *proposer, struct paxos_ballot local_promise)
{
    uint64_t round = higher(proposer->highest_seen, local_promise).round + 1;
    proposer->ballot = proposer->highest_seen = (struct paxos_ballot){round, proposer->node};
    proposer->value = proposer->own_value;
    proposer->value_ballot = (struct paxos_ballot){0, 0};
    enter_phase(proposer, PAXOS_PREPARING);
    return proposer->ballot;
}

struct paxos_action proposer_on_promise(struct paxos_proposer *proposer, uint32_t from,
                                        struct paxos_ballot ballot, struct paxos_ballot accepted_ballot,
                                        paxos_value accepted_value)
{
    if (!count_reply(proposer, PAXOS_PREPARING, from, ballot))
        return keep_waiting;
    if (compare_ballots(accepted_ballot, proposer->value_ballot) > 0) {
        proposer->value = accepted_value;
        proposer->value_ballot = accepted_ballot;
    }
    if (!has_majority(proposer))
        return keep_waiting;
    enter_phase(proposer, PAXOS_ACCEPTING);
    return (struct paxos_action){PAXOS_SEND_ACCEPT, proposer->value};
}

struct paxos_action proposer_on_accepted(struct paxos_proposer *proposer, uint32_t from,
                                         struct paxos_ballot ballot)
{
    if (!count_reply(proposer, PAXOS_ACCEPTING, from, ballot) || !has_majority(proposer))
        return keep_waiting;
    proposer->phase = PAXOS_DONE;
    return (struct paxos_action){PAXOS_CHOSEN, proposer->value};
}

struct paxos_action proposer_on_reject(struct paxos_proposer *proposer, uint32_t from,
                                       struct paxos_ballot ballot, struct paxos_ballot promised)
{
    (void)from;
    bool attempting = proposer->phase == PAXOS_PREPARING || proposer->phase == PAXOS_ACCEPTING;
    if (!attempting || compare_ballots(ballot, proposer->ballot) != 0)
        return keep_waiting;
    proposer->highest_seen = higher(proposer->highest_seen, promised);
    proposer->phase = PAXOS_IDLE;
    return (struct paxos_action){.kind = PAXOS_RETRY};
}
