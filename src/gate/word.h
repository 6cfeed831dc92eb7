/* Single words of a request: numbers as Redis takes them, names in any letter case, percent escapes. */
#ifndef GATE_WORD_H
#define GATE_WORD_H

#include "base/buf.h"
#include "base/number.h"

static inline bool word_is_space(uint8_t c)
{
    return c == ' ' || (c >= '\t' && c <= '\r');
}

/* Fractions as Redis takes them: no spaces in front, not NaN. */
bool word_double(struct bytes word, double *out);
bool word_fraction(struct bytes word, long double *out);

/* As few digits as say it, without an exponent, in `text`. */
#define WORD_FRACTION_BYTES 5120u /* a long double in full */
struct bytes word_print_fraction(long double number, char text[WORD_FRACTION_BYTES]);

/* `name` is in small letters. */
bool word_is(struct bytes word, const char *name);

/* %41 becomes A. False: a % that two hex digits do not follow, or out of memory. */
bool word_unescape(struct bytes word, struct buf *out);

#endif
