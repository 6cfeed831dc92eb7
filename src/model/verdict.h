/* Whether a put is in order (docs/internals/ordered-writes.md). Both coordinators, a node's and libkv's, count the
 * verdicts of the replicas in the same way. */
#ifndef MODEL_VERDICT_H
#define MODEL_VERDICT_H

#include <stdbool.h>

#include "model/majority.h"

/* How long a round keeps puts out of a key, and the part of that time in which its proposer may add requests. */
#define RESERVATION_US        UINT64_C(3000000)
#define RESERVATION_USABLE_US UINT64_C(2000000)

enum put_verdict {
    PUT_UNJUDGED, /* The put was not offered, or it cannot be ordered. */
    PUT_IN_ORDER,
    PUT_REJECTED, /* The put is stored, but it has never been in order, and never will be. */
    PUT_UNKNOWN,
};

struct verdict_count {
    uint32_t judged; /* The replicas with any verdict but PUT_UNJUDGED. */
    uint32_t in_order, rejected;
};

static inline void verdict_count_add(struct verdict_count *count, enum put_verdict verdict)
{
    count->judged += verdict != PUT_UNJUDGED;
    count->in_order += verdict == PUT_IN_ORDER;
    count->rejected += verdict == PUT_REJECTED;
}

static inline enum put_verdict verdict_of_quorum(struct verdict_count count, uint32_t homes)
{
    uint32_t majority = majority_of(homes);
    if (count.in_order >= majority)
        return PUT_IN_ORDER;
    if (count.judged < majority)
        return PUT_UNJUDGED;
    return count.rejected > homes - majority ? PUT_REJECTED : PUT_UNKNOWN;
}

/* Whether the `awaited` replicas can still improve on the quorum's verdict. */
static inline bool verdict_is_open(struct verdict_count count, uint32_t homes, uint32_t awaited)
{
    enum put_verdict verdict = verdict_of_quorum(count, homes);
    return verdict != PUT_IN_ORDER && verdict != PUT_REJECTED && awaited &&
           count.judged + awaited >= majority_of(homes);
}

#endif
