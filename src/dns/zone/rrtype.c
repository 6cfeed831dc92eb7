#include "dns/zone/rrtype.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "dns/zone/rdata_rules.h"

/* clang-format off */
#define F(kind, name) {DNS_FIELD_##kind, name}
/* clang-format on */

#define DS_FIELDS \
    F(U16, "key tag"), F(ALGORITHM, "algorithm"), F(DIGEST_TYPE, "digest type"), F(HEX, "digest")
#define DNSKEY_FIELDS F(U16, "flags"), F(U8, "protocol"), F(ALGORITHM, "algorithm"), F(BASE64, "key")
#define TLSA_FIELDS   F(U8, "usage"), F(U8, "selector"), F(U8, "matching type"), F(HEX, "data")
#define SVCB_FIELDS   F(U16, "priority"), F(EXACT_NAME, "target"), F(SVC_PARAMS, "parameter")

/* Sorted by number. Signatures and meta types are listed only for their mnemonics: no zone accepts them. */
static const struct dns_rrtype TYPES[] = {
    {1, "A", {F(IPV4, "address")}, NULL},
    {2, "NS", {F(NAME, "server")}, NULL},
    {3, "MD", {F(NAME, "host")}, NULL},
    {4, "MF", {F(NAME, "host")}, NULL},
    {5, "CNAME", {F(NAME, "target")}, NULL},
    {6,
     "SOA",
     {F(NAME, "primary server"), F(NAME, "mailbox"), F(U32, "serial"), F(PERIOD, "refresh"),
      F(PERIOD, "retry"), F(PERIOD, "expire"), F(PERIOD, "minimum")},
     NULL},
    {7, "MB", {F(NAME, "host")}, NULL},
    {8, "MG", {F(NAME, "mailbox")}, NULL},
    {9, "MR", {F(NAME, "mailbox")}, NULL},
    {10, "NULL", {F(OPAQUE, "data")}, NULL},
    {11, "WKS", {F(IPV4, "address"), F(PROTOCOL, "protocol"), F(PORT_BITMAP, "service")}, NULL},
    {12, "PTR", {F(NAME, "target")}, NULL},
    {13, "HINFO", {F(STRING, "CPU"), F(STRING, "operating system")}, NULL},
    {14, "MINFO", {F(NAME, "mailbox"), F(NAME, "error mailbox")}, NULL},
    {15, "MX", {F(U16, "preference"), F(NAME, "exchange")}, NULL},
    {16, "TXT", {F(STRINGS, "text")}, NULL},
    {17, "RP", {F(NAME, "mailbox"), F(NAME, "TXT name")}, NULL},
    {18, "AFSDB", {F(U16, "subtype"), F(NAME, "host")}, NULL},
    {19, "X25", {F(STRING, "address")}, dns_rule_x25},
    {20, "ISDN", {F(STRING, "address"), F(OPTIONAL_STRING, "subaddress")}, NULL},
    {21, "RT", {F(U16, "preference"), F(NAME, "host")}, NULL},
    {22, "NSAP", {F(NSAP, "address")}, NULL},
    {23, "NSAP-PTR", {F(NAME, "target")}, NULL},
    {24, "SIG", {F(OPAQUE, "data")}, NULL},
    {25,
     "KEY",
     {F(U16, "flags"), F(U8, "protocol"), F(ALGORITHM, "algorithm"), F(OPTIONAL_BASE64, "key")},
     dns_rule_key},
    {26, "PX", {F(U16, "preference"), F(NAME, "RFC 822 domain"), F(NAME, "X.400 domain")}, NULL},
    {27, "GPOS", {F(STRING, "longitude"), F(STRING, "latitude"), F(STRING, "altitude")}, NULL},
    {28, "AAAA", {F(IPV6, "address")}, NULL},
    {29, "LOC", {F(LOCATION, "location")}, NULL},
    {30, "NXT", {F(NAME, "next name"), F(OPAQUE, "types")}, NULL},
    {31, "EID", {F(HEX, "identifier")}, NULL},
    {32, "NIMLOC", {F(HEX, "locator")}, NULL},
    {33, "SRV", {F(U16, "priority"), F(U16, "weight"), F(U16, "port"), F(NAME, "target")}, NULL},
    {34, "ATMA", {F(ATMA, "address")}, NULL},
    {35,
     "NAPTR",
     {F(U16, "order"), F(U16, "preference"), F(STRING, "flags"), F(STRING, "service"), F(STRING, "regexp"),
      F(NAME, "replacement")},
     dns_rule_naptr},
    {36, "KX", {F(U16, "preference"), F(NAME, "exchanger")}, NULL},
    {37,
     "CERT",
     {F(CERT_TYPE, "type"), F(U16, "key tag"), F(ALGORITHM, "algorithm"), F(BASE64, "certificate")},
     NULL},
    {38, "A6", {F(A6, "address")}, NULL},
    {39, "DNAME", {F(NAME, "target")}, NULL},
    {40, "SINK", {F(U8, "meaning"), F(U8, "coding"), F(U8, "subcoding"), F(OPTIONAL_BASE64, "data")}, NULL},
    {41, "OPT", {F(OPAQUE, "data")}, NULL},
    {42, "APL", {F(PREFIXES, "prefix")}, NULL},
    {43, "DS", {DS_FIELDS}, dns_rule_ds},
    {44,
     "SSHFP",
     {F(U8, "algorithm"), F(U8, "fingerprint type"), F(OPTIONAL_HEX, "fingerprint")},
     dns_rule_sshfp},
    {45,
     "IPSECKEY",
     {F(U8, "precedence"), F(U8, "gateway type"), F(U8, "algorithm"), F(GATEWAY, "gateway"),
      F(BASE64, "key")},
     dns_rule_ipseckey},
    {46, "RRSIG", {F(OPAQUE, "data")}, NULL},
    {47, "NSEC", {F(OPAQUE, "data")}, NULL},
    {48, "DNSKEY", {DNSKEY_FIELDS}, dns_rule_dnskey},
    {49, "DHCID", {F(BASE64, "digest")}, NULL},
    {50, "NSEC3", {F(OPAQUE, "data")}, NULL},
    {51, "NSEC3PARAM", {F(OPAQUE, "data")}, NULL},
    {52, "TLSA", {TLSA_FIELDS}, NULL},
    {53, "SMIMEA", {TLSA_FIELDS}, NULL},
    {55, "HIP", {F(HIP_KEY, "host identity"), F(NAMES, "rendezvous server")}, NULL},
    {56, "NINFO", {F(STRINGS, "text")}, NULL},
    {57, "RKEY", {DNSKEY_FIELDS}, dns_rule_rkey},
    {58, "TALINK", {F(EXACT_NAME, "previous name"), F(EXACT_NAME, "next name")}, NULL},
    {59, "CDS", {DS_FIELDS}, dns_rule_ds},
    {60, "CDNSKEY", {DNSKEY_FIELDS}, dns_rule_dnskey},
    {61, "OPENPGPKEY", {F(BASE64, "key")}, NULL},
    {62, "CSYNC", {F(U32, "serial"), F(U16, "flags"), F(TYPE_BITMAP, "type")}, NULL},
    {63,
     "ZONEMD",
     {F(U32, "serial"), F(U8, "scheme"), F(U8, "hash algorithm"), F(HEX, "digest")},
     dns_rule_zonemd},
    {64, "SVCB", {SVCB_FIELDS}, NULL},
    {65, "HTTPS", {SVCB_FIELDS}, NULL},
    {66, "DSYNC", {F(RRTYPE, "type"), F(SCHEME, "scheme"), F(U16, "port"), F(EXACT_NAME, "target")}, NULL},
    {67, "HHIT", {F(BASE64, "data")}, NULL},
    {68, "BRID", {F(BASE64, "data")}, NULL},
    {99, "SPF", {F(STRINGS, "text")}, NULL},
    {100, "UINFO", {F(OPAQUE, "data")}, NULL},
    {101, "UID", {F(OPAQUE, "data")}, NULL},
    {102, "GID", {F(OPAQUE, "data")}, NULL},
    {103, "UNSPEC", {F(OPAQUE, "data")}, NULL},
    {104, "NID", {F(U16, "preference"), F(ILNP64, "node ID")}, NULL},
    {105, "L32", {F(U16, "preference"), F(IPV4, "locator")}, NULL},
    {106, "L64", {F(U16, "preference"), F(ILNP64, "locator")}, NULL},
    {107, "LP", {F(U16, "preference"), F(EXACT_NAME, "target")}, NULL},
    {108, "EUI48", {F(EUI48, "address")}, NULL},
    {109, "EUI64", {F(EUI64, "address")}, NULL},
    {249, "TKEY", {F(OPAQUE, "data")}, NULL},
    {250, "TSIG", {F(OPAQUE, "data")}, NULL},
    {251, "IXFR", {F(OPAQUE, "data")}, NULL},
    {252, "AXFR", {F(OPAQUE, "data")}, NULL},
    {253, "MAILB", {F(OPAQUE, "data")}, NULL},
    {254, "MAILA", {F(OPAQUE, "data")}, NULL},
    {255, "ANY", {F(OPAQUE, "data")}, NULL},
    {256, "URI", {F(U16, "priority"), F(U16, "weight"), F(TEXT, "target")}, NULL},
    {257, "CAA", {F(U8, "flags"), F(TAG, "tag"), F(TEXT, "value")}, NULL},
    {258, "AVC", {F(STRINGS, "text")}, NULL},
    {259,
     "DOA",
     {F(U32, "enterprise"), F(U32, "type"), F(U8, "location"), F(STRING, "media type"),
      F(BASE64_OR_DASH, "data")},
     NULL},
    {260, "AMTRELAY", {F(U8, "precedence"), F(RELAY_TYPE, "relay type"), F(GATEWAY, "relay")}, NULL},
    {261, "RESINFO", {F(STRINGS, "text")}, NULL},
    {262, "WALLET", {F(STRINGS, "text")}, NULL},
    {32768, "TA", {DS_FIELDS}, dns_rule_ds},
    {32769, "DLV", {DS_FIELDS}, dns_rule_ds},
};

