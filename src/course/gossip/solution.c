/* The reference solution of the assignment "gossip". */
#include "course/gossip/gossip.h"

#include <math.h>

bool claim_overrides(struct claim received, struct claim known)
{
    if (received.generation != known.generation)
        return received.generation > known.generation;
    if (received.incarnation != known.incarnation)
        return received.incarnation > known.incarnation;
    return received.status > known.status;
}

static bool confirm(struct table_entry *entry, uint32_t accuser)
{
    if (entry->accuser_count == MAX_ACCUSERS)
        return false;
    for (size_t i = 0; i < entry->accuser_count; i++)
        if (entry->accusers[i] == accuser)
            return false;
    entry->accusers[entry->accuser_count++] = accuser;
    return true;
}

bool gossip_receive(struct table_entry *entry, struct claim claim, uint32_t accuser, uint64_t now_us)
{
    if (claim_overrides(claim, entry->claim)) {
        *entry = (struct table_entry){claim, now_us, {accuser}, 1};
        return true;
    }
    if (claim_overrides(entry->claim, claim))
        return false;
    return claim.status == SUSPECT && confirm(entry, accuser);
}

bool gossip_probe_failed(struct table_entry *entry, uint32_t self, uint64_t now_us)
{
    struct claim suspicion = entry->claim;
    suspicion.status = SUSPECT;
    return gossip_receive(entry, suspicion, self, now_us);
}

uint64_t gossip_timeout_us(struct timeout_policy policy, uint32_t confirmations)
{
    if (confirmations >= policy.enough_confirmations)
        return policy.min_us;
    double progress = log(confirmations + 1.0) / log(policy.enough_confirmations + 1.0);
    return policy.max_us - (uint64_t)(progress * (double)(policy.max_us - policy.min_us));
}

bool gossip_check_timeout(struct table_entry *entry, struct timeout_policy policy, uint64_t now_us)
{
    if (entry->claim.status != SUSPECT)
        return false;
    uint32_t confirmations = (uint32_t)entry->accuser_count - 1;
    if (now_us < entry->suspected_at_us + gossip_timeout_us(policy, confirmations))
        return false;
    entry->claim.status = DEAD;
    return true;
}

bool gossip_refute(uint32_t *incarnation, struct claim claim)
{
    if (claim.status == ALIVE || claim.incarnation < *incarnation)
        return false;
    *incarnation = claim.incarnation + 1;
    return true;
}
