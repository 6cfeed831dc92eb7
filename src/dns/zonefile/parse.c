#include "dns/zonefile/parse.h"

#include <ctype.h>
#include <netdb.h>
#include <stdio.h>

#include "dns/zonefile/address.h"
#include "dns/zonefile/location.h"
#include "dns/zonefile/svcb.h"

#define BITMAP_BYTES ((UINT16_MAX + 1u) / 8)
#define WINDOW_BYTES 32u

/* ---- numbers ---- */

struct mnemonic {
    enum dns_field_kind kind;
    uint8_t value;
    const char *name;
};

static const struct mnemonic MNEMONICS[] = {
    {DNS_FIELD_ALGORITHM, 1, "RSAMD5"},
    {DNS_FIELD_ALGORITHM, 2, "DH"},
    {DNS_FIELD_ALGORITHM, 3, "DSA"},
    {DNS_FIELD_ALGORITHM, 5, "RSASHA1"},
    {DNS_FIELD_ALGORITHM, 6, "NSEC3DSA"},
    {DNS_FIELD_ALGORITHM, 6, "DSA-NSEC3-SHA1"},
    {DNS_FIELD_ALGORITHM, 7, "NSEC3RSASHA1"},
    {DNS_FIELD_ALGORITHM, 7, "RSASHA1-NSEC3-SHA1"},
    {DNS_FIELD_ALGORITHM, 8, "RSASHA256"},
    {DNS_FIELD_ALGORITHM, 10, "RSASHA512"},
    {DNS_FIELD_ALGORITHM, 12, "ECCGOST"},
    {DNS_FIELD_ALGORITHM, 12, "ECC-GOST"},
    {DNS_FIELD_ALGORITHM, 13, "ECDSAP256SHA256"},
    {DNS_FIELD_ALGORITHM, 14, "ECDSAP384SHA384"},
    {DNS_FIELD_ALGORITHM, 15, "ED25519"},
    {DNS_FIELD_ALGORITHM, 16, "ED448"},
    {DNS_FIELD_ALGORITHM, 252, "INDIRECT"},
    {DNS_FIELD_ALGORITHM, 253, "PRIVATEDNS"},
    {DNS_FIELD_ALGORITHM, 254, "PRIVATEOID"},
    {DNS_FIELD_DIGEST_TYPE, 1, "SHA-1"},
    {DNS_FIELD_DIGEST_TYPE, 1, "SHA1"},
    {DNS_FIELD_DIGEST_TYPE, 2, "SHA-256"},
    {DNS_FIELD_DIGEST_TYPE, 2, "SHA256"},
    {DNS_FIELD_DIGEST_TYPE, 3, "GOST"},
    {DNS_FIELD_DIGEST_TYPE, 4, "SHA-384"},
    {DNS_FIELD_DIGEST_TYPE, 4, "SHA384"},
    {DNS_FIELD_CERT_TYPE, 1, "PKIX"},
    {DNS_FIELD_CERT_TYPE, 2, "SPKI"},
    {DNS_FIELD_CERT_TYPE, 3, "PGP"},
    {DNS_FIELD_CERT_TYPE, 4, "IPKIX"},
    {DNS_FIELD_CERT_TYPE, 5, "ISPKI"},
    {DNS_FIELD_CERT_TYPE, 6, "IPGP"},
    {DNS_FIELD_CERT_TYPE, 7, "ACPKIX"},
    {DNS_FIELD_CERT_TYPE, 8, "IACPKIX"},
    {DNS_FIELD_CERT_TYPE, 253, "URI"},
    {DNS_FIELD_CERT_TYPE, 254, "OID"},
    {DNS_FIELD_PROTOCOL, IPPROTO_TCP, "TCP"},
    {DNS_FIELD_PROTOCOL, IPPROTO_UDP, "UDP"},
    {DNS_FIELD_SCHEME, 1, "NOTIFY"},
};

/* dns_rrtype_number returns 0 both for TYPE0 and for a word that names no type. */
static bool names_type(struct bytes text)
{
    return dns_rrtype_number(text) || dns_word_is(text, "TYPE0");
}

