/* Checks the name servers of a zone file. */
#ifndef CMD_KVCLI_ZONEFILE_SERVERS_H
#define CMD_KVCLI_ZONEFILE_SERVERS_H

#include "dns/zonefile/contents.h"

/* Reports each NS record of the apex whose target is in the zone but does not resolve to an address. The entries must be
 * sorted. Returns KV_OK or KV_E_NO_MEMORY. */
int dns_contents_check_servers(struct dns_contents *c);

#endif
