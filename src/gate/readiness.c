#include "gate/readiness.h"

#include <string.h>

#include "gate/gate.h"

/* A data centre that does not serve local quorums uses global ones. */
static enum readiness readiness_in(const struct gate *g, const struct kv_status *status,
                                   const struct kv_datacenter *datacenter, struct buf *why)
{
    bool local = datacenter && datacenter->serves_locally && status->datacenters->count > 1;
    return quorums_readiness(status, local ? datacenter : NULL, g->o->r, g->o->w, why);
}

enum readiness gate_readiness(const struct gate *g, const struct kv_status *status, struct buf *why)
{
    const struct kv_datacenter *own = NULL;
    uint32_t count = gate_uses_local_quorums(g->o) && !g->o->strict ? status->datacenters->count : 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct kv_datacenter *datacenter = &status->datacenters->list[i];
        if (strcmp(datacenter->name, kv_own_datacenter(g->kv)) == 0)
            own = datacenter;
        else if (g->o->locality->allow_remote && readiness_in(g, status, datacenter, NULL) == READY_FOR_BOTH)
            return READY_FOR_BOTH;
    }
    return readiness_in(g, status, own, why);
}
