/* Which step of a change is next, and why it may not be taken sooner (see change.h).
 *
 * What has to hold: of two majorities of a partition's slots, one that acknowledged and one that is read from
 * later, a slot that is in both has shown the reader what it acknowledged, whatever the epochs of the two. A
 * node serves only its own epoch, so it is enough to know which nodes cannot be at an older one any more.
 * Conditions that add only liveness are marked as such. */
#include <stdlib.h>

#include "base/assert.h"
#include <string.h>

#include "base/mutant.h"
#include "kv_error.h"
#include "ring/quorum.h"
#include "ring/change.h"
#include "ring/factor.h"
#include "ring/view.h"

/* ---- conditions ------------------------------------------------------------------------------ */

/* Nobody knows what a displaced home that is given up does, so it may be at the epoch before. It must not
 * find a majority there: so many of the other homes before have adopted this epoch that it cannot, or all
 * that are left. (Its new home has read more, but maybe not since it was given up.) */
static bool given_up_is_past(const struct view *w, uint32_t partition)
{
    const struct ring_pair *pairs = w->ring->pairs + (size_t)partition * w->ring->twin_width;
    uint32_t homes = 0, left = 0, past = 0;
    bool given_up = false;
    for (uint32_t i = 0; i < w->ring->twin_width; i++) {
        if (pairs[i].from == RING_NOBODY)
            continue;
        bool gone = w->v->members[pairs[i].from].dead;
        given_up = given_up || (gone && pairs[i].from != pairs[i].to);
        homes++;
        left += !gone;
        past += !gone && view_adopted(w, pairs[i].from);
    }
    return !given_up || !quorum_is_majority(homes - past, homes) || past == left;
}

static bool leaves(const struct view *w, uint32_t member)
{
    const struct member *m = &w->v->members[member];
    return ring_value_leaving(m) && !m->dead;
}

/* A vote for a member that is down could cost the others their majority (liveness). */
static bool new_voter_is_down(const struct view *w)
{
    for (uint32_t i = 0; i < w->v->member_count; i++)
        if (view_gains_vote(w, i) && !w->words[i]->alive)
            return true;
    return false;
}

/* Every new home is WHOLE, or a reader of the SWITCH would miss what only the displaced home has. Every
 * displaced home has adopted this epoch, or it could still acknowledge alone what is never copied, or count
 * as an answer of those before in whose place the new one acknowledges. A leaving member has handed over its
 * hints (and takes no more): their rows may be on no other disk. All are alive (liveness): a SWITCH must be
 * finished before another change can begin, and is not worth beginning for a home that cannot be read. */
static bool may_switch(const struct view *w)
{
    for (uint32_t p = 0; p < w->v->partitions; p++)
        if (!given_up_is_past(w, p))
            return false;
    for (uint32_t i = 0; i < w->v->member_count; i++) {
        const struct ring_word *word = w->words[i];
        bool whole = word->whole_epoch == w->v->source_epoch;
        if (leaves(w, i) && !whole)
            return false;
        MUTANT(read_before_whole, whole = true);
        if (view_moves(w, i, RING_GAINS) && (!whole || !word->alive))
            return false;
        if (view_moves(w, i, RING_LOSES) && (!view_adopted(w, i) || !word->alive))
            return false;
    }
    return !new_voter_is_down(w) && !view_holds_up_leaver(w);
}

/* A node that has just started takes every member for dead, so even an operator's word needs a moment to be confirmed. A member
 * that has been given up is past that moment, and is no longer watched. */
static bool is_written_off(const struct view *w, uint32_t member)
{
    return (w->v->members[member].dead || view_dead_for(w, member, RING_CONFIRM_US)) &&
           view_is_abandoned(w, member);
}

static bool is_eviction(const struct view *w)
{
    return w->v->queue[0].kind == RING_ASIDE;
}

/* Whether so many of a partition's old homes have left PENDING that the rest cannot answer a read under it, either globally or
 * in `datacenter`. A home that is given up counts in no quorum, and one that is written off is stopped. A data centre's only home
 * is a local quorum by itself, so waiting for other members would gain nothing there. */
static bool is_past_pending(const struct view *w, const struct ring_pair *pairs, uint32_t datacenter)
{
    uint32_t homes = 0, behind = 0, local_homes = 0, local_behind = 0;
    for (uint32_t i = 0; i < w->ring->twin_width; i++) {
        if (pairs[i].from == RING_NOBODY)
            continue;
        const struct member *m = &w->v->members[pairs[i].from];
        bool is_behind = !m->dead && !view_adopted(w, pairs[i].from) && !is_written_off(w, pairs[i].from);
        homes++;
        behind += is_behind;
        local_homes += m->datacenter == datacenter;
        local_behind += m->datacenter == datacenter && is_behind;
    }
    return quorum_is_majority(homes - behind, homes) &&
           (local_homes == 1 || !quorum_is_majority(local_behind, local_homes));
}

