#include "dns/zonefile/address.h"

#include <stdlib.h>
#include <sys/socket.h>

#define DIGITS_MAX 512u /* of an NSAP or ATM address; real ones have at most 40 */

struct bytes dns_without_trailing_zeros(struct bytes bytes)
{
    while (bytes.len > 0 && bytes.data[bytes.len - 1] == 0)
        bytes.len--;
    return bytes;
}

bool dns_parse_hex_groups(struct dns_scan *s, unsigned count, size_t size, char separator)
{
    struct bytes text, group;
    if (!dns_scan_unquoted(s, &text))
        return false;
    struct bytes rest = text;
    for (unsigned i = 1; i <= count; i++) {
        char digits[8] = "";
        bool more = dns_word_split(&rest, separator, &group);
        if (group.len <= 2 * size)
            memcpy(digits, group.data, group.len);
        if (more != (i < count) || group.len == 0 || strspn(digits, "0123456789abcdefABCDEF") != group.len)
            return dns_scan_reject(s, text, "is not %u groups of %zu hex digits, joined by '%c'", count,
                                   2 * size, separator);
        if (!dns_put_number(s, (uint32_t)strtoul(digits, NULL, 16), size))
            return false;
    }
    return true;
}

static bool take_prefix(struct bytes *text, const char *prefix)
{
    struct bytes head = bytes_of(text->data, strlen(prefix));
    if (text->len < head.len || !dns_word_is(head, prefix))
        return false;
    *text = bytes_of(text->data + head.len, text->len - head.len);
    return true;
}

bool dns_parse_prefix(struct dns_scan *s)
{
    struct bytes text, address_text;
    uint8_t address[16];
    uint32_t bits;
    if (!dns_scan_unquoted(s, &text))
        return false;
    struct bytes rest = text;
    uint32_t negation = take_prefix(&rest, "!") ? 0x80 : 0;
    bool ipv4 = take_prefix(&rest, "1:");
    if ((!ipv4 && !take_prefix(&rest, "2:")) || !dns_word_split(&rest, '/', &address_text))
        return dns_scan_reject(s, text, "does not have the form 1:192.0.2.0/24 or 2:2001:db8::/32");
    if (!dns_scan_address(s, address_text, ipv4 ? AF_INET : AF_INET6, address) ||
        !dns_scan_number(s, rest, ipv4 ? 32 : 128, &bits))
        return false;
    struct bytes significant = dns_without_trailing_zeros(bytes_of(address, ipv4 ? 4 : 16));
    return dns_put_number(s, ipv4 ? 1 : 2, 2) && dns_put_number(s, bits, 1) &&
           dns_put_number(s, negation | (uint32_t)significant.len, 1) && dns_put_bytes(s, significant);
}

/* Dots in NSAP and ATM addresses only group the digits. */
static bool put_dotted(struct dns_scan *s, struct bytes text, bool (*put)(struct dns_scan *, struct bytes))
{
    uint8_t digits[DIGITS_MAX];
    size_t len = 0;
    if (text.len > sizeof digits)
        return dns_scan_reject(s, text, "is too long");
    for (size_t i = 0; i < text.len; i++)
        if (text.data[i] != '.')
            digits[len++] = text.data[i];
    return put(s, bytes_of(digits, len));
}

bool dns_parse_nsap(struct dns_scan *s)
{
    struct bytes text;
    if (!dns_scan_unquoted(s, &text))
        return false;
    return take_prefix(&text, "0x") ? put_dotted(s, text, dns_put_hex)
                                    : dns_scan_reject(s, text, "does not begin with 0x");
}

bool dns_parse_atma(struct dns_scan *s)
{
    struct bytes text;
    if (!dns_scan_unquoted(s, &text))
        return false;
    if (text.data[0] == '.' || text.data[text.len - 1] == '.' || memmem(text.data, text.len, "..", 2))
        return dns_scan_reject(s, text, "has a dot that is not between two digits");
    if (take_prefix(&text, "+"))
        return dns_put_number(s, DNS_ATMA_E164, 1) && put_dotted(s, text, dns_put_bytes);
    return dns_put_number(s, DNS_ATMA_AESA, 1) && put_dotted(s, text, dns_put_hex);
}

bool dns_parse_a6(struct dns_scan *s)
{
    struct bytes text;
    uint8_t address[16];
    uint32_t prefix;
    if (!dns_scan_unquoted(s, &text) || !dns_scan_number(s, text, 128, &prefix) ||
        !dns_put_number(s, prefix, 1))
        return false;
    if (prefix == 128)
        return true;
    if (!dns_scan_unquoted(s, &text) || !dns_scan_address(s, text, AF_INET6, address))
        return false;
    address[prefix / 8] &= (uint8_t)(0xffu >> prefix % 8);
    return dns_put_bytes(s, bytes_of(address + prefix / 8, sizeof address - prefix / 8));
}
