#include "dns/zone/rdata_rules.h"

#include <ctype.h>

#include "base/buf.h"
#include "dns/zone/rdata.h"
#include "dns/zone/rdata_regexp.h"

#define SHA1_BYTES   20u
#define SHA256_BYTES 32u
#define SHA384_BYTES 48u
#define SHA512_BYTES 64u

#define DIGITS       "0123456789"
#define ALPHANUMERIC "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ" DIGITS

static bool take_char(struct bytes *text, const char *allowed)
{
    uint8_t taken;
    return text->len > 0 && text->data[0] && strchr(allowed, text->data[0]) && !bytes_take_byte(text, &taken);
}

static bool consists_of(struct bytes text, const char *allowed)
{
    while (take_char(&text, allowed))
        continue;
    return text.len == 0;
}

static struct bytes without_first_byte(struct bytes field)
{
    return bytes_of(field.data + 1, field.len - 1);
}

const char *dns_rule_x25(struct bytes data)
{
    struct bytes address = without_first_byte(data);
    return address.len >= 4 && consists_of(address, DIGITS) ? NULL : "the address must be at least 4 digits";
}

const char *dns_rule_dnskey(struct bytes data)
{
    const uint8_t private_dns = 253; /* RFC 4034, appendix A.1.1 */
    return data.data[3] != private_dns || dns_name_length(bytes_of(data.data + 4, data.len - 4)) > 0
               ? NULL
               : "a key of algorithm 253 must begin with a domain name";
}

const char *dns_rule_key(struct bytes data)
{
    const unsigned no_key = 0xc000;
    bool has_key = data.len > 4;
    if ((be16_get(data.data) & no_key) == no_key)
        return has_key ? "the flags say that there is no key, but a key follows" : NULL;
    return has_key ? dns_rule_dnskey(data) : "the key is missing";
}

const char *dns_rule_rkey(struct bytes data)
{
    return be16_get(data.data) == 0 ? dns_rule_dnskey(data) : "the flags must be 0";
}

const char *dns_rule_naptr(struct bytes data)
{
    const uint8_t *flags = data.data + 4, *service = flags + 1 + *flags, *regexp = service + 1 + *service;
    return *regexp == 0 || dns_regexp_valid(bytes_of(regexp + 1, *regexp))
               ? NULL
               : "the regexp must have the form !PATTERN!REPLACEMENT!, with a valid POSIX extended pattern";
}

/* The digest types that DS and SSHFP have in common. */
static const char *check_sha1_or_sha256(uint8_t type, size_t len)
{
    if (type == 1 && len != SHA1_BYTES)
        return "a SHA-1 digest must have 40 hex digits";
    return type == 2 && len != SHA256_BYTES ? "a SHA-256 digest must have 64 hex digits" : NULL;
}

const char *dns_rule_ds(struct bytes data)
{
    uint8_t type = data.data[3];
    size_t len = data.len - 4;
    return type == 4 && len != SHA384_BYTES ? "a SHA-384 digest must have 96 hex digits"
                                            : check_sha1_or_sha256(type, len);
}

const char *dns_rule_sshfp(struct bytes data)
{
    return check_sha1_or_sha256(data.data[1], data.len - 2);
}

const char *dns_rule_ipseckey(struct bytes data)
{
    return data.data[1] <= DNS_GATEWAY_NAME ? NULL : "the gateway type must be from 0 to 3";
}

const char *dns_rule_zonemd(struct bytes data)
{
    size_t len = data.len - 6;
    switch (data.data[5]) {
    case 1: return len == SHA384_BYTES ? NULL : "a SHA-384 digest must have 96 hex digits";
    case 2: return len == SHA512_BYTES ? NULL : "a SHA-512 digest must have 128 hex digits";
    default: return len >= 12 ? NULL : "the digest must have at least 24 hex digits";
    }
}

const char *dns_rule_tag(struct bytes field)
{
    return field.len > 1 && consists_of(without_first_byte(field), ALPHANUMERIC)
               ? NULL
               : "the tag must consist of letters and digits";
}

