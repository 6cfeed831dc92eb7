/* Inspects every mergeable row that a store receives. No dot may name two operations, and no causal put may have two
 * dots. A reused dot often does no visible harm, so clients alone would notice it only by chance. */
#ifndef SIM_DOTS_H
#define SIM_DOTS_H

#include "base/map.h"
#include "model/row.h"

struct dots {
    struct map meanings; /* from the hash of a dot or a value to the hash of what it stood for at first */
    uint64_t judged;
    char key[32];
    char violation[200]; /* the first one; empty: none */
};

void dots_deinit(struct dots *d);
void dots_inspect(struct dots *d, struct bytes key, const struct row *row);

#endif
