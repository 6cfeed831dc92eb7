/* The known record types and the fields of their data. Validation, decompression, comparison, and the zone file
 * parser and printer are all driven by this one table. */
#ifndef DNS_RRTYPE_H
#define DNS_RRTYPE_H

#include "base/bytes.h"

enum dns_field_kind {
    DNS_FIELD_END,

    /* Fields of a fixed size. Kinds of equal size differ in their text form. */
    DNS_FIELD_U8,
    DNS_FIELD_ALGORITHM,
    DNS_FIELD_DIGEST_TYPE,
    DNS_FIELD_PROTOCOL,
    DNS_FIELD_SCHEME,
    DNS_FIELD_RELAY_TYPE, /* AMTRELAY: the discovery bit and seven bits of type */
    DNS_FIELD_U16,
    DNS_FIELD_CERT_TYPE,
    DNS_FIELD_RRTYPE,
    DNS_FIELD_U32,
    DNS_FIELD_PERIOD, /* seconds, which may be written with units */
    DNS_FIELD_IPV4,
    DNS_FIELD_EUI48,
    DNS_FIELD_EUI64,
    DNS_FIELD_ILNP64,
    DNS_FIELD_IPV6,

    /* Fields that carry their own length. */
    DNS_FIELD_NAME,       /* may arrive compressed, and is compared without regard to case */
    DNS_FIELD_EXACT_NAME, /* in types newer than RFC 3597: never compressed, and compared byte by byte */
    DNS_FIELD_STRING,
    DNS_FIELD_TAG,     /* a string of letters and digits, written without quotes */
    DNS_FIELD_GATEWAY, /* nothing, an address or a name, as the record's second byte selects */
    DNS_FIELD_HIP_KEY, /* the lengths, algorithm, host identity tag and public key of RFC 8005 */

    /* Fields that extend to the end of the data. */
    DNS_FIELD_STRINGS,
    DNS_FIELD_OPTIONAL_STRING,
    DNS_FIELD_NAMES,
    DNS_FIELD_TEXT, /* one string without a length byte */
    DNS_FIELD_HEX,
    DNS_FIELD_OPTIONAL_HEX,
    DNS_FIELD_BASE64,
    DNS_FIELD_OPTIONAL_BASE64,
    DNS_FIELD_BASE64_OR_DASH,
    DNS_FIELD_TYPE_BITMAP,
    DNS_FIELD_PORT_BITMAP,
    DNS_FIELD_SVC_PARAMS,
    DNS_FIELD_PREFIXES,
    DNS_FIELD_LOCATION,
    DNS_FIELD_NSAP,
    DNS_FIELD_ATMA,
    DNS_FIELD_A6,
    DNS_FIELD_OPAQUE, /* has only the generic text form of RFC 3597 */
};

struct dns_field {
    enum dns_field_kind kind;
    const char *name; /* for error messages */
};

#define DNS_FIELDS_MAX 7

struct dns_rrtype {
    uint16_t number;
    const char *name;
    struct dns_field fields[DNS_FIELDS_MAX + 1]; /* ends with DNS_FIELD_END */
    /* Checks what the layout cannot express, in data whose fields are well formed. Returns the problem, or NULL. */
    const char *(*rule)(struct bytes data);
};

/* Never NULL: an unknown type has no name and a single opaque field. */
const struct dns_rrtype *dns_rrtype_find(uint16_t number);

#define DNS_RRTYPE_TEXT_MAX sizeof "TYPE65535"

/* Returns the mnemonic of a type. For an unknown type, writes "TYPE" and the number to `spare` and returns that. */
const char *dns_rrtype_name(uint16_t number, char spare[DNS_RRTYPE_TEXT_MAX]);

/* The inverse of dns_rrtype_name, in any case. Returns 0 if `word` is not a type. */
uint16_t dns_rrtype_number(struct bytes word);

#endif
