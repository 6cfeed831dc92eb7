/* What clients sent to one mergeable key and what they were told, and the checker of that history. The checker
 * shares no code with the merge. It uses the version vectors in the answers only to demand more, never as an excuse.
 *
 * A key has up to 64 items, which are the values of a causal key, the additions to a counter, or the members of a set.
 * A set of items is a bit mask. Addition i of a counter is plus or minus 4^i, so the total shows which additions it
 * contains, and how often. Only a member of a set is ever added more than once.
 *
 *     siblings  An acknowledged put stays until a write replaces it with the context of an answer that
 *               listed it. A replaced value never returns, and no answer lists a value beside one that
 *               replaced it.
 *     counted   A counter contains each acknowledged addition once, each addition with an unknown outcome
 *               at most once, and no refused addition. A delete cancels only additions that it can have
 *               observed.
 *     add_wins  An acknowledged member stays unless a removal can have observed its addition. An addition
 *               that a removal has observed never returns.
 *
 * An answer must reflect an acknowledged write if the replicas have converged, or if both operations used
 * a majority of the replicas. It must also reflect every addition that its own version vector claims to
 * include. */
#ifndef SIM_MERGEABLE_HISTORY_H
#define SIM_MERGEABLE_HISTORY_H

#include "base/buf.h"
#include "sim/check/history.h"

#define MERGEABLE_ITEMS_MAX     64u
#define MERGEABLE_ADDITIONS_MAX 26u /* keeps a counter below its limit of 2^53 */

enum mergeable_type { MERGEABLE_CAUSAL, MERGEABLE_COUNTER, MERGEABLE_SET };

enum mergeable_effect {
    MERGEABLE_READS,
    MERGEABLE_ADDS,    /* adds `items`; a causal put also replaces `context` */
    MERGEABLE_REMOVES, /* removes those additions of `items` that the actor observes */
    MERGEABLE_CLEARS,  /* a causal delete that removes exactly `context` */
};

/* Which earlier acknowledged writes an operation is certain to observe. */
enum mergeable_reach {
    REACH_SLOPPY, /* none */
    REACH_QUORUM, /* those that also used a majority of the replicas */
    REACH_ALL,    /* all, because the replicas had converged when the operation began */
};

struct reported_entry {
    uint64_t born_hlc, actor, count;
};

/* The version vector of an answer. */
struct reported_vector {
    struct reported_entry *entries;
    uint32_t len;
    uint64_t floor_hlc;
};

struct mergeable_op {
    uint64_t start_us, end_us;
    uint32_t client;
    enum mergeable_effect effect;
    enum mergeable_reach reach;
    enum history_outcome outcome; /* HISTORY_UNKNOWN while the operation is under way */
    uint64_t items;
    uint64_t context; /* the items of the read whose context was sent */
    uint32_t acks;    /* the disks that acknowledged a write */
    bool found;       /* An acknowledged removal reported that it removed something. */
    bool has_view;
    uint64_t view;  /* the items that the answer listed */
    bool malformed; /* The answer listed an item twice, or something that is no item. */
    struct reported_vector vector;
};

struct mergeable_history {
    enum mergeable_type type;
    struct mergeable_op *ops;
    uint32_t op_count;
    uint64_t *losses_us; /* when a disk lost its row of the key */
    uint32_t loss_count;
};

enum mergeable_rule {
    RULE_HOLDS,
    RULE_MALFORMED, /* An item is counted twice, or was never written. */
    RULE_PHANTOM,   /* An item appears before its write began, or although the write was refused. */
    RULE_LOST,      /* An acknowledged item is missing, and nothing can have removed it. */
    RULE_RETURNED,  /* An item appears although a write has observed and removed it. */
};

struct mergeable_verdict {
    enum mergeable_rule rule;
    uint32_t item;
    const struct mergeable_op *view;  /* the operation whose answer is wrong */
    const struct mergeable_op *cause; /* the write that contradicts the answer; may be NULL */
    uint64_t judged;                  /* the number of answers that were checked */
};

/* Returns the first violation. */
struct mergeable_verdict mergeable_check(const struct mergeable_history *h);

int64_t mergeable_amount(uint32_t item);

/* Finds the additions of which `total` is the sum. False if there is no such subset. */
bool mergeable_split_total(int64_t total, uint64_t *items);

#endif
