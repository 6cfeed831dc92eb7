#include "dns/zonefile/svcb.h"

#include <stdlib.h>
#include <sys/socket.h>

#include "base/buf.h"
#include "dns/zonefile/print.h"
#include "dns/zone/rdata_rules.h"

/* Indexed by key. Later keys are printed as keyN, because older zone file parsers do not know their names. */
static const char *const KEY_NAMES[] = {"mandatory", "alpn",     "no-default-alpn", "port", "ipv4hint",
                                        "ech",       "ipv6hint", "dohpath",         "ohttp"};
#define PRINTED_KEY_MAX DNS_SVC_IPV6HINT
#define OPAQUE_VALUE    UINT32_MAX /* the syntax of the value of any key that is written as keyN */

/* ---- parsing ---- */

/* `*syntax` is the key itself if it was written by name. */
static bool scan_key(struct dns_scan *s, struct bytes text, uint32_t *key, uint32_t *syntax)
{
    struct bytes number = text, prefix;
    for (*key = 0; *key < sizeof KEY_NAMES / sizeof *KEY_NAMES; ++*key)
        if (bytes_eq(text, bytes_str(KEY_NAMES[*key]))) {
            *syntax = *key;
            return true;
        }
    *syntax = OPAQUE_VALUE;
    if (bytes_take(&number, strlen("key"), &prefix) || !bytes_eq(prefix, bytes_str("key")) ||
        (number.len > 1 && number.data[0] == '0') || !dns_scan_number(s, number, UINT16_MAX, key))
        return dns_scan_reject(s, text, "is not a known key, or key0 to key65535");
    return true;
}

static int by_key(const void *a, const void *b)
{
    return memcmp(a, b, 2);
}

static bool put_list_item(struct dns_scan *s, uint32_t key, struct bytes item)
{
    uint32_t listed, syntax;
    if (key == DNS_SVC_MANDATORY)
        return scan_key(s, item, &listed, &syntax) && dns_put_number(s, listed, 2);
    return dns_put_address(s, item, key == DNS_SVC_IPV4HINT ? AF_INET : AF_INET6);
}

static bool put_list(struct dns_scan *s, uint32_t key, struct bytes list)
{
    size_t begin = s->len;
    for (bool more = true; more;) {
        struct bytes item;
        more = dns_word_split(&list, ',', &item);
        if (!put_list_item(s, key, item))
            return false;
    }
    if (key == DNS_SVC_MANDATORY)
        qsort(s->data + begin, (s->len - begin) / 2, 2, by_key);
    return true;
}

/* The value is unescaped as a string, and then split at commas with a second level of escapes. The second step works
 * in place: each comma becomes the length byte of the next protocol. */
static bool put_protocols(struct dns_scan *s, struct bytes text)
{
    size_t length_at = s->len;
    if (!dns_put_number(s, 0, 1) || !dns_put_unescaped(s, text))
        return false;
    size_t end = s->len;
    s->len = length_at + 1;
    for (size_t from = s->len; from < end; from++) {
        if (s->data[from] == ',') {
            length_at = s->len++;
            s->data[length_at] = 0;
            continue;
        }
        from += s->data[from] == '\\';
        if (from == end || s->data[length_at] == DNS_STRING_MAX)
            return dns_scan_reject(s, text, "is not a list of protocols of at most 255 bytes each");
        s->data[s->len++] = s->data[from];
        s->data[length_at]++;
    }
    return true;
}

static bool put_value(struct dns_scan *s, uint32_t syntax, struct bytes text)
{
    uint32_t port;
    switch (syntax) {
    case DNS_SVC_MANDATORY:
    case DNS_SVC_IPV4HINT:
    case DNS_SVC_IPV6HINT: return put_list(s, syntax, text);
    case DNS_SVC_ALPN: return put_protocols(s, text);
    case DNS_SVC_PORT: return dns_scan_number(s, text, UINT16_MAX, &port) && dns_put_number(s, port, 2);
    case DNS_SVC_ECH: return dns_put_base64(s, text);
    default: return dns_put_unescaped(s, text);
    }
}

