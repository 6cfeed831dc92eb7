/* Decides whether enough replicas have answered. A ring and a consistency level define a quorum, and the votes so far have
 * then won it, lost it, or left it pending. All functions are pure.
 *
 * A quorum numbers the nodes of one partition by *position*, and a set of nodes is a bit mask:
 *
 *     0 .. homes-1        the replicas that serve reads, one for each slot (ring/ring.h)
 *     homes .. listed-1   the fallback nodes, which count only in a sloppy quorum
 *     listed .. width-1   during a ring change: the twins of slots that move, and replicas without a slot
 *
 * A read counts a slot when its replica has answered. A write counts a slot only when the slot is *whole*, which means that
 * the twin has the row too. A replica that the ring has given up never counts. */
#ifndef RING_QUORUM_H
#define RING_QUORUM_H

#include "model/majority.h"
#include "model/verdict.h"
#include "ring/scope.h"

#define POSITIONS_MAX (PREFERENCE_MAX + REPLICAS_MAX)

typedef uint32_t position_set;
static_assert(POSITIONS_MAX < 32, "positions fit their masks");

static inline position_set position_bit(uint32_t position)
{
    return (position_set)1 << position;
}

static inline position_set positions_below(uint32_t position)
{
    return position_bit(position) - 1;
}

static inline uint32_t position_count(position_set set)
{
    return (uint32_t)__builtin_popcount(set);
}

/* ---- Defining a quorum ---- */

enum quorum_access { QUORUM_READ, QUORUM_WRITE };

struct quorum_level {
    enum quorum_access access;
    uint32_t scope;
    uint32_t size; /* R or W; 0 means a majority. */
    bool sloppy;
};

#define STRICT_READ ((struct quorum_level){.access = QUORUM_READ, .scope = SCOPE_GLOBAL})

struct quorum {
    uint8_t homes, listed, width;
    uint8_t needed; /* R or W. */
    uint8_t cover;  /* So many replicas include a holder of every acknowledged strict write. */
    uint8_t veto;   /* So many replicas overlap every majority of this ring and of its neighbours. */
    uint8_t twin[REPLICAS_MAX]; /* The position of each slot's twin, or 0. */
    bool sloppy;
    enum quorum_access access;
    position_set given_up;
};

/* The quorum of one partition. `members` receives each position's index in the ring. If the scope has no replica, `homes` is 0. */
struct quorum quorum_place(const struct ring *ring, uint32_t partition, struct quorum_level level,
                           uint16_t members[POSITIONS_MAX]);

/* What all partitions have in common. It has no fallbacks or twins, so it serves for writes only while the ring is stable. */
struct quorum quorum_of_ring(const struct ring *ring, struct quorum_level level);

/* A write quorum for callers that have no ring. A `size` of 0 means a majority. */
struct quorum quorum_among(uint32_t replicas, uint32_t size);

/* Whether the change that is under way adds or removes a slot of every partition. */
bool quorum_is_resizing(const struct ring *ring);

/* Whether half of the replicas would begin to count as a `cover` when a change ends in `after`, although no levelling pass (factor.h) has
 * made that true. */
bool quorum_needs_levelling(const struct ring_value *before, const struct ring_value *after);

/* A size that is a majority both before and after the change that is under way. */
uint32_t quorum_lasting_majority(const struct ring_value *ring);

/* The positions of the partition's replicas that are marked in `members`, which is indexed like the ring's members. */
position_set quorum_positions(const struct ring *ring, uint32_t partition, uint32_t scope,
                              const bool *members);

static inline bool quorum_moves(const struct quorum *q)
{
    return q->listed < q->width || q->given_up;
}

static inline position_set quorum_fallbacks(const struct quorum *q)
{
    return positions_below(q->listed) & ~positions_below(q->homes);
}

/* The nodes that must store a row. */
static inline position_set quorum_holders(const struct quorum *q)
{
    return positions_below(q->width) & ~quorum_fallbacks(q) & ~q->given_up;
}

/* The positions that may count. */
position_set quorum_eligible(const struct quorum *q);

/* A listed position together with its twin. */
position_set quorum_unit(const struct quorum *q, uint32_t position);
position_set quorum_slot_of(const struct quorum *q, uint32_t holder); /* The same for either holder. */

/* The listed positions that are whole if the nodes of `set` have a row. */
position_set quorum_whole(const struct quorum *q, position_set set);

/* ---- Counting ---- */

/* A node that is in neither `yes` nor `pending` has refused, or will not answer. */
struct votes {
    position_set yes, pending;
    position_set silent; /* These pending nodes do not even answer pings. */
    position_set unreachable;
    position_set hints[POSITIONS_MAX]; /* The holders for which each node keeps a hint. */
};

enum quorum_result { QUORUM_PENDING, QUORUM_WON, QUORUM_LOST };

enum quorum_result quorum_judge(const struct quorum *q, const struct votes *votes);

static inline bool quorum_is_won_by(const struct quorum *q, position_set yes)
{
    return quorum_judge(q, &(struct votes){.yes = yes}) == QUORUM_WON;
}

/* For electorates that have no slots, such as the voters of a ring change. */
static inline bool quorum_is_majority(uint32_t count, uint32_t of)
{
    return count >= majority_of(of);
}

/* The numbers of acknowledgements that the request has, and that the reachable nodes could give it. */
uint32_t quorum_acks(const struct quorum *q, const struct votes *votes);
uint32_t quorum_reachable(const struct quorum *q, const struct votes *votes);

/* Judges by a majority of the replicas, whatever the quorum's level. Silent replicas count as lost. */
enum quorum_result quorum_judge_majority(const struct quorum *q, const struct votes *votes);

/* Whether every later majority finds a row that these nodes hold, whatever becomes of the ring. */
bool quorum_settles(const struct quorum *q, position_set holders);

/* Whether the answers of these nodes prove that no row exists, or that no row is newer than a tombstone. */
bool quorum_proves_absence(const struct quorum *q, position_set answered);

/* Whether no majority can do without these nodes. */
bool quorum_is_vetoed_by(const struct quorum *q, position_set set);

/* Whether a new replica has streamed from enough of its sources. */
bool quorum_has_streamed(const struct ring_sources *from, position_set read);

/* A fallback drops its copy of a put once it has delivered its hints. The copy therefore counts as that of one holder, and
 * not at all if every holder that it is meant for counts already. Both sets are empty until a fallback or twin has answered. */
struct copies {
    position_set counted;   /* Holders that count, by themselves or through a fallback. */
    position_set redundant; /* Fallbacks that have acknowledged the put, but do not count. */
};
struct copies quorum_copies(const struct quorum *q, const struct votes *votes);

/* ---- The order of a put. A slot that moves has a verdict only if both of its nodes agree. ---- */

struct verdict_votes {
    position_set judged, in_order, rejected;
};

void verdict_votes_add(struct verdict_votes *verdicts, position_set voter, enum put_verdict verdict);
enum put_verdict quorum_verdict(const struct quorum *q, struct verdict_votes verdicts);

/* Whether the pending replicas can still improve on that verdict. */
bool quorum_verdict_is_open(const struct quorum *q, struct verdict_votes verdicts, const struct votes *votes);

#endif
