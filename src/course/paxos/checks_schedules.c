/* Runs rival proposers under many random schedules of messages and crashes. A simulated cluster rarely has two proposers
 * at once, whereas every schedule here has, so this check finds violations of agreement much sooner. */
#include "course/paxos/checks.h"

#include <stdio.h>
#include <string.h>

#include "base/prng.h"
#include "course/harness/check.h"
#include "course/harness/steps.h"

#define NODES_MAX     5u
#define PROPOSERS     3u
#define IN_FLIGHT_MAX 64u
#define SCHEDULES     300u
#define STEPS         300u
#define SEARCHES      2000u /* further schedules, to find a shorter failure */

/* Only the schedule that is reported needs its steps in words. */
#define STEP(w, ...)      ((w)->steps++, (w)->narrating ? check_step(__VA_ARGS__) : (void)0)
#define FAIL(w, why, ...) ((w)->hint = (why), (void)snprintf((w)->failure, sizeof(w)->failure, __VA_ARGS__))

enum packet_kind { PREPARE, ACCEPT, REPLY };

struct packet {
    enum packet_kind kind;
    uint32_t proposer, acceptor; /* indexes; node i has the id i + 1, and proposes the value 101 + i */
    struct paxos_ballot ballot;
    paxos_value value;
    struct paxos_reply reply;
};

enum activity { NOT_PROPOSING, ATTEMPTING, PAUSED, FINISHED };

struct proposal {
    struct paxos_ballot ballot;
    paxos_value value;
    uint32_t acceptors; /* a bit for each acceptor that has accepted it */
};

struct world {
    struct prng prng;
    uint32_t nodes;
    struct paxos_acceptor acceptors[NODES_MAX];
    struct paxos_proposer proposers[PROPOSERS];
    struct paxos_ballot ballots[PROPOSERS];
    enum activity activity[PROPOSERS];
    struct packet in_flight[IN_FLIGHT_MAX];
    uint32_t in_flight_count;
    paxos_value sent[PROPOSERS];          /* in the last ACCEPT */
    struct paxos_ballot bound[NODES_MAX]; /* the highest ballot that each acceptor has promised or accepted */
    struct proposal proposals[STEPS];
    uint32_t proposal_count;
    paxos_value chosen; /* by the acceptors, whether or not a proposer knows it */
    bool narrating;
    uint32_t steps;
    const char *hint; /* NULL until the schedule fails */
    char failure[160];
};

static uint32_t below(struct world *w, uint32_t bound)
{
    return (uint32_t)prng_below(&w->prng, bound);
}

static void post(struct world *w, struct packet packet)
{
    if (w->in_flight_count < IN_FLIGHT_MAX)
        w->in_flight[w->in_flight_count++] = packet;
}

static void note_acceptance(struct world *w, const struct packet *packet)
{
    struct proposal *p = w->proposals, *end = p + w->proposal_count;
    while (p < end && !(same_ballot(p->ballot, packet->ballot) && p->value == packet->value))
        p++;
    if (p == w->proposals + STEPS)
        return;
    if (p == end)
        w->proposals[w->proposal_count++] = (struct proposal){packet->ballot, packet->value, 0};
    p->acceptors |= 1u << packet->acceptor;
    if ((uint32_t)__builtin_popcount(p->acceptors) <= w->nodes / 2 || w->chosen == p->value)
        return;
    STEP(w, "A majority has accepted the value %u, so that value is chosen.", p->value);
    if (w->chosen)
        FAIL(w,
             "Find the ACCEPT with the higher of the two ballots. Had a majority promised that ballot, and "
             "which value did their promises report?",
             "Agreement is violated: the acceptors have chosen both %u and %u.", w->chosen, p->value);
    w->chosen = p->value;
}

/* Agreement would fail only many steps later, if at all. */
static void note_promise(struct world *w, const struct packet *packet)
{
    struct paxos_ballot *bound = &w->bound[packet->acceptor];
    if (ballot_below(packet->ballot, *bound))
        FAIL(w,
             "Accepting a ballot also promises it, and a promise binds the acceptor: reject every lower "
             "ballot.",
             "That acceptor has already promised or accepted the higher ballot " BALLOT ".",
             BALLOT_ARGS(*bound));
    *bound = packet->ballot;
}

