/* Whether a put is in order (docs/internals/requests.md#ordered-writes). ring/quorum.h counts the verdicts
 * of the replicas. */
#ifndef MODEL_VERDICT_H
#define MODEL_VERDICT_H

#include <stdint.h>

/* How long a round keeps puts out of a key, and the part of that time in which its proposer may add requests. */
#define RESERVATION_US        UINT64_C(3000000)
#define RESERVATION_USABLE_US UINT64_C(2000000)

enum put_verdict {
    PUT_UNJUDGED, /* The put was not offered, or it cannot be ordered. */
    PUT_IN_ORDER,
    PUT_REJECTED, /* The put is stored, but it has never been in order, and never will be. */
    PUT_UNKNOWN,
};

#endif
