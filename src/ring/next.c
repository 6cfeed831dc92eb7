/* Which step of a change is next, and why it may not be taken sooner (see change.h).
 *
 * What has to hold: of two majorities of a partition's slots, one that acknowledged and one that is read from
 * later, a slot that is in both has shown the reader what it acknowledged, whatever the epochs of the two. A
 * node serves only its own epoch, so it is enough to know which nodes cannot be at an older one any more.
 * Conditions that add only liveness are marked as such. */
#include <stdlib.h>

#include "base/assert.h"
#include "base/mutant.h"
#include "kv_error.h"
#include "model/majority.h"
#include "ring/change.h"
#include "ring/factor.h"
#include "ring/step.h"

struct view {
    const struct ring *ring;
    const struct ring_value *v;
    uint8_t movers[MEMBERS_MAX];
    bool stay_too;                              /* ring_stay_takes_over */
    const struct ring_word *words[MEMBERS_MAX]; /* by index of the member */
};

static const struct ring_word not_known = {0};

static void view_init(struct view *w, const struct ring *ring, const struct ring_word *words, uint32_t count)
{
    w->ring = ring;
    w->v = &ring->value;
    ring_movers(ring, w->movers);
    uint32_t at = 0;
    for (uint32_t i = 0; i < w->v->member_count; i++) {
        while (at < count && words[at].member < w->v->members[i].id)
            at++;
        bool known = at < count && words[at].member == w->v->members[i].id;
        w->words[i] = known ? &words[at] : &not_known;
    }
}

static bool dead_for(const struct view *w, uint32_t member, uint64_t us)
{
    return !w->words[member]->alive && w->words[member]->dead_us >= us;
}

/* Of this epoch, or of one that is not ours yet. */
static bool adopted(const struct view *w, uint32_t member)
{
    return w->words[member]->epoch >= w->v->epoch;
}

/* Who counts: a home that moves in this way and is not given up. */
static bool moves(const struct view *w, uint32_t member, uint8_t how)
{
    return (w->movers[member] & how) && !w->v->members[member].dead;
}

static bool no_majority(uint32_t some, uint32_t of)
{
    return some < majority_of(of);
}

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
        past += !gone && adopted(w, pairs[i].from);
    }
    return !given_up || no_majority(homes - past, homes) || past == left;
}

static bool leaves(const struct view *w, uint32_t member)
{
    const struct member *m = &w->v->members[member];
    return m->weight == 0 && m->old_weight > 0 && !m->dead;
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
        if (moves(w, i, RING_GAINS) && (!whole || !word->alive))
            return false;
        if (moves(w, i, RING_LOSES) && (!adopted(w, i) || !word->alive))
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
        if (moves(w, i, RING_LOSES) && !adopted(w, i))
            return false;
    return true;
}

/* A new home has been dead for too long: it may never become whole. After a SWITCH a member that is being set aside
 * could not be one again as it is (ring/step.c, settle); what only it has would be lost. */
static bool new_home_lost(const struct view *w)
{
    bool switched = w->v->switched || w->v->phase == RING_SWITCH;
    if (w->v->queue[0].kind == RING_ASIDE && switched)
        return false;
    for (uint32_t i = 0; i < w->v->member_count; i++)
        if (moves(w, i, RING_GAINS) && dead_for(w, i, RING_UNDO_US))
            return true;
    return false;
}

/* Too few of a partition's homes after the change may still be at SWITCH to answer for it, or none moves. A
 * member without a store lost it before this change, and no node has adopted a ring under its id since. */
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
        back += adopted(w, pairs[i].to) || w->v->members[pairs[i].to].store_id == 0;
    }
    return !moving || no_majority(homes - back, homes);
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
        if (moves(w, i, RING_GAINS) && !adopted(w, i) && !dead_for(w, i, RING_UNDO_US))
            return false;
    for (uint32_t p = 0; p < w->v->partitions; p++)
        if (!readers_gone(w, p))
            return false;
    return true;
}

/* ---- giving up ------------------------------------------------------------------------------- */

/* When most of a data centre is unreachable, the likely cause is its link. Its nodes may then be serving local quorums, and
 * may hold the only copies of those writes. Members that have been given up do not count. */
static bool datacenter_is_down(const struct view *w, uint32_t datacenter)
{
    uint32_t members = 0, alive = 0;
    for (uint32_t i = 0; i < w->v->member_count; i++) {
        const struct member *m = &w->v->members[i];
        if (m->datacenter != datacenter || !m->weight || !m->store_id || m->dead)
            continue;
        members++;
        alive += w->words[i]->alive;
    }
    return w->v->datacenter_count > 1 && 2 * alive < members;
}

