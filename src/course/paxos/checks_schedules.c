/* Runs rival proposers under many random schedules of messages and crashes. A simulated cluster rarely has two proposers
 * at once, whereas every schedule here has, so this check finds violations of agreement much sooner.
 *
 * A move names its message by attempt, acceptor and kind, so it keeps its meaning when other moves are removed. A message
 * that no move names is lost, and one that two moves name is duplicated. */
#include "course/paxos/checks.h"

#include "course/harness/check.h"
#include "course/harness/search.h"
#include "course/harness/steps.h"

#define NODES_MAX         5u
#define PROPOSERS         3u /* Node i has the id i + 1, and proposes FIRST_VALUE + i. */
#define FIRST_VALUE       101u
#define RANDOM_ATTEMPTS   8u
#define ATTEMPTS_MAX      (RANDOM_ATTEMPTS + NODES_MAX)
#define IN_FLIGHT_MAX     64u
#define SCHEDULES         2000u
#define LOSS_PERCENT      10u
#define DUPLICATE_PERCENT 10u
#define MOVES_MAX         150u

#define PROPOSER_LANE(index) (1 + (index))
#define ACCEPTOR_LANE(index) (1 + PROPOSERS + (index))

enum move_kind { PREPARE, ACCEPT, REPLY_TO_PREPARE, REPLY_TO_ACCEPT, BEGIN };

struct move {
    enum move_kind kind;
    uint32_t attempt;
    uint32_t node; /* the proposer that begins, or else the acceptor */
};

struct packet {
    enum { UNSENT, SENT, DELIVERED } state;
    uint64_t arrow;
    struct paxos_reply reply;
};

struct attempt {
    uint32_t proposer;
    struct paxos_ballot ballot;
    paxos_value value;  /* of its ACCEPT */
    uint32_t acceptors; /* a bit for each acceptor that has accepted that value */
    struct packet packets[NODES_MAX][BEGIN];
};

struct proposer {
    enum { NOT_PROPOSING, ATTEMPTING, PAUSED, FINISHED } activity;
    uint32_t attempt;
    struct paxos_proposer student;
};

struct world {
    uint32_t nodes;
    struct paxos_acceptor acceptors[NODES_MAX];
    struct paxos_ballot
        promised[NODES_MAX]; /* the highest ballot for which each acceptor has sent a PROMISE */
    struct proposer proposers[PROPOSERS];
    struct attempt attempts[ATTEMPTS_MAX];
    struct move in_flight[IN_FLIGHT_MAX];
    uint32_t in_flight_count;
    uint32_t
        missed_rejections; /* They are reported last, because a violation of safety may follow from them. */
    paxos_value chosen;    /* by the acceptors, whether or not a proposer knows it */
};

[[noreturn]] static void violate_agreement(const char *hint, const char *message)
{
    check_unsafe(AGREEMENT);
    check_hint(hint);
    check_fail("%s", message);
}

/* ---- The network */

static struct packet *packet_of(struct world *w, struct move move)
{
    return &w->attempts[move.attempt].packets[move.node][move.kind];
}

static uint64_t draw(struct world *w, struct move move)
{
    const struct attempt *a = &w->attempts[move.attempt];
    uint32_t proposer = PROPOSER_LANE(a->proposer), acceptor = ACCEPTOR_LANE(move.node);
    if (move.kind == PREPARE || move.kind == ACCEPT)
        return sketch_request(proposer, acceptor, a->ballot, move.kind == ACCEPT ? a->value : PAXOS_NO_VALUE);
    return sketch_reply(acceptor, proposer, a->ballot, packet_of(w, move)->reply);
}

static void post(struct world *w, struct move move)
{
    packet_of(w, move)->state = SENT;
    packet_of(w, move)->arrow = draw(w, move);
    if (w->in_flight_count < IN_FLIGHT_MAX)
        w->in_flight[w->in_flight_count++] = move;
}

static void broadcast(struct world *w, enum move_kind kind, uint32_t attempt)
{
    for (uint32_t node = 0; node < w->nodes; node++)
        post(w, (struct move){kind, attempt, node});
}

static void arrive(struct world *w, struct move move)
{
    struct packet *packet = packet_of(w, move);
    if (packet->state == DELIVERED) {
        sketch_note(SKETCH_ALL_LANES, SKETCH_FAULT, "the network duplicates an earlier message");
        packet->arrow = draw(w, move);
    }
    packet->state = DELIVERED;
    sketch_deliver(packet->arrow);
}