static void deliver_request(struct world *w, struct packet packet)
{
    struct paxos_acceptor *acceptor = &w->acceptors[packet.acceptor];
    struct paxos_reply reply = packet.kind == PREPARE
                                   ? acceptor_on_prepare(acceptor, packet.ballot)
                                   : acceptor_on_accept(acceptor, packet.ballot, packet.value);
    uint32_t node = packet.acceptor + 1;
    if (reply.kind == PAXOS_PROMISE && reply.accepted_value == PAXOS_NO_VALUE) {
        STEP(w, "  Acceptor %u sends PROMISE" BALLOT "; it has accepted nothing.", node,
             BALLOT_ARGS(packet.ballot));
    } else if (reply.kind == PAXOS_PROMISE) {
        STEP(w, "  Acceptor %u sends PROMISE" BALLOT "; it has accepted %u under " BALLOT ".", node,
             BALLOT_ARGS(packet.ballot), reply.accepted_value, BALLOT_ARGS(reply.accepted_ballot));
    } else if (reply.kind == PAXOS_REJECT) {
        STEP(w, "  Acceptor %u sends REJECT" BALLOT "; it has promised " BALLOT ".", node,
             BALLOT_ARGS(packet.ballot), BALLOT_ARGS(reply.promised));
    } else if (reply.kind == PAXOS_ACCEPTED) {
        STEP(w, "  Acceptor %u accepts the value %u under " BALLOT ".", node, packet.value,
             BALLOT_ARGS(packet.ballot));
        note_acceptance(w, &packet);
    }
    if (!w->hint && (reply.kind == PAXOS_PROMISE || reply.kind == PAXOS_ACCEPTED))
        note_promise(w, &packet);
    packet.kind = REPLY;
    packet.reply = reply;
    post(w, packet);
}

/* As on a real node, the proposer's own acceptor receives a PREPARE first. */
static void broadcast(struct world *w, enum packet_kind kind, uint32_t proposer, paxos_value value)
{
    for (uint32_t i = 0; i < w->nodes; i++) {
        struct packet packet = {kind, proposer, i, w->ballots[proposer], value, {0}};
        if (kind == PREPARE && i == proposer)
            deliver_request(w, packet);
        else
            post(w, packet);
    }
}

static void begin_attempt(struct world *w, uint32_t i)
{
    if (w->activity[i] == NOT_PROPOSING)
        w->proposers[i] =
            (struct paxos_proposer){.node = i + 1, .acceptor_count = w->nodes, .own_value = 101 + i};
    w->activity[i] = ATTEMPTING;
    w->ballots[i] = proposer_begin(&w->proposers[i], w->acceptors[i].promised);
    STEP(w, "Proposer %u sends PREPARE" BALLOT ".", i + 1, BALLOT_ARGS(w->ballots[i]));
    broadcast(w, PREPARE, i, PAXOS_NO_VALUE);
}

static void act(struct world *w, uint32_t i, struct paxos_action action)
{
    if (action.kind == PAXOS_SEND_ACCEPT) {
        STEP(w, "Proposer %u sends ACCEPT" BALLOT " with the value %u.", i + 1, BALLOT_ARGS(w->ballots[i]),
             action.value);
        w->sent[i] = action.value;
        broadcast(w, ACCEPT, i, action.value);
    } else if (action.kind == PAXOS_RETRY) {
        w->activity[i] = PAUSED;
    } else if (action.kind == PAXOS_CHOSEN) {
        STEP(w, "Proposer %u reports that the value %u is chosen.", i + 1, action.value);
        if (action.value != w->sent[i])
            FAIL(w, RULE_CHOSEN_VALUE, "That proposer has sent the value %u in its ACCEPT.", w->sent[i]);
        else if (action.value != w->chosen)
            FAIL(w,
                 "Count acceptors, not messages, and count only the ACCEPTED replies for the current ballot.",
                 "No majority of the acceptors has accepted that value under one ballot.");
        w->activity[i] = FINISHED;
    }
}

static void deliver_reply(struct world *w, const struct packet *packet)
{
    uint32_t i = packet->proposer, from = packet->acceptor;
    struct paxos_proposer *proposer = &w->proposers[i];
    const struct paxos_reply *reply = &packet->reply;
    if (w->activity[i] != ATTEMPTING && w->activity[i] != PAUSED)
        return;
    static const char *const names[] = {"", "PROMISE", "ACCEPTED", "REJECT"};
    if (reply->kind >= PAXOS_PROMISE && reply->kind <= PAXOS_REJECT)
        STEP(w, "Proposer %u receives %s" BALLOT " from acceptor %u.", i + 1, names[reply->kind],
             BALLOT_ARGS(packet->ballot), from + 1);
    if (reply->kind == PAXOS_PROMISE)
        act(w, i,
            proposer_on_promise(proposer, from, packet->ballot, reply->accepted_ballot,
                                reply->accepted_value));
    else if (reply->kind == PAXOS_ACCEPTED)
        act(w, i, proposer_on_accepted(proposer, from, packet->ballot));
    else if (reply->kind == PAXOS_REJECT)
        act(w, i, proposer_on_reject(proposer, from, packet->ballot, reply->promised));
}

