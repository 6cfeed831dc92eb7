/* Which members are asked: pure functions over the positions of a quorum (ring/quorum.h). Nothing here knows members,
 * messages or time: what is slow or broken has been taken out of the sets by the caller. */
#ifndef COORD_PLAN_H
#define COORD_PLAN_H

#include "ring/quorum.h"

#define PLAN_NONE UINT32_MAX

/* Read homes, and in the place of those given up their twins. */
position_set plan_heirs(const struct quorum *s, position_set homes);

/* Who counts: strict, the homes; sloppy, the first `homes` members of the list among `good`. */
position_set plan_window(uint32_t homes, position_set good, bool strict);

/* How a put stands. A holder is `covered` when nothing has to be done for it now: it has the row, or a write
 * or a hint for it is on its way, or a hint for it is kept. */
struct plan_view {
    uint32_t self;          /* position of this node; PLAN_NONE: none */
    position_set holders;   /* quorum_holders */
    position_set fallbacks; /* the others of the list */
    position_set idle;      /* can be sent the row, which they lack; or are redundant fallbacks */
    position_set carriers;  /* have the row, and can be sent it again with a hint */
    position_set no_hints;  /* have refused hints */
    position_set covered;   /* holders */
    position_set vacant;    /* holders that need a stand-in, whether they have the row or not */
    const position_set
        *neighbours;             /* By holder, the fallbacks that it prefers. NULL if it has no preference. */
    const struct quorum *moving; /* NULL unless a slot moves. */
    position_set coming;         /* A write is on its way to them. */
};

/* The writes to send now: to every position of `send` one, with hints for the holders in hints[position]. */
struct plan {
    position_set send;
    position_set hints[POSITIONS_MAX];
};

/* Every idle holder gets the row. For each holder that is not covered then, the next idle fallback stands in,
 * with a hint; when there is none left, the hint goes to a member that has or gets the row anyway: this node
 * if it is one of them, else one that is sent to in this plan, else the first that can be sent to again.
 * The other holder of a moving slot comes before all these, because only then does that slot count. */
struct plan plan_write(const struct plan_view *view);

/* The member to read from next among `candidates`: a home before a fallback, the nearer home before the
 * farther one, and the order of the list otherwise. PLAN_NONE: none is left. */
uint32_t plan_reader(uint32_t homes, position_set candidates, const uint8_t distance[PREFERENCE_MAX]);

#endif
