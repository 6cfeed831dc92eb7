/* Base64 and base64url (RFC 4648). Formats differ in the padding and white space that they accept, so the decoders
 * handle only digits and leave other characters to the caller. */
#ifndef BASE_BASE64_H
#define BASE_BASE64_H

#include "base/buf.h"

enum base64_variant {
    BASE64_STANDARD, /* The last digits are + and /, and the text is padded. */
    BASE64_URL,      /* The last digits are - and _, and the text is not padded. */
};

/* Both write a NUL after the text, and do not count it. base64_encode returns the length. */
size_t base64_encode(enum base64_variant variant, struct bytes data, char *out);
int base64_append(enum base64_variant variant, struct bytes data, struct buf *out);

struct base64_decoder {
    enum base64_variant variant;
    unsigned bits, count; /* The `count` bits that do not fill a byte yet. */
};

enum { BASE64_MORE = -1, BASE64_NOT_DIGIT = -2 };

/* Returns the byte that the character completes, or one of the two values above. */
int base64_feed(struct base64_decoder *d, uint8_t character);

/* Decodes standard digits onto `out`, and leaves *text at the first other character. KV_E_NO_MEMORY. */
int base64_take(const char **text, struct buf *out);

/* Accepts only what BASE64_URL encodes. Appends at most text.len * 3 / 4 bytes at out[*len]. */
bool base64_decode_url(struct bytes text, uint8_t *out, size_t *len);

#endif
