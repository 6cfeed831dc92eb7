/* Fills and transfers zones without a mirror or a server, for unit tests and fuzzers. */
#ifndef TESTS_DNS_SHORTCUTS_H
#define TESTS_DNS_SHORTCUTS_H

#include "dns/zone/transfer.h"
#include "dns/zone/zones.h"
#include "kv_error.h"

static inline int dns_transfer(const struct dns_zones *zones, struct bytes in, const struct dns_question *q,
                               struct buf *out)
{
    int kind = dns_transfer_answer(zones, &(struct dns_transfer_request){.in = in, .q = q}, out);
    return kind < 0 ? kind : KV_OK;
}

static inline int dns_zones_apply(struct dns_zones *z, struct bytes value, struct dns_zone **zone, bool *news)
{
    struct dns_part part;
    int rc = dns_part_read(value, &part);
    if (rc == KV_OK)
        rc = dns_zones_make(z, part.zone, zone);
    return rc ? rc : dns_zone_apply(*zone, &part, news);
}

#endif
