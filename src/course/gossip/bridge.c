/* Forwards the functions of gossip.h to a solution in another language. */
#include "course/bridge/bridge.h"
#include "course/gossip/gossip.h"

BRIDGE_STRUCT(CLAIM, FIELD(claim, generation, NUMBER), FIELD(claim, incarnation, NUMBER),
              FIELD(claim, status, NUMBER));
BRIDGE_STRUCT(ENTRY, FIELD(table_entry, claim, CLAIM), FIELD(table_entry, suspected_at_us, NUMBER),
              FIELD_LIST(table_entry, accusers, NUMBER, accuser_count));
BRIDGE_STRUCT(POLICY, FIELD(timeout_policy, min_us, NUMBER), FIELD(timeout_policy, max_us, NUMBER),
              FIELD(timeout_policy, enough_confirmations, NUMBER));
BRIDGE_STRUCT(OWN_STATE, {.name = "incarnation", .element_size = sizeof(uint32_t)});

bool claim_overrides(struct claim received, struct claim known)
{
    BRIDGE_RETURN(bool, NUMBER, IN(received, CLAIM), IN(known, CLAIM));
}

bool gossip_receive(struct table_entry *entry, struct claim claim, uint32_t accuser, uint64_t now_us)
{
    BRIDGE_RETURN(bool, NUMBER, IN_OUT(*entry, ENTRY), IN(claim, CLAIM), IN(accuser, NUMBER),
                  IN(now_us, NUMBER));
}

bool gossip_probe_failed(struct table_entry *entry, uint32_t self, uint64_t now_us)
{
    BRIDGE_RETURN(bool, NUMBER, IN_OUT(*entry, ENTRY), IN(self, NUMBER), IN(now_us, NUMBER));
}

uint64_t gossip_timeout_us(struct timeout_policy policy, uint32_t confirmations)
{
    BRIDGE_RETURN(uint64_t, NUMBER, IN(policy, POLICY), IN(confirmations, NUMBER));
}

bool gossip_check_timeout(struct table_entry *entry, struct timeout_policy policy, uint64_t now_us)
{
    BRIDGE_RETURN(bool, NUMBER, IN_OUT(*entry, ENTRY), IN(policy, POLICY), IN(now_us, NUMBER));
}

bool gossip_refute(uint32_t *incarnation, struct claim claim)
{
    BRIDGE_RETURN(bool, NUMBER, IN_OUT(*incarnation, OWN_STATE), IN(claim, CLAIM));
}
