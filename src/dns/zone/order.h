/* Which of a name's records are served, when updates that did not know of each other disagree. */
#ifndef DNS_ORDER_H
#define DNS_ORDER_H

#include "dns/zone/zone.h"

/* Sorts them, those that are served first: of equal ones the newest; of SOA and CNAME the newest, and a CNAME only where
 * it is newer than all else. Every server decides the same. */
void dns_node_order(struct dns_node *n, const struct dns_tag *updates, bool apex);

#endif
