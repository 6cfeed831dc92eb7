#include "app/json_escape.h"

#include "base/assert.h"

#define PIECE_BYTES 256u

size_t json_escape(enum json_escapes style, struct bytes text, char *out)
{
    static const char SHORT[0x20] = {['\b'] = 'b', ['\t'] = 't', ['\n'] = 'n', ['\f'] = 'f', ['\r'] = 'r'};
    const char *hex = style == JSON_ESCAPES_SHORT ? "0123456789ABCDEF" : "0123456789abcdef";
    size_t len = 0;
    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = text.data[i];
        bool special = c == '"' || c == '\\';
        bool escaped = special || c < 0x20 || (style == JSON_ESCAPES_ASCII && c > 0x7e);
        if (escaped)
            out[len++] = '\\';
        if (!escaped || (special && style != JSON_ESCAPES_NUMERIC)) {
            out[len++] = (char)c;
        } else if (style == JSON_ESCAPES_SHORT && c < 0x20 && SHORT[c]) {
            out[len++] = SHORT[c];
        } else {
            memcpy(out + len, (const char[]){'u', '0', '0', hex[c >> 4], hex[c & 15]}, 5);
            len += 5;
        }
    }
    KV_ASSERT(len <= JSON_ESCAPE_MAX_BYTES * text.len);
    return len;
}

void json_escape_print(enum json_escapes style, const char *text, FILE *out)
{
    char piece[JSON_ESCAPE_MAX_BYTES * PIECE_BYTES];
    for (size_t len; (len = strnlen(text, PIECE_BYTES)) > 0; text += len)
        fwrite(piece, 1, json_escape(style, bytes_of(text, len), piece), out);
}
