#include "sim/explain/guarantee.h"

#include <stdlib.h>
#include <string.h>

#include "sim/describe.h"

static const struct guarantee guarantees[] = {
    {"linear", "Linearizability is violated",
     "Strict operations must appear to take effect one at a time, each at some moment between its beginning "
     "and its end. A get must return the latest write before it, and never a write that was reported as not "
     "done."},
    {"settled", "Quorum intersection is violated",
     "When a strict operation returns, its value must be on the disks of a majority of the replicas. Only "
     "then does every later read quorum contain a replica that has the value, as linearizability requires."},
    {"durable", "Durability is violated",
     "An acknowledged put must be there in the end, unless a later write has replaced it."},
    {"own", "Read-your-writes consistency is violated",
     "A client must read its own last strict put or something newer, and never something older than it has "
     "read before."},
    {"absent", "A deleted value came back",
     "A value that was deleted or has expired must never be returned again."},
    {"scanned", "A scan missed a key",
     "A complete scan must list every key whose strict put was acknowledged before the scan began."},
    {"updated", "Linearizability of conditional writes is violated",
     "Conditional writes must take effect one at a time and at most once, and only if their condition "
     "holds."},
    {"followed", "A watcher got a wrong picture",
     "A watcher must never be notified of an older version after a newer one, and must end up with the "
     "version that the replicas have."},
    {"siblings", "A causal key has the wrong siblings",
     "An acknowledged value must stay a sibling until a write replaces it with a context that covers it, and "
     "a "
     "replaced value must never return."},
    {"counted", "A counter has the wrong value",
     "A counter must contain each acknowledged addition exactly once, and each addition with an unknown "
     "outcome at "
     "most once, unless a delete has observed the addition."},
    {"add_wins", "A set has the wrong members",
     "An acknowledged addition must stay until a removal observes it, and must never return afterwards."},
    {"dots", "A dot was used twice",
     "A dot must name one operation. Otherwise a merge takes a new write for one that it has already seen."},
    {"pruned", "A version vector was not pruned",
     "After all faults have ended, the entries of retired actors must be removed from the version vectors."},
    {"session", "A session went back in time",
     "A read must never return an older version than its session has read or written."},
    {"serial", "Transactions are not strictly serializable",
     "All transactions must appear to run one at a time, each at some moment between its start and its end."},
    {"isolated", "An unfinished transaction was visible",
     "A plain read must never return a lock, or an uncommitted write of a transaction on several keys."},
    {"unlocked", "A key stayed locked",
     "After all faults have ended, the nodes must remove abandoned locks, and every client must be able to "
     "commit."},
    {"exclusive", "A lock had two holders",
     "Each grant must have a higher token than all earlier ones, and must wait until the previous lease has "
     "ended."},
    {"sorted", "A range is wrong",
     "The pages of a range must be in order, and if they are complete, they must show every strict write "
     "before them."},
    {"instant", "A consistent listing shows a state that never existed",
     "All keys of a consistent listing must be as they were at one instant."},
    {"whole", "A collection has lost a page",
     "Every page that the root of a collection reaches must be on a majority of the replicas, and hold what "
     "was written."},
    {"reclaimed", "Unused pages were left behind",
     "After all faults have ended, the collector must delete every page and ticket that no collection uses."},
    {"converged", "Eventual consistency is violated",
     "After all faults have ended, hinted handoff and anti-entropy must make all replicas of a key equal."},
    {"placed", "A write did not reach its replicas",
     "After hinted handoff has ended, a write quorum of the key's own replicas must hold each acknowledged "
     "put."},
    {"purged", "Tombstones were not collected",
     "After all faults have ended, garbage collection must remove all tombstones and expired rows."},
    {"risen", "A tombstone was collected too early",
     "A tombstone may be removed only when no older version of its key exists, on any disk or in any "
     "message. Otherwise the deleted value comes back."},
    {"dropped", "An expired value was dropped wrongly",
     "An expired value may become a tombstone with the same version only when its node and a majority of the "
     "members are long past its expiry. Locks and the roots of collections must stay."},
    {"stamped", "A retry is not idempotent",
     "A put must keep one timestamp through all its retries, so that it counts as one write."},
    {"crossed", "A request was answered under the wrong ring",
     "A replica must refuse a request that was made under a different ring epoch. Otherwise two quorums may "
     "not "
     "overlap."},
    {"members", "Failure detection is wrong",
     "After all faults have ended, every node must see the live members as alive and the others as dead. "
     "Older gossip must never replace newer gossip."},
    {"ring", "Consensus on the ring is violated",
     "Safety: Paxos must never choose two rings for one epoch. Liveness: after all faults have ended, every "
     "ring "
     "change must finish on all nodes."},
    {"formed", "The cluster did not start",
     "The founding nodes must agree on the first ring within 60000 ms."},
    {"clock", "A clock went backwards",
     "The hybrid logical clock of a node must never decrease, not even across a restart."},
    {"bounded", "A request did not end",
     "Every request must end, and an idle node must hold no resources for requests."},
    {"served", "Availability is violated", "In a run without faults, every request must succeed."},
    {"health", "A health report is wrong",
     "A node must not report more replicas than the disks really hold."},
    {"atomic", "Gets saw a part of a transaction",
     "Once a get has returned a write of a transaction, no later get that reaches a majority may return the "
     "state before "
     "that transaction."},
    {"present", "A stored key was reported absent",
     "Only a node that holds a key's partition may report the key absent. Without such a node, the get must "
     "fail."},
    {"fresh", "A read is stale",
     "A plain read that can reach a majority must return the latest ordered write or a newer one."},
    {"marked", "A put has the wrong mark",
     "A put is ordered if a majority of the replicas has agreed on its place, and unordered only if that was "
     "impossible."},
    {"merged", "An older write has won",
     "A write must not replace an ordered write or delete that has a later timestamp."},
    {"versioned", "A version and its value do not belong together",
     "In linearizable answers, one version names one value, and one write has one version."},
    {"kept", "A put was discarded", "Only a write with a later timestamp may discard an acknowledged put."},
    {"local", "A local quorum is not local",
     "A local quorum counts only the replicas of its own data centre, and never waits for another one."},
    {"filled", "A new replica is read too early",
     "A replica must not be read before it has the keys that all earlier replicas had."},
    {"usable", "The cluster does not recover",
     "After the faults have ended, every key must take conditional writes, and health must report all "
     "replicas."},
    {"alive", "A node exited", "A node must keep running unless it has to leave the cluster."},
    {"scenario", "The scenario's expectation is not met",
     "A scenario is a script of faults and operations, together with the results that they must have."},
    {"assertion", "An assertion failed",
     "The code must never reach a state that it declares impossible. The diagram shows what led up to the "
     "failure."},
    {"contract", "Your code broke a rule of its interface",
     "Every result of your functions must be one that the assignment's header allows. The run ends at the "
     "first "
     "result that is not allowed, and the diagram shows what led up to that call."},
    {"crash", "The code crashed",
     "The code must handle every message and timeout. The diagram shows what led up to the crash."},
    {"endless", "The code is in an endless loop",
     "The code must handle each event and then return. The diagram shows what led up to the loop."},
    {NULL, "A guarantee is violated", "A check of this run has failed."},
};

