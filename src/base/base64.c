/* Invariant: between two characters, a decoder holds 0, 2, 4 or 6 bits. */
#include "base/base64.h"

#include "base/assert.h"
#include "kv_error.h"

#define COMMON_DIGITS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"

static const char DIGITS[][65] = {[BASE64_STANDARD] = COMMON_DIGITS "+/", [BASE64_URL] = COMMON_DIGITS "-_"};

size_t base64_encode(enum base64_variant variant, struct bytes data, char *out)
{
    size_t len = 0;
    for (size_t i = 0; i < data.len; i += 3) {
        unsigned bits = (unsigned)data.data[i] << 16;
        bits |= i + 1 < data.len ? (unsigned)data.data[i + 1] << 8 : 0;
        bits |= i + 2 < data.len ? data.data[i + 2] : 0;
        for (size_t k = 0; k < 4 && i + k <= data.len; k++)
            out[len++] = DIGITS[variant][bits >> (18 - 6 * k) & 63];
    }
    while (variant == BASE64_STANDARD && len % 4 != 0)
        out[len++] = '=';
    out[len] = '\0';
    return len;
}

int base64_append(enum base64_variant variant, struct bytes data, struct buf *out)
{
    int rc = buf_reserve(out, (data.len + 2) / 3 * 4 + 1);
    if (rc == KV_OK)
        out->len += base64_encode(variant, data, (char *)out->data + out->len);
    return rc;
}

int base64_feed(struct base64_decoder *d, uint8_t character)
{
    KV_ASSERT(d->count <= 6 && d->count % 2 == 0 && d->bits >> d->count == 0);
    const char *digit = memchr(DIGITS[d->variant], character, 64);
    if (!digit)
        return BASE64_NOT_DIGIT;
    unsigned bits = d->bits << 6 | (unsigned)(digit - DIGITS[d->variant]);
    d->count = (d->count + 6) % 8;
    d->bits = bits & ((1u << d->count) - 1);
    return d->count == 6 ? BASE64_MORE : (int)(bits >> d->count);
}

int base64_take(const char **text, struct buf *out)
{
    struct base64_decoder d = {.variant = BASE64_STANDARD};
    for (int byte; (byte = base64_feed(&d, (uint8_t)(**text))) != BASE64_NOT_DIGIT; ++*text)
        if (byte >= 0 && buf_append_byte(out, (uint8_t)byte) != KV_OK)
            return KV_E_NO_MEMORY;
    return KV_OK;
}

bool base64_decode_url(struct bytes text, uint8_t *out, size_t *len)
{
    struct base64_decoder d = {.variant = BASE64_URL};
    for (size_t i = 0; i < text.len; i++) {
        int byte = base64_feed(&d, text.data[i]);
        if (byte == BASE64_NOT_DIGIT)
            return false;
        if (byte >= 0)
            out[(*len)++] = (uint8_t)byte;
    }
    return d.count < 6 && d.bits == 0;
}