static bool parse_number(struct dns_scan *s, enum dns_field_kind kind, size_t size)
{
    struct bytes text;
    uint32_t value;
    if (!dns_scan_unquoted(s, &text))
        return false;
    for (size_t i = 0; i < sizeof MNEMONICS / sizeof *MNEMONICS; i++)
        if (MNEMONICS[i].kind == kind && dns_word_is(text, MNEMONICS[i].name))
            return dns_put_number(s, MNEMONICS[i].value, size);
    if (kind == DNS_FIELD_RRTYPE && names_type(text))
        return dns_put_number(s, dns_rrtype_number(text), size);
    bool valid = kind == DNS_FIELD_PERIOD ? dns_scan_period(s, text, UINT32_MAX, &value)
                                          : dns_scan_number(s, text, UINT32_MAX >> (32 - 8 * size), &value);
    return valid && dns_put_number(s, value, size);
}

static bool parse_relay_type(struct dns_scan *s)
{
    struct bytes text;
    uint32_t discovery, type;
    s->field = "discovery bit";
    if (!dns_scan_unquoted(s, &text) || !dns_scan_number(s, text, 1, &discovery))
        return false;
    s->field = "relay type";
    return dns_scan_unquoted(s, &text) && dns_scan_number(s, text, DNS_GATEWAY_NAME, &type) &&
           dns_put_number(s, discovery << 7 | type, 1);
}

/* ---- names and strings ---- */

static bool parse_name(struct dns_scan *s)
{
    uint8_t name[DNS_NAME_MAX];
    struct bytes text;
    size_t len = dns_scan_unquoted(s, &text) ? dns_scan_name(s, text, name) : 0;
    return len > 0 && dns_put_bytes(s, bytes_of(name, len));
}

static bool parse_address(struct dns_scan *s, int family)
{
    struct bytes text;
    return dns_scan_unquoted(s, &text) && dns_put_address(s, text, family);
}

static bool parse_gateway(struct dns_scan *s)
{
    struct bytes text;
    switch (s->data[1] & 0x7f) {
    case DNS_GATEWAY_NONE:
        return dns_scan_unquoted(s, &text) &&
               (dns_word_is(text, ".") || dns_scan_reject(s, text, "must be '.' when its type is 0"));
    case DNS_GATEWAY_IPV4: return parse_address(s, AF_INET);
    case DNS_GATEWAY_IPV6: return parse_address(s, AF_INET6);
    case DNS_GATEWAY_NAME: return parse_name(s);
    default: return dns_scan_fail(s, "%s gateway type %u is not from 0 to 3", s->subject, s->data[1]);
    }
}

static bool parse_string(struct dns_scan *s)
{
    struct dns_word word;
    size_t begin = s->len;
    if (!dns_scan_word(s, &word) || !dns_put_number(s, 0, 1) || !dns_put_unescaped(s, word.text))
        return false;
    size_t len = s->len - begin - 1;
    s->data[begin] = (uint8_t)len;
    return len <= DNS_STRING_MAX ||
           dns_scan_reject(s, word.text, "has %zu bytes, but a string has at most 255", len);
}

static bool parse_text(struct dns_scan *s)
{
    struct dns_word word;
    return dns_scan_word(s, &word) && dns_put_unescaped(s, word.text);
}

static bool parse_all(struct dns_scan *s, bool (*parse_one)(struct dns_scan *))
{
    while (dns_scan_more(s))
        if (!parse_one(s))
            return false;
    return true;
}

/* ---- binary data ---- */

/* Hex and base64 may be split into several words. */
static bool parse_encoded(struct dns_scan *s, bool (*decode)(struct dns_scan *, struct bytes))
{
    struct bytes text;
    if (!dns_scan_more(s))
        return dns_scan_unquoted(s, &text); /* reports the missing field */
    text = s->rest;
    s->rest.len = 0;
    return decode(s, text);
}

static bool parse_base64_or_dash(struct dns_scan *s)
{
    struct dns_scan ahead = *s;
    struct bytes text;
    if (!dns_scan_unquoted(&ahead, &text) || !dns_word_is(text, "-"))
        return parse_encoded(s, dns_put_base64);
    *s = ahead;
    return true;
}

