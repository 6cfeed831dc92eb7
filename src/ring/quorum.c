#include "ring/quorum.h"

#include "base/assert.h"
#include "base/mutant.h"
#include "base/number.h"

/* ---- Defining a quorum ---- */

struct quorum quorum_among(uint32_t replicas, uint32_t size)
{
    KV_ASSERT(replicas <= REPLICAS_MAX && size <= UINT8_MAX);
    struct quorum q = {.access = QUORUM_WRITE, .needed = (uint8_t)(size ? size : majority_of(replicas))};
    q.homes = q.listed = q.width = (uint8_t)replicas;
    q.cover = q.veto = (uint8_t)(replicas + 1 - majority_of(replicas));
    return q;
}

bool quorum_is_resizing(const struct ring *ring)
{
    const struct ring_pair *last = ring->twin_width ? &ring->pairs[ring->twin_width - 1] : NULL;
    return last && (last->from == RING_NOBODY || last->to == RING_NOBODY);
}

bool quorum_needs_levelling(const struct ring_value *before, const struct ring_value *after)
{
    return after->replicas % 2 == 0 && !before->datacenter_count && ring_homes_may_have_varied(before) &&
           !ring_homes_may_have_varied(after);
}

/* A majority of another number of replicas can be just half of the present ones: 3 of 5 become 3 of 6. The other half
 * then proves nothing, also after the change. A local request does not promise to find strict writes, so it needs a majority
 * only while the ring changes. */
struct quorum quorum_of_ring(const struct ring *ring, struct quorum_level level)
{
    const struct ring_value *v = &ring->value;
    KV_ASSERT(level.scope == SCOPE_GLOBAL || level.scope < ring_value_datacenters(v));
    struct quorum q = quorum_among(scope_homes(ring, level.scope), level.size);
    q.access = level.access;
    q.sloppy = level.sloppy;
    if (q.homes % 2 == 0 && (quorum_is_resizing(ring) || ring->homes_may_have_varied) &&
        (level.scope == SCOPE_GLOBAL || v->phase != RING_STABLE))
        q.cover = (uint8_t)majority_of(q.homes);
    if (quorum_is_resizing(ring))
        q.veto = (uint8_t)majority_of(q.homes);
    return q;
}

static uint32_t position_of(const struct quorum *q, const uint16_t *members, uint16_t member)
{
    uint32_t position = 0;
    while (position < q->width && members[position] != member)
        position++;
    return position;
}

static bool add_member(struct quorum *q, const struct ring *ring, uint32_t scope, uint16_t *members,
                       uint16_t member)
{
    if (member == RING_NOBODY || !scope_includes(ring, scope, member))
        return false;
    KV_ASSERT(q->width < POSITIONS_MAX);
    if (ring->twin_width && ring->value.members[member].dead)
        q->given_up |= position_bit(q->width);
    members[q->width++] = member;
    return true;
}

struct quorum quorum_place(const struct ring *ring, uint32_t partition, struct quorum_level level,
                           uint16_t members[POSITIONS_MAX])
{
    KV_ASSERT(partition < ring->value.partitions && ring->homes >= 1 && ring->homes <= ring->width);
    const uint16_t *list = &ring->table[(size_t)partition * ring->width];
    size_t twins_at = (size_t)partition * ring->twin_width;
    struct quorum q = quorum_of_ring(ring, level);
    q.width = 0;
    /* The first replica of a new data centre has no slot yet. A write that is relayed there treats it as the only replica. */
    for (uint32_t i = ring->homes; i < ring->twin_width && q.homes == 0; i++)
        q.homes = add_member(&q, ring, level.scope, members, ring->twins[twins_at + i]);
    for (uint32_t i = 0; i < ring->width; i++)
        (void)add_member(&q, ring, level.scope, members, list[i]);
    q.listed = q.width;
    KV_ASSERT(q.homes <= q.listed);
    for (uint32_t i = 0; i < ring->twin_width; i++) {
        uint16_t twin = ring->twins[twins_at + i];
        if (position_of(&q, members, twin) < q.width || !add_member(&q, ring, level.scope, members, twin) ||
            i >= ring->homes)
            continue;
        uint32_t slot = position_of(&q, members, list[i]);
        KV_ASSERT(slot < q.homes); /* A slot never moves to another data centre. */
        MUTANT(forget_dual_write, continue);
        q.twin[slot] = (uint8_t)(q.width - 1);
    }
    return q;
}

