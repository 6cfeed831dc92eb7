/* Changing a zone by a message (RFC 2136). */
#ifndef DNS_UPDATE_H
#define DNS_UPDATE_H

#include "dns/zone/change.h"
#include "dns/zone/message.h"

/* What a message wants, in the order of its sections. `in` was read as a question whose name is the zone's. */
struct dns_wish {
    struct bytes in;
    size_t conditions, changes; /* where they begin */
    unsigned condition_count, change_count;
};

/* DNS_NOERROR, or the rcode that the message has earned, whatever the zone holds. */
unsigned dns_wish_read(struct bytes in, const struct dns_question *q, struct dns_wish *out);

/* Whether its conditions hold in the zone (3.2): DNS_NOERROR, or what does not. */
unsigned dns_wish_check(const struct dns_wish *w, const struct dns_zone *zone);

/* Whether the update must wait until `c` is part of the zone, because `c` could alter the outcome of its prerequisites or
 * the serial that it refers to. Otherwise the update can be checked against the zone, and join `c`. */
bool dns_wish_depends_on(const struct dns_wish *w, const struct dns_change *c);

/* Puts its changes into `c` (3.4.2). KV_E_NO_MEMORY. */
int dns_wish_apply(const struct dns_wish *w, struct dns_change *c);

#endif
