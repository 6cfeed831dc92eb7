#include "course/paxos/checks.h"

#include <stddef.h>

#include "course/harness/check.h"
#include "course/harness/steps.h"

#define NODE 7u
#define OWN  100u

#define STUDENT_LANE 1u
#define PEER_LANES   6u

static const struct paxos_ballot none = {0, 0};

static struct paxos_ballot ballot(uint64_t round, uint32_t node)
{
    return (struct paxos_ballot){round, node};
}

void ballots_are_ordered(void)
{
    static const struct paxos_ballot ascending[] = {{0, 0},           {1, 1}, {1, 2},
                                                    {1, 4000000000u}, {2, 1}, {(UINT64_C(1) << 32) + 1, 1}};
    const int count = sizeof ascending / sizeof ascending[0];
    for (int i = 0; i < count; i++) {
        for (int k = 0; k < count; k++) {
            int order = compare_ballots(ascending[i], ascending[k]);
            CHECK((order < 0) == (i < k) && (order > 0) == (i > k),
                  "compare_ballots(" BALLOT ", " BALLOT
                  "), with ballots as (round,node): expected %s, got %d",
                  BALLOT_ARGS(ascending[i]), BALLOT_ARGS(ascending[k]),
                  i < k   ? "a negative number"
                  : i > k ? "a positive number"
                          : "0",
                  order);
        }
    }
}

/* Peers with high numbers share the last lane. */
static uint32_t peer_lane(const char *role, uint32_t number)
{
    uint32_t lane = STUDENT_LANE + 1 + (number < PEER_LANES ? number : PEER_LANES);
    if (number < PEER_LANES)
        sketch_lane(lane, "%s %u", role, number);
    else
        sketch_lane(lane, "other %ss", role);
    return lane;
}

/* ---- The acceptor */

static struct paxos_reply draw_exchange(struct paxos_ballot b, paxos_value value, struct paxos_reply reply)
{
    uint32_t proposer = peer_lane("proposer", b.node);
    sketch_lane(STUDENT_LANE, "your acceptor");
    sketch_deliver(sketch_request(proposer, STUDENT_LANE, b, value));
    sketch_deliver(sketch_reply(STUDENT_LANE, proposer, b, reply));
    return reply;
}

static void expect_reply(struct paxos_reply reply, enum paxos_reply_kind kind)
{
    static const char *const names[] = {"PAXOS_NO_REPLY", "PAXOS_PROMISE", "PAXOS_ACCEPTED", "PAXOS_REJECT"};
    CHECK(reply.kind == kind, "In the last step, the acceptor returned %s; expected %s.",
          reply.kind <= PAXOS_REJECT ? names[reply.kind] : "an unknown kind", names[kind]);
}

static struct paxos_reply send_prepare(struct paxos_acceptor *acceptor, struct paxos_ballot b)
{
    check_step("The acceptor receives PREPARE" BALLOT ".", BALLOT_ARGS(b));
    return draw_exchange(b, PAXOS_NO_VALUE, acceptor_on_prepare(acceptor, b));
}

static struct paxos_reply send_accept(struct paxos_acceptor *acceptor, struct paxos_ballot b,
                                      paxos_value value)
{
    check_step("The acceptor receives ACCEPT" BALLOT " with value %u.", BALLOT_ARGS(b), value);
    return draw_exchange(b, value, acceptor_on_accept(acceptor, b, value));
}

static void expect_promise(struct paxos_reply reply, struct paxos_ballot accepted, paxos_value value)
{
    expect_reply(reply, PAXOS_PROMISE);
    CHECK_SAFETY(same_ballot(reply.accepted_ballot, accepted) && reply.accepted_value == value,
                 value == PAXOS_NO_VALUE ? NULL : AGREEMENT,
                 "The last promise reports the accepted ballot " BALLOT " and value %u; expected " BALLOT
                 " and value %u.",
                 BALLOT_ARGS(reply.accepted_ballot), reply.accepted_value, BALLOT_ARGS(accepted), value);
}

static void expect_reject(struct paxos_reply reply, struct paxos_ballot promised)
{
    expect_reply(reply, PAXOS_REJECT);
    CHECK(same_ballot(reply.promised, promised),
          "The last REJECT reports the promise " BALLOT "; expected " BALLOT ".", BALLOT_ARGS(reply.promised),
          BALLOT_ARGS(promised));
}

