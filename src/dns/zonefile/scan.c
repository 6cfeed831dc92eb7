#include "dns/zonefile/scan.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <strings.h>

#include "app/typed.h"
#include "base/base64.h"
#include "base/buf.h"
#include "base/number.h"

#define SHOWN_MAX 80u /* bytes of a value in a message */
#define LABEL_MAX 63u

bool dns_scan_fail(struct dns_scan *s, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(s->why, DNS_WHY_MAX, format, args);
    va_end(args);
    const char *hint = s->source.len ? typed_lookalike(s->source) : NULL;
    size_t len = strlen(s->why);
    if (hint)
        snprintf(s->why + len, DNS_WHY_MAX - len, "; %s", hint);
    return false;
}

bool dns_scan_reject(struct dns_scan *s, struct bytes text, const char *format, ...)
{
    char shown[SHOWN_MAX + 1] = "", reason[DNS_WHY_MAX];
    for (size_t i = 0; i < text.len && i < SHOWN_MAX; i++)
        shown[i] = (char)(iscntrl(text.data[i]) ? ' ' : text.data[i]);
    va_list args;
    va_start(args, format);
    vsnprintf(reason, sizeof reason, format, args);
    va_end(args);
    s->source = s->source.len ? s->source : text;
    return dns_scan_fail(s, "%s%s%s '%s%s' %s", s->subject ? s->subject : "", s->subject ? " " : "", s->field,
                         shown, text.len > SHOWN_MAX ? "..." : "", reason);
}

/* ---- words ---- */

static void skip(struct bytes *text, size_t count)
{
    *text = bytes_of(text->data + count, text->len - count);
}

