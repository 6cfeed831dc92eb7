/* Replaces server/membership/swim/rules.c: the student's functions decide what a node believes about the other members, what it gossips,
 * and when it refutes. Each call copies a member to a table entry, and copies the student's changes back. */
#include "course/gossip/gossip.h"

#include <inttypes.h>

#include "course/harness/student.h"
#include "server/membership/swim/internal.h"

static_assert((int)ALIVE == MEMBER_ALIVE && (int)SUSPECT == MEMBER_SUSPECT && (int)DEAD == MEMBER_DEAD &&
                  (int)LEFT == MEMBER_LEFT,
              "the states are converted by a cast");
static_assert(MAX_ACCUSERS <= SWIM_CONFIRMATIONS_MAX + 1, "a suspicion must hold the student's accusers");

#define ROUNDING_US 1000u

static struct claim claim_of(struct swim_belief b)
{
    return (struct claim){b.generation, b.incarnation, (enum liveness)b.state};
}

static struct table_entry entry_of(const struct swim_member *m)
{
    struct table_entry entry = {
        claim_of(m->belief), m->suspicion.started_us, {0}, m->suspicion.accuser_count};
    memcpy(entry.accusers, m->suspicion.accusers, sizeof entry.accusers);
    return entry;
}

static void validate(const struct swim *s, const struct table_entry *entry, const char *function)
{
    if ((unsigned)entry->claim.status > LEFT)
        student_error("Initialise every field of a claim that you build.",
                      "%s set the status to %d, which does not exist", function, (int)entry->claim.status);
    if (entry->claim.status != SUSPECT)
        return;
    if (entry->accuser_count < 1 || entry->accuser_count > MAX_ACCUSERS)
        student_error(
            "A new suspicion begins with one accuser. Add further accusers only while there is room.",
            "%s left a suspect with %zu accusers, but a suspect must have 1 to %d", function,
            entry->accuser_count, MAX_ACCUSERS);
    if (entry->suspected_at_us > s->now_us)
        student_error("Store the time at which the suspicion began, not the time at which it ends.",
                      "%s set suspected_at_us to %" PRIu64 ", which is later than now_us, %" PRIu64, function,
                      entry->suspected_at_us, s->now_us);
}

static void copy_suspicion(struct swim *s, struct swim_suspicion *suspicion, const struct table_entry *entry)
{
    bool timeout_changed =
        suspicion->started_us != entry->suspected_at_us || suspicion->accuser_count != entry->accuser_count;
    suspicion->started_us = entry->suspected_at_us;
    suspicion->accuser_count = (uint32_t)entry->accuser_count;
    memcpy(suspicion->accusers, entry->accusers, sizeof entry->accusers);
    if (timeout_changed)
        swim_suspicion_schedule(s, suspicion, 0);
}

/* Returns whether the claim has changed. */
static bool copy_back(struct swim *s, struct swim_member *m, const struct table_entry *entry, bool news,
                      const char *function)
{
    validate(s, entry, function);
    struct swim_belief belief = {entry->claim.generation, entry->claim.incarnation,
                                 (enum member_state)entry->claim.status};
    bool changed = !swim_same_life(belief, m->belief) || belief.state != m->belief.state;
    if (changed)
        swim_believe(s, m, belief, entry->accusers[0]);
    if (belief.state == MEMBER_SUSPECT)
        copy_suspicion(s, &m->suspicion, entry);
    if (news && belief.generation > 0)
        swim_queue_push(&s->queue, m);
    else if (changed)
        swim_queue_drop(&s->queue,
                        m); /* swim_believe queues every change, but the student decides what is news. */
    return changed;
}

void swim_apply(struct swim *s, struct swim_member *m, struct swim_belief told, uint32_t accuser)
{
    struct table_entry entry = entry_of(m);
    bool news = gossip_receive(&entry, claim_of(told), accuser, s->now_us);
    bool changed = copy_back(s, m, &entry, news, "gossip_receive");
    if (changed && m->belief.state == MEMBER_SUSPECT && accuser != s->config.self)
        swim_look_at(s, m);
}

void swim_accuse(struct swim *s, struct swim_member *m)
{
    struct table_entry entry = entry_of(m);
    bool news = gossip_probe_failed(&entry, s->config.self, s->now_us);
    copy_back(s, m, &entry, news, "gossip_probe_failed");
    s->news |= news;
}

uint64_t swim_remaining_suspicion_us(uint32_t confirmed, uint32_t wanted, uint64_t elapsed_us,
                                     uint64_t min_us, uint64_t max_us)
{
    uint64_t timeout_us = gossip_timeout_us((struct timeout_policy){min_us, max_us, wanted}, confirmed);
    if (timeout_us > max_us + ROUNDING_US)
        student_error("The timeout must lie between min_us and max_us.",
                      "gossip_timeout_us returned %" PRIu64 " for C = %u and K = %u, but max_us is %" PRIu64,
                      timeout_us, confirmed, wanted, max_us);
    return elapsed_us < timeout_us ? timeout_us - elapsed_us : 0;
}

void swim_suspicion_expire(struct swim *s, struct swim_member *m)
{
    struct table_entry entry = entry_of(m);
    struct timeout_policy policy = {m->suspicion.min_us, m->suspicion.max_us, m->suspicion.wanted};
    bool news = gossip_check_timeout(&entry, policy, s->now_us);
    copy_back(s, m, &entry, news, "gossip_check_timeout");
    /* The caller loops until no timer is due, so a member that stays suspect needs a later timer. */
    if (m->belief.state == MEMBER_SUSPECT)
        swim_suspicion_schedule(s, &m->suspicion, s->config.probe_timeout_us);
}

bool swim_refute(struct swim *s, const struct gossip *g)
{
    return gossip_refute(&s->incarnation,
                         (struct claim){g->generation, g->incarnation, (enum liveness)g->state});
}