/* ---- The acceptors */

/* A faulty proposer can use one ballot in several attempts, which the acceptors cannot tell apart. */
static bool share_ballot(const struct attempt *a, const struct attempt *b)
{
    return !ballot_below(a->ballot, b->ballot) && !ballot_below(b->ballot, a->ballot);
}

static uint32_t count_acceptors(const struct world *w, const struct attempt *a)
{
    uint32_t acceptors = 0;
    for (const struct attempt *b = w->attempts; b < w->attempts + ATTEMPTS_MAX; b++)
        acceptors |= share_ballot(a, b) ? b->acceptors : 0;
    return (uint32_t)__builtin_popcount(acceptors);
}

static void note_acceptance(struct world *w, struct attempt *a, uint32_t node)
{
    sketch_note(ACCEPTOR_LANE(node), SKETCH_DISK, "accepts %u under " BALLOT, a->value,
                BALLOT_ARGS(a->ballot));
    /* A second value would be chosen only many steps later, if at all. */
    if (ballot_below(a->ballot, w->promised[node]))
        violate_agreement(
            "A promise binds the acceptor: reject every lower ballot.",
            "That acceptor has promised a higher ballot, whose proposer may now choose another value.");
    a->acceptors |= 1u << node;
    if (count_acceptors(w, a) <= w->nodes / 2 || w->chosen == a->value)
        return;
    check_step("A majority has accepted the value %u, so that value is chosen.", a->value);
    sketch_note(SKETCH_ALL_LANES, SKETCH_STATE, "the value %u is chosen", a->value);
    if (w->chosen)
        violate_agreement(
            "Find the ACCEPT with the higher of the two ballots. Had a majority promised that ballot, and "
            "which value did their promises report?",
            "Agreement is violated: the acceptors have chosen two different values.");
    w->chosen = a->value;
}

static void describe_reply(const struct attempt *a, uint32_t from, struct paxos_reply reply)
{
    if (reply.kind == PAXOS_PROMISE && reply.accepted_value == PAXOS_NO_VALUE)
        check_step("  Acceptor %u sends PROMISE" BALLOT "; it has accepted nothing.", from,
                   BALLOT_ARGS(a->ballot));
    else if (reply.kind == PAXOS_PROMISE)
        check_step("  Acceptor %u sends PROMISE" BALLOT "; it has accepted %u under " BALLOT ".", from,
                   BALLOT_ARGS(a->ballot), reply.accepted_value, BALLOT_ARGS(reply.accepted_ballot));
    else if (reply.kind == PAXOS_REJECT)
        check_step("  Acceptor %u sends REJECT" BALLOT "; it has promised " BALLOT ".", from,
                   BALLOT_ARGS(a->ballot), BALLOT_ARGS(reply.promised));
    else if (reply.kind == PAXOS_ACCEPTED)
        check_step("  Acceptor %u accepts the value %u under " BALLOT ".", from, a->value,
                   BALLOT_ARGS(a->ballot));
}

static void deliver_request(struct world *w, struct move move)
{
    struct attempt *a = &w->attempts[move.attempt];
    struct paxos_acceptor *acceptor = &w->acceptors[move.node];
    struct paxos_ballot accepted_before = acceptor->accepted_ballot;
    bool prepares = move.kind == PREPARE;
    struct paxos_reply reply = prepares ? acceptor_on_prepare(acceptor, a->ballot)
                                        : acceptor_on_accept(acceptor, a->ballot, a->value);
    describe_reply(a, move.node, reply);
    arrive(w, move);
    CHECK_HINTED(reply.kind == PAXOS_REJECT || reply.kind == (prepares ? PAXOS_PROMISE : PAXOS_ACCEPTED),
                 "Answer a PREPARE with PROMISE or REJECT, and an ACCEPT with ACCEPTED or REJECT.",
                 "Acceptor %u has no valid reply to %s" BALLOT ".", move.node,
                 prepares ? "PREPARE" : "ACCEPT", BALLOT_ARGS(a->ballot));
    if (ballot_below(acceptor->accepted_ballot, accepted_before))
        violate_agreement(
            "Accepting a ballot also promises it, and only a higher ballot may replace an accepted proposal.",
            "That acceptor has forgotten its highest accepted proposal, whose value may be chosen.");
    w->missed_rejections += reply.kind != PAXOS_REJECT && (ballot_below(a->ballot, w->promised[move.node]) ||
                                                           ballot_below(a->ballot, accepted_before));
    if (reply.kind == PAXOS_ACCEPTED)
        note_acceptance(w, a, move.node);
    else if (reply.kind == PAXOS_PROMISE && ballot_below(w->promised[move.node], a->ballot))
        w->promised[move.node] = a->ballot;
    move.kind = prepares ? REPLY_TO_PREPARE : REPLY_TO_ACCEPT;
    packet_of(w, move)->reply = reply;
    post(w, move);
}