void acceptor_promises(void)
{
    struct paxos_acceptor a = {0};
    expect_promise(send_prepare(&a, ballot(1, 2)), none, PAXOS_NO_VALUE);
    expect_promise(send_prepare(&a, ballot(3, 2)), none, PAXOS_NO_VALUE);
    CHECK(same_ballot(a.promised, ballot(3, 2)), "acceptor.promised is " BALLOT "; expected (3,2).",
          BALLOT_ARGS(a.promised));
    expect_reject(send_prepare(&a, ballot(2, 5)), ballot(3, 2));
    expect_reject(send_prepare(&a, ballot(3, 1)), ballot(3, 2));
}

void acceptor_repeats_replies(void)
{
    struct paxos_acceptor a = {0};
    for (int i = 0; i < 2; i++)
        expect_promise(send_prepare(&a, ballot(1, 2)), none, PAXOS_NO_VALUE);
    for (int i = 0; i < 2; i++)
        expect_reply(send_accept(&a, ballot(1, 2), 11), PAXOS_ACCEPTED);
}

void acceptor_keeps_promise(void)
{
    struct paxos_acceptor a = {0};
    expect_reply(send_prepare(&a, ballot(1, 1)), PAXOS_PROMISE);
    expect_reply(send_prepare(&a, ballot(2, 2)), PAXOS_PROMISE);
    struct paxos_reply reply = send_accept(&a, ballot(1, 1), 11);
    if (reply.kind == PAXOS_ACCEPTED)
        check_unsafe(AGREEMENT);
    expect_reject(reply, ballot(2, 2));
    expect_promise(send_prepare(&a, ballot(3, 1)), none, PAXOS_NO_VALUE);
}

void acceptor_reports_accepted(void)
{
    struct paxos_acceptor a = {0};
    expect_reply(send_prepare(&a, ballot(1, 1)), PAXOS_PROMISE);
    expect_reply(send_accept(&a, ballot(1, 1), 11), PAXOS_ACCEPTED);
    expect_promise(send_prepare(&a, ballot(2, 2)), ballot(1, 1), 11);
    expect_promise(send_prepare(&a, ballot(3, 3)), ballot(1, 1), 11);
    expect_reply(send_accept(&a, ballot(3, 3), 33), PAXOS_ACCEPTED);
    expect_promise(send_prepare(&a, ballot(4, 1)), ballot(3, 3), 33);
}

void acceptor_accepts_unprepared(void)
{
    struct paxos_acceptor a = {0};
    expect_reply(send_prepare(&a, ballot(1, 1)), PAXOS_PROMISE);
    expect_reply(send_accept(&a, ballot(5, 2), 22), PAXOS_ACCEPTED);
    struct paxos_reply reply = send_accept(&a, ballot(1, 1), 11);
    if (reply.kind == PAXOS_ACCEPTED && a.accepted_value != 22) /* The forgotten value may be chosen. */
        check_unsafe(AGREEMENT);
    expect_reject(reply, ballot(5, 2));
    expect_reject(send_prepare(&a, ballot(4, 3)), ballot(5, 2));
}

/* ---- The proposer */

/* What a correct proposer knows of its attempt. The hint of a failure is derived from this state. */
static struct attempt {
    struct paxos_ballot ballot;
    enum paxos_phase phase;
    bool replied[PAXOS_ACCEPTORS_MAX];
    const char *reason_to_wait; /* after the last reply */
} attempt;

/* The replies to the current ballot, including those that the header tells a proposer to ignore. */
static struct ballot_votes {
    uint32_t acceptor_count;
    bool cast[PAXOS_REJECT + 1][PAXOS_ACCEPTORS_MAX];
} votes;

/* An action that the header forbids is still safe if a majority backs it. */
static bool lacks_majority(enum paxos_action_kind kind)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < votes.acceptor_count; i++)
        count += votes.cast[kind == PAXOS_CHOSEN ? PAXOS_ACCEPTED : PAXOS_PROMISE][i];
    return (kind == PAXOS_SEND_ACCEPT || kind == PAXOS_CHOSEN) && count <= votes.acceptor_count / 2;
}

