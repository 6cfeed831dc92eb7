/* See lease.h. */
#include "client/lock/lease.h"

#include <inttypes.h>
#include <stdio.h>

bool lease_holder_is_valid(struct bytes holder)
{
    for (size_t i = 0; i < holder.len; i++)
        if (holder.data[i] < ' ' || holder.data[i] == 0x7f)
            return false;
    return holder.len <= KV_LOCK_HOLDER_MAX_BYTES;
}

size_t lease_format(const struct lease *r, char out[LEASE_MAX_BYTES])
{
    char optional[64] = "";
    int len = r->ttl_ms ? snprintf(optional, sizeof optional, " ttl_ms=%" PRIu64, r->ttl_ms) : 0;
    if (r->ttl_ms && r->turn)
        len += snprintf(optional + len, sizeof optional - (size_t)len, " turn=%016" PRIx64, r->turn);
    size_t kept = strnlen(r->holder, KV_LOCK_HOLDER_MAX_BYTES - (size_t)len);
    while (kept > 0 && (r->holder[kept] & 0xc0) == 0x80) /* A character of UTF-8 stays whole. */
        kept--;
    return (size_t)snprintf(out, LEASE_MAX_BYTES,
                            "state=%s token=%" PRIu64 " lease_ms=%" PRIu64 " id=%016" PRIx64 " holder=%.*s%s",
                            r->held ? "held" : "released", r->token, r->lease_ms, r->id, (int)kept, r->holder,
                            optional);
}

static bool take_text(struct bytes *rest, const char *text)
{
    size_t len = strlen(text);
    if (!bytes_starts_with(*rest, bytes_of(text, len)))
        return false;
    *rest = bytes_of(rest->data + len, rest->len - len);
    return true;
}

/* Sixteen digits cannot overflow in either base. */
static bool take_number(struct bytes *rest, const char *label, unsigned base, uint64_t *out)
{
    static const char DIGITS[] = "0123456789abcdef";
    const char *digit;
    size_t len = 0;
    if (!take_text(rest, label))
        return false;
    for (*out = 0; len < 16 && len < rest->len && (digit = memchr(DIGITS, rest->data[len], base)); len++)
        *out = *out * base + (uint64_t)(digit - DIGITS);
    *rest = bytes_of(rest->data + len, rest->len - len);
    return len > 0;
}

/* Removes the last word if it is the label and a number, and returns that number or 0. */
static uint64_t take_last(struct bytes *rest, const char *label, unsigned base)
{
    uint64_t number;
    size_t at = rest->len;
    while (at > 0 && rest->data[--at] != ' ')
        continue;
    struct bytes word = bytes_of(rest->data + at, rest->len - at);
    if (!take_number(&word, label, base, &number) || word.len > 0)
        return 0;
    rest->len = at;
    return number;
}

bool lease_parse_id(struct bytes text, uint64_t *out)
{
    return text.len == 16 && take_number(&text, "", 16, out) && text.len == 0;
}

bool lease_parse(struct bytes value, struct lease *out)
{
    out->held = take_text(&value, "state=held");
    if ((!out->held && !take_text(&value, "state=released")) ||
        !take_number(&value, " token=", 10, &out->token) ||
        !take_number(&value, " lease_ms=", 10, &out->lease_ms) ||
        !take_number(&value, " id=", 16, &out->id) || !take_text(&value, " holder=") ||
        !lease_holder_is_valid(value))
        return false;
    out->turn = take_last(&value, " turn=", 16);
    out->ttl_ms = take_last(&value, " ttl_ms=", 10);
    *bytes_put((uint8_t *)out->holder, value) = 0;
    return out->token < LEASE_TOKEN_MAX && out->lease_ms <= KV_LOCK_TIME_MAX_MS;
}
