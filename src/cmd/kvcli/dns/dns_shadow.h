/* Records that a zone still stores, but does not serve, because the cluster has a child zone that contains their name.
 * `kvcli dns show NAME` and `del` still find such a record if the child zone has no match. */
#ifndef CMD_KVCLI_DNS_SHADOW_H
#define CMD_KVCLI_DNS_SHADOW_H

#include "cmd/kvcli/dns/dns.h"

/* Whether the child zone, which contains `n`, shadows this record of its parent. The child's delegation and its glue are not
 * shadowed: they belong in the parent. */
bool dns_is_shadowed(const struct dns_zone *child, const struct dns_node *n, const struct dns_record *r);

/* Reads into w->zones the child zones that may shadow a record of w->zone. */
int dns_work_read_children(struct dns_work *w);

/* Reads the nearest zone above w->zone into w->zone, which is NULL if there is none. */
int dns_work_find_parent(struct dns_work *w);

/* Warns about the records that w->zone, which has just been created, shadows. */
void dns_warn_about_shadowed(struct dns_work *w);

#endif