static void note_reply(struct paxos_reply reply, uint32_t from, struct paxos_ballot b)
{
    sketch_deliver(sketch_reply(peer_lane("acceptor", from), STUDENT_LANE, b, reply));
    votes.cast[reply.kind][from] |= same_ballot(b, attempt.ballot);
    if (!same_ballot(b, attempt.ballot)) {
        attempt.reason_to_wait = "A reply to an earlier attempt says nothing about the current ballot. "
                                 "Compare the ballot of every reply.";
    } else if (attempt.phase == PAXOS_IDLE) {
        attempt.reason_to_wait =
            "After PAXOS_RETRY the attempt is over. Ignore all replies until proposer_begin() is called.";
    } else if (reply.kind == PAXOS_PROMISE && attempt.phase == PAXOS_ACCEPTING) {
        attempt.reason_to_wait = "Ignore a PROMISE that arrives in phase 2.";
    } else if (attempt.replied[from]) {
        attempt.reason_to_wait =
            "Count acceptors, not messages. This acceptor has already replied in this phase.";
    } else {
        attempt.replied[from] = true;
        attempt.reason_to_wait = "A majority is more than half of the acceptors. Each phase of each attempt "
                                 "counts from zero, and a late PROMISE does not count in phase 2.";
    }
}

static const char *hint_for_action(enum paxos_action_kind expected)
{
    switch (expected) {
    case PAXOS_SEND_ACCEPT:
        return "More than half of the acceptors have promised this ballot, which is enough. Each attempt "
               "must begin with a count of zero and with all of replied[] cleared. A reply to an earlier "
               "attempt must change nothing.";
    case PAXOS_CHOSEN:
        return "More than half of the acceptors have accepted, which is enough. Clear all of replied[] when "
               "phase 2 begins, and keep late promises out of it, so that an acceptor that has promised "
               "counts again.";
    case PAXOS_RETRY: return "A REJECT of the current ballot ends the attempt, in either phase.";
    default: return attempt.reason_to_wait;
    }
}

static struct paxos_proposer new_proposer(uint32_t acceptors)
{
    check_steps_clear();
    check_step("Node %u wants to propose the value %u to %u acceptor%s.", NODE, OWN, acceptors,
               acceptors == 1 ? "" : "s");
    sketch_lane(STUDENT_LANE, "your proposer");
    sketch_note(STUDENT_LANE, SKETCH_STATE, "wants the value %u; acceptors: %u", OWN, acceptors);
    return (struct paxos_proposer){.node = NODE, .acceptor_count = acceptors, .own_value = OWN};
}

static struct paxos_ballot begin(struct paxos_proposer *p, struct paxos_ballot local_promise)
{
    votes = (struct ballot_votes){.acceptor_count = p->acceptor_count};
    struct paxos_ballot b = proposer_begin(p, local_promise);
    check_step("proposer_begin() with the local promise " BALLOT " returns the ballot " BALLOT ".",
               BALLOT_ARGS(local_promise), BALLOT_ARGS(b));
    sketch_note(STUDENT_LANE, SKETCH_STATE, "begins the ballot " BALLOT "; the local promise is " BALLOT,
                BALLOT_ARGS(b), BALLOT_ARGS(local_promise));
    CHECK_HINTED(b.node == NODE && b.round > 0,
                 "Take a round above all rounds that this node knows of, and the node's own id.",
                 "That ballot needs a round of at least 1, and the node id %u.", NODE);
    CHECK_HINTED(ballot_below(local_promise, b), RULE_LOCAL_PROMISE,
                 "That ballot must be higher than the local promise.");
    attempt = (struct attempt){.ballot = b, .phase = PAXOS_PREPARING};
    return b;
}

static void expect_action(struct paxos_action action, enum paxos_action_kind kind, paxos_value value)
{
    static const char *const names[] = {"PAXOS_WAIT", "PAXOS_SEND_ACCEPT", "PAXOS_CHOSEN", "PAXOS_RETRY"};
    const char *name = action.kind <= PAXOS_RETRY ? names[action.kind] : "an unknown kind";
    if (action.kind == PAXOS_SEND_ACCEPT || action.kind == PAXOS_CHOSEN)
        sketch_note(STUDENT_LANE, SKETCH_STATE, "returns %s with the value %u", name, action.value);
    else
        sketch_note(STUDENT_LANE, SKETCH_STATE, "returns %s", name);
    if (lacks_majority(action.kind))
        check_unsafe(AGREEMENT);
    CHECK_HINTED(action.kind == kind, hint_for_action(kind),
                 "In the last step, the proposer returned %s; expected %s.", name, names[kind]);
    if (value != PAXOS_NO_VALUE && action.value != value) {
        if (action.value != PAXOS_NO_VALUE)
            check_unsafe(AGREEMENT);
        if (kind == PAXOS_CHOSEN)
            check_hint(RULE_CHOSEN_VALUE);
        else if (value == OWN)
            check_hint("If no promise reports an accepted proposal, propose own_value.");
        check_fail("In the last step, the proposer returned %s with the value %u; expected the value %u.",
                   names[kind], action.value, value);
    }
    if (kind != PAXOS_WAIT)
        attempt = (struct attempt){.ballot = attempt.ballot,
                                   .phase = kind == PAXOS_SEND_ACCEPT ? PAXOS_ACCEPTING : PAXOS_IDLE};
}

