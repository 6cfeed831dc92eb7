#include "dns/zone/name.h"

#include <ctype.h>
#include <stdio.h>

#define LABEL_MAX     63u
#define POINTER       0xc0u
#define POINTER_BYTES 2u

size_t dns_name_length(struct bytes in)
{
    size_t at = 0;
    while (at < in.len && at < DNS_NAME_MAX && in.data[at] <= LABEL_MAX) {
        if (in.data[at] == 0)
            return at + 1;
        at += in.data[at] + 1u;
    }
    return 0;
}

size_t dns_name_read(struct bytes message, size_t *at, uint8_t out[DNS_NAME_MAX])
{
    size_t from = *at, len = 0, lowest = *at;
    bool jumped = false;
    while (from < message.len) {
        uint8_t label = message.data[from];
        if (label >= POINTER) {
            if (from + POINTER_BYTES > message.len)
                return 0;
            size_t to = (size_t)(label & ~POINTER) << 8 | message.data[from + 1];
            if (to >= lowest)
                return 0;
            if (!jumped)
                *at = from + POINTER_BYTES;
            jumped = true;
            from = lowest = to;
            continue;
        }
        if (label > LABEL_MAX || from + label + 1 > message.len || len + label + 1 > DNS_NAME_MAX)
            return 0;
        memcpy(out + len, message.data + from, label + 1u);
        len += label + 1u;
        from += label + 1u;
        if (label == 0) {
            if (!jumped)
                *at = from;
            return len;
        }
    }
    return 0;
}

static uint8_t lower(uint8_t c)
{
    return c >= 'A' && c <= 'Z' ? (uint8_t)(c | 0x20) : c;
}

/* Lengths of labels are below 'A', so they stay. */
void dns_name_lower(uint8_t *name, size_t len)
{
    for (size_t i = 0; i < len; i++)
        name[i] = lower(name[i]);
}

bool dns_name_equal(struct bytes a, struct bytes b)
{
    if (a.len != b.len)
        return false;
    for (size_t i = 0; i < a.len; i++)
        if (lower(a.data[i]) != lower(b.data[i]))
            return false;
    return true;
}

bool dns_name_within(struct bytes name, struct bytes zone)
{
    while (name.len > zone.len)
        name = dns_name_parent(name);
    return bytes_eq(name, zone);
}

#define LABELS_MAX 128u

/* Where its labels begin; their number. */
static size_t labels(struct bytes name, uint8_t at[LABELS_MAX])
{
    size_t count = 0;
    for (size_t i = 0; name.data[i]; i += name.data[i] + 1u)
        at[count++] = (uint8_t)i;
    return count;
}

int dns_name_compare(struct bytes a, struct bytes b)
{
    uint8_t x[LABELS_MAX], y[LABELS_MAX];
    size_t m = labels(a, x), n = labels(b, y);
    while (m > 0 && n > 0) {
        const uint8_t *p = a.data + x[--m], *q = b.data + y[--n];
        int c = bytes_cmp(bytes_of(p + 1, *p), bytes_of(q + 1, *q));
        if (c)
            return c;
    }
    return (m > 0) - (n > 0);
}

void dns_name_print(struct bytes name, char out[DNS_NAME_TEXT_MAX])
{
    char *to = out;
    for (size_t at = 0; name.data[at]; at += name.data[at] + 1u) {
        if (at)
            *to++ = '.';
        for (size_t i = 1; i <= name.data[at]; i++) {
            uint8_t c = name.data[at + i];
            if (!isgraph(c))
                to += snprintf(to, 5, "\\%03u", c);
            else if (strchr(".\\\"();@$", c))
                to += snprintf(to, 3, "\\%c", c);
            else
                *to++ = (char)c;
        }
    }
    if (to == out)
        *to++ = '.';
    *to = 0;
}