/* ---- The proposers */

/* Only a crash makes a proposer begin again without having asked for a retry. */
static void begin_attempt(struct world *w, uint32_t attempt, uint32_t i)
{
    struct proposer *p = &w->proposers[i];
    struct attempt *a = &w->attempts[attempt];
    bool restarts = p->activity == ATTEMPTING || p->activity == FINISHED;
    if (p->activity != PAUSED)
        p->student =
            (struct paxos_proposer){.node = i + 1, .acceptor_count = w->nodes, .own_value = FIRST_VALUE + i};
    p->activity = ATTEMPTING;
    p->attempt = attempt;
    a->proposer = i;
    a->ballot = proposer_begin(&p->student, w->acceptors[i].promised);
    check_step("Proposer %u %ssends PREPARE" BALLOT ".", i + 1, restarts ? "crashes, restarts and " : "",
               BALLOT_ARGS(a->ballot));
    if (restarts)
        sketch_note(PROPOSER_LANE(i), SKETCH_FAULT, "crashes and restarts");
    broadcast(w, PREPARE, attempt);
    /* As on a real node, the proposer's own acceptor receives a PREPARE first. */
    deliver_request(w, (struct move){PREPARE, attempt, i});
    CHECK(a->ballot.round > 0, "A ballot needs a round of at least 1.");
}

static void act(struct world *w, struct proposer *p, struct paxos_action action)
{
    struct attempt *a = &w->attempts[p->attempt];
    if (action.kind == PAXOS_RETRY)
        p->activity = PAUSED;
    if (action.kind != PAXOS_SEND_ACCEPT && action.kind != PAXOS_CHOSEN)
        return;
    CHECK_HINTED(action.value != PAXOS_NO_VALUE, "Set the field `value` of the action.",
                 "That proposer returns PAXOS_SEND_ACCEPT or PAXOS_CHOSEN without a value.");
    if (action.kind == PAXOS_SEND_ACCEPT) {
        check_step("Proposer %u sends ACCEPT" BALLOT " with the value %u.", a->proposer + 1,
                   BALLOT_ARGS(a->ballot), action.value);
        sketch_note(PROPOSER_LANE(a->proposer), SKETCH_STATE, "proposes %u", action.value);
        for (const struct attempt *b = w->attempts; b < w->attempts + ATTEMPTS_MAX; b++)
            if (share_ballot(a, b) && b->value != PAXOS_NO_VALUE && b->value != action.value)
                violate_agreement(b == a
                                      ? "Ignore a PROMISE that arrives in phase 2."
                                      : "No ballot may be used twice, even after a crash. A ballot needs "
                                        "the proposer's node id, and a round above that of `local_promise`.",
                                  "That ballot now has two different values.");
        a->value = action.value;
        broadcast(w, ACCEPT, p->attempt);
        return;
    }
    check_step("Proposer %u reports that the value %u is chosen.", a->proposer + 1, action.value);
    sketch_note(PROPOSER_LANE(a->proposer), SKETCH_STATE, "reports %u as chosen", action.value);
    if (action.value != w->chosen)
        violate_agreement(
            action.value != a->value
                ? RULE_CHOSEN_VALUE
                : "A majority is more than half. Count acceptors, not messages, and count only the "
                  "ACCEPTED replies for the current ballot.",
            "No majority of the acceptors has accepted that value under one ballot.");
    p->activity = FINISHED;
}

static void deliver_reply(struct world *w, struct move move)
{
    static const char *const names[] = {"", "PROMISE", "ACCEPTED", "REJECT"};
    const struct attempt *a = &w->attempts[move.attempt];
    struct proposer *p = &w->proposers[a->proposer];
    struct paxos_reply reply = packet_of(w, move)->reply;
    if (p->activity == FINISHED)
        return;
    check_step("Proposer %u receives %s" BALLOT " from acceptor %u.", a->proposer + 1, names[reply.kind],
               BALLOT_ARGS(a->ballot), move.node);
    arrive(w, move);
    if (reply.kind == PAXOS_PROMISE)
        act(w, p,
            proposer_on_promise(&p->student, move.node, a->ballot, reply.accepted_ballot,
                                reply.accepted_value));
    else if (reply.kind == PAXOS_ACCEPTED)
        act(w, p, proposer_on_accepted(&p->student, move.node, a->ballot));
    else
        act(w, p, proposer_on_reject(&p->student, move.node, a->ballot, reply.promised));
}