static void expect_wait(struct paxos_action action)
{
    expect_action(action, PAXOS_WAIT, PAXOS_NO_VALUE);
}

static struct paxos_action promise_with(struct paxos_proposer *p, uint32_t from, struct paxos_ballot b,
                                        struct paxos_ballot accepted_ballot, paxos_value value)
{
    check_step("Acceptor %u promises " BALLOT "; it has accepted the value %u under " BALLOT ".", from,
               BALLOT_ARGS(b), value, BALLOT_ARGS(accepted_ballot));
    note_reply((struct paxos_reply){PAXOS_PROMISE, accepted_ballot, value, none}, from, b);
    return proposer_on_promise(p, from, b, accepted_ballot, value);
}

static struct paxos_action promise(struct paxos_proposer *p, uint32_t from, struct paxos_ballot b)
{
    check_step("Acceptor %u promises " BALLOT "; it has accepted nothing.", from, BALLOT_ARGS(b));
    note_reply((struct paxos_reply){.kind = PAXOS_PROMISE}, from, b);
    return proposer_on_promise(p, from, b, none, PAXOS_NO_VALUE);
}

static struct paxos_action accepted(struct paxos_proposer *p, uint32_t from, struct paxos_ballot b)
{
    check_step("Acceptor %u has accepted " BALLOT ".", from, BALLOT_ARGS(b));
    note_reply((struct paxos_reply){.kind = PAXOS_ACCEPTED}, from, b);
    return proposer_on_accepted(p, from, b);
}

static struct paxos_action rejected(struct paxos_proposer *p, uint32_t from, struct paxos_ballot b,
                                    struct paxos_ballot promised)
{
    check_step("Acceptor %u rejects " BALLOT "; it has promised " BALLOT ".", from, BALLOT_ARGS(b),
               BALLOT_ARGS(promised));
    note_reply((struct paxos_reply){.kind = PAXOS_REJECT, .promised = promised}, from, b);
    return proposer_on_reject(p, from, b, promised);
}

/* Rejects the ballot, and returns the ballot of the next attempt. */
static struct paxos_ballot preempt(struct paxos_proposer *p, uint32_t from, struct paxos_ballot b)
{
    struct paxos_ballot rival = ballot(b.round + 10, NODE + 1);
    expect_action(rejected(p, from, b, rival), PAXOS_RETRY, PAXOS_NO_VALUE);
    struct paxos_ballot next = begin(p, b);
    CHECK_HINTED(ballot_below(rival, next),
                 "Remember the ballot in a REJECT, and take a higher round in the next attempt.",
                 "That ballot must be higher than the promise in the REJECT.");
    return next;
}

void proposer_picks_ballot(void)
{
    static const struct paxos_ballot local_promises[] = {{0, 0}, {4, NODE - 1}, {4, NODE}, {4, NODE + 1}};
    for (size_t i = 0; i < sizeof local_promises / sizeof local_promises[0]; i++) {
        struct paxos_proposer p = new_proposer(3);
        begin(&p, local_promises[i]);
    }
}

void proposer_alone(void)
{
    struct paxos_proposer p = new_proposer(3);
    struct paxos_ballot b = begin(&p, none);
    expect_wait(promise(&p, 0, b));
    expect_action(promise(&p, 2, b), PAXOS_SEND_ACCEPT, OWN);
    expect_wait(accepted(&p, 2, b));
    expect_action(accepted(&p, 0, b), PAXOS_CHOSEN, OWN);
}

void proposer_needs_majority(void)
{
    static const uint32_t sizes[] = {1, 2, 4, 5, 11, 99};
    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        uint32_t last = sizes[i] - 1, half = sizes[i] / 2;
        struct paxos_proposer p = new_proposer(sizes[i]);
        struct paxos_ballot b = begin(&p, none);
        for (uint32_t k = 0; k < half; k++)
            expect_wait(promise(&p, k, b));
        expect_action(promise(&p, last, b), PAXOS_SEND_ACCEPT, OWN);
        for (uint32_t k = 0; k < half; k++)
            expect_wait(accepted(&p, last - k, b));
        expect_action(accepted(&p, 0, b), PAXOS_CHOSEN, OWN);
    }
}