/* An eviction cannot be undone after SWITCH (see new_home_lost), so it must be able to end without a dead displaced home. That
 * member keeps its store: the slots that it gains have acknowledged nothing without it. */
static bool eviction_can_leave_behind(const struct view *w, uint32_t member)
{
    if (!is_eviction(w) || !(view_dead_for(w, member, RING_GIVE_UP_US) || is_written_off(w, member)))
        return false;
    for (uint32_t p = 0; p < w->v->partitions; p++) {
        const struct ring_pair *pairs = w->ring->pairs + (size_t)p * w->ring->twin_width;
        for (uint32_t i = 0; i < w->ring->twin_width; i++)
            if (pairs[i].from == member && pairs[i].to != member &&
                !is_past_pending(w, pairs, w->v->members[member].datacenter))
                return false;
    }
    return true;
}

/* Every displaced home has adopted SWITCH: none is read from under PENDING any more, so it need not be
 * written any more. One that is given up: those its rows were taken over from are so many, and past
 * source_epoch, that no majority with it is left at an older one. */
static bool may_finish(const struct view *w)
{
    MUTANT(no_switch_fence, return true);
    for (uint32_t i = 0; i < w->v->member_count; i++)
        if (view_moves(w, i, RING_LOSES) && !view_adopted(w, i) && !eviction_can_leave_behind(w, i))
            return false;
    return !new_voter_is_down(w);
}

static bool is_down(const struct view *w, uint16_t member)
{
    return member != RING_NOBODY && !w->words[member]->alive;
}

/* Whether some partition would have a majority if it were not for new homes that are down. */
static bool blocks_quorums(const struct view *w)
{
    for (uint32_t p = 0; p < w->v->partitions; p++) {
        const struct ring_pair *pairs = w->ring->pairs + (size_t)p * w->ring->twin_width;
        uint32_t homes = 0, alive = 0, whole = 0;
        for (uint32_t i = 0; i < w->ring->twin_width; i++) {
            if (pairs[i].from == RING_NOBODY)
                continue;
            homes++;
            alive += !is_down(w, pairs[i].from);
            whole += !is_down(w, pairs[i].from) && !is_down(w, pairs[i].to);
        }
        if (!quorum_is_majority(whole, homes) && quorum_is_majority(alive, homes))
            return true;
    }
    return false;
}

/* A newcomer cannot be given up, because the change is there to bring it in. */
static bool is_newcomer(const struct view *w, uint32_t member)
{
    return view_gains_vote(w, member) || (w->v->members[member].weight && !w->v->members[member].old_weight);
}

/* The member that a dead joiner was to replace has called since, so it can keep its place. */
static bool predecessor_is_back(const struct view *w, uint32_t joiner)
{
    for (uint32_t i = 0; i < joiner && view_dead_for(w, joiner, RING_CONFIRM_US); i++)
        if (strcmp(w->v->members[i].name, w->v->members[joiner].name) == 0)
            return w->words[i]->epoch >= w->v->since && w->v->phase == RING_PENDING && !w->v->switched;
    return false;
}

/* A new home has been dead for too long: it may never become whole. After a SWITCH a member that is being set aside
 * could not be one again as it is (ring/step.c, settle); what only it has would be lost. */
static bool new_home_lost(const struct view *w)
{
    bool switched = w->v->switched || w->v->phase == RING_SWITCH;
    if (is_eviction(w) && switched)
        return false;
    for (uint32_t i = 0; i < w->v->member_count; i++) {
        if (!view_moves(w, i, RING_GAINS) && !view_gains_vote(w, i))
            continue;
        if (view_dead_for(w, i, RING_UNDO_US))
            return true;
        if (is_newcomer(w, i) && (is_written_off(w, i) || predecessor_is_back(w, i) ||
                                  (view_dead_for(w, i, RING_BLOCKING_US) && blocks_quorums(w))))
            return true;
    }
    return false;
}

/* Whether the next step needs a displaced home that has been dead for so long, and that cannot be given up. */
static bool awaits_displaced_home(const struct view *w, uint64_t dead_us)
{
    for (uint32_t i = 0; i < w->v->member_count; i++)
        if (view_moves(w, i, RING_LOSES) && view_dead_for(w, i, dead_us) && !view_can_do_without(w, i) &&
            (w->v->phase == RING_PENDING || !view_adopted(w, i)))
            return true;
    return false;
}

