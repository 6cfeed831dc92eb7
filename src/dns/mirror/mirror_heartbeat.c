/* A heartbeat does not read its zone, and so cannot see that a concurrent change has hidden its record. Servers therefore
 * delete the heartbeat key of such a lease. The next heartbeat then reads the zone, and fails or warns. */
#include "dns/mirror/mirror_private.h"

static bool is_served(const struct dns_zone *z, const struct dns_part_record *r)
{
    return dns_node_find(dns_zone_find(z, r->owner), r->type, r->data) &&
           !dns_zone_occluder(z, r->owner, r->type);
}

/* A deletion that fails is repeated after the next heartbeat. */
static void on_deleted(const struct dns_request *request, const struct dns_outcome *outcome)
{
    (void)request;
    (void)outcome;
}

void dns_lease_expose_if_unserved(struct dns_entry *lease)
{
    struct dns_track *t = lease->track;
    struct bytes records = lease->part.records;
    struct dns_part_record r = {0};
    if (dns_part_next(&lease->part, &records, &r) != 1 || is_served(t->zone, &r)) {
        lease->exposed_ms = 0;
        return;
    }
    if (lease->exposed_ms > lease->since_ms)
        return;
    struct buf key = {0};
    lease->exposed_ms = t->mirror->now_ms + 1;
    if (dns_mirror_ok(t->mirror, dns_heartbeat_key(r.owner, r.type, r.data, &key)))
        (void)dns_track_request(t, DNS_REQUEST_DELETE, buf_bytes(&key), bytes_str(""), on_deleted);
    buf_deinit(&key);
}