uint32_t quorum_lasting_majority(const struct ring_value *ring)
{
    uint32_t before = 0, after = 0;
    for (uint32_t i = 0; i < ring_value_datacenters(ring); i++) {
        before += ring_value_factor(ring, i, true);
        after += ring_value_factor(ring, i, false);
    }
    return majority_of(min_u32(before > after ? before : after, ring->member_count));
}

position_set quorum_positions(const struct ring *ring, uint32_t partition, uint32_t scope,
                              const bool *members)
{
    const uint16_t *list = &ring->table[(size_t)partition * ring->width];
    position_set set = 0;
    uint32_t position = 0;
    for (uint32_t i = 0; i < ring->homes; i++)
        if (scope_includes(ring, scope, list[i]))
            set |= (position_set)members[list[i]] << position++;
    KV_ASSERT(position == scope_homes(ring, scope));
    return set;
}

position_set quorum_eligible(const struct quorum *q)
{
    MUTANT(strict_counts_fallbacks, return positions_below(q->listed));
    return positions_below(q->sloppy ? q->listed : q->homes);
}

position_set quorum_unit(const struct quorum *q, uint32_t position)
{
    KV_ASSERT(position < q->listed);
    uint32_t twin = position < q->homes ? q->twin[position] : 0;
    return position_bit(position) | (twin ? position_bit(twin) : 0);
}

position_set quorum_slot_of(const struct quorum *q, uint32_t holder)
{
    for (uint32_t home = 0; home < q->homes; home++)
        if (quorum_unit(q, home) & position_bit(holder))
            return quorum_unit(q, home);
    return position_bit(holder);
}

position_set quorum_whole(const struct quorum *q, position_set set)
{
    position_set whole = set & positions_below(q->listed) & ~q->given_up;
    for (uint32_t p = 0; p < q->homes && quorum_moves(q); p++)
        if (quorum_unit(q, p) & ~set)
            whole &= ~position_bit(p);
    return whole;
}

/* ---- Counting ---- */

/* Every count of votes comes down to this function. */
static uint32_t count_among(const struct quorum *q, position_set eligible, position_set set)
{
    return position_count(eligible & (q->access == QUORUM_WRITE ? quorum_whole(q, set) : set & ~q->given_up));
}

static uint32_t count_nodes(const struct quorum *q, position_set set)
{
    return count_among(q, quorum_eligible(q), set);
}

static uint32_t count_replicas(const struct quorum *q, position_set set)
{
    return count_among(q, positions_below(q->homes), set);
}

static uint32_t count_slow_replicas(const struct quorum *q, const struct votes *votes)
{
    return count_replicas(q, votes->yes | (votes->pending & ~votes->silent)) - count_replicas(q, votes->yes);
}

/* A sloppy put without any fallback node counts a moving slot of which one holder has the row and the other is down, provided
 * that the former keeps the hint. Without a hint of its own, it may drop the row when the change ends or is undone. */
static uint32_t count_half_slots(const struct quorum *q, const struct votes *votes, position_set keepers)
{
    position_set down = votes->unreachable & ~votes->yes;
    uint32_t count = 0;
    if (q->access != QUORUM_WRITE || !q->sloppy || !quorum_moves(q) || (quorum_fallbacks(q) & ~down))
        return 0;
    for (uint32_t p = 0; p < q->homes; p++) {
        position_set slot = quorum_unit(q, p);
        count += !(slot & q->given_up) && (slot & keepers) && (slot & down);
    }
    return count;
}

struct copies quorum_copies(const struct quorum *q, const struct votes *votes)
{
    struct copies copies = {0};
    if (q->access != QUORUM_WRITE || !(votes->yes & ~positions_below(q->homes)))
        return copies;
    position_set whole = quorum_whole(q, votes->yes);
    for (uint32_t p = 0; p < q->homes; p++)
        copies.counted |= whole & position_bit(p) ? quorum_unit(q, p) : 0;
    for (uint32_t p = q->homes; p < q->listed; p++) {
        position_set hints = votes->hints[p] & ~copies.counted;
        if (hints)
            copies.counted |= quorum_slot_of(q, (uint32_t)__builtin_ctz(hints));
        else
            copies.redundant |= votes->yes & position_bit(p);
    }
    return copies;
}

