/* Record data from text to wire format. */
#ifndef CMD_KVCLI_ZONEFILE_PARSE_H
#define CMD_KVCLI_ZONEFILE_PARSE_H

#include "dns/zonefile/scan.h"

/* Parses the rest of the statement into s->data, in the type's own syntax or in the generic syntax of RFC 3597. The
 * caller validates the result with dns_rdata_problem. */
bool dns_parse_data(struct dns_scan *s, uint16_t type);

#endif
