/* The capstone's own steps as sentences. */
#include "course/raft/script.h"
#include "course/testbed/assignment.h"

const char *rules_pattern(const struct script_step *step)
{
    switch (step->verb) {
    case ELECT: return "Steer $w to win an election, with links to $p.";
    case CAMPAIGN: return "Steer $w to begin an election, with links to $p.";
    case REPEAT:
        return "Link $w to $p, and wait until $w wins. Any delayed messages of $w arrive repeatedly.";
    case PUT: return step->amount == 1 ? "Send a put of $k to $w." : "Send $a puts of $k to $w.";
    case GET: return "Send a get of $k to $w.";
    case AWAIT_APPLY: return "Wait until $w applies an entry.";
    case EXPECT_LEADER: return "Run $w$g, and expect one leader.";
    case EXPECT_NO_LEADER: return "Run $w$g, with duplicated messages, and expect no new leader there.";
    case EXPECT_STALEMATE: return "Link only n1 to n2 and n3 to n4, and expect no new leader.";
    case EXPECT_CALM: return "Run $w$g, and expect the leader to stay.";
    case EXPECT_SERVICE: return "Run $w$g. Expect a put of k0 and a get of every key to succeed.";
    case EXPECT_SUCCESSOR: return "Run $w$g, with one-way links from $p, and expect one leader.";
    case EXPECT_CAMPAIGN: return "Run $w$g, with a slow clock on $p. Expect a leader, or $p as a candidate.";
    default: return "";
    }
}
