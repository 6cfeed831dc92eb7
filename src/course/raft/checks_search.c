/* The hint for each violation, and the order in which a failing script is simplified. */
#include "course/raft/script.h"
#include "course/testbed/assignment.h"

#define SHRINK_EVENTS_MAX 400000u
#define SHORT_STEPS       10u
#define SHRINK_SEEDS      8u

static const char ELECTION_SAFETY[] = "election safety", STATE_MACHINE_SAFETY[] = "state machine safety",
                  LINEARIZABILITY[] = "linearizability";

static const char LOG_ON_DISK[] = "This run has a restart. Sync new entries before you acknowledge them or "
                                  "count them, also on the leader. The log "
                                  "that raft_start() loads must equal the log in memory, also after entries "
                                  "were replaced. If a check of part 2 fails, "
                                  "fix that first.";

static const struct {
    const char *property; /* NULL unless safety is violated */
    const char *hint;
    const char *hint_after_restart; /* NULL: the same */
} EXPLANATIONS[] = {
    [TWO_LEADERS] =
        {ELECTION_SAFETY,
         "A node votes once per term, and forgets its vote only when its term rises. A candidate counts "
         "only votes of its current term, and needs more than half of all nodes. Count voters, not messages. "
         "A leader steps down when its term rises "
         "(sections 5.1 and 5.2).",
         "A node that forgets its vote in a crash can vote twice in one term. Write and sync the term and "
         "the vote before the message leaves, also when only the vote changes, and also for a candidate's "
         "own vote. Load both in raft_start() (figure 2)."},
    [MINORITY_LEADER] =
        {ELECTION_SAFETY,
         "A candidate needs the votes of more than half of all nodes, all in one term. Count voters, "
         "not messages: the network can duplicate a vote.",
         NULL},
    [ENTRIES_DIFFER] = {STATE_MACHINE_SAFETY, NULL, LOG_ON_DISK},
    [OLD_ENTRY_REPLACED] =
        {STATE_MACHINE_SAFETY,
         "This looks like figure 8 of the paper: an entry of an older term can still be replaced "
         "when a majority stores it. Commit by counting replicas only if the entry is of the "
         "leader's current term, even if you append a no-op (section 5.4.2).",
         NULL},
    [DEPOSED_READ] =
        {LINEARIZABILITY,
         "The node that answered the get was not the newest leader. A deposed leader does not know that it "
         "is deposed, and cannot trust its clock. Put the get into the log, or wait until a majority has "
         "answered messages that you sent after the get arrived (section 8).",
         NULL},
    [EARLY_READ] =
        {LINEARIZABILITY,
         "A new leader does not know yet which entries are committed. It may answer a get only after it has "
         "applied an entry of its own term (section 8).",
         NULL},
    [EARLY_REPLY] =
        {LINEARIZABILITY,
         "A client has seen a put that no node has reported as applied. Change a key and reply only when the "
         "entry is committed. By then, another request may have taken that index.",
         NULL},
    [FALSE_REFUSAL] =
        {LINEARIZABILITY,
         "Once a request is in a log, a later leader may commit it. A leader that steps down must leave "
         "its pending puts unanswered.",
         NULL},
    [NOT_LINEARIZABLE] =
        {LINEARIZABILITY,
         "Every node applies each committed put to its keys once, in the order of the log. A get "
         "returns the value at its own place in that order.",
         "A restarted node has lost its keys, and must apply its committed entries again."},
    [NO_LEADER] =
        {NULL,
         "Set an election timer in raft_start(), and keep it running on every follower and candidate, also "
         "after a leader steps down. Draw a new random timeout each time. A node adopts any higher term that "
         "it sees, and raft_status() reports that term (section 5.2).",
         NULL},
    [NO_TIMEOUT] =
        {NULL,
         "A follower resets its election timer only when it grants a vote, or hears from the leader of its "
         "current term. A request that it rejects must leave the timer running, even if that request "
         "raises its term (figure 2).",
         NULL},
    [UNSTABLE_LEADER] =
        {NULL,
         "The leader must send heartbeats well within the election timeout. A heartbeat resets the "
         "follower's election timer, and a leader begins no election (section 5.2).",
         NULL},
    [NO_SERVICE] =
        {NULL,
         "The leader must resend entries until a majority stores them, go back in its log when a follower "
         "rejects them, and call env_reply() once the entry is applied (section 5.3).",
         NULL},
    [NODE_BEHIND] =
        {NULL,
         "Followers call env_applied() too, and learn the commit index from heartbeats. When a follower "
         "rejects entries, go back in the log and resend at once (section 5.3).",
         NULL},
    [LEADER_BEHIND] = {NULL,
                       "The leader has not applied an entry that is committed, and may have been elected "
                       "without it. " RESTRICTION_HINT
                       " Otherwise, check that a leader goes back in its log after a rejection.",
                       LOG_ON_DISK},
    [REPLICATION_STALLS] =
        {NULL,
         "Replication began and then stalled, so the leader is probably wrong about a follower's "
         "log. " TRUNCATION_HINT
         " Reject messages of older terms. Take matchIndex from the last entry of the "
         "acknowledged message, not from the length of either log. After a rejection, go back and resend.",
         LOG_ON_DISK},
    [TOO_MANY_MESSAGES] =
        {NULL,
         "If every reply causes another message, each heartbeat begins an exchange that never ends. "
         "Send again only if the reply has changed what the follower needs.",
         NULL},
    [BROKEN_CONTRACT] = {NULL, "The interface states the rules of each function of env.", NULL},
};

struct explanation rules_explain(void)
{
    const char *hint = EXPLANATIONS[judge.violation].hint;
    if (testbed.restarts && EXPLANATIONS[judge.violation].hint_after_restart)
        hint = EXPLANATIONS[judge.violation].hint_after_restart;
    return (struct explanation){EXPLANATIONS[judge.violation].property, hint};
}

/* Many steps of a random script only shift the timing of later steps, which another seed can do as well. */
void rules_shrink(struct script *script)
{
    struct shrinking shrinking = shrinking_begin(script, SHRINK_EVENTS_MAX);
    shrinking_remove_steps(&shrinking);
    if (script->count > SHORT_STEPS) {
        shrinking.seeds = SHRINK_SEEDS;
        shrinking_remove_steps(&shrinking);
    }
    for (struct script_step *step = script->steps; step < script->steps + script->count; step++) {
        if (step->verb != PUT)
            continue;
        uint32_t enough = step->amount;
        for (step->amount = 1; step->amount < enough; step->amount *= 2)
            if (shrinking_accepts(&shrinking, script->steps, script->count))
                enough = step->amount;
        step->amount = enough;
    }
}

void script_check(script_writer *write, uint32_t variations)
{
    script_search(&(struct script){.nodes = RAFT_NODES_MAX}, write, variations);
}