/* A retirement does not wait for single members. It waits for a whole data centre, unless that is declared dead. */
static bool retires_without(const struct view *w, uint32_t member)
{
    uint32_t datacenter = w->v->members[member].datacenter;
    const struct ring_change *retirement = ring_value_retirement(w->v, datacenter);
    return retirement && (retirement->dead || !datacenter_is_down(w, datacenter));
}

/* Its removal, or that it is replaced, waits in the queue: an operator has said that it will not come back.
 */
static bool removal_asked(const struct view *w, uint32_t member)
{
    const struct member *m = &w->v->members[member];
    for (uint32_t i = 1; i < w->v->queue_count; i++) {
        const struct ring_change *c = &w->v->queue[i];
        if ((c->kind == RING_REMOVE && c->member == m->id) ||
            (c->kind == RING_JOIN && strcmp(c->name, m->name) == 0))
            return true;
    }
    return retires_without(w, member);
}

/* Without `lost`, enough of a partition's homes before are left to take over from and to be past it. */
static bool sources_left(const struct view *w, uint32_t partition, uint32_t lost)
{
    const struct ring_pair *pairs = w->ring->pairs + (size_t)partition * w->ring->twin_width;
    uint32_t homes = 0, left = 0;
    bool concerned = false, needed = false;
    for (uint32_t i = 0; i < w->ring->twin_width; i++) {
        uint16_t from = pairs[i].from;
        bool gone = from == RING_NOBODY || from == lost || w->v->members[from].dead;
        needed = needed || (gone && from != pairs[i].to);
        concerned = concerned || from == lost;
        homes += from != RING_NOBODY;
        left += !gone && w->words[from]->alive;
    }
    return !concerned || !needed || left >= majority_of(homes);
}

/* Its new homes take over from the others, and must find there all that it has ever helped to acknowledge:
 * else it has to be waited for, unless it will not come back. */
static bool can_do_without(const struct view *w, uint32_t member)
{
    if ((w->movers[member] & RING_LOSES) && datacenter_is_down(w, w->v->members[member].datacenter))
        return false;
    for (uint32_t p = 0; p < w->v->partitions; p++)
        if (!sources_left(w, p, member))
            return false;
    return true;
}

/* In SWITCH only members that have not adopted it are waited for. A new home is not given up, but the change
 * undone, as it would come back without the rows that it should have: unless it will not come back. */
static bool to_be_given_up(const struct view *w, uint32_t member)
{
    const struct member *m = &w->v->members[member];
    if (m->old_weight == 0 || m->dead || !dead_for(w, member, RING_GIVE_UP_US))
        return false;
    bool loses = w->movers[member] & RING_LOSES, gains = w->movers[member] & RING_GAINS;
    if (w->v->phase == RING_SWITCH && (!loses || adopted(w, member)))
        return false;
    if (removal_asked(w, member))
        return true;
    return (loses || leaves(w, member)) && !gains && can_do_without(w, member);
}

static const struct member *next_given_up(const struct view *w)
{
    for (uint32_t i = 0; i < w->v->member_count; i++)
        if (to_be_given_up(w, i))
            return &w->v->members[i];
    return NULL;
}

/* ---- members that are away for long ---------------------------------------------------------- */

/* Without the member every partition must have a majority of its homes, which the new ones read. */
static struct ring_obstacle quorum_obstacle(const struct view *w, uint32_t member)
{
    MUTANT(aside_loses, return (struct ring_obstacle){0});
    for (uint32_t p = 0; p < w->v->partitions; p++) {
        const uint16_t *list = w->ring->table + (size_t)p * w->ring->width;
        uint32_t living = 0, down = 0;
        bool home = false;
        for (uint32_t i = 0; i < w->ring->homes; i++) {
            home = home || list[i] == member;
            living += list[i] != member && w->words[list[i]]->alive;
            if (list[i] != member && !w->words[list[i]]->alive)
                down = w->v->members[list[i]].id;
        }
        if (home && no_majority(living, w->ring->homes))
            return (struct ring_obstacle){RING_NO_QUORUM, down};
    }
    return (struct ring_obstacle){0};
}

static bool leaves_enough(const struct ring_value *v, uint32_t datacenter)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < v->member_count; i++)
        count += v->members[i].weight > 0;
    MUTANT(aside_on_edge, return true);
    return ring_value_datacenter_size(v, datacenter, false) > ring_value_factor(v, datacenter, false) &&
           count > RING_LEAST;
}