void proposer_ignores_duplicates(void)
{
    struct paxos_proposer p = new_proposer(3);
    struct paxos_ballot b = begin(&p, none);
    expect_wait(promise(&p, 0, b));
    expect_wait(promise(&p, 0, b));
    expect_action(promise(&p, 1, b), PAXOS_SEND_ACCEPT, OWN);
    expect_wait(promise(&p, 2, b));
    expect_wait(accepted(&p, 1, b));
    expect_wait(accepted(&p, 1, b));
    expect_action(accepted(&p, 2, b), PAXOS_CHOSEN, OWN);
}

void proposer_adopts_value(void)
{
    struct paxos_proposer p = new_proposer(3);
    struct paxos_ballot b = begin(&p, ballot(5, 1));
    expect_wait(promise_with(&p, 0, b, ballot(2, 1), 11));
    expect_action(promise(&p, 1, b), PAXOS_SEND_ACCEPT, 11);
    expect_wait(promise_with(&p, 2, b, ballot(3, 2), 22));
    expect_wait(accepted(&p, 0, b));
    expect_action(accepted(&p, 1, b), PAXOS_CHOSEN, 11);
}

void proposer_adopts_highest(void)
{
    static const struct paxos_ballot ballots[] = {{2, 9}, {3, 1}, {3, 2}};
    static const paxos_value values[] = {33, 33, 22};
    for (uint32_t first = 0; first < 3; first++) {
        struct paxos_proposer p = new_proposer(5);
        struct paxos_ballot b = begin(&p, ballot(5, 1));
        for (uint32_t k = 0; k < 3; k++) {
            uint32_t from = (first + k) % 3;
            struct paxos_action action = promise_with(&p, from, b, ballots[from], values[from]);
            expect_action(action, k < 2 ? PAXOS_WAIT : PAXOS_SEND_ACCEPT, k < 2 ? PAXOS_NO_VALUE : 22);
        }
    }
}

void proposer_retries(void)
{
    struct paxos_proposer p = new_proposer(3);
    struct paxos_ballot b = preempt(&p, 1, begin(&p, none));
    expect_wait(promise(&p, 0, b));
    expect_action(promise(&p, 1, b), PAXOS_SEND_ACCEPT, OWN);
    b = preempt(&p, 2, b);
    expect_wait(promise(&p, 0, b));
    expect_action(rejected(&p, 1, b, ballot(b.round + 1, 1)), PAXOS_RETRY, PAXOS_NO_VALUE);
    expect_wait(promise(&p, 2, b));
}

void proposer_ignores_old_replies(void)
{
    struct paxos_proposer p = new_proposer(5);
    struct paxos_ballot old = begin(&p, none);
    for (uint32_t from = 0; from < 3; from++)
        expect_action(promise(&p, from, old), from < 2 ? PAXOS_WAIT : PAXOS_SEND_ACCEPT, PAXOS_NO_VALUE);
    struct paxos_ballot b = preempt(&p, 1, old);
    expect_wait(promise_with(&p, 0, b, old, OWN));
    expect_wait(promise(&p, 1, b));
    expect_wait(promise(&p, 3, old));
    expect_wait(rejected(&p, 4, old, ballot(old.round, NODE + 1)));
    expect_action(promise(&p, 4, b), PAXOS_SEND_ACCEPT, OWN);
    expect_wait(accepted(&p, 0, b));
    expect_wait(accepted(&p, 1, b));
    expect_wait(accepted(&p, 2, old));
    expect_action(accepted(&p, 2, b), PAXOS_CHOSEN, OWN);
}

/* Keeping the highest proposal of all attempts is safe as well, so both attempts report the same one. */
void proposer_starts_afresh(void)
{
    struct paxos_proposer p = new_proposer(3);
    struct paxos_ballot b = begin(&p, ballot(5, 1));
    expect_wait(promise_with(&p, 0, b, ballot(4, 1), 11));
    b = preempt(&p, 1, b);
    expect_wait(promise(&p, 2, b));
    expect_action(promise_with(&p, 0, b, ballot(4, 1), 11), PAXOS_SEND_ACCEPT, 11);
}