const struct guarantee *guarantee_of(const char *invariant)
{
    const struct guarantee *guarantee = guarantees;
    while (guarantee->invariant && strcmp(guarantee->invariant, invariant) != 0)
        guarantee++;
    return guarantee;
}

static const char *const fault_phrases[FAULT_CLASSES] = {
    [FAULT_DELAY] = "messages are delayed between",
    [FAULT_LOSS] = "UDP packets are lost between",
    [FAULT_DUPLICATE] = "UDP packets are duplicated between",
    [FAULT_REORDER] = "UDP packets are reordered between",
    [FAULT_ONE_WAY] = "no message gets from",
    [FAULT_CUT] = "the link is broken between",
    [FAULT_PARTITION] = "the network is partitioned",
    [FAULT_RING] = "each node reaches only its two neighbours",
    [FAULT_CLOG] = "TCP stalls from",
    [FAULT_PARTIAL] = "cannot reach some other nodes",
    [FAULT_SLOW_DISK] = "has a slow disk",
    [FAULT_FULL_DISK] = "has a full disk",
    [FAULT_REFUSED_DISK] = "crashes and cannot open its disk",
    [FAULT_WIPE] = "crashes, loses its disk and is down",
    [FAULT_OFFSET] = "has a wrong clock",
    [FAULT_DRIFT] = "has a drifting clock",
    [FAULT_JUMP] = "has a clock that jumps and stays wrong",
    [FAULT_CRASH] = "crashes",
    [FAULT_POWER] = "loses power",
    [FAULT_STOP] = "shuts down and is down",
    [FAULT_PAUSE] = "is paused",
    [FAULT_JOIN] = "a new node joins",
    [FAULT_LEAVE] = "is asked to leave the ring",
    [FAULT_REMOVE] = "is destroyed, and is removed from the ring",
    [FAULT_WEIGHT] = "gets another weight in the ring",
    [FAULT_RESTORE] = "is backed up for a later restore, and runs",
    [FAULT_MOVE] = "crashes, moves to another address and is down",
    [FAULT_DAMAGE] = "loses rows to disk damage",
    [FAULT_LONE_ACCEPT] = "crashes at its next accept, and is at risk or down",
    [FAULT_ZONE] = "and the rest of its zone crash and are down",
    [FAULT_FACTOR] = "is in a data centre that is asked to change its replication factor",
    [FAULT_RETIRE] = "is in a data centre that is asked to retire",
    [FAULT_DEATH] = "is destroyed, alone or with its site, and stays in the ring",
    [FAULT_SNAPSHOTS] = "all nodes are going to restart from snapshots, and run",
    [FAULT_SLEEP] = "sleeps",
    [FAULT_CLIENT_SLEEP] = "a third of the clients sleep",
    [FAULT_CLUSTER_SLEEP] = "all nodes sleep",
    [FAULT_RATE] = "has a monotonic clock with a wrong rate",
};

