/* See retired.h. */
#include "sim/check/retired.h"

#include "client/state.h"
#include "sim/world/rings.h"

bool retired_excuses(struct sim *s, const struct client *c, struct client_done *done)
{
    const char *site = c->locality.name;
    if (!*site || done->op > CLIENT_SCAN ||
        !client_request_is_confined(c, container_of(done, struct client_request, done)))
        return false;
    int status = done->op == CLIENT_SCAN ? done->scan.status : done->result.status;
    return status != KV_OK && status != KV_E_NOT_FOUND &&
           ring_value_find_datacenter(&sim_ring(s)->value, site) == DATACENTER_NONE;
}
