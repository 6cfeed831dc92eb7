/* See describe.h. */
#include "ring/describe.h"

uint32_t ring_describe_datacenters(const struct ring *r, struct status_datacenter out[DATACENTERS_MAX])
{
    const struct ring_value *v = &r->value;
    uint32_t count = ring_value_datacenters(v);
    for (uint32_t i = 0; i < count; i++)
        out[i] = (struct status_datacenter){
            .name = ring_value_datacenter_name(v, i),
            .former_name = v->datacenter_count ? v->datacenters[i].former_name : "",
            .members = ring_value_datacenter_size(v, i, false),
            .replicas = (uint8_t)ring_value_factor(v, i, v->phase == RING_PENDING),
            .target = (uint8_t)ring_value_target(v, i),
            .serves_locally = count == 1 || ring_serves_locally(r, i),
            .retiring = ring_value_retires(v, i),
        };
    return count;
}
