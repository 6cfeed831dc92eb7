/* The part of a record that zone files and command lines have in common: [TTL] [CLASS] TYPE DATA. */
#ifndef CMD_KVCLI_ZONEFILE_RECORD_H
#define CMD_KVCLI_ZONEFILE_RECORD_H

#include "dns/zonefile/scan.h"
#include "dns/zone/part.h"

/* Reads the TTL and the class, in either order, and the type. Sets r->type, and r->ttl if `*has_ttl` is set. */
bool dns_scan_header(struct dns_scan *s, struct dns_part_record *r, bool *has_ttl);

/* Reads the data of a record of r->type into s->data, and points r->data at it. With `validate`, refuses the types that
 * no zone may hold, and malformed data. */
bool dns_scan_data(struct dns_scan *s, struct dns_part_record *r, bool validate);

/* Whether a name has characters outside ASCII, or blanks, although it is not a DNS-SD instance name (RFC 6763), which
 * may have both. `text` is the name as it was typed; an escape shows intent and does not count. */
bool dns_name_looks_mistyped(struct bytes text, struct bytes name);

/* Whether a TXT record begins with "v=spf1" and goes on in another string. SPF joins strings without a space. */
bool dns_spf_is_split(const struct dns_part_record *r);

#endif
