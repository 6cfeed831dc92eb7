/* Parsers for the address formats of the less common record types. */
#ifndef CMD_KVCLI_ZONEFILE_ADDRESS_H
#define CMD_KVCLI_ZONEFILE_ADDRESS_H

#include "dns/zonefile/scan.h"

#define DNS_NSAP_BYTES_MAX 20u /* RFC 1706; longer data has only the generic text form */

/* `count` hexadecimal numbers of `size` bytes each, as in 00-00-5e-00-53-2a. */
bool dns_parse_hex_groups(struct dns_scan *s, unsigned count, size_t size, char separator);

/* One item of an APL record (RFC 3123), as in !1:192.0.2.0/24. */
bool dns_parse_prefix(struct dns_scan *s);

bool dns_parse_nsap(struct dns_scan *s);
bool dns_parse_atma(struct dns_scan *s);

/* The prefix length and the address of an A6 record, without the name that may follow. */
bool dns_parse_a6(struct dns_scan *s);

struct bytes dns_without_trailing_zeros(struct bytes bytes);

#endif
