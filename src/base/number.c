#include "base/number.h"

#define INTEGER_MAX_DIGITS 19U

/* The parser of RESP calls this for the length of every argument, so it avoids the slow conversions of the C library. */
bool word_integer(struct bytes word, int64_t *out)
{
    bool negative = word.len > 1 && word.data[0] == '-';
    size_t first = negative ? 1 : 0;
    if (word.len == 0 || word.len - first > INTEGER_MAX_DIGITS || (word.data[first] == '0' && word.len > 1))
        return false;
    uint64_t magnitude = 0;
    for (size_t i = first; i < word.len; i++) {
        if (word.data[i] < '0' || word.data[i] > '9')
            return false;
        magnitude = 10 * magnitude + (uint64_t)(word.data[i] - '0');
    }
    if (magnitude > (uint64_t)INT64_MAX + negative)
        return false;
    *out = (int64_t)(negative ? -magnitude : magnitude);
    return true;
}