static bool others_are_down(const struct view *w, uint32_t member)
{
    for (uint32_t i = 0; i < w->v->member_count; i++)
        if (i != member && w->v->members[i].weight && !w->words[i]->alive)
            return true;
    return false;
}

/* `w` shows the first PENDING of a change. With a new home down the change would be undone and begun again without
 * end. With a displaced home down that cannot be given up, it would block all other changes. */
static struct ring_obstacle mover_obstacle(const struct view *w)
{
    MUTANT(aside_loops, return (struct ring_obstacle){0});
    for (uint32_t i = 0; i < w->v->member_count; i++) {
        if (w->words[i]->alive || retires_without(w, i))
            continue;
        if (moves(w, i, RING_GAINS))
            return (struct ring_obstacle){RING_NEW_HOME_DOWN, w->v->members[i].id};
        if (moves(w, i, RING_LOSES) && !can_do_without(w, i))
            return (struct ring_obstacle){RING_OLD_HOME_DOWN, w->v->members[i].id};
    }
    return (struct ring_obstacle){0};
}

/* Looks at the ring that a change would begin with. That ring has the same members, so the words stay valid. */
static int first_obstacle(const struct view *w, const struct ring_value *begun, struct ring_obstacle *out)
{
    struct ring *next = NULL;
    int status = ring_create_after(begun, w->ring, &next);
    if (status != KV_OK)
        return status;
    struct view then = *w;
    then.ring = next;
    then.v = &next->value;
    ring_movers(next, then.movers);
    *out = mover_obstacle(&then);
    ring_destroy(next);
    return KV_OK;
}

static int look_ahead(const struct view *w, const struct member *m, struct ring_obstacle *out)
{
    struct ring_value value;
    int status = ring_value_aside(m) ? ring_step_take_back(w->v, m->id, &value)
                                     : ring_step_set_aside(w->v, m->id, 1, &value);
    if (status != KV_OK)
        return status;
    status = first_obstacle(w, &value, out);
    ring_value_deinit(&value);
    return status;
}

static int find_obstacle(const struct view *w, uint32_t member, struct ring_obstacle *out)
{
    const struct member *m = &w->v->members[member];
    *out = (struct ring_obstacle){0};
    if (!ring_value_aside(m) && datacenter_is_down(w, m->datacenter))
        *out = (struct ring_obstacle){RING_DATACENTER_DOWN, 0};
    else if (!ring_value_aside(m))
        *out = leaves_enough(w->v, m->datacenter) ? quorum_obstacle(w, member)
                                                  : (struct ring_obstacle){RING_TOO_FEW, 0};
    MUTANT(aside_loses, return KV_OK);
    if (out->kind != RING_NO_OBSTACLE || !others_are_down(w, member))
        return KV_OK;
    return look_ahead(w, m, out);
}

int ring_change_obstacle(const struct ring *ring, const struct ring_word *words, uint32_t count,
                         uint32_t member, struct ring_obstacle *out)
{
    struct view w;
    view_init(&w, ring, words, count);
    return find_obstacle(&w, (uint32_t)(ring_value_find(w.v, member) - w.v->members), out);
}

static enum ring_step step_for(const struct view *w, uint32_t member)
{
    const struct member *m = &w->v->members[member];
    const struct ring_word *word = w->words[member];
    if (m->dead)
        return RING_WAIT;
    if (ring_value_aside(m) && word->alive)
        return word->whole_epoch == w->v->epoch ? RING_TAKE_BACK : RING_WAIT;
    if (word->alive || !word->overdue_ms)
        return RING_WAIT;
    return ring_value_aside(m) ? RING_TOO_LATE : RING_SET_ASIDE;
}

static int next_unasked(const struct view *w, enum ring_step *step, struct ring_value *out)
{
    for (uint32_t i = 0; i < w->v->member_count; i++) {
        const struct member *m = &w->v->members[i];
        struct ring_obstacle obstacle;
        *step = step_for(w, i);
        if (*step == RING_WAIT)
            continue;
        if (*step == RING_TOO_LATE)
            return ring_step_too_late(w->v, m->id, out);
        int status = find_obstacle(w, i, &obstacle);
        if (status != KV_OK)
            return status;
        if (obstacle.kind == RING_NO_OBSTACLE)
            return *step == RING_TAKE_BACK ? ring_step_take_back(w->v, m->id, out)
                                           : ring_step_set_aside(w->v, m->id, w->words[i]->overdue_ms, out);
    }
    *step = RING_WAIT;
    return KV_OK;
}

