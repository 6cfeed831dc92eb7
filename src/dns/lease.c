#include "dns/lease.h"

#include "kv_error.h"

bool dns_lease_is_live(const struct dns_zone *z, struct dns_tag lease)
{
    uint32_t ordinal = dns_zone_ordinal(z, lease);
    return ordinal > 0 && z->leases[ordinal - 1];
}

int dns_lease_write_final(const struct dns_zone *z, struct dns_tag lease, struct buf *out)
{
    bool removed =
        dns_zone_ordinal(z, lease) ? !dns_lease_is_live(z, lease) : dns_zone_removed_early(z, lease, 0);
    if (!removed)
        return dns_part_end(dns_node_name(z->apex), lease, out);
    struct dns_draft stub = {0};
    int rc = dns_draft_tag(&stub, lease);
    if (rc == KV_OK)
        rc = dns_draft_write(&stub, dns_node_name(z->apex), out);
    dns_draft_deinit(&stub);
    return rc;
}
