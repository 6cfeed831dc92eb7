#include "sim/check/settled.h"

#include "model/key.h"
#include "model/majority.h"
#include "sim/world/internal.h"
#include "sim/world/rings.h"

/* One that has lost it, and knows it, never answers that there is none. */
static bool misses(struct sim *s, uint32_t node, struct bytes key, struct stamp stamp)
{
    const struct row *row = sim_store_row(sim_store(s, node), key);
    return (!row || stamp_cmp(row_visible_stamp(row), stamp) < 0) && !sim_torn(s, node, key);
}

/* Returns the process that answers for a member under this ring, or 0. A member that is given up counts in no quorum.
 * A rolled-back store counts as lost until its node is heard. */
static uint32_t process_of(struct sim *s, const struct ring *ring, uint32_t member)
{
    const struct member *m = ring_value_find(&ring->value, member);
    uint32_t node = m && !m->dead ? sim_ring_process(s, ring, member) : 0;
    return node && !s->processes[node].displaced ? node : 0;
}

/* Of the homes before a change, or those after it, a majority misses it, and could answer without it. One whose disk
 * is gone for good does not answer, and is not counted. */
static bool side_broken(struct sim *s, bool after, struct bytes key, struct stamp stamp, struct settled *out)
{
    const struct ring *ring = sim_ring(s);
    struct ring_slot slots[REPLICAS_MAX];
    uint32_t count = ring_slots(ring, ring_partition(ring, key_token(key)), slots), missing = 0;
    *out = (struct settled){.epoch = ring->value.epoch};
    for (uint32_t i = 0; i < count; i++) {
        uint32_t home = after ? slots[i].to : slots[i].from;
        uint32_t node = process_of(s, ring, home);
        out->homes += home != 0;
        missing += node && misses(s, node, key, stamp);
    }
    out->have = out->homes - missing;
    return missing >= majority_of(out->homes);
}

/* Its store was put back to before it left that ring. Until a member tells it so nothing is promised of what it answers
 * (docs/guarantees.md). */
static bool has_gone_back(const struct process *p, const struct ring *ring)
{
    return p->put_back && p->epoch_most > ring->value.epoch;
}

/* Whether a majority of a ring's homes still answers under it, and does not have it. */
static bool older_broken(struct sim *s, const struct ring *ring, struct bytes key, struct stamp stamp,
                         struct settled *out)
{
    uint32_t homes[PREFERENCE_MAX], missing = 0;
    ring_preference(ring, ring_partition(ring, key_token(key)), homes);
    for (uint32_t i = 0; i < ring->homes; i++) {
        uint32_t node = process_of(s, ring, homes[i]);
        const struct node *n = node ? sim_node(s, node) : NULL;
        missing += n && node_ring(n) && node_ring(n)->value.epoch == ring->value.epoch &&
                   !has_gone_back(&s->processes[node], ring) && misses(s, node, key, stamp);
    }
    *out = (struct settled){ring->value.epoch, ring->homes - missing, ring->homes};
    return missing >= majority_of(ring->homes);
}

bool settled_broken(struct sim *s, struct bytes key, struct stamp stamp, struct settled *out)
{
    const struct ring *newest = sim_ring(s);
    if (s->config.witness && witness_may_be_purged(s->config.witness, key, stamp))
        return false;
    if (side_broken(s, newest->value.phase == RING_SWITCH, key, stamp, out) ||
        (newest->value.phase == RING_SWITCH && side_broken(s, false, key, stamp, out)))
        return true;
    for (uint32_t i = 1; i <= s->config.nodes; i++) {
        const struct ring *ring = sim_node(s, i) ? node_ring(sim_node(s, i)) : NULL;
        if (ring && ring->value.epoch < newest->value.epoch && older_broken(s, ring, key, stamp, out))
            return true;
    }
    return false;
}
