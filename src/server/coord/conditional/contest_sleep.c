/* What a sleep of the machine does to the proposer (server/node/wake.h). */
#include "base/mutant.h"
#include "server/coord/conditional/contest.h"
#include "server/coord/conditional/update.h"

#define LOOK_US UINT64_C(5000)

/* A paused contest ignores the answers to its last round, and goes on with a prepare. */
static void postpone(struct updates *u, const struct step *at, struct contest *c)
{
    c->phase = PHASE_PAUSE;
    contest_wake(u, c, at->now.mono_us + LOOK_US);
}

void updates_wake(struct updates *u, const struct step *at)
{
    MUTANT(sleep_unnoticed, return);
    streaks_deinit(&u->streaks);
    for (uint32_t i = 0; i < u->slot_count; i++)
        if (u->contests[i]->phase > PHASE_PAUSE)
            postpone(u, at, u->contests[i]);
}

/* A round judges by the time whether a value or a put's confirmation has expired. */
bool contest_awaits_time(struct updates *u, const struct step *at, struct contest *c)
{
    MUTANT(sleep_proposes_early, return false);
    if (at->lacks_time)
        postpone(u, at, c);
    return at->lacks_time;
}