static bool holds_up_factor(const struct view *w)
{
    for (uint32_t i = 1; i < w->v->queue_count; i++)
        if (ring_factor_is_target(&w->v->queue[i]))
            return true;
    return false;
}

/* A member that has been given up stays out until the change ends, even if it is running again. A change that then waits for
 * a second member would keep both from their partitions. A queued change of factor would wait as well, although it may be the very
 * reason why the member cannot be given up (view_can_do_without). An undo does not help after a SWITCH, because the first member would
 * lose its store (see settle in ring/step.c). It also must not bring back a member that the change is there to take out. */
static bool blocks_while_it_waits(const struct view *w)
{
    bool excludes = false;
    uint64_t patience_us = RING_UNDO_US;
    for (uint32_t i = 0; i < w->v->member_count; i++) {
        const struct member *m = &w->v->members[i];
        if (m->dead && m->old_weight && !m->weight)
            return false;
        excludes = excludes || view_is_excluded(w, i);
        patience_us = view_waits_outside(w, i) ? RING_BLOCKING_US : patience_us;
    }
    return (excludes || holds_up_factor(w)) && !w->v->switched &&
           (awaits_displaced_home(w, patience_us) || view_missing_source(w, patience_us));
}

/* A change of factor can wait in the queue, where it holds up no other change. After a SWITCH, however, the undo would cost a
 * member that has been given up its store. */
static bool factor_waits_in_queue(const struct view *w)
{
    bool switched = w->v->switched || w->v->phase == RING_SWITCH;
    for (uint32_t i = 0; switched && i < w->v->member_count; i++)
        if (w->v->members[i].dead && w->v->members[i].old_weight)
            return false;
    return ring_factor_is_target(&w->v->queue[0]) && awaits_displaced_home(w, RING_UNDO_US);
}

static bool old_home_lost(const struct view *w)
{
    return blocks_while_it_waits(w) || factor_waits_in_queue(w) ||
           (ring_factor_is_target(&w->v->queue[0]) && view_missing_source(w, RING_UNDO_US));
}

/* Too few of a partition's homes after the change may still be at SWITCH to answer for it, or none moves. A
 * member without a store lost it before this change, and no node has adopted a ring under its id since. One that an
 * operator has written off is stopped. */
static bool readers_gone(const struct view *w, uint32_t partition)
{
    const struct ring_pair *pairs = w->ring->pairs + (size_t)partition * w->ring->twin_width;
    uint32_t homes = 0, back = 0;
    bool moving = false;
    for (uint32_t i = 0; i < w->ring->twin_width; i++) {
        moving = moving || pairs[i].from != pairs[i].to;
        if (pairs[i].to == RING_NOBODY)
            continue;
        homes++;
        back += view_adopted(w, pairs[i].to) || w->v->members[pairs[i].to].store_id == 0 ||
                is_written_off(w, pairs[i].to);
    }
    return !moving || !quorum_is_majority(homes - back, homes);
}

/* What PENDING acknowledges the old homes have, so before any SWITCH the way back is free. After one, a
 * coordinator may still read under it from new homes, which are not written any more once the ring is
 * STABLE(old): every new home must have left it; those that cannot be asked are too few to answer for a
 * majority. */
static bool may_undo(const struct view *w)
{
    if (!w->v->switched)
        return true;
    for (uint32_t i = 0; i < w->v->member_count; i++)
        if (view_moves(w, i, RING_GAINS) && !view_adopted(w, i) && !view_dead_for(w, i, RING_UNDO_US) &&
            !is_written_off(w, i))
            return false;
    for (uint32_t p = 0; p < w->v->partitions; p++)
        if (!readers_gone(w, p))
            return false;
    return true;
}

/* ---- giving up ------------------------------------------------------------------------------- */

/* In SWITCH only members that have not adopted it are waited for. A new home is not given up, but the change
 * undone, as it would come back without the rows that it should have: unless it will not come back. */
static bool to_be_given_up(const struct view *w, uint32_t member)
{
    const struct member *m = &w->v->members[member];
    bool written_off = is_written_off(w, member);
    if (m->old_weight == 0 || m->dead || is_newcomer(w, member) ||
        (!written_off && !view_dead_for(w, member, RING_GIVE_UP_US)))
        return false;
    bool loses = w->movers[member] & RING_LOSES, gains = w->movers[member] & RING_GAINS;
    if (w->v->phase == RING_SWITCH && (!loses || view_adopted(w, member)))
        return false;
    if (written_off || view_retires_without(w, member))
        return true;
    return (loses || leaves(w, member)) && !gains && view_can_do_without(w, member);
}

