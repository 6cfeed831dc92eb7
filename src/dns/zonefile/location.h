/* The text form of LOC records (RFC 1876, section 3). */
#ifndef CMD_KVCLI_ZONEFILE_LOCATION_H
#define CMD_KVCLI_ZONEFILE_LOCATION_H

#include <stdio.h>

#include "dns/zonefile/scan.h"

bool dns_parse_location(struct dns_scan *s);

/* `field` is valid. Returns false if its version has no text form. */
bool dns_print_location(FILE *out, struct bytes field);

#endif
