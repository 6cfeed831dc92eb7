/* Which change a STABLE ring begins. A change that could not finish without a member that is down stays in the queue. */
#include <string.h>

#include "base/mutant.h"
#include "ring/factor.h"
#include "ring/view.h"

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
        if (home && !quorum_is_majority(living, w->ring->homes))
            return (struct ring_obstacle){RING_NO_QUORUM, down};
    }
    return (struct ring_obstacle){0};
}

static bool leaves_enough(const struct ring_value *v, uint32_t datacenter)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < v->member_count; i++)
        count += v->members[i].weight > 0;
    MUTANT(aside_on_edge, return count > 1);
    return ring_value_datacenter_size(v, datacenter, false) > ring_value_factor(v, datacenter, false) &&
           count > RING_LEAST;
}

/* `v` is the ring's value, or one in which the eviction of other members has begun. */
static struct ring_obstacle eviction_obstacle(const struct view *w, const struct ring_value *v,
                                              uint32_t member)
{
    uint32_t datacenter = v->members[member].datacenter;
    if (view_datacenter_is_down(w, datacenter))
        return (struct ring_obstacle){RING_DATACENTER_DOWN, 0};
    return leaves_enough(v, datacenter) ? quorum_obstacle(w, member)
                                        : (struct ring_obstacle){RING_TOO_FEW, 0};
}

/* The members of a zone inherit each other's partitions, so every other overdue member that can be spared is evicted too. */
static int begin_eviction(const struct view *w, uint32_t member, struct ring_value *out)
{
    uint64_t now_ms = w->words[member]->overdue_ms ? w->words[member]->overdue_ms : 1;
    int status = ring_step_set_aside(w->v, w->v->members[member].id, now_ms, out);
    for (uint32_t i = 0; status == KV_OK && i < out->member_count; i++)
        if (out->members[i].weight && !w->words[i]->alive && w->words[i]->overdue_ms &&
            eviction_obstacle(w, out, i).kind == RING_NO_OBSTACLE)
            ring_step_evict(&out->members[i], now_ms);
    return status;
}

static bool others_are_down(const struct view *w, uint32_t member)
{
    for (uint32_t i = 0; i < w->v->member_count; i++)
        if (i != member && w->v->members[i].weight && !w->words[i]->alive)
            return true;
    return false;
}

static bool is_replacement(const struct ring_value *v, const struct ring_change *join)
{
    for (uint32_t i = 0; i < v->member_count; i++)
        if (strcmp(v->members[i].name, join->name) == 0 && v->members[i].store_id != join->store_id)
            return true;
    return false;
}

/* A change that waits for a member must not hold up that member's removal or replacement. */
static bool gives_up_members(const struct ring_value *v, const struct ring_change *c)
{
    return c->kind == RING_REMOVE || c->kind == RING_RETIRE || (c->kind == RING_JOIN && is_replacement(v, c));
}

/* `w` shows the first PENDING of a change. With a new home down the change would be undone and begun again without
 * end. With a displaced home down that cannot be given up, it would block all other changes. */
static struct ring_obstacle mover_obstacle(const struct view *w)
{
    MUTANT(aside_loops, return (struct ring_obstacle){0});
    uint32_t down = view_holds_up_leaver(w);
    if (down)
        return (struct ring_obstacle){RING_NO_QUORUM, down};
    for (uint32_t i = 0; i < w->v->member_count; i++) {
        if (w->words[i]->alive)
            continue;
        if (view_gains_vote(w, i))
            return (struct ring_obstacle){RING_NEW_HOME_DOWN, w->v->members[i].id};
        if (view_retires_without(w, i) ||
            (view_is_abandoned(w, i) &&
             (!view_moves(w, i, RING_GAINS) || gives_up_members(w->v, &w->v->queue[0]))))
            continue;
        if (view_moves(w, i, RING_GAINS))
            return (struct ring_obstacle){RING_NEW_HOME_DOWN, w->v->members[i].id};
        if (view_moves(w, i, RING_LOSES) && !view_can_do_without(w, i))
            return (struct ring_obstacle){RING_OLD_HOME_DOWN, w->v->members[i].id};
    }
    down = ring_factor_is_target(&w->v->queue[0]) ? view_missing_source(w, 0) : 0;
    return (struct ring_obstacle){down ? RING_OLD_HOME_DOWN : RING_NO_OBSTACLE, down};
}

