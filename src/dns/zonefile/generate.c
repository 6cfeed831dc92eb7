#include "dns/zonefile/generate.h"

#include <inttypes.h>

#include "kv_error.h"

#define WIDTH_MAX 127u

static bool scan_range(struct dns_generator *g, struct dns_scan *s, uint32_t *count)
{
    struct bytes text, start, stop;
    uint32_t last;
    s->field = "range";
    if (!dns_scan_unquoted(s, &text))
        return false;
    struct bytes rest = text;
    dns_word_split(&rest, '-', &start);
    bool has_step = dns_word_split(&rest, '/', &stop);
    g->step = 1;
    if (!dns_scan_number(s, start, INT32_MAX, &g->number) || !dns_scan_number(s, stop, INT32_MAX, &last) ||
        (has_step && !dns_scan_number(s, rest, INT32_MAX, &g->step)) || g->step == 0 || last < g->number)
        return dns_scan_reject(s, text, "is not START-STOP or START-STOP/STEP, with START at most STOP");
    *count = (last - g->number) / g->step + 1;
    return *count <= DNS_GENERATE_MAX || dns_scan_reject(s, text, "has more than 1,000,000 numbers");
}

bool dns_generator_begin(struct dns_generator *g, struct dns_scan *s)
{
    struct bytes word;
    struct dns_word data;
    uint32_t count = 0;
    if (!scan_range(g, s, &count))
        return false;
    s->field = "name";
    if (!dns_scan_unquoted(s, &g->owner))
        return false;
    const uint8_t *header = s->rest.data;
    s->field = "type";
    do {
        if (!dns_scan_unquoted(s, &word))
            return false;
    } while (!dns_rrtype_number(word));
    g->header = bytes_of(header, (size_t)(s->rest.data - header));
    s->field = "data, which needs quotes if it has several words";
    if (!dns_scan_word(s, &data) || !dns_scan_end(s))
        return false;
    g->data = data.text;
    g->data_quoted = data.quoted;
    g->remaining = count;
    return true;
}

struct modifier {
    int64_t offset;
    uint32_t width;
    uint8_t base;
};

/* Takes {OFFSET[,WIDTH[,BASE]]} from the front of `*text`. */
static bool take_modifier(struct dns_scan *s, struct bytes *text, struct modifier *m)
{
    struct bytes whole = *text, inside, offset, width, skipped;
    uint32_t magnitude = 0;
    (void)bytes_take(text, 1, &skipped);
    bool valid = dns_word_split(text, '}', &inside);
    bool has_width = dns_word_split(&inside, ',', &offset), has_base = dns_word_split(&inside, ',', &width);
    bool negative = bytes_starts_with(offset, bytes_str("-"));
    if (negative || bytes_starts_with(offset, bytes_str("+")))
        (void)bytes_take(&offset, 1, &skipped);
    valid = valid && dns_scan_number(s, offset, INT32_MAX, &magnitude) &&
            (!has_width || dns_scan_number(s, width, WIDTH_MAX, &m->width)) &&
            (!has_base || (inside.len == 1 && inside.data[0] && strchr("doxXnN", inside.data[0])));
    if (!valid)
        return dns_scan_reject(s, whole, "is not {OFFSET,WIDTH,BASE} with a base of d, o, x, X, n or N");
    m->offset = negative ? -(int64_t)magnitude : magnitude;
    m->base = has_base ? inside.data[0] : 'd';
    return true;
}

/* Hex digits as labels, the lowest first, for names under ip6.arpa. The width counts the dots too. */
static int append_nibbles(struct buf *line, uint32_t value, const struct modifier *m)
{
    size_t end = line->len + m->width;
    int rc;
    do {
        rc = buf_printf(line, m->base == 'n' ? "%x" : "%X", value & 0xf);
        value >>= 4;
        if (rc == KV_OK && (value > 0 || line->len < end))
            rc = buf_append_byte(line, '.');
    } while (rc == KV_OK && (value > 0 || line->len < end));
    return rc;
}

static int append_number(struct buf *line, int64_t value, const struct modifier *m)
{
    int width = (int)m->width;
    switch (m->base) {
    case 'd': return buf_printf(line, "%0*" PRId64, width, value);
    case 'o': return buf_printf(line, "%0*o", width, (uint32_t)value);
    case 'x': return buf_printf(line, "%0*x", width, (uint32_t)value);
    case 'X': return buf_printf(line, "%0*X", width, (uint32_t)value);
    default: return append_nibbles(line, (uint32_t)value, m);
    }
}

static bool appended(struct dns_scan *s, int rc)
{
    return rc == KV_OK || dns_scan_fail(s, "%s", kv_error_text(rc));
}

/* Expands what follows a dollar sign at the front of `*text`. */
static bool expand_dollar(struct dns_scan *s, struct bytes *text, uint32_t number, struct buf *line)
{
    struct modifier m = {.base = 'd'};
    struct bytes whole = *text, dollar;
    if (bytes_starts_with(*text, bytes_str("$")) && !bytes_take(text, 1, &dollar))
        return appended(s, buf_append(line, bytes_str("\\$")));
    if (bytes_starts_with(*text, bytes_str("{")) && !take_modifier(s, text, &m))
        return false;
    if (number + m.offset > INT32_MAX)
        return dns_scan_reject(s, whole, "gives a number above %d", INT32_MAX);
    return appended(s, append_number(line, number + m.offset, &m));
}

/* Inside quotes, \" is a quotation mark of the generated record. The record's parser decodes all other escapes. */
static bool expand(struct dns_scan *s, struct bytes text, bool quoted, uint32_t number, struct buf *line)
{
    struct bytes piece;
    bool ok = true;
    while (ok && text.len > 0) {
        (void)bytes_take(&text, text.data[0] == '\\' && text.len > 1 ? 2 : 1, &piece);
        if (dns_word_is(piece, "$"))
            ok = expand_dollar(s, &text, number, line);
        else
            ok =
                appended(s, buf_append(line, quoted && dns_word_is(piece, "\\\"") ? bytes_str("\"") : piece));
    }
    return ok;
}

bool dns_generator_next(struct dns_generator *g, struct dns_scan *s, struct buf *line)
{
    uint32_t number = g->number;
    g->number += g->step;
    g->remaining--;
    s->subject = "$GENERATE";
    s->field = "modifier";
    buf_clear(line);
    return expand(s, g->owner, false, number, line) && appended(s, buf_append(line, g->header)) &&
           appended(s, buf_append_byte(line, ' ')) && expand(s, g->data, g->data_quoted, number, line);
}