static const struct member *next_given_up(const struct view *w)
{
    for (uint32_t i = 0; i < w->v->member_count; i++)
        if (to_be_given_up(w, i))
            return &w->v->members[i];
    return NULL;
}

static int give_up(const struct view *w, const struct member *first, struct ring_value *out)
{
    int status = ring_step_give_up(w->v, first->id, out);
    for (uint32_t i = 0; status == KV_OK && i < w->v->member_count; i++)
        out->members[i].dead |= is_written_off(w, i) && to_be_given_up(w, i);
    return status;
}

/* ---- the step -------------------------------------------------------------------------------- */

/* A recovery ends only when every survivor has adopted it, so at most one of several rival recoveries can end. */
static int next_of_recovery(const struct view *w, enum ring_step *step, struct ring_value *out)
{
    for (uint32_t i = 0; i < w->v->member_count; i++)
        if (w->words[i]->whole_epoch != w->v->source_epoch)
            return KV_OK;
    *step = RING_FINISH;
    return ring_step_finish(w->ring, out);
}

/* A member that is being set aside: before a SWITCH it has missed no more than after any absence. */
static bool is_back(const struct view *w)
{
    for (uint32_t i = 0; is_eviction(w) && !w->v->switched && i < w->v->member_count; i++)
        if (w->v->members[i].aside_ms && w->v->members[i].old_weight && w->words[i]->alive)
            return true;
    return false;
}

/* A departure makes way for the removal of the members that hold it up. */
static bool must_yield(const struct view *w)
{
    for (uint32_t i = 0; i < w->v->member_count && !w->v->undo; i++)
        if (w->v->members[i].weight && (w->v->members[i].dead || is_written_off(w, i)))
            return view_holds_up_leaver(w) && may_undo(w);
    return false;
}

static int next_of_pending(const struct view *w, enum ring_step *step, struct ring_value *out)
{
    if (must_yield(w)) {
        *step = RING_UNDO;
        return ring_step_postpone(w->ring, out);
    }
    const struct member *lost = w->v->undo ? NULL : next_given_up(w);
    if (lost) {
        *step = RING_GIVE_UP;
        return give_up(w, lost, out);
    }
    if (w->v->undo || new_home_lost(w) || is_back(w) || old_home_lost(w)) {
        if (!may_undo(w))
            return KV_OK;
        *step = RING_UNDO;
        return ring_step_undo(w->ring, out);
    }
    if (!may_switch(w))
        return KV_OK;
    *step = RING_TO_SWITCH;
    return ring_step_switch(w->v, out);
}

static int next_of_switch(const struct view *w, enum ring_step *step, struct ring_value *out)
{
    if (may_finish(w)) {
        *step = RING_FINISH;
        return ring_step_finish(w->ring, out);
    }
    /* Back in PENDING, an eviction would wait for ever if a new home died. */
    const struct member *lost = is_eviction(w) ? NULL : next_given_up(w);
    if (new_home_lost(w) || (!lost && factor_waits_in_queue(w))) {
        *step = RING_BACK;
        return ring_step_back(w->v, out);
    }
    if (!lost)
        return KV_OK;
    *step = RING_GIVE_UP;
    return give_up(w, lost, out);
}

int ring_change_next(const struct ring *ring, const struct ring_word *words, uint32_t count,
                     enum ring_step *step, struct ring_value *out)
{
    struct view w;
    view_init(&w, ring, words, count);
    *out = (struct ring_value){0};
    *step = RING_WAIT;
    int status = KV_OK;
    if (w.v->phase == RING_STABLE)
        status = ring_next_of_stable(&w, step, out);
    else if (ring_value_recovers(w.v))
        status = next_of_recovery(&w, step, out);
    else if (w.v->phase == RING_PENDING)
        status = next_of_pending(&w, step, out);
    else
        status = next_of_switch(&w, step, out);
    if (status != KV_OK)
        *step = RING_WAIT;
    return status;
}

const char *ring_change_undo_reason(const struct ring *ring, const struct ring_word *words, uint32_t count)
{
    struct view w;
    view_init(&w, ring, words, count);
    if (w.v->phase == RING_PENDING && must_yield(&w))
        return "the change is postponed until the members that are down have been removed";
    if (new_home_lost(&w))
        return "a member that receives partitions stayed down";
    return is_back(&w) ? "the member that was being evicted is back"
                       : "a member that hands partitions over stayed down";
}