/* RFC 4034, section 4.1.2: windows in ascending order, each with 1 to 32 bytes and no trailing zero. */
const char *dns_rule_type_bitmap(struct bytes field)
{
    for (int previous = -1; field.len > 0;) {
        uint8_t window, len;
        struct bytes bits;
        if (bytes_take_byte(&field, &window) || bytes_take_byte(&field, &len) || window <= previous ||
            len == 0 || len > 32 || bytes_take(&field, len, &bits) || bits.data[len - 1] == 0)
            return "the type bitmap is malformed";
        previous = window;
    }
    return NULL;
}

const char *dns_rule_port_bitmap(struct bytes field)
{
    return field.len == 0 || (field.len <= (UINT16_MAX + 1) / 8 && field.data[field.len - 1] != 0)
               ? NULL
               : "the port bitmap is malformed";
}

/* ---- SVCB and HTTPS ---- */

static bool is_key_list(struct bytes value)
{
    unsigned previous = DNS_SVC_MANDATORY;
    for (size_t at = 0; at + 2 <= value.len; at += 2) {
        if (be16_get(value.data + at) <= previous)
            return false;
        previous = be16_get(value.data + at);
    }
    return value.len > 0 && value.len % 2 == 0;
}

static bool is_protocol_list(struct bytes value)
{
    size_t at = 0;
    while (at < value.len && value.data[at] > 0)
        at += value.data[at] + 1u;
    return at > 0 && at == value.len;
}

static bool take_percent_encoded(struct bytes *text)
{
    struct bytes taken;
    return text->len >= 3 && text->data[0] == '%' && isxdigit(text->data[1]) && isxdigit(text->data[2]) &&
           !bytes_take(text, 3, &taken);
}

/* One variable of a URI template, with its modifier. Returns its name, which is empty if the variable is malformed. */
static struct bytes take_variable(struct bytes *text)
{
    struct bytes name = *text;
    while (take_char(text, ALPHANUMERIC "_") || take_percent_encoded(text))
        continue;
    name.len -= text->len;
    if (take_char(text, "*") || !take_char(text, ":"))
        return name;
    if (!take_char(text, "123456789"))
        name.len = 0;
    for (int digits = 1; digits < 4 && take_char(text, DIGITS);)
        digits++;
    return name;
}

/* RFC 9461, section 5: a relative URI template (RFC 6570) that has the variable "dns". */
static bool is_doh_path(struct bytes value)
{
    bool has_dns = false;
    if (!take_char(&value, "/"))
        return false;
    while (value.len > 0) {
        uint8_t literal;
        if (!take_char(&value, "{")) {
            if (!take_percent_encoded(&value) &&
                (bytes_take_byte(&value, &literal) || literal == '%' || literal > '~'))
                return false;
            continue;
        }
        (void)take_char(&value, "+#./;?&");
        do {
            struct bytes name = take_variable(&value);
            if (name.len == 0)
                return false;
            has_dns |= bytes_eq(name, bytes_str("dns"));
        } while (take_char(&value, ","));
        if (!take_char(&value, "}"))
            return false;
    }
    return has_dns;
}

static const char *check_svc_value(uint16_t key, struct bytes value)
{
    switch (key) {
    case DNS_SVC_MANDATORY:
        return is_key_list(value) ? NULL : "mandatory must list other keys, each of them once";
    case DNS_SVC_ALPN: return is_protocol_list(value) ? NULL : "alpn must list protocols, none of them empty";
    case DNS_SVC_NO_DEFAULT_ALPN: return value.len == 0 ? NULL : "no-default-alpn takes no value";
    case DNS_SVC_PORT: return value.len == 2 ? NULL : "port must be a 16-bit number";
    case DNS_SVC_IPV4HINT:
        return value.len && value.len % 4 == 0 ? NULL : "ipv4hint must list IPv4 addresses";
    case DNS_SVC_IPV6HINT:
        return value.len && value.len % 16 == 0 ? NULL : "ipv6hint must list IPv6 addresses";
    case DNS_SVC_DOHPATH:
        return is_doh_path(value) ? NULL : "dohpath must be a template such as /query{?dns}";
    default: return NULL;
    }
}