static bool is_blank(uint8_t c)
{
    return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

bool dns_scan_more(struct dns_scan *s)
{
    while (s->rest.len > 0 && is_blank(s->rest.data[0]))
        skip(&s->rest, 1);
    return s->rest.len > 0;
}

bool dns_scan_word(struct dns_scan *s, struct dns_word *word)
{
    *word = (struct dns_word){0};
    if (!dns_scan_more(s))
        return dns_scan_fail(s, "the %s%s%s is missing", s->subject ? s->subject : "", s->subject ? " " : "",
                             s->field);
    struct bytes in = s->rest;
    bool quoted = in.data[0] == '"';
    size_t end = quoted;
    while (end < in.len && in.data[end] != '"' && (quoted || !is_blank(in.data[end])))
        end += in.data[end] == '\\' && end + 1 < in.len ? 2 : 1;
    if (quoted && end == in.len)
        return dns_scan_reject(s, in, "has no closing quotation mark");
    *word = (struct dns_word){bytes_of(in.data + quoted, end - quoted), quoted};
    skip(&s->rest, end + quoted);
    return true;
}

bool dns_scan_unquoted(struct dns_scan *s, struct bytes *text)
{
    struct dns_word word;
    bool found = dns_scan_word(s, &word);
    *text = word.text;
    if (word.quoted)
        return dns_scan_reject(s, word.text, word.text.len ? "must be one word without quotes" : "is empty");
    return found;
}

bool dns_scan_end(struct dns_scan *s)
{
    if (!dns_scan_more(s))
        return true;
    const char *last = s->field;
    s->field = "text";
    return dns_scan_reject(s, s->rest, "is not expected after the %s", last);
}

bool dns_word_is(struct bytes text, const char *expected)
{
    return text.len == strlen(expected) && strncasecmp((const char *)text.data, expected, text.len) == 0;
}

bool dns_word_split(struct bytes *text, char separator, struct bytes *head)
{
    const uint8_t *found = text->len ? memchr(text->data, separator, text->len) : NULL;
    *head = bytes_of(text->data, found ? (size_t)(found - text->data) : text->len);
    if (text->len)
        skip(text, head->len + (found != NULL));
    return found != NULL;
}

/* ---- values ---- */

/* Takes the leading digits of `text`. False if there are none, or if their value exceeds `max`. */
static bool take_digits(struct bytes *text, uint32_t max, uint64_t *value)
{
    size_t len = text->len;
    for (*value = 0; text->len > 0 && isdigit(text->data[0]) && *value <= max; skip(text, 1))
        *value = *value * 10 + (uint64_t)(text->data[0] - '0');
    return text->len < len && *value <= max;
}

bool dns_scan_number(struct dns_scan *s, struct bytes text, uint32_t max, uint32_t *out)
{
    struct bytes rest = text;
    uint64_t value;
    bool valid = take_digits(&rest, max, &value) && rest.len == 0;
    *out = (uint32_t)value;
    return valid || dns_scan_reject(s, text, "is not a number from 0 to %u", max);
}

static uint32_t unit_seconds(uint8_t unit)
{
    switch (tolower(unit)) {
    case 'w': return 7 * 24 * 3600;
    case 'd': return 24 * 3600;
    case 'h': return 3600;
    case 'm': return 60;
    case 's': return 1;
    default: return 0;
    }
}

bool dns_scan_period(struct dns_scan *s, struct bytes text, uint32_t max, uint32_t *out)
{
    struct bytes rest = text;
    uint64_t sum = 0, count;
    bool valid;
    do {
        uint8_t unit = sum == 0 ? 's' : 0; /* The last number of 1h30 needs a unit. */
        valid = take_digits(&rest, max, &count);
        (void)bytes_take_byte(&rest, &unit);
        sum += count * unit_seconds(unit);
        valid = valid && unit_seconds(unit) > 0 && sum <= max;
    } while (valid && rest.len > 0);
    *out = valid ? (uint32_t)sum : 0;
    return valid || dns_scan_reject(s, text, "is not a time from 0 to %u seconds, such as 300 or 1h30m", max);
}

/* Takes one byte of text: a character, \X or \DDD. Returns -1 for a malformed escape. */
static int take_byte(struct bytes *text)
{
    const uint8_t *p = text->data;
    size_t len = p[0] != '\\' ? 1 : text->len > 1 && isdigit(p[1]) ? 4 : 2;
    if (len > text->len)
        return -1;
    skip(text, len);
    if (len < 4)
        return p[len - 1];
    int value = (p[1] - '0') * 100 + (p[2] - '0') * 10 + (p[3] - '0');
    return isdigit(p[2]) && isdigit(p[3]) && value <= UINT8_MAX ? value : -1;
}

#define BAD_ESCAPE    "has an invalid escape; write \\000 to \\255 for a byte, or \\\\ for a backslash"
#define NAME_TOO_LONG "is too long; a full name has at most 255 bytes"

/* Appends one label and takes the dot after it, if there is one. Returns the problem, or NULL. */
static const char *take_label(struct bytes *text, uint8_t *name, size_t *len, bool *dot)
{
    size_t begin = (*len)++;
    while (text->len > 0 && text->data[0] != '.') {
        int byte = take_byte(text);
        if (byte < 0)
            return BAD_ESCAPE;
        if (*len - begin > LABEL_MAX)
            return "has a label of more than 63 bytes";
        if (*len + 1 >= DNS_NAME_MAX)
            return NAME_TOO_LONG;
        name[(*len)++] = (uint8_t)byte;
    }
    name[begin] = (uint8_t)(*len - begin - 1);
    *dot = text->len > 0;
    skip(text, *dot);
    return name[begin] ? NULL : "has an empty label";
}

size_t dns_scan_name(struct dns_scan *s, struct bytes text, uint8_t out[DNS_NAME_MAX])
{
    const struct bytes root = bytes_of("", 1);
    bool absolute = dns_word_is(text, ".");
    struct bytes rest = absolute || dns_word_is(text, "@") ? (struct bytes){0} : text;
    const char *problem = text.len ? NULL : "is empty";
    size_t len = 0;
    while (!problem && rest.len > 0)
        problem = take_label(&rest, out, &len, &absolute);
    if (!problem && s->origin.len == 0 && !memchr(text.data, '.', text.len))
        problem = "is not fully qualified; write the whole name, or end a top-level name with a dot";
    struct bytes suffix = absolute || s->origin.len == 0 ? root : s->origin;
    if (!problem && len + suffix.len > DNS_NAME_MAX)
        problem = NAME_TOO_LONG;
    if (problem) {
        dns_scan_reject(s, text, "%s", problem);
        return 0;
    }
    memcpy(out + len, suffix.data, suffix.len);
    return len + suffix.len;
}

bool dns_scan_address(struct dns_scan *s, struct bytes text, int family, uint8_t out[16])
{
    char copy[INET6_ADDRSTRLEN] = "";
    if (text.len > 0 && text.len < sizeof copy)
        memcpy(copy, text.data, text.len);
    return (strlen(copy) == text.len && inet_pton(family, copy, out) == 1) ||
           dns_scan_reject(s, text, "is not an IPv%d address", family == AF_INET ? 4 : 6);
}

/* ---- appending to the record's data ---- */

bool dns_put_bytes(struct dns_scan *s, struct bytes bytes)
{
    if (bytes.len > DNS_DATA_MAX - s->len)
        return dns_scan_fail(s, "the %s data is longer than 64,000 bytes", s->subject);
    memcpy(s->data + s->len, bytes.data, bytes.len);
    s->len += bytes.len;
    return true;
}

bool dns_put_number(struct dns_scan *s, uint32_t value, size_t size)
{
    uint8_t wire[4];
    be32_put(wire, value);
    return dns_put_bytes(s, bytes_of(wire + sizeof wire - size, size));
}

void dns_patch_length(struct dns_scan *s, size_t at, size_t length)
{
    be16_put(s->data + at, length);
}

bool dns_put_address(struct dns_scan *s, struct bytes text, int family)
{
    uint8_t address[16];
    return dns_scan_address(s, text, family, address) &&
           dns_put_bytes(s, bytes_of(address, family == AF_INET ? 4 : 16));
}

bool dns_put_unescaped(struct dns_scan *s, struct bytes text)
{
    for (struct bytes rest = text; rest.len > 0;) {
        int byte = take_byte(&rest);
        if (byte < 0)
            return dns_scan_reject(s, text, "%s", BAD_ESCAPE);
        if (!dns_put_number(s, (uint32_t)byte, 1))
            return false;
    }
    return true;
}

bool dns_put_hex(struct dns_scan *s, struct bytes text)
{
    uint32_t byte = 0, digits = 0;
    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = text.data[i];
        if (is_blank(c))
            continue;
        if (!isxdigit(c))
            return dns_scan_reject(s, text, "is not hexadecimal");
        byte = (byte & 15) << 4 | (uint32_t)hex_digit(c);
        if (++digits % 2 == 0 && !dns_put_number(s, byte, 1))
            return false;
    }
    return digits % 2 == 0 || dns_scan_reject(s, text, "has an odd number of hex digits");
}

bool dns_put_base64(struct dns_scan *s, struct bytes text)
{
    struct base64_decoder d = {.variant = BASE64_STANDARD};
    size_t padding = 0;
    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = text.data[i];
        padding += c == '=';
        if (is_blank(c) || c == '=')
            continue;
        int byte = base64_feed(&d, c);
        if (byte == BASE64_NOT_DIGIT || padding > 0)
            return dns_scan_reject(s, text, "is not base64");
        if (byte >= 0 && !dns_put_number(s, (uint32_t)byte, 1))
            return false;
    }
    /* Each padding character stands for two left-over bits, which must be zero. */
    return (padding <= 2 && d.count == 2 * padding && d.bits == 0) ||
           dns_scan_reject(s, text, "is not base64: its length or padding is wrong");
}
