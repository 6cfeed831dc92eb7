/* Replaces the content of a served zone with content that was built beside it. */
#ifndef DNS_REPLACE_H
#define DNS_REPLACE_H

#include "dns/zone/zone.h"

/* Whether two zones serve the same records. */
bool dns_zone_same(const struct dns_zone *a, const struct dns_zone *b);

/* Moves the content of `fresh` into `z`, and destroys `fresh`. The observer of `z` is first told every name that differs.
 * Records that stay keep the result of their health check. */
void dns_zone_replace(struct dns_zone *z, struct dns_zone *fresh);

#endif
