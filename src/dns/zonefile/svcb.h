/* The text form of the parameters of SVCB and HTTPS records (RFC 9460, section 2.1 and appendix A). */
#ifndef CMD_KVCLI_ZONEFILE_SVCB_H
#define CMD_KVCLI_ZONEFILE_SVCB_H

#include <stdio.h>

#include "dns/zonefile/scan.h"

bool dns_parse_svc_params(struct dns_scan *s);

/* `field` is valid. */
void dns_print_svc_params(FILE *out, struct bytes field);

#endif