/* ---- Schedules */

static void world_init(struct world *w, uint64_t setting)
{
    *w = (struct world){.nodes = PROPOSERS + (uint32_t)(setting % (NODES_MAX - PROPOSERS + 1))};
    check_step("There are %u nodes, each with an acceptor. Proposers 1 to 3 want the values 101 to 103.",
               w->nodes);
    sketch_omit_undelivered();
    for (uint32_t i = 0; i < PROPOSERS; i++)
        sketch_lane(PROPOSER_LANE(i), "proposer %u", i + 1);
    for (uint32_t i = 0; i < w->nodes; i++)
        sketch_lane(ACCEPTOR_LANE(i), "acceptor %u", i);
    sketch_note(SKETCH_ALL_LANES, SKETCH_STATE, "there are %u acceptors", w->nodes);
}

static void make_move(struct world *w, struct move move)
{
    if (move.kind == BEGIN)
        begin_attempt(w, move.attempt, move.node);
    else if (packet_of(w, move)->state != UNSENT)
        (move.kind == PREPARE || move.kind == ACCEPT ? deliver_request : deliver_reply)(w, move);
}

/* The harm of most mistakes needs proposals that only a minority has accepted, so an ACCEPT is lost most often. */
static void generate(struct prng *prng, struct example *example, void *out)
{
    struct world w;
    struct move *moves = out;
    uint32_t attempts = 0;
    uint64_t rival_percent = 1 + prng_below(prng, 12), accept_loss_percent = 15 + prng_below(prng, 50);
    world_init(&w, example->setting);
    while (example->count < MOVES_MAX && (w.in_flight_count || attempts < RANDOM_ATTEMPTS)) {
        struct move move;
        if (attempts < RANDOM_ATTEMPTS && (!w.in_flight_count || prng_below(prng, 100) < rival_percent)) {
            move = (struct move){BEGIN, attempts++, (uint32_t)prng_below(prng, PROPOSERS)};
        } else {
            struct move *drawn = &w.in_flight[prng_below(prng, w.in_flight_count)];
            move = *drawn;
            if (prng_below(prng, 100) >= DUPLICATE_PERCENT)
                *drawn = w.in_flight[--w.in_flight_count];
            if (prng_below(prng, 100) < (move.kind == ACCEPT ? accept_loss_percent : LOSS_PERCENT))
                continue;
        }
        moves[example->count++] = move;
        make_move(&w, move);
    }
}

/* Without faults and rivals, one attempt per possible rejection must be enough. */
static void let_one_proposer_finish(struct world *w)
{
    struct proposer *p = &w->proposers[0];
    check_step("The faults end. Node 1 restarts, and is now the only proposer.");
    sketch_note(SKETCH_ALL_LANES, SKETCH_HEALED, "the faults end, and only node 1 proposes");
    p->activity = NOT_PROPOSING;
    for (uint32_t i = 0; i < w->nodes && (p->activity == NOT_PROPOSING || p->activity == PAUSED); i++) {
        w->in_flight_count = 0;
        begin_attempt(w, RANDOM_ATTEMPTS + i, 0);
        for (uint32_t next = 0; next < w->in_flight_count; next++)
            if (packet_of(w, w->in_flight[next])->state == SENT)
                make_move(w, w->in_flight[next]);
    }
    CHECK_HINTED(
        p->activity == FINISHED,
        "Each phase needs only a majority, and counts from zero. After a REJECT, retry with a ballot "
        "above the one in that REJECT.",
        "Proposer 1 gets no value chosen, although all messages arrive.");
}

static void play(const struct example *example)
{
    struct world w;
    const struct move *moves = example->moves;
    world_init(&w, example->setting);
    for (uint32_t i = 0; i < example->count; i++)
        make_move(&w, moves[i]);
    CHECK_HINTED(w.missed_rejections == 0,
                 "Reject every ballot below the highest one that was promised or accepted.",
                 "An acceptor has failed to reject a ballot.");
    let_one_proposer_finish(&w);
}

void random_schedules(void)
{
    check_search(&(struct search){SCHEDULES, MOVES_MAX, sizeof(struct move), generate, play});
}
