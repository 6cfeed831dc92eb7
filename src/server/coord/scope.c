#include "server/coord/scope.h"

#include "base/mutant.h"

uint32_t scope_local(const struct ring *ring, uint32_t self)
{
    uint32_t own = ring_datacenter_of(ring, self);
    return own != DATACENTER_NONE && ring_serves_locally(ring, own) ? own : SCOPE_GLOBAL;
}

bool scope_covered(const struct ring *ring, uint32_t needed, const bool *answered, uint32_t first,
                   uint32_t last)
{
    for (uint32_t p = first; p <= last; p++) {
        const uint16_t *list = &ring->table[(size_t)p * ring->width];
        uint32_t homes = 0;
        for (uint32_t h = 0; h < ring->homes; h++)
            homes += answered[list[h]];
        MUTANT(scan_one_home, if (homes) continue);
        if (homes < needed)
            return false;
    }
    return true;
}
