/* See view.h. */
#include "ring/view.h"

#include <string.h>

#include "base/mutant.h"
static const struct ring_word not_known = {0};

void view_init(struct view *w, const struct ring *ring, const struct ring_word *words, uint32_t count)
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

/* When most of a data centre is unreachable, the likely cause is its link. Its nodes may then be serving local quorums, and
 * may hold the only copies of those writes. Members that have been given up do not count. */
bool view_datacenter_is_down(const struct view *w, uint32_t datacenter)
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

/* Any two nodes of a data centre may have acknowledged a write with a local quorum, since fallback nodes count. With a factor
 * of 1, so may a single node. The ring does not show whether that factor was higher before the data centre began to drain. */
static bool may_hide_writes(const struct view *w, uint32_t datacenter)
{
    uint32_t down = 0, harmless = ring_value_factor(w->v, datacenter, true) == 1 ? 0 : 1;
    for (uint32_t i = 0; i < w->v->member_count; i++) {
        const struct member *m = &w->v->members[i];
        down += m->datacenter == datacenter && m->store_id && !w->words[i]->alive && !ring_value_aside(m) &&
                !view_is_abandoned(w, i);
    }
    return (w->v->datacenter_count > 1 && down > harmless) || view_datacenter_is_down(w, datacenter);
}

/* A retirement waits for members that may hide writes, unless the data centre is declared dead. */
bool view_retires_without(const struct view *w, uint32_t member)
{
    uint32_t datacenter = w->v->members[member].datacenter;
    const struct ring_change *retirement = ring_value_retirement(w->v, datacenter);
    return retirement && (retirement->dead || !may_hide_writes(w, datacenter));
}

bool view_is_abandoned(const struct view *w, uint32_t member)
{
    const struct member *m = &w->v->members[member];
    if (w->words[member]->alive)
        return false;
    for (uint32_t i = 0; i < w->v->queue_count; i++) {
        const struct ring_change *c = &w->v->queue[i];
        if ((c->kind == RING_REMOVE && c->member == m->id) ||
            (c->kind == RING_JOIN && strcmp(c->name, m->name) == 0 && c->store_id != m->store_id))
            return true;
    }
    const struct ring_change *retirement = ring_value_retirement(w->v, m->datacenter);
    return retirement && retirement->dead;
}

bool view_gains_vote(const struct view *w, uint32_t member)
{
    const struct member *m = &w->v->members[member];
    bool voted = m->old_weight && ring_value_factor(w->v, m->datacenter, true);
    return w->v->phase != RING_STABLE && !w->v->hub && !voted && m->weight && m->store_id &&
           ring_value_factor(w->v, m->datacenter, false);
}

uint32_t view_holds_up_leaver(const struct view *w)
{
    bool any_leaves = false;
    for (uint32_t i = 0; i < w->v->member_count; i++) {
        const struct member *m = &w->v->members[i];
        any_leaves = any_leaves || (m->old_weight && !m->weight && !m->dead && w->words[i]->alive);
    }
    for (uint32_t p = 0; any_leaves && p < w->v->partitions; p++) {
        uint32_t homes = 0, alive = 0, down = 0;
        for (uint32_t i = 0; i < w->ring->twin_width; i++) {
            uint16_t to = w->ring->pairs[(size_t)p * w->ring->twin_width + i].to;
            if (to == RING_NOBODY)
                continue;
            homes++;
            alive += w->words[to]->alive;
            down = w->words[to]->alive ? down : w->v->members[to].id;
        }
        if (!quorum_is_majority(alive, homes))
            return down;
    }
    return 0;
}

static bool will_be_given_up(const struct view *w, uint32_t member)
{
    return !w->words[member]->alive && (view_is_abandoned(w, member) || view_retires_without(w, member));
}

static bool stays_missing(const struct view *w, uint32_t member, uint64_t dead_us)
{
    return view_dead_for(w, member, dead_us) && !(w->movers[member] & RING_LOSES) &&
           !will_be_given_up(w, member);
}

static uint32_t missing_among(const struct view *w, const struct ring_sources *from, uint64_t dead_us)
{
    position_set usable = 0;
    uint32_t missing = 0;
    for (uint32_t i = 0; i < from->count; i++) {
        if (!stays_missing(w, (uint32_t)(ring_value_find(w->v, from->members[i]) - w->v->members), dead_us))
            usable |= position_bit(i);
        else if (!missing)
            missing = from->members[i];
    }
    return quorum_has_streamed(from, usable) ? 0 : missing;
}

/* Anticipates ring_salvages, so that a change that was undone for its salvage does not begin again at once. */
static bool will_salvage(const struct view *w, uint32_t partition)
{
    uint32_t homes = 0, left = 0;
    for (uint32_t i = 0; i < w->ring->twin_width; i++) {
        uint16_t from = w->ring->pairs[(size_t)partition * w->ring->twin_width + i].from;
        homes += from != RING_NOBODY;
        left += from != RING_NOBODY && !w->v->members[from].dead && !will_be_given_up(w, from);
    }
    return !quorum_is_majority(left, homes);
}

uint32_t view_missing_source(const struct view *w, uint64_t dead_us)
{
    uint32_t missing = 0, salvage_source = 0;
    bool any = false;
    for (uint32_t i = 0; i < w->v->member_count; i++) {
        const struct member *m = &w->v->members[i];
        if (!stays_missing(w, i, dead_us))
            continue;
        any = true;
        if (m->store_id && !m->dead && !ring_value_aside(m))
            salvage_source = m->id;
    }
    MUTANT(salvage_awaits_dead, salvage_source = 0);
    for (uint32_t at = 0; any && !missing && at < w->v->partitions * w->ring->twin_width; at++) {
        uint32_t partition = at / w->ring->twin_width;
        uint16_t to = w->ring->pairs[at].to;
        struct ring_sources from;
        if (to != RING_NOBODY && w->words[to]->alive && w->words[to]->whole_epoch != w->v->source_epoch &&
            ring_takes_over(w->ring, partition, w->v->members[to].id, &from))
            missing = salvage_source && will_salvage(w, partition) ? salvage_source
                                                                   : missing_among(w, &from, dead_us);
    }
    return missing;
}

uint32_t view_fewest_alive(const struct view *w)
{
    uint32_t fewest = w->ring->homes;
    for (uint32_t p = 0; p < w->v->partitions; p++) {
        const uint16_t *list = w->ring->table + (size_t)p * w->ring->width;
        uint32_t alive = 0;
        for (uint32_t i = 0; i < w->ring->homes; i++)
            alive += w->words[list[i]]->alive;
        fewest = alive < fewest ? alive : fewest;
    }
    return fewest;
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
    return !concerned || !needed || quorum_is_majority(left, homes);
}

/* Its new homes take over from the others, and must find there all that it has ever helped to acknowledge:
 * else it has to be waited for, unless it will not come back. */
bool view_can_do_without(const struct view *w, uint32_t member)
{
    uint32_t datacenter = w->v->members[member].datacenter;
    bool is_emptied = ring_value_target(w->v, datacenter) == 0;
    if ((w->movers[member] & RING_LOSES) &&
        (is_emptied ? may_hide_writes(w, datacenter) : view_datacenter_is_down(w, datacenter)))
        return false;
    for (uint32_t p = 0; p < w->v->partitions; p++)
        if (!sources_left(w, p, member))
            return false;
    return true;
}
