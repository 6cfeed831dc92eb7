/* The steps of a script as sentences. */
#include "course/raft/script.h"
#include "sim/describe.h"
#include "sim/explain/journal.h"

static bool is_everyone(uint32_t set)
{
    return (uint32_t)__builtin_popcount(set) == testbed.nodes;
}

/* In a pattern, $w and $p stand for the sets, $a for the amount, $k for the key, $f for the fault, and $g for the
 * situation of a group. */
static const char *pattern_of(const struct script_step *step)
{
    bool everyone = is_everyone(step->who);
    switch (step->verb) {
    case ELECT: return "Steer $w to win an election, with links to $p.";
    case CAMPAIGN: return "Steer $w to begin an election, with links to $p.";
    case SPLIT: return everyone ? "Connect all nodes." : "Partition the network into $w, and the rest.";
    case ISOLATE: return "Cut all links of $w.";
    case HOLD:
        return step->amount ? "Delay the next $a ms of messages from $w to $p."
                            : "Delay the messages from $w to $p.";
    case RELEASE: return "Deliver the delayed messages from $w to $p.";
    case REPEAT:
        return "Link $w to $p, and wait until $w wins. Any delayed messages of $w arrive repeatedly.";
    case THROTTLE: return "Lose all but one message per $a ms from $w to $p.";
    case FLAKY: return "Lose, duplicate and delay $a% of all messages each.";
    case FAULT: return step->fault == FAULT_RING ? "For $a ms, $f." : "For $a ms, $f: $w to $p.";
    case CLOCK: return "Run the clock of $w at $a% of its speed.";
    case CRASH: return "Crash $w.";
    case DOOM:
        return step->amount == DOOM_NEXT_SYNC
                   ? "Crash $w inside the next sync."
                   : "Crash $w as soon as it sends a message and syncs only afterwards.";
    case RESTART: return everyone ? "Restart the nodes that are down." : "Restart $w.";
    case PUT: return step->amount == 1 ? "Send a put of $k to $w." : "Send $a puts of $k to $w.";
    case GET: return "Send a get of $k to $w.";
    case WAIT: return "Wait for $a ms.";
    case AWAIT_APPLY: return "Wait until $w applies an entry.";
    case EXPECT_LEADER: return "Run $w$g, and expect one leader.";
    case EXPECT_NO_LEADER: return "Run $w$g, with duplicated messages, and expect no new leader there.";
    case EXPECT_STALEMATE: return "Link only n1 to n2 and n3 to n4, and expect no new leader.";
    case EXPECT_CALM: return "Run $w$g, and expect the leader to stay.";
    case EXPECT_SERVICE: return "Run $w$g. Expect a put of k0 and a get of every key to succeed.";
    case EXPECT_SUCCESSOR: return "Run $w$g, with one-way links from $p, and expect one leader.";
    case EXPECT_CAMPAIGN: return "Run $w$g, with a slow clock on $p. Expect a leader, or $p as a candidate.";
    }
    return "";
}

static void describe_set(uint32_t set, struct buf *out)
{
    if (!set || is_everyone(set))
        text_printf(out, "%s", set ? "all nodes" : "no node");
    else
        describe_nodes(set, out);
}

void script_describe(const struct script_step *step, struct buf *out)
{
    for (const char *c = pattern_of(step); *c; c++) {
        switch (*c == '$' ? *++c : '\0') {
        case 'w': describe_set(step->who, out); break;
        case 'p': describe_set(step->peers, out); break;
        case 'a': text_printf(out, "%u", step->amount); break;
        case 'k': text_printf(out, "k%u", step->key); break;
        case 'f': text_printf(out, "%s", fault_text(step->fault)); break;
        case 'g':
            text_printf(out, "%s", is_everyone(step->who) ? " without faults" : " as a separate group");
            break;
        default: text_printf(out, "%c", *c);
        }
    }
}
