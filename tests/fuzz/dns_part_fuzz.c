/* Any bytes as what the cluster keeps of a zone. What is accepted makes a zone; its sum makes the same one. */
#include "base/assert.h"
#include "dns/zone/zones.h"
#include "unit/dns/dns_shortcuts.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct dns_zones zones = {0}, again = {0};
    struct dns_zone *zone, *other;
    struct buf sum = {0};
    bool news;
    if (dns_zones_apply(&zones, bytes_of(data, size), &zone, &news) == 0) {
        KV_ASSERT(news);
        KV_ASSERT(dns_zones_apply(&zones, bytes_of(data, size), &zone, &news) == 0 && !news);
        bool leased = zone->leases[0] && zone->update_count == 1; /* no sum has it */
        KV_ASSERT(dns_zone_sum(zone, NULL, &sum) == 0);
        KV_ASSERT((dns_zones_apply(&again, buf_bytes(&sum), &other, &news) == 0) == !leased);
        KV_ASSERT(leased || other->record_count == zone->record_count);
        KV_ASSERT(leased || other->node_count == zone->node_count);
        KV_ASSERT(leased || dns_zone_serial(other) == dns_zone_serial(zone));
    }
    buf_deinit(&sum);
    dns_zones_deinit(&zones);
    dns_zones_deinit(&again);
    return 0;
}
