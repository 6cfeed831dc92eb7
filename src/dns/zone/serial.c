#include "dns/zone/serial.h"

#include "kv_error.h"

uint64_t dns_serial_wide(const struct dns_zone *z)
{
    return z->serial_floor + z->base.forgotten + z->update_count - 1;
}

uint32_t dns_zone_serial(const struct dns_zone *z)
{
    return (uint32_t)dns_serial_wide(z);
}

static uint64_t floor_for(const struct dns_zone *z, uint32_t serial, uint32_t changes)
{
    return z->serial_floor + (uint32_t)(serial - dns_zone_serial(z) - changes);
}

bool dns_serial_floor(const struct dns_zone *z, uint32_t serial, uint32_t changes, uint64_t *floor)
{
    uint32_t now = dns_zone_serial(z);
    bool possible = z->update_count == 0 || (dns_serial_greater(serial, now) && serial - now >= changes);
    *floor = possible ? floor_for(z, serial, changes) : 0;
    return possible;
}

int dns_serial_write_part(const struct dns_zone *z, uint32_t serial, struct dns_tag tag, struct buf *out)
{
    struct dns_draft draft = {.serial = floor_for(z, serial, 1)};
    int rc = dns_draft_tag(&draft, tag);
    if (rc == KV_OK)
        rc = dns_draft_write(&draft, dns_node_name(z->apex), out);
    dns_draft_deinit(&draft);
    return rc;
}
