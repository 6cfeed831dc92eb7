/* kvcli dns add, set and del. Each function returns an exit status, after a message if it is not EXIT_OK. */
#ifndef CMD_KVCLI_DNS_EDIT_H
#define CMD_KVCLI_DNS_EDIT_H

#include "cmd/kvcli/dns/dns.h"

int dns_edit_add(struct dns_work *w);
int dns_edit_set(struct dns_work *w);
int dns_edit_del(struct dns_work *w);

/* Reads the zone that contains `name` into w->zone, and fails if there is none. */
int dns_edit_find_zone(struct dns_work *w, struct bytes name);

#endif