static void deliver_one(struct world *w, uint32_t loss_percent, uint32_t duplicate_percent)
{
    uint32_t index = below(w, w->in_flight_count);
    struct packet packet = w->in_flight[index];
    if (below(w, 100) >= duplicate_percent)
        w->in_flight[index] = w->in_flight[--w->in_flight_count];
    if (below(w, 100) < loss_percent)
        return;
    if (packet.kind == REPLY)
        deliver_reply(w, &packet);
    else
        deliver_request(w, packet);
}

static void take_random_step(struct world *w)
{
    uint32_t i = below(w, PROPOSERS), dice = w->in_flight_count ? below(w, 100) : below(w, 10);
    if (dice >= 10) {
        deliver_one(w, 15, 15);
    } else if (w->activity[i] == NOT_PROPOSING || w->activity[i] == PAUSED) {
        begin_attempt(w, i);
    } else if (dice < 2 && w->activity[i] == ATTEMPTING) {
        STEP(w, "Node %u crashes and restarts.", i + 1);
        w->activity[i] = NOT_PROPOSING;
    }
}

/* Without faults and rivals, one attempt per possible rejection must be enough. */
static void let_one_proposer_finish(struct world *w)
{
    STEP(w, "The faults end. Node 1 restarts, and is now the only proposer.");
    memset(w->activity, 0, sizeof w->activity);
    w->in_flight_count = 0;
    for (uint32_t attempt = 0; attempt < w->nodes && w->activity[0] != FINISHED && !w->hint; attempt++) {
        begin_attempt(w, 0);
        for (uint32_t step = 0; step < STEPS && w->in_flight_count && !w->hint; step++)
            deliver_one(w, 0, 0);
    }
    if (!w->hint && w->activity[0] != FINISHED)
        FAIL(w,
             "Each phase needs only a majority, and counts from zero. After a REJECT, retry with a ballot "
             "above the one in that REJECT.",
             "Proposer 1 gets no value chosen, although all messages arrive.");
}

struct schedule {
    uint64_t seed;
    uint32_t random_steps;
};

static void play(struct world *w, struct schedule schedule, bool narrating)
{
    *w = (struct world){.narrating = narrating};
    prng_init(&w->prng, schedule.seed);
    w->nodes = PROPOSERS + below(w, NODES_MAX - PROPOSERS + 1);
    STEP(w, "There are %u nodes, each with an acceptor. Proposers 1 to 3 want the values 101 to 103.",
         w->nodes);
    for (uint32_t step = 0; step < schedule.random_steps && !w->hint; step++)
        take_random_step(w);
    if (!w->hint)
        let_one_proposer_finish(w);
}

/* A student must be able to read the whole failure, so the shortest of many failing schedules is reported. */
static _Noreturn void report_shortest(struct world *w, struct schedule shortest, struct prng *prng)
{
    uint32_t steps = w->steps;
    for (uint32_t i = 0; i < SEARCHES; i++) {
        struct schedule other = {.seed = prng_below(prng, UINT64_MAX)};
        other.random_steps = (uint32_t)prng_below(prng, steps < STEPS ? steps : STEPS);
        play(w, other, false);
        if (w->hint && w->steps < steps) {
            shortest = other;
            steps = w->steps;
        }
    }
    play(w, shortest, true);
    CHECK_HINTED(w->hint, "Keep all state in the two structs, and initialise every field that you return.",
                 "A schedule failed, and then passed when it was repeated.");
    check_hint(w->hint);
    check_fail("%s", w->failure);
}

void random_schedules(void)
{
    struct world w;
    struct prng prng;
    prng_init(&prng, check_seed());
    for (uint32_t i = 0; i < SCHEDULES; i++) {
        struct schedule schedule = {prng_below(&prng, UINT64_MAX), STEPS};
        play(&w, schedule, false);
        if (w.hint)
            report_shortest(&w, schedule, &prng);
    }
}