uint32_t quorum_acks(const struct quorum *q, const struct votes *votes)
{
    MUTANT(two_as_two, return position_count(votes->yes));
    position_set keepers = 0;
    for (uint32_t p = 0; p < q->width; p++)
        if (votes->hints[p] && (votes->hints[p] & quorum_slot_of(q, p) & ~position_bit(p)))
            keepers |= position_bit(p);
    uint32_t acks = count_nodes(q, votes->yes & ~quorum_copies(q, votes).redundant) +
                    count_half_slots(q, votes, votes->yes & keepers);
    KV_ASSERT(acks <= position_count(votes->yes)); /* No disk counts twice. */
    return acks;
}

uint32_t quorum_reachable(const struct quorum *q, const struct votes *votes)
{
    position_set up = ~votes->unreachable;
    return min_u32(count_nodes(q, up), q->homes) + count_half_slots(q, votes, up);
}

enum quorum_result quorum_judge(const struct quorum *q, const struct votes *votes)
{
    KV_ASSERT(q->needed > 0 && q->homes <= q->listed && q->listed <= q->width);
    KV_ASSERT(!(votes->yes & votes->pending) && !(votes->silent & ~votes->pending));
    KV_ASSERT(!((votes->yes | votes->pending) & ~positions_below(q->width)));
    /* If a fallback could count for a replica that is only slow, two quorums could miss each other without any failure. */
    uint32_t most = q->sloppy ? q->homes - count_slow_replicas(q, votes) : POSITIONS_MAX;
    MUTANT(fallback_for_slow_home, most = POSITIONS_MAX);
    if (min_u32(quorum_acks(q, votes), most) >= q->needed)
        return QUORUM_WON;
    return count_nodes(q, votes->yes | votes->pending) >= q->needed ? QUORUM_PENDING : QUORUM_LOST;
}

enum quorum_result quorum_judge_majority(const struct quorum *q, const struct votes *votes)
{
    uint32_t replicas = count_replicas(q, votes->yes);
    if (quorum_is_majority(replicas, q->homes))
        return QUORUM_WON;
    return quorum_is_majority(replicas + count_slow_replicas(q, votes), q->homes) ? QUORUM_PENDING
                                                                                  : QUORUM_LOST;
}

/* Half of an even number of replicas would do for now, but not once that number changes (ring/sources.c). */
bool quorum_settles(const struct quorum *q, position_set holders)
{
    return quorum_is_majority(position_count(quorum_whole(q, holders) & quorum_eligible(q)), q->homes);
}

bool quorum_proves_absence(const struct quorum *q, position_set answered)
{
    KV_ASSERT(q->access == QUORUM_READ);
    return count_replicas(q, answered) >= q->cover;
}

bool quorum_is_vetoed_by(const struct quorum *q, position_set set)
{
    KV_ASSERT(q->veto + majority_of(q->homes) > q->homes);
    return count_replicas(q, set) >= q->veto;
}

bool quorum_has_streamed(const struct ring_sources *from, position_set read)
{
    KV_ASSERT(from->needed <= from->count && from->local_needed <= from->local_count);
    return position_count(read) >= from->needed &&
           position_count(read & positions_below(from->local_count)) >= from->local_needed;
}

/* ---- The order of a put ---- */

void verdict_votes_add(struct verdict_votes *verdicts, position_set voter, enum put_verdict verdict)
{
    KV_ASSERT(position_count(voter) == 1 && !(verdicts->judged & voter));
    verdicts->judged |= verdict != PUT_UNJUDGED ? voter : 0;
    verdicts->in_order |= verdict == PUT_IN_ORDER ? voter : 0;
    verdicts->rejected |= verdict == PUT_REJECTED ? voter : 0;
}

enum put_verdict quorum_verdict(const struct quorum *q, struct verdict_votes verdicts)
{
    KV_ASSERT(q->access == QUORUM_WRITE && !(verdicts.in_order & verdicts.rejected));
    if (quorum_is_majority(count_replicas(q, verdicts.in_order), q->homes))
        return PUT_IN_ORDER;
    if (!quorum_is_majority(count_replicas(q, verdicts.judged), q->homes))
        return PUT_UNJUDGED;
    return quorum_is_vetoed_by(q, verdicts.rejected) ? PUT_REJECTED : PUT_UNKNOWN;
}

bool quorum_verdict_is_open(const struct quorum *q, struct verdict_votes verdicts, const struct votes *votes)
{
    enum put_verdict verdict = quorum_verdict(q, verdicts);
    uint32_t slow = count_slow_replicas(q, votes);
    return verdict != PUT_IN_ORDER && verdict != PUT_REJECTED && slow &&
           quorum_is_majority(count_replicas(q, verdicts.judged) + slow, q->homes);
}
