#include "gate/word.h"

#include <errno.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "kv_error.h"

#define FRACTION_DIGITS 17

static bool copy_fraction(struct bytes word, char text[WORD_FRACTION_BYTES])
{
    if (word.len == 0 || word.len >= WORD_FRACTION_BYTES || word_is_space(word.data[0]))
        return false;
    memcpy(text, word.data, word.len);
    text[word.len] = 0;
    return true;
}

bool word_double(struct bytes word, double *out)
{
    char text[WORD_FRACTION_BYTES], *end;
    if (!copy_fraction(word, text))
        return false;
    errno = 0;
    *out = strtod(text, &end);
    bool out_of_range = errno == ERANGE && (isinf(*out) || *out == 0);
    return end == text + word.len && !isnan(*out) && !out_of_range;
}

bool word_fraction(struct bytes word, long double *out)
{
    char text[WORD_FRACTION_BYTES], *end;
    if (!copy_fraction(word, text))
        return false;
    errno = 0;
    *out = strtold(text, &end);
    bool out_of_range = errno == ERANGE && (isinf(*out) || *out == 0);
    return end == text + word.len && !isnan(*out) && !out_of_range;
}

struct bytes word_print_fraction(long double number, char text[WORD_FRACTION_BYTES])
{
    int len = snprintf(text, WORD_FRACTION_BYTES, "%.*Lf", FRACTION_DIGITS, number);
    while (len > 0 && text[len - 1] == '0')
        len--;
    len -= len > 0 && text[len - 1] == '.';
    struct bytes said = bytes_of(text, (size_t)len);
    return bytes_eq(said, bytes_str("-0")) ? bytes_str("0") : said;
}

bool word_is(struct bytes word, const char *name)
{
    size_t i = 0;
    for (; i < word.len && name[i]; i++) {
        uint8_t c = word.data[i];
        if ((c >= 'A' && c <= 'Z' ? c | 0x20 : c) != name[i])
            return false;
    }
    return i == word.len && !name[i];
}

bool word_unescape(struct bytes word, struct buf *out)
{
    for (size_t i = 0; i < word.len; i++) {
        uint8_t c = word.data[i];
        if (c == '%') {
            int high = i + 2 < word.len ? hex_digit(word.data[i + 1]) : -1,
                low = high >= 0 ? hex_digit(word.data[i + 2]) : -1;
            if (low < 0)
                return false;
            c = (uint8_t)(high << 4 | low);
            i += 2;
        }
        if (buf_append_byte(out, c) != KV_OK)
            return false;
    }
    return true;
}
