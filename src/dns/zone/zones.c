#include "dns/zone/zones.h"

#include "base/hash.h"
#include "kv_error.h"

#define EXPIRE_FROM_END 8u /* in an SOA record, with the minimum behind it */

static void destroy(uint64_t key, void *zone, void *arg)
{
    (void)key;
    (void)arg;
    dns_zone_destroy(zone);
}

void dns_zones_deinit(struct dns_zones *z)
{
    map_each(&z->by_name, destroy, NULL);
    map_deinit(&z->by_name);
}

int dns_zones_make(struct dns_zones *z, struct bytes name, struct dns_zone **out)
{
    *out = map_get(&z->by_name, hash64(name));
    if (*out)
        return KV_OK;
    *out = dns_zone_create(name);
    if (!*out)
        return KV_E_NO_MEMORY;
    (*out)->observer = z->observer;
    return map_set(&z->by_name, hash64(name), *out);
}

bool dns_zones_has(const struct dns_zones *z, struct bytes name)
{
    return map_get(&z->by_name, hash64(name)) != NULL;
}

struct dns_zone *dns_zones_get(const struct dns_zones *z, struct bytes name)
{
    struct dns_zone *zone = map_get(&z->by_name, hash64(name));
    return zone && dns_zone_soa(zone) ? zone : NULL;
}

struct dns_zone *dns_zones_find(const struct dns_zones *z, struct bytes name)
{
    for (;; name = dns_name_parent(name)) {
        struct dns_zone *zone = dns_zones_get(z, name);
        if (zone || name.len == 1)
            return zone;
    }
}

bool dns_zones_fresh(const struct dns_zones *z, const struct dns_zone *zone)
{
    const struct dns_record *soa = dns_zone_soa(zone);
    return z->silent_s <= be32_get(soa->data + soa->len - EXPIRE_FROM_END);
}