/* The text has the algorithm, the tag and the key. On the wire, both lengths come before the tag. */
static bool parse_hip_key(struct dns_scan *s)
{
    struct bytes text;
    s->field = "algorithm";
    if (!dns_put_number(s, 0, 1) || !parse_number(s, DNS_FIELD_U8, 1) || !dns_put_number(s, 0, 2))
        return false;
    size_t tag = s->len;
    s->field = "host identity tag";
    if (!dns_scan_unquoted(s, &text) || !dns_put_hex(s, text))
        return false;
    size_t key = s->len;
    if (key - tag > UINT8_MAX)
        return dns_scan_reject(s, text, "is longer than 255 bytes");
    s->field = "key";
    if (!dns_scan_unquoted(s, &text) || !dns_put_base64(s, text))
        return false;
    s->data[0] = (uint8_t)(key - tag);
    dns_patch_length(s, 2, s->len - key);
    return true;
}

/* ---- bitmaps ---- */

static bool scan_type(struct dns_scan *s, struct bytes text, uint32_t *type)
{
    *type = dns_rrtype_number(text);
    return names_type(text) || dns_scan_reject(s, text, "is not a record type");
}

/* A WKS service is a port number, or a name from /etc/services. The protocol is the last byte of the data so far. */
static bool scan_service(struct dns_scan *s, struct bytes text, uint32_t *port)
{
    char name[32] = "";
    if (isdigit(text.data[0]))
        return dns_scan_number(s, text, UINT16_MAX, port);
    for (size_t i = 0; i < text.len && text.len < sizeof name; i++)
        name[i] = (char)tolower(text.data[i]);
    uint8_t protocol = s->data[s->len - 1];
    const struct servent *service = getservbyname(name, protocol == IPPROTO_TCP   ? "tcp"
                                                        : protocol == IPPROTO_UDP ? "udp"
                                                                                  : NULL);
    *port = service ? ntohs((uint16_t)service->s_port) : 0;
    return service || dns_scan_reject(s, text, "is not a known service; write its port number");
}

static bool scan_bitmap(struct dns_scan *s, bool (*scan_bit)(struct dns_scan *, struct bytes, uint32_t *),
                        uint8_t bitmap[BITMAP_BYTES])
{
    while (dns_scan_more(s)) {
        struct bytes text;
        uint32_t bit;
        if (!dns_scan_unquoted(s, &text) || !scan_bit(s, text, &bit))
            return false;
        bitmap[bit / 8] |= (uint8_t)(0x80u >> bit % 8);
    }
    return true;
}

static bool parse_port_bitmap(struct dns_scan *s)
{
    uint8_t bitmap[BITMAP_BYTES] = {0};
    return scan_bitmap(s, scan_service, bitmap) &&
           dns_put_bytes(s, dns_without_trailing_zeros(bytes_of(bitmap, sizeof bitmap)));
}

static bool parse_type_bitmap(struct dns_scan *s)
{
    uint8_t bitmap[BITMAP_BYTES] = {0};
    bool ok = scan_bitmap(s, scan_type, bitmap);
    for (size_t window = 0; ok && window < BITMAP_BYTES / WINDOW_BYTES; window++) {
        struct bytes bits =
            dns_without_trailing_zeros(bytes_of(bitmap + window * WINDOW_BYTES, WINDOW_BYTES));
        if (bits.len > 0)
            ok = dns_put_number(s, (uint32_t)(window << 8 | bits.len), 2) && dns_put_bytes(s, bits);
    }
    return ok;
}

/* ---- a record's data ---- */

