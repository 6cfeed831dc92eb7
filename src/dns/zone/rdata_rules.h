/* Constraints on record data beyond the layout of its fields. A secondary rejects a whole zone transfer over one
 * record that breaks them. Each function returns the problem as a clause for an error message, or NULL.
 *
 * The rules are as strict as BIND's, and they apply wherever a record enters a zone. */
#ifndef DNS_RDATA_RULES_H
#define DNS_RDATA_RULES_H

#include "base/bytes.h"

/* The keys of SVCB and HTTPS parameters (RFC 9460, RFC 9461). */
enum dns_svc_key {
    DNS_SVC_MANDATORY,
    DNS_SVC_ALPN,
    DNS_SVC_NO_DEFAULT_ALPN,
    DNS_SVC_PORT,
    DNS_SVC_IPV4HINT,
    DNS_SVC_ECH,
    DNS_SVC_IPV6HINT,
    DNS_SVC_DOHPATH,
};

#define DNS_SVC_HEADER_BYTES 4u /* the key and the length of a parameter */

/* LOC (RFC 1876) counts thousandths of a second of arc from this value at the equator and the prime meridian. */
#define DNS_LOC_ZERO   0x80000000u
#define DNS_LOC_DEGREE 3600000u
#define DNS_LOC_BYTES  16u

/* Rules for a record's whole data, whose fields are well formed. */
const char *dns_rule_x25(struct bytes data);
const char *dns_rule_dnskey(struct bytes data);
const char *dns_rule_key(struct bytes data);
const char *dns_rule_rkey(struct bytes data);
const char *dns_rule_naptr(struct bytes data);
const char *dns_rule_ds(struct bytes data);
const char *dns_rule_sshfp(struct bytes data);
const char *dns_rule_ipseckey(struct bytes data);
const char *dns_rule_zonemd(struct bytes data);

/* Rules for one field, which may hold any bytes. */
const char *dns_rule_tag(struct bytes field);
const char *dns_rule_type_bitmap(struct bytes field);
const char *dns_rule_port_bitmap(struct bytes field);
const char *dns_rule_svc_params(struct bytes field);
const char *dns_rule_prefixes(struct bytes field);
const char *dns_rule_location(struct bytes field);
const char *dns_rule_atma(struct bytes field);
const char *dns_rule_a6(struct bytes field);

#endif