static void describe_crash_time(const struct plan_step *step, const struct journal *journal, struct buf *out)
{
    for (const struct entry *e = journal->entries; e < journal_end(journal); e++) {
        if (e->type == SIM_NODE_DOWN && e->party == step->node && e->at_us >= step->at_us &&
            e->at_us <= step->at_us + FAULT_CRASH_DELAY_US) {
            text_printf(out, " shortly afterwards, at %.3f ms, and is down", (double)e->at_us / 1e3);
            return;
        }
    }
    text_printf(out, " within %u ms and is down", (unsigned)(FAULT_CRASH_DELAY_US / 1000));
}

static void describe_fault(const struct plan *plan, const struct plan_step *step,
                           const struct journal *journal, struct buf *out)
{
    enum fault_class fault = step->fault;
    if (fault == FAULT_PARTITION || fault == FAULT_RING || fault == FAULT_JOIN || fault == FAULT_SNAPSHOTS ||
        fault == FAULT_CLIENT_SLEEP || fault == FAULT_CLUSTER_SLEEP) {
        text_printf(out, "%s", fault_phrases[fault]);
    } else if (fault <= FAULT_CLOG && fault != FAULT_PARTIAL) {
        text_printf(out, "%s ", fault_phrases[fault]);
        describe_nodes(node_bit(step->node), out);
        text_printf(out, "%s", fault == FAULT_ONE_WAY || fault == FAULT_CLOG ? " to " : " and ");
        describe_nodes(node_bit(step->peer), out);
    } else {
        text_printf(out, "n%u %s", step->node, fault_phrases[fault]);
    }
    if (fault == FAULT_OFFSET || fault == FAULT_JUMP)
        text_printf(out, " (%lld ms %s)", llabs(step->amount), step->amount > 0 ? "ahead" : "behind");
    bool lasts = fault != FAULT_JUMP && fault != FAULT_DAMAGE &&
                 (fault < FAULT_JOIN || fault > FAULT_WEIGHT) &&
                 (fault < FAULT_FACTOR || fault > FAULT_DEATH);
    if (fault == FAULT_CRASH || fault == FAULT_POWER)
        describe_crash_time(step, journal, out);
    uint64_t end_us = step->at_us + step->duration_us;
    if (plan->heal_us && plan->heal_us < end_us)
        end_us = plan->heal_us;
    if (lasts)
        text_printf(out, " until %.3f ms", (double)end_us / 1e3);
}

const char *client_word(enum plan_action action)
{
    switch (action) {
    case PLAN_SHARED: return "bank client";
    case PLAN_SESSION: return "user";
    case PLAN_LOCAL: return "local client";
    default: return "client";
    }
}

void describe_step(const struct plan *plan, const struct plan_step *step, const char *value,
                   const struct journal *journal, struct buf *out)
{
    if (plan_is_operation(step))
        text_printf(out, "%s %u: %s", client_word(step->action), step->client, step->strict ? "strict " : "");
    switch (step->action) {
    case PLAN_GET: text_printf(out, "get %s", step->key); break;
    case PLAN_PUT: text_printf(out, "put %s = \"%s\"", step->key, value); break;
    case PLAN_DELETE: text_printf(out, "delete %s", step->key); break;
    case PLAN_UPDATE: text_printf(out, "conditional write or read of %s", step->key); break;
    case PLAN_MERGEABLE: text_printf(out, "%s %s", plan_verb_word(step->verb), step->key); break;
    case PLAN_SHARED: text_printf(out, "an operation on %s", step->key); break;
    case PLAN_SESSION: text_printf(out, "an operation in its session"); break;
    case PLAN_LOCAL: text_printf(out, "an operation in its data centre"); break;
    case PLAN_SCANS: text_printf(out, "a client begins to scan repeatedly"); break;
    case PLAN_WATCH: text_printf(out, "clients begin to watch keys"); break;
    case PLAN_FAULT: describe_fault(plan, step, journal, out); break;
    }
    if (step->ttl_ms)
        text_printf(out, " with a TTL of %u ms", step->ttl_ms);
}
