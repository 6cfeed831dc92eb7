/* A zone that is being changed: what is there, less what goes, with what comes. One change is one update (part.h). */
#ifndef DNS_CHANGE_H
#define DNS_CHANGE_H

#include "dns/zone/zone.h"

struct dns_change {
    const struct dns_zone *zone;
    struct map names;     /* What changes at each name, by hash64 of the name. */
    struct map additions; /* Chains of added records, by a hash of their name, type and data. */
    struct dns_added **added;
    uint32_t added_count;
    struct buf removed; /* those that are gone, as in a part */
    uint32_t removed_count;
    bool ignored_soa;
    uint32_t ignored_serial;
};

void dns_change_deinit(struct dns_change *c);

/* 1 for each record that `owner` has now, at `*at`, which begins with 0; 0: no more. */
int dns_change_next(const struct dns_change *c, struct bytes owner, uint32_t *at,
                    struct dns_part_record *out);

/* Whether `owner` now has a record that equals this one as DNS compares records. */
bool dns_change_find(const struct dns_change *c, struct bytes owner, uint16_t type, struct bytes data,
                     struct dns_part_record *out);

/* KV_E_NO_MEMORY. In `r` the update and the place do not matter. */
int dns_change_add(struct dns_change *c, const struct dns_part_record *r);

/* All of `owner` that are of this type (0: any) and have this data ({0}: any). Data needs a type. */
int dns_change_remove(struct dns_change *c, struct bytes owner, uint16_t type, struct bytes data);

/* Whether an SOA record with this serial may replace the zone's. If not, the change remembers the serial for a warning. */
bool dns_change_accepts_serial(struct dns_change *c, uint32_t serial);

/* Whether anything is different. */
bool dns_change_is_any(const struct dns_change *c);

/* Appends it as a part. */
int dns_change_write(const struct dns_change *c, struct dns_tag tag, struct buf *out);

#endif
