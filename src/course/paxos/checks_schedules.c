/* Runs rival proposers under many random schedules of messages and crashes. A simulated cluster rarely has two proposers
 * at once, whereas every schedule here has, so this check finds violations of agreement much sooner. */
#include "course/paxos/checks.h"

#include <string.h>

#include "base/prng.h"
#include "course/harness/check.h"
#include "course/harness/steps.h"

#define NODES_MAX     5u
#define PROPOSERS     3u
#define IN_FLIGHT_MAX 64u
#define SCHEDULES     300u
#define STEPS         300u

enum packet_kind { PREPARE, ACCEPT, REPLY };

struct packet {
    enum packet_kind kind;
    uint32_t proposer, acceptor; /* indexes; node i has the id i + 1, and proposes the value 101 + i */
    struct paxos_ballot ballot;
    paxos_value value;
    struct paxos_reply reply;
};

enum activity { NOT_PROPOSING, ATTEMPTING, PAUSED, FINISHED };

struct world {
    struct prng *prng;
    uint32_t nodes;
    struct paxos_acceptor acceptors[NODES_MAX];
    struct paxos_proposer proposers[PROPOSERS];
    struct paxos_ballot ballots[PROPOSERS];
    enum activity activity[PROPOSERS];
    struct packet in_flight[IN_FLIGHT_MAX];
    uint32_t in_flight_count;
    paxos_value chosen;
};

static uint32_t below(struct world *w, uint32_t bound)
{
    return (uint32_t)prng_below(w->prng, bound);
}

static void post(struct world *w, struct packet packet)
{
    if (w->in_flight_count < IN_FLIGHT_MAX)
        w->in_flight[w->in_flight_count++] = packet;
}

static void deliver_request(struct world *w, struct packet packet)
{
    struct paxos_acceptor *acceptor = &w->acceptors[packet.acceptor];
    packet.reply = packet.kind == PREPARE ? acceptor_on_prepare(acceptor, packet.ballot)
                                          : acceptor_on_accept(acceptor, packet.ballot, packet.value);
    if (packet.reply.kind == PAXOS_ACCEPTED)
        check_step("Node %u accepts the value %u under " BALLOT ".", packet.acceptor + 1, packet.value,
                   BALLOT_ARGS(packet.ballot));
    packet.kind = REPLY;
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
    check_step("Node %u sends PREPARE" BALLOT ".", i + 1, BALLOT_ARGS(w->ballots[i]));
    broadcast(w, PREPARE, i, PAXOS_NO_VALUE);
}

static void act(struct world *w, uint32_t i, struct paxos_action action)
{
    if (action.kind == PAXOS_SEND_ACCEPT) {
        check_step("Node %u sends ACCEPT" BALLOT " with the value %u.", i + 1, BALLOT_ARGS(w->ballots[i]),
                   action.value);
        broadcast(w, ACCEPT, i, action.value);
    } else if (action.kind == PAXOS_RETRY) {
        w->activity[i] = PAUSED;
    } else if (action.kind == PAXOS_CHOSEN) {
        check_step("Node %u reports that the value %u is chosen.", i + 1, action.value);
        CHECK(action.value > 100 && action.value <= 100 + PROPOSERS, "No node has proposed that value.");
        CHECK(
            !w->chosen || w->chosen == action.value,
            "Agreement is violated: the %u acceptors have chosen first the value %u, and then the value %u.",
            w->nodes, w->chosen, action.value);
        w->chosen = action.value;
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
        check_step("Node %u crashes and restarts.", i + 1);
        w->activity[i] = NOT_PROPOSING;
    }
}

/* Without faults and rivals, one attempt per possible rejection must be enough. */
static void let_one_proposer_finish(struct world *w)
{
    check_step("The faults end. Node 1 restarts, and is now the only proposer.");
    memset(w->activity, 0, sizeof w->activity);
    w->in_flight_count = 0;
    for (uint32_t attempt = 0; attempt < w->nodes && w->activity[0] != FINISHED; attempt++) {
        begin_attempt(w, 0);
        for (uint32_t step = 0; step < STEPS && w->in_flight_count; step++)
            deliver_one(w, 0, 0);
    }
    CHECK(w->activity[0] == FINISHED, "Node 1 gets no value chosen, although all messages arrive.");
}

void random_schedules(void)
{
    struct prng prng;
    prng_init(&prng, check_seed());
    for (uint32_t schedule = 0; schedule < SCHEDULES; schedule++) {
        struct world w = {.prng = &prng, .nodes = PROPOSERS + schedule % (NODES_MAX - PROPOSERS + 1)};
        check_steps_clear();
        for (uint32_t step = 0; step < STEPS; step++)
            take_random_step(&w);
        let_one_proposer_finish(&w);
    }
}
