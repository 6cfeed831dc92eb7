/* Turns a failing run into a report: a short script, its sentences, a hint and a diagram. */
#include "course/dynamo/rules.h"
#include "course/testbed/assignment.h"
#include "course/testbed/timeline.h"

/* Every check of a stage may fail, and the stage must still be graded in seconds. */
#define SHRINK_EVENTS_MAX 16000u
#define NARROW_SEEDS      4u

const char *rules_pattern(const struct script_step *step)
{
    bool is_one_node = __builtin_popcount(step->who) <= 1, is_one_key = step->amount == 1;
    switch (step->verb) {
    case PUTS:
        return is_one_key    ? "Send a put of $r to $w."
               : is_one_node ? "Send puts of $r to $w, all at once."
                             : "Spread puts of $r over $w, all at once.";
    case GETS:
        return is_one_key    ? "Send a get of $r to $w."
               : is_one_node ? "Send gets of $r to $w, all at once."
                             : "Spread gets of $r over $w, all at once.";
    case RIVAL_PUTS:
        return is_one_key ? "Send three puts of $r at once, two of them to the same node."
                          : "Send three puts of each of $r at once, two of them to the same node.";
    case OVERLAP:
        return is_one_key ? "Send six overlapping gets and puts of $r to $w, within 6 ms."
                          : "Send six overlapping gets and puts of each of $r to one node, within 6 ms.";
    case POLL:
        return is_one_key ? "Send a get of $r to every running node."
                          : "Send gets of $r to every running node.";
    case EXPECT_SHARE: return "Send gets of $r, and expect answers to most of them.";
    case POWER_CUT:
        return "Send a put of $r to $w, and crash all nodes at the moment of its acknowledgement.";
    case CUT_LINKS:
        return is_one_node ? "Cut the link between $w and $p."
                           : "Cut the links between the group $w and the group $p.";
    case SETTLE:
        return hosts_down() || rules.outage.link_changes
                   ? "End all faults, and let the cluster settle for 10 s."
                   : "Let the cluster settle for 10 s.";
    case JOIN: return "Let the cluster settle. Then add a node, and wait for 10 s.";
    case WIPE: return "Let the whole cluster settle. Then restart $w with an empty disk, and wait for 10 s.";
    case EXPECT_SUSPECTS: return "Wait for 10 s, and then ask the nodes repeatedly whom they suspect.";
    case COUNT: return "Begin to count messages and bytes.";
    default: return "";
    }
}

struct explanation rules_explain(void)
{
    switch (judge.violation) {
    case TOO_MANY_MESSAGES:
        return (struct explanation){
            NULL, "Perhaps every message causes another one, so that an exchange never ends. Answer only "
                  "questions, and repeat a message only from a timer."};
    case BROKEN_CONTRACT:
        return (struct explanation){NULL, "dynamo_api.py states the rules of each method of env."};
    case RAISED: return (struct explanation){NULL, NULL};
    case INVENTED_VALUE: return (struct explanation){"the integrity of values", rules.hint};
    case STALE_READ: return (struct explanation){"the freshness of gets", rules.hint};
    case DISAGREEMENT: return (struct explanation){"agreement among the replicas", rules.hint};
    case ONE_DISK: return (struct explanation){"the durability of puts", rules.hint};
    default: return (struct explanation){NULL, rules.hint};
    }
}

/* Tries the script with only the requests for the keys from `first` to `last`. */
static bool narrow(struct shrinking *shrinking, uint32_t first, uint32_t last)
{
    struct script *script = shrinking->script, narrowed = {0};
    for (uint32_t i = 0; i < script->count; i++) {
        struct script_step step = script->steps[i];
        if (step.verb >= PUTS && step.verb <= POWER_CUT) {
            uint32_t from = step.key > first ? step.key : first;
            uint32_t to = step.key + step.amount - 1 < last ? step.key + step.amount - 1 : last;
            if (from > to)
                continue;
            step.verb = step.verb == EXPECT_SHARE ? GETS : step.verb;
            step.key = from;
            step.amount = to - from + 1;
        }
        script_append(&narrowed, step);
    }
    if (!shrinking_accepts(shrinking, narrowed.steps, narrowed.count))
        return false;
    memcpy(script->steps, narrowed.steps, sizeof script->steps);
    script->count = narrowed.count;
    return true;
}

/* Most mistakes need one key, and those that confuse requests need its neighbours. Without the other keys, the delays change,
 * so a race may need another seed. */
static bool narrow_around(struct shrinking *shrinking, uint32_t key)
{
    shrinking->seeds = NARROW_SEEDS;
    bool is_narrowed = narrow(shrinking, key, key) || narrow(shrinking, key ? key - 1 : 0, key + 1);
    shrinking->seeds = 1;
    return is_narrowed;
}

/* An exception belongs to no request, but a pending one has most likely led to it. */
static const struct call *suspected_call(void)
{
    for (uint32_t i = judge.call_count; judge.violation == RAISED && i-- > 0;)
        if (judge.calls[i].state == CALL_PENDING)
            return &judge.calls[i];
    return rules.culprit;
}

/* Narrowing comes first, because it makes all further runs cheap. */
void rules_shrink(struct script *script)
{
    struct shrinking shrinking = shrinking_begin(script, SHRINK_EVENTS_MAX + testbed.events);
    const struct call *culprit = suspected_call();
    uint32_t key = culprit ? culprit->request.key : KEYS_MAX;
    bool is_narrowed = key == KEYS_MAX || narrow_around(&shrinking, key);
    shrinking_remove_steps(&shrinking);
    if (!is_narrowed)
        narrow_around(&shrinking, key);
}

void rules_draw(void)
{
    bool is_about_gossip = judge.violation == FALSE_SUSPICION || judge.violation == MISSED_DEATH;
    timeline_sketch(is_about_gossip || judge.violation == TOO_MANY_MESSAGES ? VIEW_ALL_MESSAGES
                                                                            : VIEW_REQUESTS);
}