static bool parse_param(struct dns_scan *s)
{
    struct dns_word value = {0};
    struct bytes name;
    uint32_t key, syntax;
    s->field = "parameter";
    if (!dns_scan_unquoted(s, &value.text))
        return false;
    bool has_value = dns_word_split(&value.text, '=', &name);
    if (!scan_key(s, name, &key, &syntax))
        return false;
    /* A quotation mark ends a word, so the value of key="value" is the next word. */
    if (has_value && value.text.len == 0 && bytes_starts_with(s->rest, bytes_str("\"")) &&
        !dns_scan_word(s, &value))
        return false;
    if (syntax != OPAQUE_VALUE)
        s->field = KEY_NAMES[key];
    size_t begin = s->len;
    if (!dns_put_number(s, key << 16, DNS_SVC_HEADER_BYTES) || !put_value(s, syntax, value.text))
        return false;
    dns_patch_length(s, begin + 2, s->len - begin - DNS_SVC_HEADER_BYTES);
    return true;
}

static void reverse(uint8_t *begin, uint8_t *end)
{
    while (begin + 1 < end) {
        uint8_t first = *begin;
        *begin++ = *--end;
        *end = first;
    }
}

/* Moves the last parameter to its place among the sorted parameters from `first` on, by a rotation. */
static void sort_in(uint8_t *first, uint8_t *last, uint8_t *end)
{
    while (first < last && be16_get(first) < be16_get(last))
        first += DNS_SVC_HEADER_BYTES + be16_get(first + 2);
    reverse(first, last);
    reverse(last, end);
    reverse(first, end);
}

bool dns_parse_svc_params(struct dns_scan *s)
{
    size_t first = s->len;
    while (dns_scan_more(s)) {
        size_t last = s->len;
        if (!parse_param(s))
            return false;
        sort_in(s->data + first, s->data + last, s->data + s->len);
    }
    return true;
}

/* ---- printing ---- */

static void print_key(FILE *out, uint16_t key)
{
    if (key <= PRINTED_KEY_MAX)
        fputs(KEY_NAMES[key], out);
    else
        fprintf(out, "key%u", key);
}

static void print_list(FILE *out, uint16_t key, struct bytes value, size_t item_size)
{
    for (size_t at = 0; at < value.len; at += item_size) {
        if (at > 0)
            fputc(',', out);
        if (key == DNS_SVC_MANDATORY)
            print_key(out, be16_get(value.data + at));
        else
            dns_print_address(out, bytes_of(value.data + at, item_size));
    }
}

static void print_protocols(FILE *out, struct bytes value)
{
    fputc('"', out);
    for (size_t at = 0; at < value.len; at += value.data[at] + 1u) {
        if (at > 0)
            fputc(',', out);
        for (const uint8_t *c = value.data + at + 1; c <= value.data + at + value.data[at]; c++) {
            if (*c == ',' || *c == '\\')
                fputs("\\\\", out);
            dns_print_escaped(out, *c);
        }
    }
    fputc('"', out);
}

static void print_value(FILE *out, uint16_t key, struct bytes value)
{
    switch (key) {
    case DNS_SVC_MANDATORY: print_list(out, key, value, 2); break;
    case DNS_SVC_ALPN: print_protocols(out, value); break;
    case DNS_SVC_PORT: fprintf(out, "%u", be16_get(value.data)); break;
    case DNS_SVC_IPV4HINT: print_list(out, key, value, 4); break;
    case DNS_SVC_ECH: dns_print_base64(out, value); break;
    case DNS_SVC_IPV6HINT: print_list(out, key, value, 16); break;
    default: dns_print_quoted(out, value);
    }
}

void dns_print_svc_params(FILE *out, struct bytes field)
{
    struct bytes header, value;
    while (!bytes_take(&field, DNS_SVC_HEADER_BYTES, &header) &&
           !bytes_take(&field, be16_get(header.data + 2), &value)) {
        fputc(' ', out);
        print_key(out, be16_get(header.data));
        if (value.len > 0) {
            fputc('=', out);
            print_value(out, be16_get(header.data), value);
        }
    }
}
