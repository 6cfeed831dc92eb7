/* A PREPARE goes to this node's own acceptor first. Other nodes therefore see a ballot only after it is on this node's
 * disk, which makes the `local_promise` of proposer_begin() cover every ballot from before a crash. */
#include "course/paxos/adapter.h"

#include <inttypes.h>

#include "base/backoff.h"
#include "course/harness/student.h"
#include "model/id.h"

static void send_requests(struct paxos *p, struct now now, struct outbox *out)
{
    struct proposer_shell *s = &p->proposer;
    bool accepting = s->stage == SHELL_ACCEPTING;
    bool to_all = accepting || s->replied[adapter_voter_index(p, p->self)];
    for (uint32_t i = 0; i < p->voter_count && outbox_room(out) > 0; i++) {
        if (s->replied[i] || (!to_all && p->voters[i] != p->self))
            continue;
        struct message *m = outbox_send(out, to_peer(p->voters[i]), accepting ? MSG_ACCEPT : MSG_PREPARE,
                                        id_make(ID_PAXOS, s->ballot.round));
        m->paxos.epoch = p->epoch;
        m->paxos.ballot = ballot_from_student(s->ballot);
        m->paxos.value = accepting ? blob_ref(adapter_value(p, s->value)) : NULL;
    }
    uint64_t pause_us = backoff_delay(PAXOS_RETRY_US, s->repeats++, PAXOS_RETRY_MAX_US);
    s->due_us = now.mono_us + pause_us + prng_below(&p->prng, pause_us / 2);
}

static void enter_stage(struct paxos *p, struct now now, enum proposer_stage stage, struct outbox *out)
{
    p->proposer.stage = stage;
    p->proposer.repeats = 0;
    memset(p->proposer.replied, 0, sizeof p->proposer.replied);
    send_requests(p, now, out);
}

static void begin_attempt(struct paxos *p, struct now now, struct outbox *out)
{
    struct paxos_ballot ballot = proposer_begin(&p->proposer.student, p->acceptor.durable.promised);
    if (ballot.round == 0 || ballot.round > ROUND_MAX || ballot.node != p->self)
        student_error("A ballot needs the node's own id, and a round from 1 to 2^56 - 1.",
                      "proposer_begin() returned the ballot (%" PRIu64 ",%u) on the node with the id %u",
                      ballot.round, ballot.node, p->self);
    struct paxos_ballot promised = p->acceptor.durable.promised;
    if (!ballot_below(promised, ballot))
        student_error(RULE_LOCAL_PROMISE,
                      "proposer_begin() returned the ballot (%" PRIu64
                      ",%u) although local_promise is (%" PRIu64 ",%u)",
                      ballot.round, ballot.node, promised.round, promised.node);
    p->proposer.ballot = ballot;
    p->counters.rounds++;
    enter_stage(p, now, SHELL_PREPARING, out);
}

void adapter_proposer_start(struct paxos *p, struct now now, paxos_value value, struct outbox *out)
{
    p->proposer = (struct proposer_shell){
        .student = {.node = p->self, .acceptor_count = p->voter_count, .own_value = value},
        .own_value = value};
    begin_attempt(p, now, out);
}

static void take_value(struct paxos *p, paxos_value value)
{
    if (!adapter_value(p, value))
        student_error("Set the field `value` of the action.",
                      "the proposer returned PAXOS_SEND_ACCEPT or PAXOS_CHOSEN without a value");
    p->proposer.value = value;
}

static void act(struct paxos *p, struct now now, struct paxos_action action, struct outbox *out)
{
    struct proposer_shell *s = &p->proposer;
    switch (action.kind) {
    case PAXOS_WAIT: return;
    case PAXOS_SEND_ACCEPT:
        take_value(p, action.value);
        s->own_value_sent |= action.value == s->own_value;
        enter_stage(p, now, SHELL_ACCEPTING, out);
        return;
    case PAXOS_CHOSEN:
        if (s->stage == SHELL_ACCEPTING && action.value != s->value)
            student_error(
                RULE_CHOSEN_VALUE,
                "the proposer returned PAXOS_CHOSEN with another value than it had sent in its ACCEPT");
        take_value(p, action.value);
        s->stage = SHELL_DECIDED;
        p->counters.decisions++;
        return;
    case PAXOS_RETRY:
        s->stage = SHELL_PAUSED;
        s->due_us =
            now.mono_us + 1 +
            prng_below(&p->prng, backoff_delay(PAXOS_BACKOFF_US, s->attempts++, PAXOS_BACKOFF_MAX_US));
        return;
    }
    student_error("Set the field `kind` of the action.",
                  "the proposer returned an action of the unknown kind %d", (int)action.kind);
}

void adapter_proposer_reply(struct paxos *p, struct now now, const struct message *m, paxos_value value,
                            struct outbox *out)
{
    struct proposer_shell *s = &p->proposer;
    if (!paxos_proposing(p))
        return;
    uint32_t from = adapter_voter_index(p, m->from);
    struct paxos_ballot ballot = ballot_for_student(m->paxos.ballot),
                        other = ballot_for_student(m->paxos.other);
    bool awaited = (m->type == MSG_PROMISE && s->stage == SHELL_PREPARING) ||
                   (m->type == MSG_ACCEPTED && s->stage == SHELL_ACCEPTING);
    bool first = awaited && same_ballot(ballot, s->ballot) && !s->replied[from];
    s->replied[from] |= first;
    if (m->type == MSG_PROMISE)
        act(p, now, proposer_on_promise(&s->student, from, ballot, other, value), out);
    else if (m->type == MSG_ACCEPTED)
        act(p, now, proposer_on_accepted(&s->student, from, ballot), out);
    else
        act(p, now, proposer_on_reject(&s->student, from, ballot, other), out);
    if (first && m->from == p->self && s->stage == SHELL_PREPARING)
        send_requests(p, now, out);
}

bool paxos_withdraw(struct paxos *p)
{
    bool sent = p->proposer.own_value_sent;
    if (p->proposer.stage != SHELL_DECIDED)
        p->proposer = (struct proposer_shell){0};
    return sent;
}

bool paxos_proposing(const struct paxos *p)
{
    return p->proposer.stage != SHELL_IDLE && p->proposer.stage != SHELL_DECIDED;
}

struct blob *paxos_decided(const struct paxos *p)
{
    return p->proposer.stage == SHELL_DECIDED ? adapter_value(p, p->proposer.value) : NULL;
}

uint64_t paxos_deadline_us(const struct paxos *p)
{
    return paxos_proposing(p) ? p->proposer.due_us : UINT64_MAX;
}

void paxos_tick(struct paxos *p, struct now now, struct outbox *out)
{
    if (paxos_deadline_us(p) > now.mono_us)
        return;
    if (p->proposer.stage == SHELL_PAUSED)
        begin_attempt(p, now, out);
    else
        send_requests(p, now, out);
}