/* ---- the step -------------------------------------------------------------------------------- */

/* A member that is to be removed or replaced as dead, but is alive. */
static bool lives(const struct view *w, const struct ring_change *c)
{
    for (uint32_t i = 0; i < w->v->member_count; i++) {
        const struct member *m = &w->v->members[i];
        bool meant = (c->kind == RING_REMOVE && m->id == c->member) ||
                     (c->kind == RING_JOIN && strcmp(m->name, c->name) == 0);
        if (meant && w->words[i]->alive)
            return true;
    }
    return false;
}

/* Begins the first change in the queue of `v`, which differs from the ring's value in the order of its queue at most. */
static int begin_first(const struct view *w, const struct ring_value *v, enum ring_step *step,
                       struct ring_value *out)
{
    const struct ring_change *c = &v->queue[0];
    *step = RING_BEGIN;
    int status = lives(w, c) ? KV_E_INVALID : ring_step_begin(v, c, out);
    if (status != KV_E_INVALID)
        return status;
    *step = RING_DROP;
    return ring_step_drop(v, out);
}

/* The pass that dismisses a retired data centre moves no data, and is the only one that changes the list of members. */
static int factor_obstacle(const struct view *w, struct ring_obstacle *out)
{
    struct ring_value begun;
    *out = (struct ring_obstacle){0};
    if (!w->v->queue_count || !ring_factor_is_target(&w->v->queue[0]) || !others_are_down(w, UINT32_MAX))
        return KV_OK;
    int status = ring_step_begin(w->v, &w->v->queue[0], &begun);
    if (status != KV_OK)
        return status == KV_E_INVALID ? KV_OK : status;
    if (begun.member_count == w->v->member_count)
        status = first_obstacle(w, &begun, out);
    ring_value_deinit(&begun);
    return status;
}

int ring_change_waits_for(const struct ring *ring, const struct ring_word *words, uint32_t count,
                          struct ring_obstacle *out)
{
    struct view w;
    view_init(&w, ring, words, count);
    return factor_obstacle(&w, out);
}

/* A change of factor that waits for a member must not hold up that member's removal, replacement or eviction. */
static int next_overtaking(const struct view *w, enum ring_step *step, struct ring_value *out)
{
    uint32_t at = 0;
    while (at < w->v->queue_count && ring_factor_is_target(&w->v->queue[at]))
        at++;
    if (at == w->v->queue_count)
        return next_unasked(w, step, out);
    struct ring_value reordered = *w->v;
    reordered.queue[0] = w->v->queue[at];
    memcpy(reordered.queue + 1, w->v->queue, at * sizeof *reordered.queue);
    return begin_first(w, &reordered, step, out);
}

static int next_of_stable(const struct view *w, enum ring_step *step, struct ring_value *out)
{
    struct ring_obstacle obstacle;
    int status = factor_obstacle(w, &obstacle);
    if (status != KV_OK)
        return status;
    if (w->v->queue_count == 0 || obstacle.kind != RING_NO_OBSTACLE)
        return next_overtaking(w, step, out);
    return begin_first(w, w->v, step, out);
}

/* The member that is being set aside: before a SWITCH it has missed no more than after any absence. */
static bool is_back(const struct view *w)
{
    const struct ring_change *c = &w->v->queue[0];
    for (uint32_t i = 0; c->kind == RING_ASIDE && !w->v->switched && i < w->v->member_count; i++)
        if (w->v->members[i].id == c->member)
            return w->words[i]->alive;
    return false;
}

static int next_of_pending(const struct view *w, enum ring_step *step, struct ring_value *out)
{
    const struct member *lost = w->v->undo ? NULL : next_given_up(w);
    if (lost) {
        *step = RING_GIVE_UP;
        return ring_step_give_up(w->v, lost->id, out);
    }
    if (w->v->undo || new_home_lost(w) || is_back(w)) {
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
    if (new_home_lost(w)) {
        *step = RING_BACK;
        return ring_step_back(w->v, out);
    }
    const struct member *lost = next_given_up(w);
    if (!lost)
        return KV_OK;
    *step = RING_GIVE_UP;
    return ring_step_give_up(w->v, lost->id, out);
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
        status = next_of_stable(&w, step, out);
    else if (w.v->phase == RING_PENDING)
        status = next_of_pending(&w, step, out);
    else
        status = next_of_switch(&w, step, out);
    if (status != KV_OK)
        *step = RING_WAIT;
    return status;
}
