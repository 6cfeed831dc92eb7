/* The steps of a script as sentences. */
#include "course/testbed/assignment.h"
#include "sim/describe.h"
#include "sim/explain/journal.h"

static bool is_everyone(uint32_t set)
{
    return set == all_hosts() && testbed.nodes > 1;
}

static const char *pattern_of(const struct script_step *step)
{
    bool everyone = is_everyone(step->who);
    switch (step->verb) {
    case SPLIT: return everyone ? "Connect all nodes." : "Partition the network into $w, and the rest.";
    case ISOLATE: return "Cut all links of $w.";
    case HOLD:
        return step->amount ? "Delay the next $a ms of messages from $w to $p."
                            : "Delay the messages from $w to $p.";
    case RELEASE: return "Deliver the delayed messages from $w to $p.";
    case THROTTLE: return "Lose all but one message per $a ms from $w to $p.";
    case FLAKY: return "Lose, duplicate and delay $a% of all messages each.";
    case FAULT: return step->fault == FAULT_RING ? "For $a ms, $f." : "For $a ms, $f: $w to $p.";
    case CLOCK: return "Run the clock of $w at $a% of its speed.";
    case CRASH: return "Crash $w.";
    case DOOM:
        if (step->amount == DOOM_SECOND_SYNC)
            return "Crash $w inside the second sync of one event.";
        if (step->amount == DOOM_LATE_SYNC && everyone)
            return "Crash any node inside a sync that follows a message of the same event.";
        return step->amount == DOOM_NEXT_SYNC
                   ? "Crash $w inside the next sync."
                   : "Crash $w inside any sync that follows a message of the same event.";
    case RESTART: return everyone ? "Restart any node that is down." : "Restart $w.";
    case WAIT: return "Wait for $a ms.";
    default: return rules_pattern(step);
    }
}

static void describe_set(uint32_t set, struct buf *out)
{
    if (!set || is_everyone(set))
        text_printf(out, "%s", set ? "all nodes" : "no node");
    else
        describe_nodes(set, out);
}

static void describe_keys(uint32_t first, uint32_t count, struct buf *out)
{
    text_printf(out, "k%u", first);
    if (count > 1)
        text_printf(out, " %s k%u", count == 2 ? "and" : "to", first + count - 1);
}

void script_describe(const struct script_step *step, struct buf *out)
{
    for (const char *c = pattern_of(step); *c; c++) {
        switch (*c == '$' ? *++c : '\0') {
        case 'w': describe_set(step->who, out); break;
        case 'p': describe_set(step->peers, out); break;
        case 'a': text_printf(out, "%u", step->amount); break;
        case 'k': describe_keys(step->key, 1, out); break;
        case 'r': describe_keys(step->key, step->amount, out); break;
        case 'f': text_printf(out, "%s", fault_text(step->fault)); break;
        case 'g':
            text_printf(out, "%s", is_everyone(step->who) ? " without faults" : " as a separate group");
            break;
        default: text_printf(out, "%c", *c);
        }
    }
}
