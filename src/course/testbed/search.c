#include "course/testbed/search.h"

#include "course/harness/check.h"
#include "course/testbed/assignment.h"
#include "sim/explain/shrink.h"

#define SETUP_EVENTS 500u /* the charge for a new testbed */

void script_fail(void)
{
    KV_ASSERT(judge.violation);
    struct explanation explanation = rules_explain();
    if (explanation.hint)
        check_hint(explanation.hint);
    check_unsafe(explanation.property);
    if (judge.violation == RAISED)
        check_crashed();
    check_fail("%s", judge.evidence);
}

struct shrinking shrinking_begin(struct script *script, uint64_t events_max)
{
    KV_ASSERT(judge.violation);
    return (struct shrinking){.script = script,
                              .violation = judge.violation,
                              .seeds = 1,
                              .events = testbed.events,
                              .events_max = events_max};
}

bool shrinking_accepts(struct shrinking *shrinking, const struct script_step *steps, uint32_t count)
{
    struct script candidate = *shrinking->script;
    memcpy(candidate.steps, steps, count * sizeof *steps);
    candidate.count = count;
    for (uint32_t i = 0; i < shrinking->seeds && shrinking->events < shrinking->events_max;
         i++, candidate.seed++) {
        script_play(&candidate, PLAY_QUIETLY);
        shrinking->events += SETUP_EVENTS + testbed.events;
        if (judge.violation == shrinking->violation) {
            shrinking->script->seed = candidate.seed;
            return true;
        }
    }
    return false;
}

static bool still_fails(const void *steps, uint32_t count, void *shrinking)
{
    return shrinking_accepts(shrinking, steps, count);
}

void shrinking_remove_steps(struct shrinking *shrinking)
{
    struct script *script = shrinking->script;
    script->count =
        shrink_list(script->steps, script->count, sizeof(struct script_step), still_fails, shrinking);
}

void script_require(struct script *script)
{
    script->count = script_play(script, PLAY_QUIETLY);
    uint32_t violation = judge.violation;
    if (!violation)
        return;
    char evidence[sizeof judge.evidence];
    memcpy(evidence, judge.evidence, sizeof evidence);
    check_unsafe(rules_explain().property); /* It counts even if it does not repeat. */
    rules_shrink(script);
    script_play(script, PLAY_NARRATED);
    CHECK_HINTED(judge.violation == violation,
                 "Keep no global state, and take time and randomness only from env. In C, initialise all of "
                 "your node's struct.",
                 "%s\nA repetition of that run ended differently, so your code is not deterministic.",
                 evidence);
    rules_draw();
    script_fail();
}

void script_search(const struct script *blank, script_writer *write, uint32_t variations)
{
    struct prng dice;
    prng_init(&dice, check_seed());
    for (uint32_t i = 0; i < variations; i++) {
        struct script script = *blank;
        script.variation = i;
        script.seed = prng_u64(&dice);
        write(&script, &dice);
        script_require(&script);
    }
}
