/* Assignment "gossip". The header describes each function. */
#include "course/gossip/gossip.h"

#include <math.h>

bool claim_overrides(struct claim received, struct claim known)
{
    (void)received, (void)known;
    return false;
}

bool gossip_receive(struct table_entry *entry, struct claim claim, uint32_t accuser, uint64_t now_us)
{
    (void)entry, (void)claim, (void)accuser, (void)now_us;
    return false;
}

bool gossip_probe_failed(struct table_entry *entry, uint32_t self, uint64_t now_us)
{
    (void)entry, (void)self, (void)now_us;
    return false;
}

uint64_t gossip_timeout_us(struct timeout_policy policy, uint32_t confirmations)
{
    (void)policy, (void)confirmations;
    return 0;
}

bool gossip_check_timeout(struct table_entry *entry, struct timeout_policy policy, uint64_t now_us)
{
    (void)entry, (void)policy, (void)now_us;
    return false;
}

bool gossip_refute(uint32_t *incarnation, struct claim claim)
{
    (void)incarnation, (void)claim;
    return false;
}
