/* See prepared.h. */
#include "server/coord/conditional/prepared.h"

#include "base/mutant.h"

static enum next_step accept_if_room(const struct prepared *p)
{
    return p->has_room ? NEXT_ACCEPT : NEXT_REFUSE;
}

/* A read may return only a decided row. The ways to establish that are tried in the order of their cost. */
static enum next_step settle(const struct prepared *p)
{
    MUTANT(update_answers_undecided, return NEXT_ANSWER);
    if (p->agreement == QUORUM_WON && p->stable)
        return NEXT_ANSWER;
    if (p->agreement == QUORUM_PENDING)
        return NEXT_LINGER;
    return p->effect == EFFECT_READS_STATE ? NEXT_ANSWER : accept_if_room(p);
}

enum next_step prepared_next_step(const struct prepared *p)
{
    bool refuses = p->effect == EFFECT_WRITES && accept_if_room(p) == NEXT_REFUSE;
    /* The silent acceptors may be full too, or have a put that the full ones have refused. */
    if (p->any_full && p->awaited && p->effect != EFFECT_EMPTY && !refuses)
        return NEXT_LINGER;
    switch (p->effect) {
    case EFFECT_EMPTY: return NEXT_SKIP;
    case EFFECT_READS_ABSENT: return NEXT_ANSWER;
    case EFFECT_READS_STATE:
    case EFFECT_READS: return settle(p);
    case EFFECT_WRITES: break;
    }
    return accept_if_room(p);
}
