/* Types of records, and what their data looks like where a server must know it. */
#ifndef DNS_RDATA_H
#define DNS_RDATA_H

#include "dns/zone/name.h"
#include "dns/zone/rrtype.h"

enum dns_type {
    DNS_A = 1,
    DNS_NS = 2,
    DNS_MD = 3,
    DNS_MF = 4,
    DNS_CNAME = 5,
    DNS_SOA = 6,
    DNS_PTR = 12,
    DNS_MX = 15,
    DNS_TXT = 16,
    DNS_SIG = 24,
    DNS_AAAA = 28,
    DNS_NXT = 30,
    DNS_SRV = 33,
    DNS_DNAME = 39,
    DNS_OPT = 41,
    DNS_DS = 43,
    DNS_RRSIG = 46,
    DNS_NSEC = 47,
    DNS_DNSKEY = 48,
    DNS_NSEC3 = 50,
    DNS_NSEC3PARAM = 51,
    DNS_SVCB = 64,
    DNS_HTTPS = 65,
    DNS_SPF = 99,
    DNS_TYPE_META = 128, /* from here to 255: questions and signatures, never data of a zone */
    DNS_TSIG = 250,
    DNS_IXFR = 251,
    DNS_AXFR = 252,
    DNS_ANY = 255,
};

#define DNS_DATA_MAX    64000u /* that fits into a message with all that belongs to it */
#define DNS_SOA_MAX     (2 * DNS_NAME_MAX + DNS_SOA_NUMBERS)
#define DNS_SOA_NUMBERS 20u /* bytes of serial, refresh, retry, expire and minimum, at its end */

/* Names in data that are compressed (RFC 3597, section 4: those of RFC 1035 alone): `count` of them behind `skip` bytes.
 */
struct dns_rdata_names {
    uint8_t skip, count;
};
struct dns_rdata_names dns_rdata_names(uint16_t type);

/* The forms of DNS_FIELD_GATEWAY, and of the address in an ATMA record. */
enum dns_gateway { DNS_GATEWAY_NONE, DNS_GATEWAY_IPV4, DNS_GATEWAY_IPV6, DNS_GATEWAY_NAME };
enum dns_atma_format { DNS_ATMA_AESA, DNS_ATMA_E164 };

/* Finds the field that begins at `*at` of a record's data and moves `*at` past it. False if it is truncated. */
bool dns_rdata_field(enum dns_field_kind kind, struct bytes data, size_t *at, struct bytes *field);

/* Returns why uncompressed data is malformed for its type, or NULL. Any data is valid for an unknown type. */
const char *dns_rdata_problem(uint16_t type, struct bytes data);

static inline bool dns_rdata_valid(uint16_t type, struct bytes data)
{
    return !dns_rdata_problem(type, data);
}

/* Checks only the types whose data the server itself interprets. Stored parts are held to this weaker rule, because
 * stored data of other types may be malformed, and a zone with such a record must still load. */
bool dns_rdata_readable(uint16_t type, struct bytes data);

/* Whether a record of this type exists only in a zone that is signed with DNSSEC. */
bool dns_rdata_is_signing(uint16_t type);

/* Whether a zone may hold records of this type: not meta types, signing types, or the obsolete MD and MF. */
bool dns_rdata_served(uint16_t type);

/* Copies data out of a message into DNS_DATA_MAX bytes and decompresses its names (RFC 3597, section 4). Returns the
 * length, or 0 if the data is empty or a name is malformed. The result has not been validated. */
size_t dns_rdata_expand(uint16_t type, struct bytes message, struct bytes data, uint8_t *out);

/* The canonical order of RFC 4034, section 6.3, which ignores the case of names. The data may be malformed. */
int dns_rdata_compare(uint16_t type, struct bytes a, struct bytes b);

static inline bool dns_rdata_equal(uint16_t type, struct bytes a, struct bytes b)
{
    return a.len == b.len && dns_rdata_compare(type, a, b) == 0;
}

/* The name that data points to whose addresses belong into the answer as well (NS, MX, SRV); {0}: none. */
struct bytes dns_rdata_target(uint16_t type, struct bytes data);

#endif