/* Looks at the ring that a change would begin with. A joiner has just asked for its place, so it counts as alive. */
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
    for (uint32_t i = 0; i < begun->member_count; i++) {
        static const struct ring_word JOINER = {.alive = true};
        const struct member *known = ring_value_find(w->v, begun->members[i].id);
        then.words[i] = known ? w->words[known - w->v->members] : &JOINER;
    }
    *out = mover_obstacle(&then);
    ring_destroy(next);
    return KV_OK;
}

static int look_ahead(const struct view *w, const struct member *m, struct ring_obstacle *out)
{
    struct ring_value value;
    int status = ring_value_aside(m) ? ring_step_take_back(w->v, m->id, &value)
                                     : begin_eviction(w, (uint32_t)(m - w->v->members), &value);
    if (status != KV_OK)
        return status;
    status = first_obstacle(w, &value, out);
    ring_value_deinit(&value);
    return status;
}

static int find_obstacle(const struct view *w, uint32_t member, struct ring_obstacle *out)
{
    const struct member *m = &w->v->members[member];
    *out = ring_value_aside(m) ? (struct ring_obstacle){0} : eviction_obstacle(w, w->v, member);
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
    for (uint32_t i = 0; i < w->v->member_count && w->v->queue_count < RING_QUEUE_MAX; i++) {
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
                                           : begin_eviction(w, i, out);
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

/* Makes the other queued removals of dead members in the same pass. A partition may lose only one slot in a pass, so a removal
 * that would leave fewer members than replicas gets a pass of its own. */
static void add_removals(const struct view *w, struct ring_value *begun)
{
    for (uint32_t i = 1; i < begun->queue_count; i++) {
        const struct ring_change *c = &begun->queue[i];
        const struct member *m = c->kind == RING_REMOVE ? ring_value_find(begun, c->member) : NULL;
        if (!m || !m->weight || lives(w, c) ||
            ring_value_datacenter_size(begun, m->datacenter, false) <=
                ring_value_factor(begun, m->datacenter, false))
            continue;
        begun->members[m - begun->members].weight = 0;
        begun->members[m - begun->members].dead = true;
    }
}

/* Begins or drops the change at position `at` of the queue. If it has an obstacle, the step is RING_WAIT. */
static int try_change(const struct view *w, uint32_t at, enum ring_step *step, struct ring_obstacle *obstacle,
                      struct ring_value *out)
{
    struct ring_value reordered = *w->v;
    const struct ring_change *c = &w->v->queue[at];
    ring_step_promote(&reordered, at);
    *obstacle = (struct ring_obstacle){0};
    /* A driver that was paused or cut off may not have heard of the death, so a removal is dropped only if its member has answered. */
    *step = RING_WAIT;
    if (c->kind == RING_REMOVE && lives(w, c) &&
        !view_adopted(w, (uint32_t)(ring_value_find(w->v, c->member) - w->v->members)))
        return KV_OK;
    int status = lives(w, c) ? KV_E_INVALID : ring_step_begin(&reordered, c, out);
    *step = status == KV_E_INVALID ? RING_DROP : RING_BEGIN;
    if (status == KV_E_INVALID)
        return ring_step_drop(&reordered, out);
    if (status != KV_OK || out->phase == RING_STABLE || !others_are_down(w, UINT32_MAX))
        return status;
    if (c->kind == RING_REMOVE)
        add_removals(w, out);
    status = first_obstacle(w, out, obstacle);
    if (status != KV_OK || obstacle->kind != RING_NO_OBSTACLE) {
        ring_value_deinit(out);
        *step = RING_WAIT;
    }
    return status;
}

/* Other changes keep their order, except that a change of factor holds up none. */
int ring_next_of_stable(const struct view *w, enum ring_step *step, struct ring_value *out)
{
    bool has_turn = true;
    for (uint32_t at = 0; at < w->v->queue_count; at++) {
        const struct ring_change *c = &w->v->queue[at];
        struct ring_obstacle obstacle;
        if (!has_turn && !gives_up_members(w->v, c))
            continue;
        int status = try_change(w, at, step, &obstacle, out);
        if (status != KV_OK || *step != RING_WAIT)
            return status;
        has_turn = has_turn && ring_factor_is_target(c);
    }
    return next_unasked(w, step, out);
}
