/* Validates UTF-8. */
#ifndef CMD_SHARED_UTF8_H
#define CMD_SHARED_UTF8_H

#include <string.h>

#include "base/bytes.h"

/* How many bytes the character at the front takes, 1 to 4; 0: that is none (cut short, overlong, a
 * surrogate). `text` is not empty. */
static inline size_t utf8_next(struct bytes text)
{
    uint8_t c = text.data[0];
    if (c < 0x80)
        return 1;
    size_t n = c >= 0xc2 && c < 0xe0 ? 2 : (c & 0xf0) == 0xe0 ? 3 : c >= 0xf0 && c < 0xf5 ? 4 : 0;
    if (n == 0 || text.len < n)
        return 0;
    uint8_t second = text.data[1];
    if ((c == 0xe0 && second < 0xa0) || (c == 0xed && second > 0x9f) || (c == 0xf0 && second < 0x90) ||
        (c == 0xf4 && second > 0x8f))
        return 0;
    for (size_t i = 1; i < n; i++)
        if ((text.data[i] & 0xc0) != 0x80)
            return 0;
    return n;
}

/* As utf8_next, but it takes a block of ASCII at once, because a gateway checks every value that it serves. */
static inline size_t utf8_stride(struct bytes text)
{
    uint64_t words[4];
    if (text.data[0] >= 0x80 || text.len < sizeof words)
        return utf8_next(text);
    memcpy(words, text.data, sizeof words);
    return (words[0] | words[1] | words[2] | words[3]) & UINT64_C(0x8080808080808080) ? 1 : sizeof words;
}

static inline bool utf8_ok(struct bytes text)
{
    while (text.len > 0) {
        size_t n = utf8_stride(text);
        if (n == 0)
            return false;
        text = bytes_of(text.data + n, text.len - n);
    }
    return true;
}

#endif