const char *dns_rule_svc_params(struct bytes field)
{
    struct bytes mandatory = {0}, header, value, found;
    for (int previous = -1; field.len > 0;) {
        if (bytes_take(&field, DNS_SVC_HEADER_BYTES, &header) ||
            bytes_take(&field, be16_get(header.data + 2), &value))
            return "a parameter is truncated";
        uint16_t key = be16_get(header.data);
        if (key <= previous)
            return key == previous ? "a parameter is given twice" : "the parameters are not sorted by key";
        if (key == DNS_SVC_NO_DEFAULT_ALPN && previous != DNS_SVC_ALPN)
            return "no-default-alpn requires alpn";
        const char *problem = check_svc_value(key, value);
        if (problem)
            return problem;
        if (key == DNS_SVC_MANDATORY)
            mandatory = value;
        else if (mandatory.len > 0 && be16_get(mandatory.data) == key)
            (void)bytes_take(&mandatory, 2, &found);
        previous = key;
    }
    return mandatory.len == 0 ? NULL : "a parameter that mandatory lists is missing";
}

/* ---- addresses and locations ---- */

/* RFC 3123, section 4: a family, a prefix length, and an address without its trailing zeros. */
const char *dns_rule_prefixes(struct bytes field)
{
    while (field.len > 0) {
        struct bytes header, address;
        if (bytes_take(&field, 4, &header) || bytes_take(&field, header.data[3] & 0x7fu, &address) ||
            (address.len > 0 && address.data[address.len - 1] == 0))
            return "a prefix is malformed";
        uint16_t family = be16_get(header.data);
        size_t size = family == 1 ? 4 : 16;
        if ((family == 1 || family == 2) && (header.data[2] > size * 8 || address.len > size))
            return "a prefix is longer than its address";
    }
    return NULL;
}

static bool is_angle(const uint8_t *field, uint32_t degrees_max)
{
    uint32_t angle = be32_get(field);
    return (angle < DNS_LOC_ZERO ? DNS_LOC_ZERO - angle : angle - DNS_LOC_ZERO) <=
           degrees_max * DNS_LOC_DEGREE;
}

const char *dns_rule_location(struct bytes field)
{
    if (field.len > 0 && field.data[0] != 0)
        return NULL; /* Only version 0 has a defined format. */
    if (field.len != DNS_LOC_BYTES)
        return "a location must have 16 bytes";
    for (size_t i = 1; i <= 3; i++) {
        unsigned digit = field.data[i] >> 4, exponent = field.data[i] & 0xfu;
        if (digit > 9 || exponent > 9 || (digit == 0 && exponent > 0))
            return "a size or precision is malformed";
    }
    return is_angle(field.data + 4, 90) && is_angle(field.data + 8, 180)
               ? NULL
               : "the latitude must be at most 90 degrees, and the longitude at most 180";
}

const char *dns_rule_atma(struct bytes field)
{
    return field.len > 1 && (field.data[0] != DNS_ATMA_E164 || consists_of(without_first_byte(field), DIGITS))
               ? NULL
               : "the address is malformed";
}

/* RFC 2874, section 3.1.1: a prefix length, the address bits after the prefix, and the prefix's name. */
const char *dns_rule_a6(struct bytes field)
{
    uint8_t prefix;
    struct bytes suffix;
    if (bytes_take_byte(&field, &prefix) || prefix > 128 || bytes_take(&field, 16u - prefix / 8u, &suffix) ||
        (suffix.len > 0 && suffix.data[0] >> (8 - prefix % 8) != 0))
        return "the address is malformed";
    bool has_name = field.len > 0 && dns_name_length(field) == field.len;
    return (prefix == 0 ? field.len == 0 : has_name) ? NULL : "the prefix name is malformed";
}
