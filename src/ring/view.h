/* A ring together with what one node knows of its members. Members are given by their index. Inside ring/ only. */
#ifndef RING_VIEW_H
#define RING_VIEW_H

#include "kv_error.h"
#include "ring/quorum.h"
#include "ring/change.h"
#include "ring/step.h"

struct view {
    const struct ring *ring;
    const struct ring_value *v;
    uint8_t movers[MEMBERS_MAX];
    const struct ring_word *words[MEMBERS_MAX];
};

void view_init(struct view *w, const struct ring *ring, const struct ring_word *words, uint32_t count);

static inline bool view_dead_for(const struct view *w, uint32_t member, uint64_t us)
{
    return !w->words[member]->alive && w->words[member]->dead_us >= us;
}

/* Of this epoch, or of one that is not ours yet. */
static inline bool view_adopted(const struct view *w, uint32_t member)
{
    return w->words[member]->epoch >= w->v->epoch;
}

/* Who counts: a home that moves in this way and is not given up. */
static inline bool view_moves(const struct view *w, uint32_t member, uint8_t how)
{
    return (w->movers[member] & how) && !w->v->members[member].dead;
}

/* A member that the change has given up, but does not take out of the ring. It is refused until the change ends. */
static inline bool view_is_excluded(const struct view *w, uint32_t member)
{
    return w->v->phase != RING_STABLE && w->v->members[member].dead && w->v->members[member].weight;
}

/* An excluded member never counts as alive. It has run since if it knows the ring that excludes it. */
static inline bool view_waits_outside(const struct view *w, uint32_t member)
{
    return view_is_excluded(w, member) && w->words[member]->epoch >= w->v->source_epoch;
}

bool view_datacenter_is_down(const struct view *w, uint32_t datacenter);
bool view_retires_without(const struct view *w, uint32_t member);
bool view_can_do_without(const struct view *w, uint32_t member);

/* Whether the member is down, and a change in the queue says that it will not come back. */
bool view_is_abandoned(const struct view *w, uint32_t member);

/* Whether the end of the change in progress would give the member a vote that it did not have before. */
bool view_gains_vote(const struct view *w, uint32_t member);

/* A live member may hold the last copy of a row, so it must not leave while a partition's future replicas have no live majority.
 * Returns the id of such a replica that is down, or 0. */
uint32_t view_holds_up_leaver(const struct view *w);

/* Some takeovers stream from quorums, as those of a change of factor do, and a salvage reads every member. Returns the id of a
 * member that such a takeover needs, that has been dead for `dead_us`, and that no step will give up; or 0. */
uint32_t view_missing_source(const struct view *w, uint64_t dead_us);

/* The fewest live replicas that any partition has, among those that are read. */
uint32_t view_fewest_alive(const struct view *w);

/* ring_change_next for a STABLE ring (begin.c). */
int ring_next_of_stable(const struct view *w, enum ring_step *step, struct ring_value *out);

#endif