static bool parse_field(struct dns_scan *s, enum dns_field_kind kind)
{
    switch (kind) {
    case DNS_FIELD_U8:
    case DNS_FIELD_ALGORITHM:
    case DNS_FIELD_DIGEST_TYPE:
    case DNS_FIELD_PROTOCOL:
    case DNS_FIELD_SCHEME: return parse_number(s, kind, 1);
    case DNS_FIELD_U16:
    case DNS_FIELD_CERT_TYPE:
    case DNS_FIELD_RRTYPE: return parse_number(s, kind, 2);
    case DNS_FIELD_U32:
    case DNS_FIELD_PERIOD: return parse_number(s, kind, 4);
    case DNS_FIELD_RELAY_TYPE: return parse_relay_type(s);
    case DNS_FIELD_IPV4: return parse_address(s, AF_INET);
    case DNS_FIELD_IPV6: return parse_address(s, AF_INET6);
    case DNS_FIELD_EUI48: return dns_parse_hex_groups(s, 6, 1, '-');
    case DNS_FIELD_EUI64: return dns_parse_hex_groups(s, 8, 1, '-');
    case DNS_FIELD_ILNP64: return dns_parse_hex_groups(s, 4, 2, ':');
    case DNS_FIELD_NAME:
    case DNS_FIELD_EXACT_NAME: return parse_name(s);
    case DNS_FIELD_STRING:
    case DNS_FIELD_TAG: return parse_string(s);
    case DNS_FIELD_GATEWAY: return parse_gateway(s);
    case DNS_FIELD_HIP_KEY: return parse_hip_key(s);
    case DNS_FIELD_STRINGS: return parse_string(s) && parse_all(s, parse_string);
    case DNS_FIELD_OPTIONAL_STRING: return !dns_scan_more(s) || parse_string(s);
    case DNS_FIELD_NAMES: return parse_all(s, parse_name);
    case DNS_FIELD_TEXT: return parse_text(s);
    case DNS_FIELD_HEX: return parse_encoded(s, dns_put_hex);
    case DNS_FIELD_OPTIONAL_HEX: return !dns_scan_more(s) || parse_encoded(s, dns_put_hex);
    case DNS_FIELD_BASE64: return parse_encoded(s, dns_put_base64);
    case DNS_FIELD_OPTIONAL_BASE64: return !dns_scan_more(s) || parse_encoded(s, dns_put_base64);
    case DNS_FIELD_BASE64_OR_DASH: return parse_base64_or_dash(s);
    case DNS_FIELD_TYPE_BITMAP: return parse_type_bitmap(s);
    case DNS_FIELD_PORT_BITMAP: return parse_port_bitmap(s);
    case DNS_FIELD_SVC_PARAMS: return dns_parse_svc_params(s);
    case DNS_FIELD_PREFIXES: return parse_all(s, dns_parse_prefix);
    case DNS_FIELD_LOCATION: return dns_parse_location(s);
    case DNS_FIELD_NSAP: return dns_parse_nsap(s);
    case DNS_FIELD_ATMA: return dns_parse_atma(s);
    case DNS_FIELD_A6: return dns_parse_a6(s) && (s->data[0] == 0 || parse_name(s));
    case DNS_FIELD_OPAQUE:
    case DNS_FIELD_END: break;
    }
    return dns_scan_reject(s, s->rest, "must be written as \\# LENGTH HEX (RFC 3597)");
}

/* Takes the marker \# if the data is in the generic syntax. In a TXT record, \# may also be a string. */
static bool take_generic_marker(struct dns_scan *s, uint16_t type)
{
    struct dns_scan ahead = *s;
    struct bytes text;
    if (!dns_scan_unquoted(&ahead, &text) || !dns_word_is(text, "\\#"))
        return false;
    if (type == DNS_TXT && !(dns_scan_more(&ahead) && isdigit(ahead.rest.data[0])))
        return false;
    *s = ahead;
    return true;
}

static bool parse_generic(struct dns_scan *s)
{
    struct bytes text;
    uint32_t len;
    s->field = "data length";
    if (!dns_scan_unquoted(s, &text) || !dns_scan_number(s, text, DNS_DATA_MAX, &len))
        return false;
    s->field = "data";
    if (dns_scan_more(s) && !parse_encoded(s, dns_put_hex))
        return false;
    return s->len == len || dns_scan_fail(s, "the %s data has %zu bytes, but its length is given as %u",
                                          s->subject, s->len, len);
}

bool dns_parse_data(struct dns_scan *s, uint16_t type)
{
    s->len = 0;
    s->field = "data";
    if (take_generic_marker(s, type))
        return parse_generic(s);
    for (const struct dns_field *f = dns_rrtype_find(type)->fields; f->kind != DNS_FIELD_END; f++) {
        s->field = f->name;
        if (!parse_field(s, f->kind))
            return false;
    }
    return dns_scan_end(s);
}
