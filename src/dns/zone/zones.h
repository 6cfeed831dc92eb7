/* All zones of a server. */
#ifndef DNS_ZONES_H
#define DNS_ZONES_H

#include "dns/zone/zone.h"

struct dns_zones {
    struct map by_name;                /* of hash64(name) */
    struct dns_zone_observer observer; /* It is given to each zone that is made. */
    bool complete;     /* all that the cluster has was read: what is not here does not exist */
    uint64_t silent_s; /* for so long no node could be reached */
};

void dns_zones_deinit(struct dns_zones *z);

/* The zone of this name, made if it is not there; it is served when it has an SOA record. KV_E_NO_MEMORY. */
int dns_zones_make(struct dns_zones *z, struct bytes name, struct dns_zone **out);

/* Whether it was made, served or not. */
bool dns_zones_has(const struct dns_zones *z, struct bytes name);

/* NULL: no such zone, or not one that is served. */
struct dns_zone *dns_zones_get(const struct dns_zones *z, struct bytes name);

/* The one that `name` lies in, the nearest to it. */
struct dns_zone *dns_zones_find(const struct dns_zones *z, struct bytes name);

/* Whether what is known of a zone may still be told: its SOA record says for how long without the cluster (`expire`). */
bool dns_zones_fresh(const struct dns_zones *z, const struct dns_zone *zone);

#endif