#define TYPE_COUNT (sizeof TYPES / sizeof *TYPES)

static const struct dns_rrtype UNKNOWN = {0, NULL, {F(OPAQUE, "data")}, NULL};

static int by_number(const void *number, const void *type)
{
    return *(const uint16_t *)number - ((const struct dns_rrtype *)type)->number;
}

const struct dns_rrtype *dns_rrtype_find(uint16_t number)
{
    const struct dns_rrtype *type = bsearch(&number, TYPES, TYPE_COUNT, sizeof *TYPES, by_number);
    return type ? type : &UNKNOWN;
}

const char *dns_rrtype_name(uint16_t number, char spare[DNS_RRTYPE_TEXT_MAX])
{
    const char *name = dns_rrtype_find(number)->name;
    if (name)
        return name;
    snprintf(spare, DNS_RRTYPE_TEXT_MAX, "TYPE%u", number);
    return spare;
}

uint16_t dns_rrtype_number(struct bytes word)
{
    const char *text = (const char *)word.data;
    const size_t prefix = strlen("TYPE");
    for (size_t i = 0; i < TYPE_COUNT; i++)
        if (strlen(TYPES[i].name) == word.len && strncasecmp(TYPES[i].name, text, word.len) == 0)
            return TYPES[i].number;
    if (word.len <= prefix || strncasecmp(text, "TYPE", prefix) != 0)
        return 0;
    unsigned number = 0;
    for (size_t i = prefix; i < word.len; i++) {
        number = number * 10 + (unsigned)(word.data[i] - '0');
        if (!isdigit(word.data[i]) || number > UINT16_MAX)
            return 0;
    }
    return (uint16_t)number;
}
